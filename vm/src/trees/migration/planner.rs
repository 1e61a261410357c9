//! Finds the position in the new program that corresponds to each wait and undo of the old program.
//!
//! A wait is paired only if its arguments, nested commands and neighbours identify it, and `proof` finds the move safe.
//! The values of individual runs are checked later, when the plan is applied.

use super::commands::{
    Command, Kind, OtherEffects, Role, commands, inside_of, others, state_named,
};
use super::proof::{Comparison, View};
use super::similarity::Similarity;
use super::{Destination, Guard, Origin, TreePlan, proof, step_ids};
use crate::commands::instruction::{Block, BlockIndex, BlockKind, Instruction};
use crate::program::{Program, WorkerDefinition};
use crate::protocol::migration::{AcceptedRisks, Blocker, ManualPair, PlanError, align};
use js::data::Data;
use js::limits::Limits;

type Side<'a> = (&'a Program, &'a WorkerDefinition);

pub(crate) fn find(
    old: Side<'_>,
    new: Side<'_>,
    accepted: AcceptedRisks,
    manual_pairs: &[ManualPair],
) -> Result<TreePlan, PlanError> {
    let (before, after) = (commands(old.0, old.1), commands(new.0, new.1));
    let similarity = Similarity::new(&before, &after);
    let mut pairs = align(before.len(), after.len(), |row, column| {
        similarity.of(row, column)
    });
    pair_only_waits(old.1, new.1, &before, &after, &mut pairs);
    pair_by_name(&before, &after, &mut pairs);
    unpair_swapped_states((old.1, &before), (new.1, &after), &mut pairs);
    let mut by_author = Vec::new();
    for pair in manual_pairs {
        by_author.extend(pair.pair((old, &before), (new, &after), &mut pairs)?);
    }
    let steps = step_ids::find((old.1, &before), (new.1, &after), &pairs);
    let around = with_openers((old.1, &before), (new.1, &after), &pairs);
    let planner = Planner {
        others: (others(old.0, old.1), others(new.0, new.1)),
        manual_pairs: by_author,
        around,
        old,
        new,
        before,
        after,
        pairs,
        accepted,
    };
    let mut guards = Vec::new();
    Ok(TreePlan {
        destinations: planner.destinations(&mut guards),
        guards,
        undos: planner.undos(),
        steps,
    })
}

/// Pairs states and named steps by name, regardless of position. This overrides the alignment.
fn pair_by_name(before: &[Command], after: &[Command], pairs: &mut [Option<usize>]) {
    let named = |commands: &[Command], name: &str| {
        let mut found = commands
            .iter()
            .enumerate()
            .filter(|(_, command)| command.name.as_deref() == Some(name));
        let first = found.next().map(|(at, _)| at);
        first.filter(|_| found.next().is_none())
    };
    for (row, command) in before.iter().enumerate() {
        if let Some(name) = &command.name
            && named(before, name) == Some(row)
            && let Some(column) = named(after, name)
        {
            let taken = pairs.iter().position(|pair| *pair == Some(column));
            if let Some(other) = taken {
                pairs[other] = None;
            }
            pairs[row] = Some(column);
        }
    }
}

/// Also pairs edited waits, for runs that are already past the wait and inside the block that it opened. The new wait's
/// block must contain the counterparts of all paired commands in the old block, and no other paired commands.
fn with_openers(
    (old, before): (&WorkerDefinition, &[Command]),
    (new, after): (&WorkerDefinition, &[Command]),
    pairs: &[Option<usize>],
) -> Vec<Option<usize>> {
    let mut all = pairs.to_vec();
    let is_free = |command: &Command| command.kind == Kind::Await;
    for row in (0..before.len()).filter(|row| pairs[*row].is_none() && is_free(&before[*row])) {
        let inner = inside_of(old, before, row);
        let kept: Vec<usize> = pairs[inner].iter().copied().flatten().collect();
        let holds = |column: &usize| {
            let there = inside_of(new, after, *column);
            let from_here = pairs.iter().flatten().filter(|pair| there.contains(pair));
            !kept.is_empty()
                && kept.iter().all(|pair| there.contains(pair))
                && from_here.count() == kept.len()
        };
        let is_new = |column: &usize| is_free(&after[*column]) && !pairs.contains(&Some(*column));
        let mut partners = (0..after.len()).filter(is_new).filter(holds);
        all[row] = partners.next().filter(|_| partners.next().is_none());
    }
    // If two old waits match the same new wait, pair neither.
    for row in 0..all.len() {
        let is_taken = |other: &usize| *other != row && all[*other] == all[row];
        if pairs[row].is_none()
            && all[row].is_some()
            && (0..all.len()).any(|other| is_taken(&other))
        {
            let column = all[row];
            all.iter_mut()
                .filter(|pair| **pair == column)
                .for_each(|pair| *pair = None);
        }
    }
    all
}

