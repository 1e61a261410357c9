//! Makes a finished replay the run: gives it the run's open calls, timers and idempotency keys.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use super::Replay;
use super::alarms::{duration, is_alike};
use crate::protocol::migration::{Difference, DifferenceKind};
use crate::protocol::{CallId, Effect, RunCore, StepKey};
use crate::tasks::migration::check::actions::{Action, Form};
use crate::tasks::migration::check::findings::Finding;
use crate::tasks::table::{Call, KeySpace};
use crate::tasks::{Table, Tasks};
use js::image::layout::{promise, wait};
use js::image::{Class, Image, Slot};

/// A replay that can take the place of the run.
pub(crate) struct Adopted {
    pub(crate) core: RunCore,
    pub(crate) tasks: Tasks,
    pub(crate) effects: Vec<Effect>,
}

/// Maps the sequence numbers of a replay to those of the run.
struct Numbers {
    known: BTreeMap<u64, u64>,
    taken: BTreeSet<u64>,
    next: u64,
}

impl Numbers {
    /// A call without a counterpart has ended, so any free number will do.
    fn of(&mut self, own: u64) -> u64 {
        *self.known.entry(own).or_insert_with(|| {
            if self.taken.insert(own) {
                return own;
            }
            self.next += 1;
            self.next - 1
        })
    }
}

/// Returns the keys that a retry may use again.
pub(crate) fn retried_keys(table: &Table) -> BTreeSet<StepKey> {
    let logged = table
        .key_logs
        .iter()
        .flat_map(|log| log.keys.iter())
        .map(|logged| logged.key);
    let mut keys: BTreeSet<StepKey> = logged
        .chain(table.doubts.iter().map(|doubt| doubt.key))
        .collect();
    for sent in table.ledger.requests.iter() {
        if sent.is_read {
            keys.remove(&sent.key);
        } else if sent.explicit.is_some() && !table.key_logs.is_empty() {
            keys.insert(sent.key);
        }
    }
    keys
}

