//! Checks that the new program would have made the requests of a run's past, and computed the same states.
//!
//! Otherwise the run would combine two programs: after an edit from 30 + 70 to 20 + 80, it would pay 110. The later
//! amount can come from any command or worker, and from a later deploy, so only the past is examined.

use super::view::{Comparison, View};
use crate::commands::instruction::{BlockIndex, BlockKind};
use crate::protocol::migration::Blocker;
use crate::trees::migration::commands::{Command, Kind};

pub(super) fn check(comparison: &Comparison<'_>) -> Result<(), Blocker> {
    let Comparison { old, new, .. } = comparison;
    let [old_all, new_all] = [old, new].map(|view| deciding(view, |_| true));
    // Steps that have only moved are a matter of order.
    let is_kept = old_all == new_all
        || deciding(old, |at| is_past(old, at)) == deciding(new, |at| is_past(new, at));
    let has_requests = old.commands.iter().chain(new.commands).any(is_request);
    if !has_requests || is_kept && keeps_states(comparison) {
        return Ok(());
    }
    Err(Blocker::Differs {
        summary: "a request, condition or state of this run's past has changed".to_owned(),
        accept: "requests".to_owned(),
    })
}

/// Returns whether the iterations of a worker's `whileLoop` are independent, like the methods of an actor.
fn is_daemon(view: &View<'_>) -> bool {
    view.worker.options.daemon || view.worker.accumulates()
}

/// Returns whether a command may have run: earlier in the source, in an earlier iteration, or in another branch.
fn is_past(view: &View<'_>, index: usize) -> bool {
    let repeats = |kind: &BlockKind| match kind {
        BlockKind::Loop => !is_daemon(view),
        other => other.has_branches() || matches!(other, BlockKind::Each { .. }),
    };
    let mut open = view.open.iter().filter(|(_, old)| old.is_some());
    let is_reached = index <= view.position
        || open.any(|(block, _)| repeats(&view.block(*block).kind) && view.contains(*block, index));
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

/// Returns the targets and arguments of the selected commands that decide about requests, and of their children's requests.
fn deciding<'a>(
    view: &View<'a>,
    is_selected: impl Fn(usize) -> bool,
) -> Vec<(Option<&'a str>, &'a str)> {
    let decides = |it: &Command| {
        is_request(it)
            || matches!(
                it.kind,
                Kind::Update | Kind::Condition | Kind::Each | Kind::Items
            )
    };
    let selected = view
        .commands
        .iter()
        .enumerate()
        .filter(|(at, it)| decides(it) && is_selected(*at));
    let own: Vec<&Command> = selected.map(|(_, it)| it).collect();
    let is_child = |name: &str| {
        own.iter().any(|it| {
            matches!(it.kind, Kind::Spawn | Kind::Run) && it.target.as_deref() == Some(name)
        })
    };
    let of_children = view
        .others
        .iter()
        .filter(|(name, _)| is_child(name))
        .map(|(_, it)| it);
    let all = own.iter().copied().chain(of_children);
    let mut all: Vec<_> = all
        .map(|it| (it.target.as_deref(), it.body.as_str()))
        .collect();
    all.sort_unstable();
    all
}

/// Returns whether each state that the run has initialised would have had the same value. The state of a daemon, or one
/// that is converted, is meant to outlive its initial value.
fn keeps_states(comparison: &Comparison<'_>) -> bool {
    let Comparison {
        old, new, pairs, ..
    } = comparison;
    let mut past = old.commands[..=old.position].iter().zip(*pairs);
    comparison.converts_state
        || is_daemon(old)
        || past.all(|(was, pair)| {
            was.kind != Kind::State
                || pair.is_none_or(|is| new.commands[is].arguments == was.arguments)
        })
}

fn is_request(command: &Command) -> bool {
    matches!(
        command.kind,
        Kind::Send | Kind::Call | Kind::Spawn | Kind::Run
    ) && !matches!(command.receiver(), Some("outbox" | "gate"))
}
