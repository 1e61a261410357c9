//! Forks an instance: simulates it from a past point with changed inputs, along with the instances it sends to.
//!
//! Each instance starts in its state at the fork point. If that state is no longer retained, the fork fails.

mod inputs;
mod loading;
mod workflows;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cluster::record::HistoryRecord;
use cluster::shard::{GENERATED_KEY_PREFIX, is_generated};
use sandbox::recording::{
    ForkResult, ForkSetup, ForkedInstance, Input, RecordedValue, RecordingError, Replacement,
};
use transport::{Address, HybridTime, MessageId};

use super::recordings::MayRead;
use super::{HistoryPoint, Inspection};
use crate::gateway::GatewayError;
use crate::gateway::queries::{ServedAt, StepTime};

/// The maximum number of instances in a fork.
const INSTANCES_MAX: usize = 1000;
/// The maximum number of children, spawned after the fork point, that are compared with their history.
const CHILDREN_MAX: usize = 100;
/// The maximum number of steps before or after the fork point that are read per instance.
const LATER_MAX: u64 = 2000;
/// The number of steps per read when history is searched backwards.
const PAGE: u64 = 64;
/// The time limit for one sandbox run.
const SANDBOX_TIMEOUT: Duration = Duration::from_secs(10);
/// The maximum duration of a fork in virtual time: 30 days.
const FOR_MS_MAX: u64 = 30 * 24 * 3_600_000;
/// The maximum number of times that a fork is rerun to include further instances that it sent messages to.
const ROUNDS_MAX: usize = 100;

/// The changes that a fork makes to history.
#[derive(Clone, Debug, Default)]
pub struct ForkChanges {
    /// The messages sent to the instance at the fork point.
    pub messages: Vec<vm::Data>,
    /// The simulated reply of each service.
    pub answers: BTreeMap<String, vm::Data>,
    /// The duration in milliseconds of virtual time.
    pub for_ms: u64,
    /// Whether the fork also receives the external inputs that really arrived after the fork point.
    pub is_live: bool,
    /// The steps after the fork point whose messages the fork does not receive.
    pub without: BTreeSet<u64>,
    /// The messages that the fork receives instead of the real ones, by step number.
    pub replaced: BTreeMap<u64, vm::Data>,
}

/// The point in time at which a fork starts, in a form that is comparable across shards.
struct Cut {
    at_ms: u64,
    until_ms: u64,
    at: HybridTime,
    /// Caches, for messages in the same millisecond as the fork point, whether they were processed before it.
    processed: BTreeMap<MessageId, bool>,
    /// Whether an instance that has been loaded has steps after `until_ms`.
    is_partial: bool,
    /// Warnings about omissions from the fork.
    warnings: BTreeSet<String>,
}

impl Cut {
    /// Returns the fork point directly after `step`, which ran at `at`.
    fn new(step: &HistoryRecord, at: HybridTime, for_ms: u64) -> Cut {
        let shortened = (for_ms > FOR_MS_MAX).then(|| "the fork stops after 30 days".into());
        Cut {
            at_ms: step.time_ms,
            until_ms: step.time_ms.saturating_add(for_ms.min(FOR_MS_MAX)),
            is_partial: false,
            warnings: BTreeSet::from_iter(shortened),
            at,
            processed: BTreeMap::from([(step.stamp.id, true)]),
        }
    }

    /// Warns of the history and the changes that the fork of `root` does not use.
    fn warn_of_ignored(&mut self, root: &Address, changes: &ForkChanges) {
        if changes.is_live && self.is_partial {
            self.warnings.insert(format!(
                "the history of {root} continues after the end of the fork; choose a longer time"
            ));
        }
        let both = changes
            .without
            .iter()
            .filter(|it| changes.replaced.contains_key(it));
        self.warnings.extend(
            both.map(|step| format!("step {step} is replaced, and therefore not left out")),
        );
    }
}

/// The forked instance and the client's read permissions.
#[derive(Clone, Copy)]
struct Scope<'a> {
    root: &'a Address,
    may_read: MayRead<'a>,
}

