//! Migrates a waiting run from one program to another.
//!
//! Between turns, a run consists only of instruction indices, block indices and values. `commands` describes both
//! programs, `alignment` pairs their commands, `planner` proposes where each wait continues, `proof` accepts or rejects
//! the proposal, and `apply` applies the resulting [`Plan`] to one run.
//! Async and class workers have a heap instead, which `tasks` migrates.
//!
//! A run migrates completely or not at all. No completed step is repeated and no pending step is skipped, unless the
//! user accepts that risk. Plans are stored in the log, so changes to the planner do not affect existing plans.

mod alignment;
mod apply;
mod blockers;
mod commands;
mod manual_pairs;
mod planner;
mod proof;
mod remedies;
mod similarity;
mod step_ids;
mod tasks;

use serde::{Deserialize, Serialize};

use crate::commands::instruction::BlockIndex;
use crate::program::{Program, ProgramHash};
use crate::turn::{Effect, TurnContext, Used};
use crate::worker::{Phase, Wait, Worker};
use commands::state_named;

pub use blockers::Blocker;
pub use manual_pairs::ManualPair;

/// The position that reports give for a class that migrates once its handler has finished.
pub const AFTER_HANDLER: &str =
    "the next message, after the running handler has finished in the old code";

/// The result of migrating a run.
#[derive(Clone, Debug)]
pub struct Migrated {
    /// The run in the new program.
    pub worker: Worker,
    /// The changes to its timers and subscriptions.
    pub effects: Vec<Effect>,
    /// The resources used.
    pub used: Used,
    /// Whether a state was converted to another version.
    pub is_converted: bool,
    /// The module values that the run had modified and that are initialised again.
    pub reset: Vec<String>,
}

/// Migrates a waiting run to another program. If this rolls back a migration and the run has had no turn since,
/// `unconverted` is the run before that migration, from which converted states are restored.
pub fn migrate(
    (old, new): (&Program, &Program),
    plan: &Plan,
    worker: &Worker,
    unconverted: Option<&Worker>,
    context: &TurnContext<'_>,
) -> Result<Migrated, Blocker> {
    if plan.from != old.hash() || plan.to != new.hash() || worker.phase != Phase::Waiting {
        return Err(Blocker::Incompatible(
            "the plan belongs to another program".to_owned(),
        ));
    }
    match &plan.tasks {
        Some(tasks) if !worker.waits_for_slot(old) => tasks::migrate(
            (old, new),
            (tasks, &plan.worker),
            worker,
            unconverted,
            context,
        ),
        _ => apply::migrate((old, new), plan, worker, unconverted, context),
    }
}

/// The risks that the user has accepted with `--accept`.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct AcceptedRisks {
    /// A step may run twice or be skipped, because it moved from one side of the run's position to the other.
    pub order: bool,
    /// A state's value is lost, because the new program has no corresponding state.
    pub lost: bool,
    /// A state keeps its value although its initial value has different properties in the new program.
    pub shape: bool,
    /// The migration is a rollback, so the target program's `migrate` functions cannot convert the newer states.
    pub back: bool,
    /// A retry may send a request again under a new idempotency key.
    pub keys: bool,
    /// A completed step gains an undo, which does not apply to runs that are already past the step.
    pub undo: bool,
}

/// A mapping from each wait of a worker to its position in a new program.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub struct Plan {
    from: ProgramHash,
    to: ProgramHash,
    worker: String,
    /// The destination of each instruction at which a branch can wait, sorted.
    destinations: Vec<(u32, Destination)>,
    /// The destination of each undo block, sorted.
    undos: Vec<(BlockIndex, Destination)>,
    /// Maps the new program's requests to their old indices, to preserve idempotency keys. Encoded after the rest.
    #[serde(skip)]
    steps: step_ids::StepIds,
    /// The conditions to check for each run. Encoded after `steps`.
    #[serde(skip)]
    guards: Vec<Guard>,
    /// Present if the worker is an async function or a class in either program. Encoded after `guards`.
    #[serde(skip)]
    tasks: Option<Box<tasks::TaskPlan>>,
}

/// A condition for migrating from one wait. It depends on a run's history, so it is checked for each run.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
struct Guard {
    instruction: u32,
    rule: Rule,
}

