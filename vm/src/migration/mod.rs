//! New code for running workers: where a worker of one program goes on in another.
//!
//! Before it: two programs, and a worker that waits. After it: the same worker in the other program.
//! A worker between two turns holds no code, only numbers of instructions and blocks, and values. `commands` describes
//! both programs, `alignment` finds what stands for what, `places` proposes where each wait continues, `proof`
//! accepts or rejects that, and `moving` follows that for one worker.
//! Guarantees: a worker moves whole or not at all; nothing that it did is done again, and nothing that it had before it
//! is left out, unless that is accepted. Plans are stored, so that a later version of this code changes none.
//! Leaves to others: which workers move, and when.

mod alignment;
mod commands;
mod likeness;
mod moving;
mod placed;
mod places;
mod proof;
mod remedies;
mod stays;
mod steps;

use serde::{Deserialize, Serialize};

use crate::commands::instruction::BlockIndex;
use crate::program::{Program, ProgramHash};
use crate::worker::{Wait, Worker};
use commands::state_named;

pub use moving::{Moved, migrate};
pub use placed::Placed;
pub use stays::Stays;

/// What the author has said to be right although it looks like a mistake.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Accepted {
    /// Something is sent or asked a second time, or never, because it was moved across the place of a wait.
    pub order: bool,
    /// A state is dropped.
    pub lost: bool,
    /// A state keeps its value although the new program begins it with other properties.
    pub shape: bool,
    /// The new program is an earlier one, whose `migrate` was written for values that were there before it.
    pub back: bool,
    /// A retry may send a request again under a new idempotency key.
    pub keys: bool,
    /// A step that was performed gets an undo, which does not apply to runs that have passed the step.
    pub undo: bool,
}

/// Where the instances of one worker go on in a new program.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Plan {
    from: ProgramHash,
    to: ProgramHash,
    worker: String,
    /// For each instruction at which a branch can wait, ascending.
    places: Vec<(u32, Place)>,
    /// For each block of an undo, ascending.
    undos: Vec<(BlockIndex, Place)>,
    /// Under which numbers services know the steps of the new program. It is written behind everything else.
    #[serde(skip)]
    steps: steps::Steps,
    /// It is written behind `steps`.
    #[serde(skip)]
    guards: Vec<Guard>,
}

/// A rule for the runs that wait at an instruction, which depends on their past.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Guard {
    instruction: u32,
    rule: Rule,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Rule {
    /// The run stays if this attempt has failed before.
    NeedsFirstTry(BlockIndex, Stays),
    /// The run stays if an earlier migration has lost the key of a request.
    NeedsKeys,
    /// The new program cannot derive the key of a request that the run may have sent.
    LosesKeys,
}

/// Where something goes on.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Place {
    /// Here, inside these blocks, outermost first.
    Moves {
        instruction: u32,
        blocks: Vec<(BlockIndex, Origin)>,
    },
    /// Nowhere.
    Stays(Stays),
}

/// Where a block has its value from.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Origin {
    /// From this open block.
    Old(BlockIndex),
    /// As if it had just been entered.
    New,
    /// From before this open block was converted, as long as its worker has done nothing since.
    Unconverted(BlockIndex),
}

impl Origin {
    /// The open block that it stands for.
    const fn old(self) -> Option<BlockIndex> {
        match self {
            Origin::Old(block) | Origin::Unconverted(block) => Some(block),
            Origin::New => None,
        }
    }
}

/// Why there is no plan.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum NoPlan {
    /// One of the programs has no such worker.
    #[error("the new program has no worker `{0}`")]
    Gone(String),
    /// A reactive function begins anew with each deploy.
    #[error("`{0}` is a reactive function, which begins anew by itself")]
    Reactive(String),
    /// The author paired what is not there, or not clear.
    #[error("{0}")]
    Unplaced(String),
    /// The bytes are no plan.
    #[error("the plan cannot be read: {0}")]
    Malformed(String),
}

impl Plan {
    /// Finds out where the instances of a worker go on.
    ///
    /// # Errors
    ///
    /// `Gone`, `Reactive`.
    pub fn new(
        old: &Program,
        new: &Program,
        worker: &str,
        accepted: Accepted,
    ) -> Result<Plan, NoPlan> {
        Plan::placed(old, new, worker, accepted, &[])
    }

    /// As [`Plan::new`], with what the author says stands for what.
    ///
    /// # Errors
    ///
    /// `Gone`, `Reactive`, `Unplaced`.
    pub fn placed(
        old: &Program,
        new: &Program,
        worker: &str,
        accepted: Accepted,
        placed: &[Placed],
    ) -> Result<Plan, NoPlan> {
        let gone = || NoPlan::Gone(worker.to_owned());
        let before = old.worker(worker).ok_or_else(gone)?;
        let after = new.worker(worker).ok_or_else(gone)?;
        if before.options.reactive || after.options.reactive {
            return Err(NoPlan::Reactive(worker.to_owned()));
        }
        let found = places::find((old, before), (new, after), accepted, placed)?;
        Ok(Plan {
            from: old.hash(),
            to: new.hash(),
            worker: worker.to_owned(),
            places: found.places,
            undos: found.undos,
            steps: found.steps,
            guards: found.guards,
        })
    }