/// Unpairs states whose variable names were swapped, judging by the commands that update them. `as` names stay paired.
fn unpair_swapped_states(
    (old, before): (&WorkerDefinition, &[Command]),
    (new, after): (&WorkerDefinition, &[Command]),
    pairs: &mut [Option<usize>],
) {
    let changes = before.iter().enumerate().filter_map(|(row, command)| {
        let other = &after[pairs[row]?];
        let changes = command.kind == Kind::Update && other.kind == Kind::Update;
        let differ = changes && command.target != other.target;
        differ.then(|| [command.target.clone(), other.target.clone()])
    });
    let exchanged: Vec<Option<String>> = changes.flatten().collect();
    let is_exchanged = |worker: &WorkerDefinition, command: &Command| {
        let name = command
            .name
            .as_deref()
            .map(|name| format!("the state `{name}`"));
        name.is_some() && exchanged.contains(&name) && !is_named(worker, command)
    };
    for row in 0..before.len() {
        let Some(column) = pairs[row].filter(|_| before[row].kind == Kind::State) else {
            continue;
        };
        let is_same_name = before[row].name == after[column].name;
        if is_same_name && is_exchanged(old, &before[row]) && is_exchanged(new, &after[column]) {
            pairs[row] = None;
        }
    }
}

/// Returns whether a state is named with `as`.
fn is_named(worker: &WorkerDefinition, state: &Command) -> bool {
    let block = state.opens.first();
    let block = block.and_then(|(_, block)| worker.code.blocks.get(block.0 as usize));
    matches!(
        block.map(|block| &block.kind),
        Some(BlockKind::State { name: Some(_), .. })
    )
}

/// Pairs the waits of two paired loops if each loop has exactly one.
fn pair_only_waits(
    old: &WorkerDefinition,
    new: &WorkerDefinition,
    before: &[Command],
    after: &[Command],
    pairs: &mut [Option<usize>],
) {
    for row in 0..before.len() {
        let Some(column) = pairs[row].filter(|_| before[row].kind == Kind::Loop) else {
            continue;
        };
        let waits = (only_wait(old, before, row), only_wait(new, after, column));
        if let (Some(mine), Some(other)) = waits
            && before[mine].kind == after[other].kind
            && !pairs.contains(&Some(other))
        {
            pairs[mine].get_or_insert(other);
        }
    }
}

fn only_wait(worker: &WorkerDefinition, commands: &[Command], at: usize) -> Option<usize> {
    let (_, block) = commands[at].opens.first()?;
    let end = worker.code.blocks.get(block.0 as usize)?.end;
    let inner = (at + 1..commands.len()).take_while(|inner| commands[*inner].at < end);
    let mut waits = inner.filter(|inner| commands[*inner].kind.waits());
    let only = waits.next()?;
    waits.next().is_none().then_some(only)
}

struct Planner<'a> {
    /// The effects of the other workers, in the old and in the new program.
    others: (OtherEffects, OtherEffects),
    manual_pairs: Vec<(usize, usize)>,
    old: Side<'a>,
    new: Side<'a>,
    before: Vec<Command>,
    after: Vec<Command>,
    pairs: Vec<Option<usize>>,
    /// `pairs`, extended with edited waits whose blocks a run may be inside; see `with_openers`.
    around: Vec<Option<usize>>,
    accepted: AcceptedRisks,
}

