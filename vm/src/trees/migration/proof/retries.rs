//! Checks that a request that an `attempt` repeats keeps its idempotency key.
//!
//! A key is derived from the request, its step id, the items of the enclosing loops, and the last message that the run
//! received before it. None of these may change for a request that may have been sent.

use std::ops::Range;

use super::moves::Matching;
use super::view::{Comparison, View};
use crate::commands::instruction::{BlockIndex, BlockKind};
use crate::protocol::migration::Blocker;
use crate::trees::migration::Rule;
use crate::trees::migration::commands::Kind;

/// An open attempt of the new program that may run its commands again.
#[derive(Clone, Copy)]
struct Retry {
    block: BlockIndex,
    /// The corresponding attempt in the old program, if that attempt also has `retry`.
    old: Option<BlockIndex>,
}

pub(super) fn check(
    comparison: &Comparison<'_>,
    matching: &Matching<'_>,
) -> Result<Vec<Rule>, Blocker> {
    let Comparison { old, new, .. } = comparison;
    let open = new.open.iter().map(|(block, was)| Retry {
        block: *block,
        old: was.filter(|was| is_retried(old, *was)),
    });
    // A run that is already backing off repeats the attempt, even if the new program has removed `retry`.
    let is_in_backoff = |block: BlockIndex| {
        new.commands[new.position].kind == Kind::Attempt
            && new.open.last().is_some_and(|(last, _)| *last == block)
    };
    let retries: Vec<Retry> = open
        .filter(|retry| is_retried(new, retry.block) || is_in_backoff(retry.block))
        .collect();
    let mut guards = Vec::new();
    for was in (0..old.commands.len()).filter(|was| old.commands[*was].may_request) {
        for is in matching.successors(was) {
            let new_key = || Blocker::NewKey {
                step: old.commands[was].described(),
                at: old.line(was),
            };
            let repeating = retries.iter().filter(|retry| new.contains(retry.block, is));
            for retry in repeating.filter(|retry| new.may_have_run(is, retry.block)) {
                if is_renewed(comparison, (was, is), *retry) {
                    continue;
                }
                if !keeps_key(comparison, (was, is), *retry) {
                    return Err(new_key());
                }
                if retry.old.is_some() {
                    continue;
                }
                if !can_find_key(new, is, retry.block) || has_lost_message(comparison, (was, is)) {
                    return Err(Blocker::Attempt);
                }
                if !guards.contains(&Rule::NeedsKeys) {
                    guards.push(Rule::NeedsKeys);
                }
            }
            // A request after the run's position may also have been sent, by an earlier try that got further.
            let tried = old.open.iter().map(|(block, _)| *block);
            for attempt in tried.filter(|block| {
                was > old.position && is_retried(old, *block) && old.contains(*block, was)
            }) {
                let mut blocks = new
                    .open
                    .iter()
                    .filter(|(block, was)| *was == Some(attempt) && new.contains(*block, is));
                let retry = |(block, old): &(BlockIndex, Option<BlockIndex>)| Retry {
                    block: *block,
                    old: *old,
                };
                let is_guarded = guards.iter().any(
                    |rule| matches!(rule, Rule::NeedsFirstTry(guarded, _) if *guarded == attempt),
                );
                if !is_guarded
                    && !blocks.any(|block| keeps_key(comparison, (was, is), retry(block)))
                {
                    guards.push(Rule::NeedsFirstTry(attempt, new_key()));
                }
            }
        }
    }
    Ok(guards)
}

/// Returns whether this migration changes how the idempotency key of a possibly sent request is derived. A later
/// migration that wraps the request in an `attempt` could not detect that, as it never sees the old program.
pub(super) fn loses_keys(comparison: &Comparison<'_>, matching: &Matching<'_>) -> bool {
    let Comparison { old, new, .. } = comparison;
    let is_kept = |was: usize, is: usize| {
        let (before, after) = (&old.commands[was], &new.commands[is]);
        if before.key.is_some() || after.key.is_some() {
            return before.key == after.key;
        }
        let has_same_inputs =
            || changes(old, 0..was) == changes(new, 0..is) && !comparison.converts_state;
        is_same_request(comparison, (was, is))
            && !has_lost_message(comparison, (was, is))
            && (after.is_constant || has_same_inputs())
    };
    let may_be_sent = |was: &usize| {
        let mut open = old.open.iter();
        *was <= old.position || open.any(|(block, _)| old.may_have_run(*was, *block))
    };
    let requests = (0..old.commands.len()).filter(|was| old.commands[*was].may_request);
    requests.filter(may_be_sent).any(|was| {
        let mut successors = matching.successors(was).into_iter();
        successors.any(|is| !is_kept(was, is))
    })
}

/// Returns whether the run has received a message since a request, at a wait that the new program does not have.
fn has_lost_message(
    Comparison { old, new, .. }: &Comparison<'_>,
    (was, is): (usize, usize),
) -> bool {
    count(old, was..old.position, &[Kind::Await]) > count(new, is..new.position, &[Kind::Await])
}

