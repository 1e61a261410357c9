//! Checks the side-effect guarantees against a test case's trace and the requests that the mock service performed.

use std::collections::BTreeSet;

use vm::StepKey;

use crate::side_effects::script::{Block, Form, Id, Location};
use crate::side_effects::trace::{Action, Entry, Trace, Violation, Violations};

pub(crate) fn check(trace: &Trace, form: Form, found: &mut Violations) {
    let mut seen = BTreeSet::new();
    for (at, entry) in trace.entries.iter().enumerate() {
        let violation = match &entry.action {
            Action::Do(step, key) if trace.performed.contains(key) => {
                let is_first = seen.insert(*key);
                repeats(trace, form, at, *step, *key).or_else(|| {
                    let is_open = is_first && !trace.unfinished.contains(&entry.run.0);
                    (is_open && is_left_undone(trace, at, *step)).then_some(Violation::NotUndone)
                })
            }
            Action::Undo(step, _) => {
                is_undone_twice(trace, form, entry, *step).then_some(Violation::UndoneTwice)
            }
            Action::Spawn(..) => is_overtaken(trace, at).then_some(Violation::ParentOvertook),
            _ => None,
        };
        found.extend(violation.map(|violation| (violation, format!("entry {at}: {entry:?}"))));
    }
    skipped_steps(trace, found);
    for instance in &trace.unfinished {
        found.push((Violation::Stuck, instance.to_string()));
    }
}

/// Checks that a repeat of a performed step reuses its idempotency key, unless the step was undone in between.
fn repeats(trace: &Trace, form: Form, at: usize, step: Id, key: StepKey) -> Option<Violation> {
    let first = &trace.entries[at];
    let location = trace.location(first.version, step)?;
    let (mut is_undone, mut is_new_step) = (false, location.follows_retried_wait);
    for later in trace.after(at) {
        let is_same = |other: Id| other == step && later.items == first.items;
        match later.action {
            Action::Undo(other, _) => {
                is_undone |= is_same(other);
                // A saga that is retried after compensating is a new transaction, so its steps may use new keys.
                let undone = trace.location(later.version, other)?;
                let now = trace.location(later.version, step).unwrap_or(location);
                is_new_step |= undone.sagas().next_back().is_some_and(|saga| {
                    let loops = undone.loops_around(saga);
                    location.sagas().chain(now.sagas()).any(|own| own == saga)
                        && first.items.get(..loops) == later.items.get(..loops)
                });
            }
            Action::Do(other, again) if is_same(other) && again == key => {
                return is_undone.then_some(Violation::KeyReusedAfterUndo);
            }
            Action::Do(other, again) if is_same(other) && trace.performed.contains(&again) => {
                is_new_step |= trace.location(later.version, step)?.follows_retried_wait;
                // An async worker keeps the key of a step in doubt even if its saga has undone other steps.
                is_new_step &= form == Form::Tree || has_succeeded(trace, first, step, key);
                return (!is_new_step && !is_undone).then_some(Violation::TwoKeys);
            }
            _ => {}
        }
    }
    None
}

/// Returns whether a run saw a step succeed while `key` was its latest key.
fn has_succeeded(trace: &Trace, first: &Entry, step: Id, key: StepKey) -> bool {
    let mut latest = None;
    let entries = trace.entries.iter();
    let mut same = entries.filter(|entry| entry.run == first.run && entry.items == first.items);
    same.any(|entry| {
        if let Action::Do(other, key) = entry.action
            && other == step
        {
            latest = Some(key);
        }
        entry.action == Action::Success(step) && latest == Some(key)
    })
}

fn is_undone_twice(trace: &Trace, form: Form, undo: &Entry, step: Id) -> bool {
    let (mut done, mut undone) = (BTreeSet::new(), BTreeSet::new());
    let same = trace.entries.iter();
    for entry in same.filter(|entry| entry.run == undo.run && entry.items == undo.items) {
        match entry.action {
            Action::Do(other, key) if other == step => done.insert(key),
            Action::Undo(other, key) if other == step => undone.insert(key),
            _ => false,
        };
    }
    // An undo that precedes its step also runs if the service never performed the step.
    if form == Form::UndoFirst {
        return undone.len() > done.len();
    }
    // If a migration replaced a pending call, the old call's reply completes the new step, which then has no request.
    !done.is_empty()
        && undone.intersection(&trace.performed).count()
            > done.intersection(&trace.performed).count()
}