impl Replay<'_> {
    /// Returns the requests that a retry could perform again. An adopted replay takes over the keys that Troupe has
    /// derived, while a relinked run finds them only for equal requests in equal steps.
    pub(in crate::tasks::migration::check) fn key_findings(
        &self,
        actual: &Table,
        is_adopted: bool,
    ) -> Vec<Finding> {
        let (olds, news) = (retried_keys(actual), retried_keys(self.table()));
        let explicit =
            |table: &Table, key: Option<StepKey>| table.ledger.request_with_key(key?)?.explicit;
        let findings = self.pairs.iter().filter_map(|(old, new)| {
            let [was_retried, is_retried] = [(&olds, old.key), (&news, new.key)]
                .map(|(keys, key)| key.is_some_and(|key| keys.contains(&key)));
            // A library or a loop may also retry a call that is in flight.
            let is_open = old.number.is_some_and(|number| {
                actual
                    .calls
                    .find_sorted(&CallId::sequence(number), |call| {
                        CallId::sequence(call.number)
                    })
                    .is_some()
            });
            let is_recorded = old
                .key
                .and_then(|key| actual.ledger.request_with_key(key))
                .is_some();
            let may_repeat = is_retried || was_retried || is_open || is_recorded;
            if may_repeat && !is_adopted && !old.is_harmless() && old.has_other_hash(new) {
                return Some(Finding::key(
                    old,
                    "would retry it with another idempotency key",
                ));
            }
            if old.is_harmless() || !(is_retried || was_retried || is_open) {
                return None;
            }
            let is_explicit = explicit(self.table(), new.key).is_some();
            let has_other_key =
                !old.has_same_key_header(new) || (is_explicit && old.key != new.key);
            let would = if has_other_key && (is_retried || was_retried || old.is_http()) {
                "would retry it with another idempotency key"
            } else if is_explicit || !(is_retried || was_retried) {
                return None;
            } else if !old.equals(new) {
                "would retry it with other contents"
            } else if !is_retried {
                return None;
            } else if !is_adopted
                && (old.step != new.step || !was_retried || explicit(actual, old.key).is_some())
            {
                "would retry it with another idempotency key"
            } else {
                return None;
            };
            Some(Finding::key(old, would))
        });
        findings.collect()
    }

    /// Names a write that has moved into or within an unfinished step. Only an adopted replay has its record in the new
    /// place, so the next try of a relinked step would perform it again.
    pub(in crate::tasks::migration::check) fn write_moved_into_step(&self) -> Option<String> {
        let tasks = self.run.tasks.as_deref()?;
        let (keys, has_inner_steps) = tasks.journaled_keys(self.run.core.key_salt);
        // A completed inner step has no records of its requests.
        let is_in_open_step = |action: &Action| {
            action.step.is_some()
                && (has_inner_steps || action.key.is_some_and(|it| keys.contains(&it)))
        };
        let mut moved = self.pairs.iter().filter(|(old, new)| old.key != new.key);
        let (old, _) = moved.find(|(old, new)| !old.is_harmless() && is_in_open_step(new))?;
        Some(old.subject())
    }

    /// Returns a difference if the replay would resend an unsettled write with other contents or another key than at first.
    pub(in crate::tasks::migration::check) fn changed_resend(
        &self,
        actual: &Tasks,
    ) -> Option<Finding> {
        let keys = actual.unsettled_keys(self.run.core.key_salt);
        let mut unsettled = self
            .pairs
            .iter()
            .filter(|(old, _)| old.key.is_some_and(|key| keys.contains(&key)));
        let (old, _) = unsettled
            .find(|(old, new)| !old.is_harmless() && (!old.equals(new) || old.key != new.key))?;
        Some(Finding::key(
            old,
            "would retry it with other contents, or in another step",
        ))
    }

    /// Returns the open waits whose deadlines differ.
    pub(in crate::tasks::migration::check) fn timer_findings(
        &self,
        actual: &Table,
        is_adopted: bool,
    ) -> impl Iterator<Item = Finding> {
        self.pair_alarms(actual)
            .into_iter()
            .filter_map(move |pair| {
                let (did, would) = match pair {
                    (Some((_, old)), Some((_, new))) if !is_alike(&old, &new) => (
                        format!(
                            "waits for {}, and keeps that deadline",
                            duration(old.delay_ms)
                        ),
                        format!("would have waited for {}", duration(new.delay_ms)),
                    ),
                    (Some((_, old)), None) => (
                        format!(
                            "has a timer of {}, which {}",
                            duration(old.delay_ms),
                            if is_adopted {
                                "is cancelled"
                            } else {
                                "continues"
                            }
                        ),
                        "would have none".to_owned(),
                    ),
                    (None, Some((_, new))) => (
                        format!(
                            "has no such timer, and {}",
                            if is_adopted && new.kind == wait::SLEEP {
                                "starts it now"
                            } else {
                                "gets none"
                            }
                        ),
                        format!("would have set one of {}", duration(new.delay_ms)),
                    ),
                    _ => return None,
                };
                Some(
                    Difference::new(DifferenceKind::Timer, "the deadline of a wait", did, would)
                        .into(),
                )
            })
    }

    /// Returns the replay as a run, unless it holds the address of a child that does not exist, or has stopped for a new decision.
    pub(crate) fn adopt(&self, core: &RunCore, actual: &Table) -> Option<Adopted> {
        // A migration suspends no run, so nobody would see a question that only the replay has asked.
        let mut sleeps = actual.waits.iter().filter(|it| it.kind == wait::SLEEP);
        if self.needs_operator && sleeps.all(|it| it.timer.is_some()) {
            return None;
        }
        let mut children = self.pairs.iter().filter(|(old, _)| old.form == Form::Child);
        if self.run.core.spawns > core.spawns || children.any(|(old, new)| old.to != new.to) {
            return None;
        }
        let (mut core, mut tasks) = (core.clone(), Tasks::clone(self.run.tasks.as_deref()?));
        let mut table = tasks.table().clone();
        let mut numbers = Numbers {
            known: self.calls.iter().map(|(old, new)| (*new, *old)).collect(),
            taken: self.calls.keys().copied().collect(),
            next: core.calls.max(self.run.core.calls),
        };
        // The ids of `setTimeout` are timer numbers of the replay, and must not be handed out again.
        core.timers = table
            .timers
            .iter()
            .map(|timer| timer.id)
            .fold(core.timers, u64::max);
        let (mut effects, deadlines) = self.adopt_alarms(&mut table, actual, &mut core);
        adopt_calls(&mut table, actual, &mut numbers)?;
        self.adopt_keys(&mut table, actual);
        table.adopt_anchors(actual);
        if !deadlines.is_empty() || numbers.known.iter().any(|(new, old)| new != old) {
            tasks.image = rewrite_waits(&tasks, &mut numbers, &deadlines);
        }
        core.calls = numbers.next;
        let kept: BTreeSet<u64> = table.timer_numbers().collect();
        effects.extend(
            actual
                .timer_numbers()
                .filter(|timer| !kept.contains(timer))
                .map(|timer| Effect::CancelTimer { timer }),
        );
        // A timer from before the replay that only the run has cancelled would never fire.
        let open: BTreeSet<u64> = actual.timer_numbers().collect();
        tasks.table = (!table.is_empty()).then(|| Arc::new(table));
        kept.range(..self.first_timer)
            .all(|timer| open.contains(timer))
            .then_some(Adopted {
                core,
                tasks,
                effects,
            })
    }

    /// Returns the effects that start new timers, and the waits whose deadlines change, by the index of their terms.
    fn adopt_alarms(
        &self,
        table: &mut Table,
        actual: &Table,
        core: &mut RunCore,
    ) -> (Vec<Effect>, BTreeMap<u32, Slot>) {
        let (mut effects, mut timers, mut deadlines) =
            (Vec::new(), BTreeMap::new(), BTreeMap::new());
        for (old, new) in self.pair_alarms(actual) {
            let Some((own, new)) = new else { continue };
            let mut adopted = old.map(|(timer, old)| (timer, old.at_ms));
            if adopted.is_none() && new.kind == wait::SLEEP {
                let (timer, at_ms) = *adopted.insert((
                    core.timers,
                    self.context.now_ms.saturating_add(new.delay_ms),
                ));
                core.timers += 1;
                effects.push(Effect::SetTimer { timer, at_ms });
            }
            timers.insert(own, (adopted, new.at_ms));
        }
        for open in &mut table.waits {
            let Some((adopted, own_ms)) = open.timer.and_then(|own| timers.get(&own)) else {
                continue;
            };
            let (timer, at_ms) = adopted.unzip();
            open.timer = timer;
            let terms = self
                .run
                .tasks
                .as_ref()
                .and_then(|tasks| tasks.node(open.promise)?.slot(promise::WAIT).as_node());
            if let Some(terms) = terms.filter(|_| at_ms != Some(*own_ms)) {
                deadlines.insert(
                    terms.index(),
                    at_ms.map_or(Slot::Undefined, |at_ms| Slot::Number(at_ms as f64)),
                );
            }
        }
        for callback in table.timers.iter_mut() {
            if let Some((Some((timer, _)), _)) = timers.get(&callback.timer) {
                callback.timer = *timer;
            }
        }
        (effects, deadlines)
    }

    fn adopt_keys(&self, table: &mut Table, actual: &Table) {
        let keys = self
            .pairs
            .iter()
            .filter_map(|(old, new)| new.key.zip(old.key));
        let keys: BTreeMap<StepKey, StepKey> = keys.collect();
        let adopt = |key: &mut StepKey| *key = keys.get(key).copied().unwrap_or(*key);
        let ledger = &mut table.ledger;
        table
            .doubts
            .iter_mut()
            .for_each(|doubt| adopt(&mut doubt.key));
        table
            .key_logs
            .iter_mut()
            .flat_map(|log| log.keys.iter_mut())
            .for_each(|logged| adopt(&mut logged.key));
        table
            .sagas
            .iter_mut()
            .flat_map(|saga| &mut saga.in_doubt)
            .flat_map(|step| &mut step.key)
            .for_each(adopt);
        ledger
            .requests
            .iter_mut()
            .for_each(|sent| adopt(&mut sent.key));
        ledger
            .library_keys
            .iter_mut()
            .for_each(|known| adopt(&mut known.key));
        ledger
            .steps
            .iter_mut()
            .flat_map(|step| &mut step.first_key)
            .for_each(adopt);
        // New keys must differ from those that the run has really used, whatever the replay has counted.
        ledger.causes.clone_from(&actual.ledger.causes);
        ledger.spaces.retain(|space| space.scope.is_some());
        for space in ledger.spaces.iter_mut() {
            if let Some(known) = actual
                .ledger
                .spaces
                .iter()
                .find(|known| known.scope.is_some() && known.cause == space.cause)
            {
                *space = KeySpace {
                    scope: space.scope,
                    ..known.clone()
                };
            }
        }
        ledger.spaces.extend(
            actual
                .ledger
                .spaces
                .iter()
                .filter(|space| space.scope.is_none())
                .cloned(),
        );
    }
}

