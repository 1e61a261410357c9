//! Checks that the new program would have made the requests of a run's past, and computed the same states.
//!
//! Otherwise the run would combine two programs: after an edit from 30 + 70 to 20 + 80, it would pay 110. The later
//! amount can come from any command or worker, and from a later deploy, so only the past is examined.

use std::collections::BTreeSet;

use super::view::{Comparison, View};
use crate::commands::instruction::{BlockIndex, BlockKind, Instruction};
use crate::protocol::migration::Blocker;
use crate::trees::migration::commands::{Command, Kind, behaviour_of};

/// A command that affects requests, without its position. Steps that have only moved are a matter of order.
#[derive(PartialEq, Eq, PartialOrd, Ord)]
struct Decision<'a> {
    name: Option<&'a str>,
    target: Option<&'a str>,
    body: &'a str,
    /// The conditions that can skip it.
    conditions: Vec<&'a str>,
    /// For a spawn, the behaviour of the child and its descendants.
    children: Vec<String>,
}

pub(super) fn check(comparison: &Comparison<'_>) -> Result<(), Blocker> {
    let Comparison { old, new, .. } = comparison;
    let has_requests = |view: &View<'_>| view.commands.iter().any(|it| is_request(view, it));
    if !has_requests(old) && !has_requests(new) {
        return Ok(());
    }
    let is_kept = decisions(old, |_| true) == decisions(new, |_| true)
        || past_decisions(old) == past_decisions(new);
    if is_kept && keeps_states(comparison) {
        return Ok(());
    }
    Err(Blocker::Differs {
        summary: "a request, condition or state of this run's past has changed".to_owned(),
        accept: "requests".to_owned(),
    })
}

/// Returns whether a command of a daemon lies outside all its loops. The iterations of the outermost one are independent,
/// like the methods of an actor, and the states around it are meant to outlive their initial values.
fn is_outside_rounds(view: &View<'_>, at: u32, except: Option<BlockIndex>) -> bool {
    let around = view.worker.code.blocks_around(&view.worker.layout, at);
    let mut outer = around.into_iter().take_while(|it| Some(*it) != except);
    (view.worker.options.daemon || view.worker.accumulates())
        && outer.all(|it| view.block(it).kind != BlockKind::Loop)
}

/// Returns whether a command may have run: earlier in the source, in an earlier iteration, or in another branch.
fn is_past(view: &View<'_>, index: usize) -> bool {
    let repeats = |block: BlockIndex| match &view.block(block).kind {
        BlockKind::Loop => !is_outside_rounds(view, view.block(block).start, Some(block)),
        other => other.has_branches() || matches!(other, BlockKind::Each { .. }),
    };
    let mut open = view.open.iter().filter(|(_, old)| old.is_some());
    let is_reached = index <= view.position
        || open.any(|(block, _)| repeats(*block) && view.contains(*block, index));
    is_reached && !is_pending_undo(view, index)
}

/// Returns whether a command belongs to an undo of an open saga that has not begun to compensate.
fn is_pending_undo(view: &View<'_>, index: usize) -> bool {
    let saga_of = |block: BlockIndex| match view.block(block).kind {
        BlockKind::Undo { saga } => Some(saga),
        _ => None,
    };
    let mut sagas = view.around(index).into_iter().filter_map(saga_of);
    sagas.any(|saga| view.is_open(saga))
        && view.open.iter().all(|(block, _)| saga_of(*block).is_none())
}

/// A step that has run may get a name.
fn past_decisions<'a>(view: &View<'a>) -> Vec<Decision<'a>> {
    let mut all = decisions(view, |at| is_past(view, at));
    all.iter_mut().for_each(|it| it.name = None);
    all.sort_unstable();
    all
}

fn decisions<'a>(view: &View<'a>, is_selected: impl Fn(usize) -> bool) -> Vec<Decision<'a>> {
    let decides = |it: &Command| {
        is_request(view, it)
            || matches!(
                it.kind,
                Kind::Update | Kind::Condition | Kind::Each | Kind::Items
            )
    };
    let commands = view.commands.iter().enumerate();
    let mut all: Vec<Decision<'a>> = commands
        .filter(|(at, it)| decides(it) && is_selected(*at))
        .map(|(at, it)| Decision {
            name: it.name.as_deref(),
            target: it.target.as_deref(),
            body: &it.body,
            conditions: conditions_before(view, at),
            children: descendants_of(view, it),
        })
        .collect();
    all.sort_unstable();
    all
}

/// A condition leaves its block, so it governs the commands that follow it there.
fn conditions_before<'a>(view: &View<'a>, index: usize) -> Vec<&'a str> {
    let around = view.around(index);
    let governs = |condition: &&Command| match view.worker.code.instructions[condition.at as usize]
    {
        Instruction::BlockBreakIf { block, .. } => around.contains(&block),
        _ => false,
    };
    let conditions = view.commands[..index].iter().filter(governs);
    conditions.map(|it| it.arguments.as_str()).collect()
}

fn descendants_of(view: &View<'_>, command: &Command) -> Vec<String> {
    let child = command
        .target
        .as_deref()
        .filter(|_| matches!(command.kind, Kind::Spawn | Kind::Run));
    let mut unread = Vec::from_iter(child.map(str::to_owned));
    // The run's own commands are compared by their position.
    let mut seen = BTreeSet::from([view.worker.name.clone()]);
    let mut behaviour = Vec::new();
    while let Some(name) = unread.pop() {
        if let Some(worker) = view
            .program
            .worker(&name)
            .filter(|_| seen.insert(name.clone()))
        {
            behaviour.extend(behaviour_of(view.program, worker));
            unread.extend(children_of(view, &name));
        }
    }
    behaviour
}

fn children_of<'a>(view: &'a View<'_>, parent: &'a str) -> impl Iterator<Item = String> + 'a {
    let commands = view.others.iter().filter(move |(name, _)| name == parent);
    let spawns = commands.filter(|(_, it)| matches!(it.kind, Kind::Spawn | Kind::Run));
    spawns.filter_map(|(_, it)| it.target.clone())
}

/// Returns whether each state that the run has initialised would have had the same value, unless it is converted.
fn keeps_states(comparison: &Comparison<'_>) -> bool {
    let Comparison {
        old, new, pairs, ..
    } = comparison;
    let mut past = old.commands[..=old.position].iter().zip(*pairs);
    comparison.converts_state
        || past.all(|(was, pair)| {
            was.kind != Kind::State
                || is_outside_rounds(old, was.at, None)
                || pair.is_none_or(|is| new.commands[is].arguments == was.arguments)
        })
}

/// The outbox of a child is its parent, which may act on the message.
fn is_request(view: &View<'_>, command: &Command) -> bool {
    let is_spawn = |it: &Command| matches!(it.kind, Kind::Spawn | Kind::Run);
    let is_child = || {
        let mut spawns = view.others.iter().filter(|(_, it)| is_spawn(it));
        spawns.any(|(_, it)| it.target.as_ref() == Some(&view.worker.name))
    };
    match command.receiver() {
        _ if !is_spawn(command) && !matches!(command.kind, Kind::Send | Kind::Call) => false,
        Some("gate") => false,
        Some("outbox") => is_child(),
        _ => true,
    }
}