#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Rule {
    /// The run cannot migrate if this attempt has already failed.
    NeedsFirstTry(BlockIndex, Blocker),
    /// The run cannot migrate if an earlier migration made the idempotency key of a sent request underivable.
    NeedsKeys,
    /// The run can migrate, but is marked: the idempotency key of a request it may have sent becomes underivable.
    LosesKeys,
}

/// The position in the new program that corresponds to a wait or undo of the old program.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
enum Destination {
    /// An instruction and its enclosing blocks, outermost first.
    Position {
        instruction: u32,
        blocks: Vec<(BlockIndex, Origin)>,
    },
    /// There is no safe position, for this reason.
    Blocked(Blocker),
}

/// The source of a block's value after a migration.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
enum Origin {
    /// The current value of this block of the old program.
    Old(BlockIndex),
    /// The initial value, as if the block had just been entered.
    New,
    /// In a rollback, this block's value before it was converted. Available only if the run has had no turn since.
    Unconverted(BlockIndex),
}

impl Origin {
    /// Returns the corresponding block of the old program.
    const fn old(self) -> Option<BlockIndex> {
        match self {
            Origin::Old(block) | Origin::Unconverted(block) => Some(block),
            Origin::New => None,
        }
    }
}

/// The reason why a plan cannot be created or decoded.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
pub enum PlanError {
    /// One of the programs has no such worker.
    #[error("the new program has no worker `{0}`")]
    MissingWorker(String),
    /// Reactive functions are not migrated; each deploy restarts them.
    #[error("`{0}` is a reactive function; it restarts automatically and is not migrated")]
    Reactive(String),
    /// A `--place` pair matches nothing in the new program, or is ambiguous.
    #[error("{0}")]
    InvalidPair(String),
    /// The bytes are not a valid plan.
    #[error("cannot decode the migration plan: {0}")]
    Malformed(String),
}

impl Plan {
    /// Creates a plan for the instances of a worker.
    ///
    /// # Errors
    ///
    /// Fails if either program lacks the worker, or if it is a reactive function.
    pub fn new(
        old: &Program,
        new: &Program,
        worker: &str,
        accepted: AcceptedRisks,
    ) -> Result<Plan, PlanError> {
        Plan::with_pairs(old, new, worker, accepted, &[])
    }

    /// Like [`Plan::new`], with pairs of old and new commands that the user has specified.
    ///
    /// # Errors
    ///
    /// Also fails if a pair is invalid.
    pub fn with_pairs(
        old: &Program,
        new: &Program,
        worker: &str,
        accepted: AcceptedRisks,
        with_pairs: &[ManualPair],
    ) -> Result<Plan, PlanError> {
        let gone = || PlanError::MissingWorker(worker.to_owned());
        let before = old.worker(worker).ok_or_else(gone)?;
        let after = new.worker(worker).ok_or_else(gone)?;
        if before.options.reactive || after.options.reactive {
            return Err(PlanError::Reactive(worker.to_owned()));
        }
        let sides = ((old, before), (new, after));
        let tasks = (before.is_async() || after.is_async())
            .then(|| tasks::plan(sides.0, sides.1, accepted, with_pairs).map(Box::new))
            .transpose()?;
        // An async worker also has commands, which wait for a `limit` slot before its code starts.
        let with_pairs = if tasks.is_some() { &[] } else { with_pairs };
        let found = planner::find(sides.0, sides.1, accepted, with_pairs)?;
        Ok(Plan {
            from: old.hash(),
            to: new.hash(),
            worker: worker.to_owned(),
            destinations: found.destinations,
            undos: found.undos,
            steps: found.steps,
            guards: found.guards,
            tasks,
        })
    }

    /// Returns the plan in a form that every node can decode under the given semantics version.
    #[must_use]
    pub fn for_semantics(mut self, semantics: u32) -> Plan {
        if js::semantics::guards_migrations(semantics) {
            return self;
        }
        self.guards.clear();
        for (_, destination) in &mut self.destinations {
            if let Destination::Blocked(
                reason @ (Blocker::Ambiguous { .. }
                | Blocker::NewKey { .. }
                | Blocker::UndoNotRecorded(_)),
            ) = destination
            {
                *reason = Blocker::Failed(reason.to_string());
            }
        }
        self
    }