impl Inspection {
    /// Simulates an instance from a past point in a sandbox. Returns the step at the fork point and the result.
    ///
    /// Workers that the client may not read are never loaded, because even their replies would reveal their state. They
    /// are treated like services.
    ///
    /// # Errors
    /// If the history at the fork point is no longer retained for an involved instance, or the fork exceeds its limits.
    pub async fn fork(
        &self,
        address: &Address,
        when: HistoryPoint,
        changes: ForkChanges,
        may_read: MayRead<'_>,
    ) -> Result<(u64, ForkResult), GatewayError> {
        let shard = self.gateway.shard_of(address)?;
        let step = self.step_at(address, when).await?;
        let steps = self.history(shard, address, step, 1).await?;
        let query = StepTime {
            address: address.clone(),
            step,
        };
        let at = self.gateway.read(shard, query);
        let (Some((_, record)), Some(at)) = (steps.first(), at.await?) else {
            let detail = format!("step {step} of {address} is not retained");
            return Err(GatewayError::NotFound(detail));
        };
        let mut cut = Cut::new(record, at, changes.for_ms);
        let own = self.reconstruct(address, Some(step), &mut cut).await?;
        let Some(own) = own.filter(|own| own.worker.is_some()) else {
            let detail = match when {
                HistoryPoint::Step(asked) if asked > step => {
                    format!("{address} has no step {asked}; it ended at step {step}")
                }
                _ => format!(
                    "cannot fork {address} at step {step}: its run has ended or has not begun"
                ),
            };
            return Err(GatewayError::NotFound(detail));
        };
        cut.warn_of_ignored(address, &changes);
        let mut changed = own.clone();
        change(&mut changed, &changes)?;
        let mut forking = ForkSetup {
            at_ms: cut.at_ms,
            for_ms: cut.until_ms - cut.at_ms,
            loaded: vec![own],
            ..ForkSetup::default()
        };
        let scope = Scope {
            root: address,
            may_read,
        };
        let in_flight_recipients = self.in_flight_recipients(record.stamp.id, &mut cut).await?;
        for other in in_flight_recipients.iter().filter(|other| may_read(other)) {
            self.join(&mut forking, other, &mut cut).await?;
        }
        let reproduced = self.reproduce(&forking, scope, &mut cut).await;
        // Keep the instances that the unchanged run loaded, so that they are compared even if the change bypasses them.
        let mut forking = reproduced.filter(|_| changes.is_live).unwrap_or(forking);
        forking.loaded[0] = changed;
        let given = changes.messages.into_iter();
        let forking = ForkSetup {
            injected: given.map(|message| (plain(address), message)).collect(),
            reply_overrides: changes.answers,
            is_live: changes.is_live,
            history_until_ms: None,
            ..forking
        };
        let (_, mut forked) = self.expand(forking, scope, &mut cut).await?;
        forked.warnings.extend(cut.warnings);
        Ok((step, forked))
    }

    /// Runs the fork without changes and warns if the result differs from history. The sandbox cannot simulate
    /// everything, and the user must not mistake its inaccuracies for effects of the requested change.
    async fn reproduce(
        &self,
        forking: &ForkSetup,
        scope: Scope<'_>,
        cut: &mut Cut,
    ) -> Option<ForkSetup> {
        let unchanged = ForkSetup {
            is_live: true,
            // A timer that is due now may not have fired yet.
            history_until_ms: Some(self.gateway.now_ms().saturating_sub(1000)),
            is_aborted: Arc::default(),
            ..forking.clone()
        };
        match self.expand(unchanged, scope, cut).await {
            Ok((forking, forked)) => {
                let diverging = Vec::from_iter(forked.diverging());
                if !diverging.is_empty() {
                    cut.warnings.insert(format!(
                        "even without a change, the fork differs from the history of {}; do not rely on its result",
                        diverging.join(", ")
                    ));
                }
                Some(ForkSetup {
                    is_aborted: Arc::default(),
                    ..forking
                })
            }
            Err(error) => {
                cut.warnings.insert(format!(
                    "the fork could not be checked against history: {error}"
                ));
                None
            }
        }
    }