/// An open call keeps the timeout and the retries with which it was sent.
fn adopt_calls(table: &mut Table, actual: &Table, numbers: &mut Numbers) -> Option<()> {
    let sequence = |call: &Call| CallId::sequence(call.number);
    let olds = actual.calls.iter().chain(&actual.cancelled_children);
    let olds: BTreeMap<u64, &Call> = olds.map(|call| (sequence(call), call)).collect();
    let mut calls: Vec<Call> = table.calls.iter().cloned().collect();
    for call in calls.iter_mut().chain(&mut table.cancelled_children) {
        let mut old = Call::clone(olds.get(&numbers.of(sequence(call)))?);
        if let Some((old, new)) = old.request.as_mut().zip(call.request.as_ref()) {
            old.hash = new.hash;
        }
        *call = Call {
            promise: call.promise,
            at: call.at.clone(),
            ..old
        };
    }
    calls.sort_by_key(sequence);
    table.calls = calls.into_iter().collect();
    let mut requests: Vec<_> = table.ledger.requests.iter().cloned().collect();
    requests
        .iter_mut()
        .for_each(|sent| sent.sequence = numbers.of(sent.sequence));
    requests.sort_by_key(|sent| sent.sequence);
    table.ledger.requests = requests.into_iter().collect();
    table
        .waits
        .iter_mut()
        .flat_map(|open| &mut open.watch)
        .for_each(|watch| *watch = numbers.of(*watch));
    // These only order undos and steps, so a number that no call has is mapped to that of the next call.
    let order = |own: &mut u64| {
        *own = numbers
            .known
            .range(*own..)
            .next()
            .map_or(*own, |(new, old)| old.saturating_sub(new - *own));
    };
    for saga in &mut table.sagas {
        let undos = saga.undos.iter_mut().map(|undo| &mut undo.next_call);
        let targets = saga.targets.iter_mut().map(|target| &mut target.first_step);
        let steps = saga.in_doubt.iter_mut().map(|step| &mut step.sequence);
        undos
            .chain(targets)
            .chain(steps)
            .chain([&mut saga.last_undo_call])
            .for_each(order);
    }
    Some(())
}

fn rewrite_waits(tasks: &Tasks, numbers: &mut Numbers, deadlines: &BTreeMap<u32, Slot>) -> Image {
    let nodes = (tasks.base.nodes.len() as u32..)
        .zip(tasks.image.nodes())
        .map(|(index, node)| {
            let mut node = node.clone();
            if let Some(deadline) = deadlines.get(&index) {
                node.set_slot(wait::DEADLINE, deadline.clone());
            }
            if let (Class::Wait, wait::CALL, Some(own)) =
                (node.class, node.word, node.slot(wait::SEQUENCE).as_number())
            {
                node.set_slot(wait::SEQUENCE, numbers.of(own as u64) as f64);
            }
            node
        });
    let overlay = tasks
        .image
        .overlay()
        .iter()
        .map(|(index, node)| (*index, js::image::HeapNode::clone(node)));
    tasks.image.with_nodes(nodes.collect(), overlay.collect())
}