    /// The plan in a form that every node can read while the cluster runs the given semantics version.
    #[must_use]
    pub fn for_semantics(mut self, semantics: u32) -> Plan {
        if crate::semantics::guards_migrations(semantics) {
            return self;
        }
        self.guards.clear();
        for (_, place) in &mut self.places {
            if let Place::Stays(
                why @ (Stays::Ambiguous { .. } | Stays::NewKey { .. } | Stays::UndoNotRecorded(_)),
            ) = place
            {
                *why = Stays::Failed(why.to_string());
            }
        }
        self
    }

    /// Its bytes.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let bytes = postcard::to_allocvec(self);
        let bytes = bytes.and_then(
            |bytes| match self.steps.is_empty() && self.guards.is_empty() {
                true => Ok(bytes),
                false => postcard::to_extend(&(&self.steps, &self.guards), bytes),
            },
        );
        bytes.expect("a plan holds only what can be encoded")
    }

    /// Reads a plan.
    ///
    /// # Errors
    ///
    /// `Malformed`.
    pub fn decode(bytes: &[u8]) -> Result<Plan, NoPlan> {
        let malformed = |error: postcard::Error| NoPlan::Malformed(error.to_string());
        let (mut plan, mut rest) = postcard::take_from_bytes::<Plan>(bytes).map_err(malformed)?;
        if !rest.is_empty() {
            (plan.steps, rest) = postcard::take_from_bytes(rest).map_err(malformed)?;
        }
        if !rest.is_empty() {
            plan.guards = postcard::from_bytes(rest).map_err(malformed)?;
        }
        Ok(plan)
    }

    /// The program that its workers take.
    #[must_use]
    pub fn to(&self) -> ProgramHash {
        self.to
    }

    /// Each line of the old program at which a worker can wait, as `FILE:LINE`, with the line at which it goes on or
    /// why it stays. In the order of the text.
    #[must_use]
    pub fn waits(&self, old: &Program, new: &Program) -> Vec<(String, Result<String, Stays>)> {
        let (Some(before), Some(after)) = (old.worker(&self.worker), new.worker(&self.worker))
        else {
            return Vec::new();
        };
        let mut waits: Vec<(u32, String, Result<String, Stays>)> = Vec::new();
        for (at, place) in &self.places {
            let to = match place {
                Place::Moves { blocks, .. } if let Some(state) = unconverted(blocks) => {
                    Err(Stays::Later(state_named(old, before, state)))
                }
                Place::Moves { instruction, .. } => Ok(new.line_of(after, *instruction)),
                Place::Stays(why) => Err(why.clone()),
            };
            let start = before.code.spans.get(*at as usize);
            waits.push((
                start.map_or(0, |span| span.start),
                old.line_of(before, *at),
                to,
            ));
        }
        waits.sort_by_key(|(start, _, _)| *start);
        let mut waits: Vec<_> = waits.into_iter().map(|(_, at, to)| (at, to)).collect();
        waits.dedup();
        waits
    }

    fn place(&self, instruction: u32) -> Option<&Place> {
        let at = self
            .places
            .binary_search_by_key(&instruction, |(at, _)| *at);
        self.places.get(at.ok()?).map(|(_, place)| place)
    }

    fn undo(&self, block: BlockIndex) -> Option<&Place> {
        let at = self.undos.binary_search_by_key(&block, |(at, _)| *at);
        self.undos.get(at.ok()?).map(|(_, place)| place)
    }
}

/// The first block that needs the value from before its conversion.
fn unconverted(blocks: &[(BlockIndex, Origin)]) -> Option<BlockIndex> {
    blocks.iter().find_map(|(_, origin)| match origin {
        Origin::Unconverted(old) => Some(*old),
        _ => None,
    })
}

/// Where a worker waits, as `FILE:LINE`: of several places the first in the text.
#[must_use]
pub fn waits_at(program: &Program, worker: &Worker) -> String {
    let mut branches = worker.branches.iter();
    let waits = branches.find(|branch| branch.wait != Wait::Branches);
    let definition = program.definition(worker.definition);
    definition
        .zip(waits)
        .map_or_else(String::new, |(definition, branch)| {
            program.line_of(definition, branch.instruction)
        })
}

/// The text of a line that is named as `FILE:LINE`; empty where the program has none.
#[must_use]
pub fn text_of<'a>(program: &'a Program, at: &str) -> &'a str {
    let line = at.rsplit_once(':').and_then(|(file, line)| {
        let mut sources = program.sources().iter();
        let source = sources.find(|source| source.name == file)?;
        let above = line.parse::<usize>().ok()?.checked_sub(1)?;
        source.text.lines().nth(above)
    });
    line.unwrap_or_default().trim()
}