    /// Reruns the fork until it includes all instances and programs that its messages reach.
    async fn expand(
        &self,
        mut forking: ForkSetup,
        scope: Scope<'_>,
        cut: &mut Cut,
    ) -> Result<(ForkSetup, ForkResult), GatewayError> {
        for _ in 0..ROUNDS_MAX {
            let permit = self.replay_permits.acquire().await;
            let (back, forked) = self
                .gateway
                .with_rows(None, |rows| run(forking, rows))
                .await?;
            drop(permit);
            forking = back;
            let new = self
                .load_programs(&mut forking, &forked, scope, cut)
                .await?;
            let reached = unknown(&forking, &forked.instances, scope.root);
            let mut children = unknown(
                &forking,
                forked.children.iter().take(CHILDREN_MAX),
                scope.root,
            );
            if forked.children.len() > CHILDREN_MAX {
                cut.warnings.insert(format!(
                    "only the first {CHILDREN_MAX} new children are compared with their history"
                ));
            }
            children.retain(|child| (scope.may_read)(child));
            if reached.is_empty() && children.is_empty() && !new {
                return Ok((forking, forked));
            }
            // Without its history, everything that a child sends would look like an effect of the change.
            for child in children {
                match self.reconstruct(&child, None, cut).await {
                    Ok(Some(entry)) if entry.worker.is_none() => forking.loaded.push(entry),
                    Ok(_) | Err(GatewayError::Gone { .. }) => {
                        forking.fresh.insert(plain(&child));
                    }
                    Err(error) => return Err(error),
                }
            }
            if forking.loaded.len() > INSTANCES_MAX {
                break;
            }
            for address in reached {
                if (scope.may_read)(&address) {
                    self.join(&mut forking, &address, cut).await?;
                } else {
                    // Other addresses may be services; `load_programs` warns if they are workers.
                    if is_generated(&address) {
                        cut.warnings.insert(withheld(&address));
                    }
                    forking.external.insert(plain(&address));
                }
            }
        }
        Err(RecordingError::Full.into())
    }

    /// Loads the programs of newly referenced workers. Returns whether there were any.
    async fn load_programs(
        &self,
        forking: &mut ForkSetup,
        forked: &ForkResult,
        scope: Scope<'_>,
        cut: &mut Cut,
    ) -> Result<bool, GatewayError> {
        let (of, at) = (scope.root, cut.at);
        let mut is_new = false;
        for (name, now) in self.gateway.names(of.namespace()) {
            // The run that answered a call by name cannot be simulated if it was deleted, or if its key was generated
            // and would differ. The recorded replies of such a worker are used, unless a call has none.
            let is_lost_run = |from: &str| {
                from.split_once('/').is_some_and(|(worker, key)| {
                    worker == name
                        && (key.starts_with(GENERATED_KEY_PREFIX)
                            || forking.external.contains(from))
                })
            };
            let is_answered = !forked
                .unanswered_calls
                .iter()
                .any(|it| it.to.name() == name)
                && senders(forking).any(is_lost_run);
            if forked.names.contains(&name) && !forking.names.contains_key(&name) && !is_answered {
                let worker = Address::bare(of.namespace().clone(), &name)?;
                if !(scope.may_read)(&worker) {
                    cut.warnings.insert(withheld(&worker));
                    continue;
                }
                let served = ServedAt {
                    name: worker.clone(),
                    at,
                };
                let home = self.gateway.shard_of(&worker)?;
                let then = self.gateway.read(home, served).await?;
                let id = then.flatten().unwrap_or(now);
                forking
                    .names
                    .insert(name, self.gateway.program(id, &worker).await?);
                is_new = true;
            }
        }
        Ok(is_new)
    }