    /// Encodes the plan.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        let bytes = postcard::to_allocvec(self);
        let bytes = bytes.and_then(|bytes| {
            match self.steps.is_empty() && self.guards.is_empty() && self.tasks.is_none() {
                true => Ok(bytes),
                false => postcard::to_extend(&(&self.steps, &self.guards), bytes),
            }
        });
        let bytes = match &self.tasks {
            Some(tasks) => bytes.and_then(|bytes| postcard::to_extend(tasks, bytes)),
            None => bytes,
        };
        bytes.expect("a plan is always encodable")
    }

    /// Decodes a plan.
    pub fn decode(bytes: &[u8]) -> Result<Plan, PlanError> {
        let malformed = |error: postcard::Error| PlanError::Malformed(error.to_string());
        let (mut plan, mut rest) = postcard::take_from_bytes::<Plan>(bytes).map_err(malformed)?;
        if !rest.is_empty() {
            (plan.steps, rest) = postcard::take_from_bytes(rest).map_err(malformed)?;
        }
        if !rest.is_empty() {
            (plan.guards, rest) = postcard::take_from_bytes(rest).map_err(malformed)?;
        }
        if !rest.is_empty() {
            plan.tasks = Some(postcard::from_bytes(rest).map_err(malformed)?);
        }
        Ok(plan)
    }

    /// Returns the hash of the target program.
    #[must_use]
    pub fn to(&self) -> ProgramHash {
        self.to
    }

    /// Returns each line of the old program at which a run can wait, as `FILE:LINE` in source order, with its new line
    /// or the reason why it cannot migrate.
    #[must_use]
    pub fn waits(&self, old: &Program, new: &Program) -> Vec<(String, Result<String, Blocker>)> {
        let (Some(before), Some(after)) = (old.worker(&self.worker), new.worker(&self.worker))
        else {
            return Vec::new();
        };
        if let Some(tasks) = &self.tasks {
            return tasks::waits(tasks, (old, before), (new, after));
        }
        let mut waits: Vec<(u32, String, Result<String, Blocker>)> = Vec::new();
        for (at, destination) in &self.destinations {
            let to = match destination {
                Destination::Position { blocks, .. } if let Some(state) = unconverted(blocks) => {
                    Err(Blocker::LaterVersion(state_named(old, before, state)))
                }
                Destination::Position { instruction, .. } => Ok(new.line_of(after, *instruction)),
                Destination::Blocked(reason) => Err(reason.clone()),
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

    fn destination(&self, instruction: u32) -> Option<&Destination> {
        let at = self
            .destinations
            .binary_search_by_key(&instruction, |(at, _)| *at);
        self.destinations
            .get(at.ok()?)
            .map(|(_, destination)| destination)
    }

    fn undo(&self, block: BlockIndex) -> Option<&Destination> {
        let at = self.undos.binary_search_by_key(&block, |(at, _)| *at);
        self.undos.get(at.ok()?).map(|(_, destination)| destination)
    }
}

/// Returns the first block whose value a rollback must restore from before its conversion.
fn unconverted(blocks: &[(BlockIndex, Origin)]) -> Option<BlockIndex> {
    blocks.iter().find_map(|(_, origin)| match origin {
        Origin::Unconverted(old) => Some(*old),
        _ => None,
    })
}

/// Returns the `FILE:LINE` at which a run waits. With several branches, it is the first in source order.
#[must_use]
pub fn waits_at(program: &Program, worker: &Worker) -> String {
    if worker.tasks.is_some() {
        let at = worker.waits_at(program);
        return at.map_or_else(String::new, |(source, at)| {
            format!("{}:{}", source.name, at.line)
        });
    }
    let mut branches = worker.branches.iter();
    let waits = branches.find(|branch| branch.wait != Wait::Branches);
    let definition = program.definition(worker.definition);
    definition
        .zip(waits)
        .map_or_else(String::new, |(definition, branch)| {
            program.line_of(definition, branch.instruction)
        })
}

/// Returns the source text at `FILE:LINE`, or an empty string if the program has no such line.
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