fn is_retried(view: &View<'_>, block: BlockIndex) -> bool {
    matches!(
        view.block(block).kind,
        BlockKind::Attempt { retry: Some(_), .. }
    )
}

/// Returns whether an edited request is undone before every retry, so that a new key is intended.
fn is_renewed(
    Comparison { old, new, .. }: &Comparison<'_>,
    (was, is): (usize, usize),
    retry: Retry,
) -> bool {
    let attempt = new.inside(retry.block);
    old.commands[was].request != new.commands[is].request
        && new.compensations().any(|(undo, saga, step)| {
            let ends_attempt =
                new.inside(saga).start > attempt.start && new.inside(saga).end == attempt.end;
            step.contains(&is) && undo < new.position && new.is_open(saga) && ends_attempt
        })
}

fn keeps_key(comparison: &Comparison<'_>, (was, is): (usize, usize), retry: Retry) -> bool {
    let Comparison { old, new, .. } = comparison;
    let (before, after) = (&old.commands[was], &new.commands[is]);
    if before.key.is_some() || after.key.is_some() {
        return before.key == after.key;
    }
    let messages = count(new, new.inside(retry.block).start..is, &[Kind::Await]);
    if let Some(attempt) = retry.old {
        let messages_before = count(old, old.inside(attempt).start..was, &[Kind::Await]);
        if !old.contains(attempt, was) || (messages > 0) != (messages_before > 0) {
            return false;
        }
    }
    // Each try receives a new message before the request, so its key differs per try in both programs anyway.
    if messages > 0 {
        return true;
    }
    is_same_request(comparison, (was, is))
        && (after.is_constant || has_same_inputs(comparison, (was, is), retry))
}

/// Returns whether a request has kept its content, its step id and its enclosing loops.
fn is_same_request(comparison: &Comparison<'_>, (was, is): (usize, usize)) -> bool {
    let Comparison {
        old, new, pairs, ..
    } = comparison;
    let old_loops = loops(old, was)
        .into_iter()
        .map(|index| (pairs[index], &old.commands[index].arguments));
    let new_loops = loops(new, is)
        .into_iter()
        .map(|index| (Some(index), &new.commands[index].arguments));
    pairs[was] == Some(is)
        && old.commands[was].request == new.commands[is].request
        && old_loops.eq(new_loops)
}

/// Returns the arguments of the commands that initialise or update states.
fn changes<'a>(view: &View<'a>, range: Range<usize>) -> Vec<&'a str> {
    let commands = view.commands[range].iter();
    let changes = commands.filter(|command| matches!(command.kind, Kind::State | Kind::Update));
    changes.map(|command| command.arguments.as_str()).collect()
}

/// Returns whether the states that a request may read get the same values in a retry.
fn has_same_inputs(comparison: &Comparison<'_>, (was, is): (usize, usize), retry: Retry) -> bool {
    let Comparison { old, new, .. } = comparison;
    let now = changes(new, new.inside(retry.block).start..is);
    let has_same_changes = match retry.old {
        Some(attempt) => changes(old, old.inside(attempt).start..was) == now,
        None => changes(old, 0..was).ends_with(&now),
    };
    has_same_changes && !comparison.converts_state
}

/// Returns whether an attempt that has gained `retry` can derive the idempotency key of an already sent request. This
/// can fail because the run remembers only its last message, and not which sagas it has undone.
fn can_find_key(new: &View<'_>, is: usize, attempt: BlockIndex) -> bool {
    let inside = new.inside(attempt);
    if count(new, inside.start..is, &[Kind::Await]) > 0 && is < new.position {
        return count(new, is..new.position, &[Kind::Await]) == 0;
    }
    let mut passed =
        inside.filter(|index| *index != new.position && new.may_have_run(*index, attempt));
    let is_forgotten =
        passed.any(|index| matches!(new.commands[index].kind, Kind::Await | Kind::Loop));
    let around = new
        .around(is)
        .into_iter()
        .skip_while(|block| *block != attempt)
        .skip(1);
    let mut caught = around.skip_while(|block| {
        !matches!(
            new.block(*block).kind,
            BlockKind::Attempt { .. } | BlockKind::Parallel { .. }
        )
    });
    let is_undoing = new
        .open
        .iter()
        .any(|(block, _)| matches!(new.block(*block).kind, BlockKind::Undo { .. }));
    let may_be_undone = caught.any(|block| matches!(new.block(block).kind, BlockKind::Saga { .. }));
    !is_forgotten && !may_be_undone && !is_undoing
}

fn count(view: &View<'_>, range: Range<usize>, kinds: &[Kind]) -> usize {
    let commands = view.commands.get(range).unwrap_or_default();
    commands
        .iter()
        .filter(|command| kinds.contains(&command.kind))
        .count()
}

/// Returns the `forEach` commands that enclose a command.
fn loops(view: &View<'_>, index: usize) -> Vec<usize> {
    let is_around = |other: &usize| {
        let command = &view.commands[*other];
        matches!(command.kind, Kind::Each | Kind::Items)
            && command
                .opens
                .first()
                .is_some_and(|(_, block)| view.contains(*block, index))
    };
    (0..index).filter(is_around).collect()
}