    /// Adds an instance in its state at the fork point, or records that it did not exist.
    async fn join(
        &self,
        forking: &mut ForkSetup,
        address: &Address,
        cut: &mut Cut,
    ) -> Result<(), GatewayError> {
        let text = plain(address);
        if forking.loaded.iter().any(|entry| entry.instance == text) {
            return Ok(());
        }
        let is_generated = is_generated(address);
        let entry = self.reconstruct(address, None, cut).await?;
        match entry.filter(|entry| !is_generated || !starts_later(entry)) {
            Some(entry) => forking.loaded.push(entry),
            None if is_generated => drop(forking.external.insert(text)),
            None if senders(forking).any(|from| from == text) => {
                cut.warnings.insert(format!(
                    "{text} has been deleted; only its recorded messages are used"
                ));
                forking.names.remove(address.name());
                forking.external.insert(text);
            }
            None => drop(forking.fresh.insert(text)),
        }
        Ok(())
    }
}

/// Returns the instances that the fork has reached and that have not been looked up yet.
fn unknown<'a>(
    forking: &ForkSetup,
    reached: impl IntoIterator<Item = &'a Address>,
    of: &Address,
) -> Vec<Address> {
    let is_known = |address: &Address| {
        let text = plain(address);
        let is_not_there = [&forking.fresh, &forking.external];
        is_not_there.iter().any(|known| known.contains(&text))
            || forking.loaded.iter().any(|one| one.instance == text)
    };
    let reached = reached.into_iter();
    let reached =
        reached.filter_map(|to| Address::new(of.namespace().clone(), to.name(), to.key()).ok());
    reached.filter(|address| !is_known(address)).collect()
}

/// Iterates over the senders of the inputs after the fork point.
fn senders(forking: &ForkSetup) -> impl Iterator<Item = &str> {
    let later = forking.loaded.iter().flat_map(|loaded| &loaded.later);
    later.filter_map(|later| later.step.input.from())
}

fn withheld(address: &Address) -> String {
    let (namespace, name) = (address.namespace(), address.name());
    format!(
        "{name} does not run in the fork, which needs \"read {namespace}/{name}\"; only its recorded replies are used"
    )
}

/// Returns whether an instance's start was requested after the fork point.
fn starts_later(entry: &ForkedInstance) -> bool {
    let first = entry.later.first();
    first.is_some_and(|first| first.step.step == 1 && !first.was_sent)
}

/// Returns `NAME/KEY` without the namespace, as scripts see it.
fn plain(address: &Address) -> String {
    match address.key() {
        Some(key) => format!("{}/{key}", address.name()),
        None => address.name().to_owned(),
    }
}

/// Omits or replaces later inputs as requested.
fn change(own: &mut ForkedInstance, changes: &ForkChanges) -> Result<(), GatewayError> {
    let without = changes
        .without
        .iter()
        .map(|step| (step, Replacement::Dropped));
    let replaced = changes.replaced.iter();
    let replaced =
        replaced.map(|(step, message)| (step, Replacement::Message(RecordedValue::of(message))));
    for (step, instead) in without.chain(replaced) {
        let mut later = own.later.iter_mut();
        let found = later
            .find(|later| later.step.step == *step)
            .filter(|later| {
                matches!(
                    later.step.input,
                    Input::Message { .. } | Input::Reply { .. }
                )
            });
        let found = found.ok_or_else(|| {
            let detail = "is not a message received between the fork point and the end of the fork";
            GatewayError::BadRequest(format!("step {step} of {} {detail}", own.instance))
        })?;
        found.replacement = instead;
    }
    Ok(())
}

async fn run(
    mut forking: ForkSetup,
    rows: cluster::tables::ForeignRows,
) -> Result<(ForkSetup, ForkResult), GatewayError> {
    forking.rows = Some(rows);
    let is_abandoned = Arc::clone(&forking.is_aborted);
    let mut ran = tokio::task::spawn_blocking(move || {
        let forked = forking.run();
        (forking, forked)
    });
    let in_time = tokio::time::timeout(SANDBOX_TIMEOUT, &mut ran).await;
    let ran = match in_time {
        Ok(ran) => ran,
        Err(_) => {
            is_abandoned.store(true, Ordering::Relaxed);
            ran.await
        }
    };
    let (forking, forked) = ran.map_err(|error| GatewayError::Unavailable {
        detail: format!("internal error in the fork: {error}"),
        unknown: false,
    })?;
    Ok((forking, forked?))
}