/// Whether a performed saga step has an undo that never ran, although no commit or note in history accounts for it.
fn is_left_undone(trace: &Trace, at: usize, step: Id) -> bool {
    let done = &trace.entries[at];
    let Some(location) = trace.location(done.version, step) else {
        return false;
    };
    let Some(saga) = location.sagas().next_back() else {
        return false;
    };
    let mut has_undo = location.has_undo;
    for later in trace.after(at) {
        match later.action {
            Action::Commit(other) if other == saga && done.items.starts_with(&later.items) => {
                return false;
            }
            Action::Undo(other, key)
                if other == step && later.items == done.items && trace.performed.contains(&key) =>
            {
                return false;
            }
            // After a migration, a saga that is still in progress uses the undos of the new script version.
            Action::Move(line) => {
                let now = trace
                    .location(later.version, step)
                    .filter(|now| now.has_undo);
                let lines = trace.versions[later.version].sagas.get(&saga);
                let is_single =
                    |now: &Location| now.blocks.iter().all(|(_, kind)| *kind == Block::Saga);
                has_undo = now.is_some_and(|now| {
                    has_undo
                        || is_single(now)
                            && lines.is_some_and(|(_, last)| (now.line..*last).contains(&line))
                });
            }
            _ => {}
        }
    }
    let notes = trace.notes.get(&done.run.0).into_iter().flatten();
    let mut reports = notes.flat_map(|note| {
        note.split([' ', ','])
            .map(|word| word.trim_end_matches(':'))
    });
    let lines: Vec<String> = (0..trace.versions.len())
        .filter_map(|version| {
            Some(format!(
                "v{version}.js:{}",
                trace.location(version, step)?.line
            ))
        })
        .collect();
    has_undo && !reports.any(|word| lines.iter().any(|line| line == word))
}

/// Whether a parent ran a command that comes after a `spawn` before the child had sent its last undo request.
fn is_overtaken(trace: &Trace, at: usize) -> bool {
    let spawn = &trace.entries[at];
    let Action::Spawn(id, child) = &spawn.action else {
        return false;
    };
    let is_undo = |entry: &Entry| entry.run.0 == *child && matches!(entry.action, Action::Undo(..));
    let Some(last_undo) = trace.entries.iter().rposition(is_undo) else {
        return false;
    };
    let parent = trace.entries[at + 1..last_undo]
        .iter()
        .filter(|entry| entry.run == spawn.run);
    parent
        .take_while(|entry| entry.action != Action::Kill)
        .filter(|entry| !is_resent_by_lost_race(trace, at, entry))
        .any(|entry| {
            let text = &trace.versions[entry.version];
            let other = match &entry.action {
                Action::Do(step, _) | Action::Undo(step, _) => text.steps.get(step),
                Action::Spawn(other, _) => text.children.get(other),
                _ => None,
            };
            let both = other.zip(text.children.get(id));
            both.is_some_and(|(other, own)| !are_concurrent(own, other))
        })
}

/// Whether `entry` resends a request that `raceLoop` made before the entry at `at`. `Promise.race` does not end the call
/// that loses, so that call keeps retrying beside the later commands.
fn is_resent_by_lost_race(trace: &Trace, at: usize, entry: &Entry) -> bool {
    let Action::Do(step, _) = entry.action else {
        return false;
    };
    let mut lines = trace.versions[entry.version].source.lines();
    let location = trace.location(entry.version, step);
    let line = location.and_then(|location| lines.nth(location.line - 1));
    let mut earlier = trace.entries[..at].iter();
    line.is_some_and(|line| line.contains("await raceLoop("))
        && earlier.any(|other| other.run == entry.run && other.action == entry.action)
}

fn are_concurrent(one: &Location, other: &Location) -> bool {
    let mut shared = one
        .blocks
        .iter()
        .filter(|block| other.blocks.contains(block));
    shared.any(|(_, kind)| matches!(kind, Block::Race | Block::Parallel | Block::Each(_, 2..)))
}

fn skipped_steps(trace: &Trace, found: &mut Violations) {
    for (run, versions) in &trace.completed {
        let is_required = |step: &&Id| {
            versions.iter().all(|version| {
                trace.location(*version, **step).is_some_and(|location| {
                    let is_optional =
                        |(_, kind): &(Id, Block)| matches!(kind, Block::Catch | Block::Race);
                    location.is_in_root && !location.blocks.iter().any(is_optional)
                })
            })
        };
        for step in trace.versions[0].steps.keys().filter(is_required) {
            let is_done = |entry: &Entry| {
                entry.run == *run && matches!(entry.action, Action::Do(id, _) if id == *step)
            };
            if !trace.entries.iter().any(is_done) {
                found.push((Violation::Skipped, format!("s{step} of {run:?}")));
            }
        }
    }
}