impl Planner<'_> {
    fn destinations(&self, guards: &mut Vec<Guard>) -> Vec<(u32, Destination)> {
        let instructions = self.old.1.code.instructions.iter().enumerate();
        let waits = instructions.filter_map(|(at, instruction)| {
            let at = at as u32;
            let command = self.waiting_command(at, instruction)?;
            let destination = self.destination(command, at, guards);
            Some((at, destination.unwrap_or_else(Destination::Blocked)))
        });
        waits.collect()
    }

    fn undos(&self) -> Vec<(BlockIndex, Destination)> {
        let undos = self.before.iter().enumerate();
        let undos = undos.filter(|(_, command)| command.kind == Kind::Undo);
        let mut undos: Vec<_> = undos
            .filter_map(|(row, command)| {
                let (_, block) = command.opens.first()?;
                let start = self.old.1.code.blocks.get(block.0 as usize)?.start;
                let destination = self.undo(row, start);
                Some((
                    *block,
                    destination.unwrap_or(Destination::Blocked(Blocker::Undo)),
                ))
            })
            .collect();
        undos.sort_by_key(|(block, _)| *block);
        undos
    }

    fn undo(&self, row: usize, start: u32) -> Option<Destination> {
        let column = self.pairs[row]?;
        // Two undos correspond only if the steps that they compensate also correspond.
        let step = |commands: &[Command], at: usize| {
            Some((
                commands[at.checked_sub(1)?].kind,
                commands[at - 1].arguments.clone(),
            ))
        };
        let is_same = step(&self.before, row) == step(&self.after, column)
            || self.before[row].inside == self.after[column].inside;
        if !is_same {
            return None;
        }
        let (_, block) = self.after[column].opens.first()?;
        let instruction = self.new.1.code.blocks.get(block.0 as usize)?.start;
        let blocks = self.blocks(start, instruction).ok()?;
        Some(Destination::Position {
            instruction,
            blocks,
        })
    }

    /// Returns the command of a branch that waits at an instruction.
    fn waiting_command(&self, at: u32, instruction: &Instruction) -> Option<usize> {
        let opener = |block: &BlockIndex| {
            let mut commands = self.before.iter();
            commands.position(|command| command.opens.first() == Some(&(Role::Main, *block)))
        };
        match instruction {
            Instruction::ParallelJoin { block }
            | Instruction::ItemsJoin { block, .. }
            | Instruction::AttemptBegin { block } => opener(block),
            _ => self
                .before
                .iter()
                .position(|command| command.at == at && command.kind.waits()),
        }
    }

    fn destination(
        &self,
        row: usize,
        at: u32,
        guards: &mut Vec<Guard>,
    ) -> Result<Destination, Blocker> {
        let column = self.pairs[row].ok_or(Blocker::NoMatch)?;
        let instruction = step_ids::waiting_instruction(self.new.1, &self.after[column])
            .ok_or(Blocker::NoMatch)?;
        let blocks = self.blocks(at, instruction)?;
        let comparison = self.comparison((row, at), column, &blocks);
        let guarded = proof::check(&comparison, self.accepted)?.into_iter();
        guards.extend(guarded.map(|rule| Guard {
            instruction: at,
            rule,
        }));
        Ok(Destination::Position {
            instruction,
            blocks,
        })
    }

    fn comparison(
        &self,
        (row, at): (usize, u32),
        column: usize,
        blocks: &[(BlockIndex, Origin)],
    ) -> Comparison<'_> {
        let (old, new) = (self.old.1, self.new.1);
        let kept: Vec<_> = blocks
            .iter()
            .map(|(block, origin)| (*block, origin.old()))
            .collect();
        let is_kept = |block: &BlockIndex| kept.iter().any(|(_, was)| *was == Some(*block));
        let open = old.code.blocks_around(&old.layout, at).into_iter();
        let is_converted = |(block, was): &(BlockIndex, Option<BlockIndex>)| {
            was.is_some_and(|was| old.code.state_version(was).0 != new.code.state_version(*block).0)
        };
        Comparison {
            converts_state: kept.iter().any(is_converted),
            old: View {
                program: self.old.0,
                worker: old,
                commands: &self.before,
                others: &self.others.0,
                position: row,
                open: open
                    .map(|block| (block, Some(block).filter(is_kept)))
                    .collect(),
            },
            new: View {
                program: self.new.0,
                worker: new,
                commands: &self.after,
                others: &self.others.1,
                position: column,
                open: kept,
            },
            pairs: &self.pairs,
            manual_pairs: &self.manual_pairs,
        }
    }

    /// Returns the blocks that enclose a new position, each with the source of its value.
    fn blocks(&self, from: u32, to: u32) -> Result<Vec<(BlockIndex, Origin)>, Blocker> {
        let open = self.old.1.code.blocks_around(&self.old.1.layout, from);
        let around = self.new.1.code.blocks_around(&self.new.1.layout, to);
        let mut blocks = Vec::with_capacity(around.len());
        for block in around {
            let partner = self.partner(block).filter(|partner| open.contains(partner));
            if partner.is_none() {
                self.can_open(block)?;
            }
            blocks.push((block, partner.map_or(Origin::New, Origin::Old)));
        }
        let is_kept = |old: &BlockIndex| blocks.iter().any(|(_, from)| *from == Origin::Old(*old));
        let begins_state = blocks.iter().any(|(block, from)| {
            let kind = self.new_block(*block).map(|block| &block.kind);
            *from == Origin::New && matches!(kind, Some(BlockKind::State { .. }))
        });
        for lost in open.iter().filter(|block| !is_kept(block)) {
            self.can_drop(*lost, begins_state)?;
        }
        for (new, origin) in &mut blocks {
            if let Origin::Old(old) = *origin {
                match self.fits(old, *new) {
                    Err(Blocker::LaterVersion(_)) => *origin = Origin::Unconverted(old),
                    fits => fits?,
                }
            }
        }
        Ok(blocks)
    }

    /// Returns the old block that corresponds to a new one.
    fn partner(&self, block: BlockIndex) -> Option<BlockIndex> {
        let role_of = |command: &Command| {
            let mut opens = command.opens.iter();
            opens
                .find(|(_, opened)| *opened == block)
                .map(|(role, _)| *role)
        };
        let found = self.after.iter().enumerate();
        let (column, role) = found
            .filter_map(|(column, command)| Some((column, role_of(command)?)))
            .next()?;
        let row = self.around.iter().position(|pair| *pair == Some(column))?;
        let mut opens = self.before[row].opens.iter();
        opens.find(|(old, _)| *old == role).map(|(_, block)| *block)
    }

    fn old_block(&self, block: BlockIndex) -> Option<&Block> {
        self.old.1.code.blocks.get(block.0 as usize)
    }

    fn new_block(&self, block: BlockIndex) -> Option<&Block> {
        self.new.1.code.blocks.get(block.0 as usize)
    }

    /// Checks that a migrated run can be placed inside a new block that it never entered.
    fn can_open(&self, block: BlockIndex) -> Result<(), Blocker> {
        let inside = |block_name: &str| Err(Blocker::Inside(block_name.to_owned()));
        match self.new_block(block).map(|block| &block.kind) {
            Some(
                BlockKind::Plain
                | BlockKind::Loop
                | BlockKind::State { .. }
                | BlockKind::Attempt { .. }
                | BlockKind::Saga { .. },
            ) => Ok(()),
            Some(BlockKind::Message { .. }) => inside("a message handler"),
            Some(BlockKind::Child { .. }) => inside("a `spawn`"),
            Some(BlockKind::Each { .. } | BlockKind::Items { .. } | BlockKind::Item { .. }) => {
                inside("a `forEach`")
            }
            Some(BlockKind::Failure { .. }) => inside("a failure handler"),
            Some(BlockKind::Parallel { .. } | BlockKind::Branch) => Err(Blocker::Branches),
            Some(BlockKind::Undo { .. }) | None => Err(Blocker::Undo),
        }
    }

    /// Checks that the value of an open block can be dropped.
    fn can_drop(&self, block: BlockIndex, begins_state: bool) -> Result<(), Blocker> {
        match self.old_block(block).map(|block| &block.kind) {
            Some(BlockKind::State { .. }) if self.accepted.lost => Ok(()),
            // One of the new states may be this state under another name.
            Some(BlockKind::State { .. }) if begins_state => {
                Err(Blocker::AmbiguousState(self.state_name(block)))
            }
            Some(BlockKind::State { .. }) => Err(Blocker::Lost(self.state_name(block))),
            Some(BlockKind::Each { .. } | BlockKind::Items { .. } | BlockKind::Item { .. }) => {
                Err(Blocker::Lost("the items of a `forEach`".to_owned()))
            }
            Some(BlockKind::Parallel { .. } | BlockKind::Branch) => Err(Blocker::Branches),
            Some(BlockKind::Undo { .. }) => Err(Blocker::Undo),
            _ => Ok(()),
        }
    }

    fn state_name(&self, block: BlockIndex) -> String {
        state_named(self.old.0, self.old.1, block)
    }

    /// Checks that a new block can continue with the value of an old one.
    fn fits(&self, from: BlockIndex, to: BlockIndex) -> Result<(), Blocker> {
        let (Some(old), Some(new)) = (self.old_block(from), self.new_block(to)) else {
            return Err(Blocker::NoMatch);
        };
        match (&old.kind, &new.kind) {
            (BlockKind::Parallel { race }, BlockKind::Parallel { race: other }) => {
                let count = |code: Side<'_>, start: u32| match code
                    .1
                    .code
                    .instructions
                    .get(start as usize - 1)
                {
                    Some(Instruction::ParallelEnter { branches, .. }) => branches.len(),
                    _ => 0,
                };
                let is_same = count(self.old, old.start) == count(self.new, new.start);
                if is_same && race == other {
                    Ok(())
                } else {
                    Err(Blocker::Branches)
                }
            }
            (BlockKind::State { .. }, BlockKind::State { .. }) if !self.accepted.shape => {
                let (was, _) = self.old.1.code.state_version(from);
                let (is, migrate) = self.new.1.code.state_version(to);
                if is < was && (self.accepted.back || migrate.is_none()) {
                    return Err(Blocker::LaterVersion(self.state_name(from)));
                }
                if is != was {
                    return Ok(());
                }
                let begins = |side: Side<'_>, block: &Block| initial_shape(side, block.start - 1);
                if begins(self.old, old) == begins(self.new, new) {
                    return Ok(());
                }
                Err(Blocker::Shape(self.state_name(from)))
            }
            _ => Ok(()),
        }
    }
}

/// Returns the shape of a state's initial value: its type, and for an object the shapes of its properties. Returns
/// `None` if the initialiser needs the time or an address.
fn initial_shape(side: Side<'_>, instruction: u32) -> Option<String> {
    let (program, worker) = side;
    let Some(Instruction::BlockEnterState { initial, .. }) =
        worker.code.instructions.get(instruction as usize)
    else {
        return None;
    };
    let limits = Limits::default();
    let value = crate::functions::initial_state(program, worker, *initial, &limits)?;
    Some(shape(&value))
}

fn shape(value: &Data) -> String {
    match value {
        Data::Object(object) => {
            let properties = object.properties().iter();
            let properties = properties.map(|(key, value)| format!("{key:?}:{}", shape(value)));
            let mut properties: Vec<String> = properties.collect();
            properties.sort_unstable();
            format!("{{{}}}", properties.join(","))
        }
        Data::Undefined | Data::Null => "nothing".to_owned(),
        Data::Boolean(_) => "boolean".to_owned(),
        Data::Number(_) => "number".to_owned(),
        Data::Text(_) => "text".to_owned(),
        Data::Array(_) => "array".to_owned(),
        _ => "other".to_owned(),
    }
}
