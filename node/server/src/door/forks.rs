//! Another life of an instance from a moment on, with all workers that its messages reach.
//!
//! Before it: `fork`. After it: `sandbox::recording::Forking`. Guarantees: every worker stands where its last step up to the
//! moment left it; no state is made up: what is no longer kept is said. Leaves to others: what is changed.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::Duration;

use cluster::engine::script;
use cluster::message::ProgramId;
use cluster::query::Until;
use cluster::record::{HistoryRecord, MessageFate, TurnInput};
use cluster::shard::MADE_KEY_PREFIX;
use sandbox::recording::{
    self, Forked, Forking, Input, Instead, Later, RecordingError, Said, Stood, Subscription,
};
use transport::{Address, HybridTime, MessageId, Stamp};
use vm::worker::Phase;

use super::questions::{ServedAt, TakenAt};
use super::recordings::{MayRead, Part};
use super::replaying::program_of;
use super::{Consistency, Door, DoorError, Moment};

/// Instances that are computed at most.
const INSTANCES_MAX: usize = 1000;
/// Steps after the moment that are looked at, of each instance.
const LATER_MAX: u64 = 2000;
/// How long a sandbox runs at a time.
const PATIENCE: Duration = Duration::from_secs(10);
/// How long a fork runs at most, in virtual time: 30 days.
const FOR_MS_MAX: u64 = 30 * 24 * 3_600_000;
/// How often more workers may turn out to be needed.
const ROUNDS_MAX: usize = 100;

/// What is to be otherwise.
#[derive(Clone, Debug, Default)]
pub struct Otherwise {
    /// Messages that it is given at the moment.
    pub messages: Vec<vm::Data>,
    /// What services answer.
    pub answers: BTreeMap<String, vm::Data>,
    /// How long it goes on.
    pub for_ms: u64,
    /// Whether what came later from outside comes here too.
    pub is_live: bool,
    /// Later steps whose inputs do not come.
    pub without: BTreeSet<u64>,
    /// Later steps that get another message.
    pub replaced: BTreeMap<u64, vm::Data>,
}

/// The moment at which a fork begins: the same in every shard.
struct Cut {
    at_ms: u64,
    until_ms: u64,
    at: HybridTime,
    /// Of the inputs of that millisecond, whether they were taken until then.
    taken: BTreeMap<MessageId, bool>,
    /// What is missing from the fork.
    warnings: BTreeSet<String>,
}

/// The instance that is forked, and whom its client may read.
#[derive(Clone, Copy)]
struct Scope<'a> {
    root: &'a Address,
    may_read: MayRead<'a>,
}

impl Door {
    /// Lets an instance live on from a moment, in a sandbox. The step after which it begins, and what came of it.
    ///
    /// Workers that the client may not read are never loaded, because even their replies would reveal their state. They
    /// are treated like services.
    ///
    /// # Errors
    /// The moment is no longer kept, of this or of a worker that a message reaches; too much happens.
    pub async fn fork(
        &self,
        address: &Address,
        when: Moment,
        otherwise: Otherwise,
        may_read: MayRead<'_>,
    ) -> Result<(u64, Forked), DoorError> {
        let shard = self.shard_of(address)?;
        let step = self.step_at(address, when).await?;
        let steps = self.history(shard, address, step, 1).await?;
        let taken = TakenAt {
            address: address.clone(),
            step,
        };
        let at = self.ask(shard, taken, Consistency::Linearisable).await?;
        let (Some((_, record)), Some(at)) = (steps.first(), at) else {
            let what = format!("step {step} of {address} is not kept");
            return Err(DoorError::NotFound(what));
        };
        let at_ms = record.time_ms;
        let for_ms = otherwise.for_ms.min(FOR_MS_MAX);
        let mut cut = Cut {
            at_ms,
            until_ms: at_ms.saturating_add(for_ms),
            warnings: BTreeSet::new(),
            at,
            taken: BTreeMap::from([(record.stamp.id, true)]),
        };
        if otherwise.for_ms > for_ms {
            cut.warnings
                .insert("the fork stops after 30 days".to_owned());
        }
        let own = self.stand(address, Some(step), &mut cut).await?;
        let own = own.filter(|own| own.worker.is_some()).ok_or_else(|| {
            DoorError::NotFound(format!(
                "{address} has ended at step {step}: nothing goes on from there"
            ))
        })?;
        let mut changed = own.clone();
        change(&mut changed, &otherwise)?;
        let mut forking = Forking {
            at_ms,
            for_ms,
            stood: vec![own],
            ..Forking::default()
        };
        let scope = Scope {
            root: address,
            may_read,
        };
        let on_the_way = self.on_the_way(record.stamp.id, &mut cut).await?;
        for other in on_the_way.iter().filter(|other| may_read(other)) {
            self.join(&mut forking, other, &mut cut).await?;
        }
        let reproduced = self.reproduce(&forking, scope, &mut cut).await;
        // Instances that only history reached belong to the comparison too: the change leaves them untouched.
        let mut forking = reproduced.filter(|_| otherwise.is_live).unwrap_or(forking);
        forking.stood[0] = changed;
        let given = otherwise.messages.into_iter();
        let forking = Forking {
            given: given.map(|message| (plain(address), message)).collect(),
            answers: otherwise.answers,
            is_live: otherwise.is_live,
            stops_with_history: false,
            ..forking
        };
        let (_, mut forked) = self.expand(forking, scope, &mut cut).await?;
        forked.warnings.extend(cut.warnings);
        Ok((step, forked))
    }

    /// Runs the fork without any change, and warns if that does not reproduce history. A sandbox cannot simulate
    /// everything, and its own deviations must not pass for effects of a change.
    async fn reproduce(
        &self,
        forking: &Forking,
        scope: Scope<'_>,
        cut: &mut Cut,
    ) -> Option<Forking> {
        let unchanged = Forking {
            is_live: true,
            stops_with_history: true,
            is_given_up: Arc::default(),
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
                Some(Forking {
                    is_given_up: Arc::default(),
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

    /// Runs the fork again and again, until it has all the instances and programs that its messages reach.
    async fn expand(
        &self,
        mut forking: Forking,
        scope: Scope<'_>,
        cut: &mut Cut,
    ) -> Result<(Forking, Forked), DoorError> {
        for _ in 0..ROUNDS_MAX {
            let place = self.pasts.acquire().await;
            let (back, forked) = run(forking).await?;
            drop(place);
            forking = back;
            let new = self.learn_names(&mut forking, &forked, scope, cut).await?;
            let reached = unknown(&forking, &forked, scope.root);
            if reached.is_empty() && !new {
                return Ok((forking, forked));
            }
            if forking.stood.len() > INSTANCES_MAX {
                break;
            }
            for address in reached {
                if (scope.may_read)(&address) {
                    self.join(&mut forking, &address, cut).await?;
                } else {
                    // One with a name of its own may be a service, which `learn_names` can tell.
                    if is_made(&address) {
                        cut.warnings.insert(withheld(&address));
                    }
                    forking.outside.insert(plain(&address));
                }
            }
        }
        Err(RecordingError::Full.into())
    }

    /// Finds the programs of workers that were named and are not known yet. False where there is none.
    async fn learn_names(
        &self,
        forking: &mut Forking,
        forked: &Forked,
        scope: Scope<'_>,
        cut: &mut Cut,
    ) -> Result<bool, DoorError> {
        let (of, at) = (scope.root, cut.at);
        let mut is_new = false;
        for (name, now) in self.names(of.namespace()) {
            if forked.names.contains(&name) && !forking.names.contains_key(&name) {
                let worker = Address::bare(of.namespace().clone(), &name)?;
                if !(scope.may_read)(&worker) {
                    cut.warnings.insert(withheld(&worker));
                    continue;
                }
                let served = ServedAt {
                    name: worker.clone(),
                    at,
                };
                let home = self.shard_of(&worker)?;
                let then = self.ask(home, served, Consistency::Linearisable).await?;
                let id = then.flatten().unwrap_or(now);
                forking.names.insert(name, self.program(id, &worker).await?);
                is_new = true;
            }
        }
        Ok(is_new)
    }

    /// Instances that took something after the moment which was sent before it.
    async fn on_the_way(&self, id: MessageId, cut: &mut Cut) -> Result<Vec<Address>, DoorError> {
        let story = self.story(id).await?;
        let mut to = BTreeSet::new();
        for known in story.into_iter().flat_map(|story| story.messages) {
            let record = known.record;
            let comes_later = record.time_ms >= cut.at_ms && record.to.key().is_some();
            if comes_later && self.was_sent(&record.stamp, cut).await? {
                to.insert(record.to);
            }
        }
        Ok(to.into_iter().collect())
    }

    /// Whether a message was sent by a turn up to the moment. What a turn sends is later than the turn itself, so right
    /// after the moment it is the turn that tells.
    async fn was_sent(&self, stamp: &Stamp, cut: &mut Cut) -> Result<bool, DoorError> {
        let Some(cause) = stamp.cause.filter(|_| stamp.time > cut.at) else {
            return Ok(stamp.time <= cut.at);
        };
        if stamp.time.millis() > cut.at.millis() {
            return Ok(cut.taken.get(&cause) == Some(&true));
        }
        if let Some(taken) = cut.taken.get(&cause) {
            return Ok(*taken);
        }
        let mut is_taken = false;
        if let Some(known) = self.message(cause).await?
            && let MessageFate::Applied { step, .. } = known.record.fate
        {
            let last = self.last_until(&known.record.to, Until::Turn(cut.at));
            is_taken = last.await? >= Some(step);
        }
        cut.taken.insert(cause, is_taken);
        Ok(is_taken)
    }

    /// Adds an instance as it was, or that it was not there.
    async fn join(
        &self,
        forking: &mut Forking,
        address: &Address,
        cut: &mut Cut,
    ) -> Result<(), DoorError> {
        let text = plain(address);
        if forking.stood.iter().any(|stood| stood.instance == text) {
            return Ok(());
        }
        match self.stand(address, None, cut).await? {
            Some(stood) => forking.stood.push(stood),
            None if is_made(address) => drop(forking.outside.insert(text)),
            None => drop(forking.fresh.insert(text)),
        }
        Ok(())
    }

    /// An instance as it was; none where it did not run.
    async fn stand(
        &self,
        address: &Address,
        after: Option<u64>,
        cut: &mut Cut,
    ) -> Result<Option<Stood>, DoorError> {
        let shard = self.shard_of(address)?;
        let Some(shown) = self.instance(address, Consistency::Linearisable).await? else {
            return Ok(None);
        };
        let after = match after {
            Some(after) => after,
            None => {
                let first = shown.view.history_first;
                self.last_before(address, first, cut).await?
            }
        };
        if after == 0 && is_made(address) {
            return Ok(None);
        }
        let until = self.step_at(address, Moment::Time(cut.until_ms)).await?;
        if until > after + LATER_MAX {
            cut.warnings.insert(format!(
                "only the first {LATER_MAX} of {} later steps of {address} are used; choose a shorter time",
                until - after
            ));
        }
        let part = Part {
            of: address.clone(),
            first: after + 1,
            last: until.clamp(after + 1, after + LATER_MAX),
            may_grow: false,
        };
        let ran = self.run_with_timers(shard, part).await?;
        let gone = || DoorError::Gone {
            first: (after + 1).to_string(),
        };
        let first = ran.steps.first().and_then(|(_, first)| program_of(first));
        let id = ran.program.or(first).ok_or_else(gone)?;
        let program = self.program(id, address).await?;
        let before = ran
            .before
            .map(|(.., snapshot)| script::run(&program, &snapshot));
        let worker = before.transpose().map_err(DoorError::NotFound)?;
        if after > 0 && worker.is_none() {
            return Err(gone());
        }
        Ok(Some(Stood {
            instance: plain(address),
            later: self.later(address, &ran.steps, id, cut).await?,
            program,
            worker: worker.filter(|worker| worker.phase() == Phase::Waiting),
            timers: ran.timers.into_iter().collect(),
            sources: ran
                .subscriptions
                .into_iter()
                .map(Subscription::from)
                .collect(),
        }))
    }

    /// The last step of an instance up to the moment; 0 where it began later.
    async fn last_before(
        &self,
        address: &Address,
        first: u64,
        cut: &Cut,
    ) -> Result<u64, DoorError> {
        match self.last_until(address, Until::Turn(cut.at)).await? {
            Some(last) => Ok(last),
            None if first == 1 => Ok(0),
            None => Err(DoorError::Gone {
                first: first.to_string(),
            }),
        }
    }

    /// What an instance was given after the moment, as long as it had the same scripts.
    async fn later(
        &self,
        of: &Address,
        steps: &[(u64, HistoryRecord)],
        program: ProgramId,
        cut: &mut Cut,
    ) -> Result<Vec<Later>, DoorError> {
        let mut later = Vec::new();
        for (at, (number, record)) in steps.iter().enumerate() {
            let begins = program_of(record);
            if begins.is_some_and(|other| other != program) {
                cut.warnings.insert(format!(
                    "{of} got another program at step {number}; that step and later ones are not used"
                ));
                break;
            }
            // A run that begins because of the message that it takes next was sent with it.
            let next = steps.get(at + 1).map(|(_, next)| &next.stamp);
            let next = next.filter(|next| begins.is_some() && record.stamp.cause == Some(next.id));
            let stamp = next.unwrap_or(&record.stamp);
            if let Some(step) = recording::step_of(of, *number, record)? {
                later.push(Later {
                    was_sent: self.was_sent(stamp, cut).await?,
                    instead: Instead::Same,
                    is_idle_end: matches!(record.input, TurnInput::Idle),
                    step,
                });
            }
        }
        Ok(later)
    }
}

/// Instances that were reached, and are neither in the fork nor known not to have been there.
fn unknown(forking: &Forking, forked: &Forked, of: &Address) -> Vec<Address> {
    let is_known = |address: &Address| {
        let text = plain(address);
        let is_not_there = [&forking.fresh, &forking.outside];
        is_not_there.iter().any(|known| known.contains(&text))
            || forking.stood.iter().any(|one| one.instance == text)
    };
    let reached = forked.instances.iter();
    let reached =
        reached.filter_map(|to| Address::new(of.namespace().clone(), to.name(), to.key()).ok());
    reached.filter(|address| !is_known(address)).collect()
}

fn withheld(address: &Address) -> String {
    let (namespace, name) = (address.namespace(), address.name());
    format!(
        "{name} does not run in the fork, which needs \"read {namespace}/{name}\"; only its recorded replies are used"
    )
}

/// Whether the key is one that only the runtime makes: nobody begins such an instance by its address.
fn is_made(address: &Address) -> bool {
    let key = address.key();
    key.is_some_and(|key| key.starts_with(MADE_KEY_PREFIX))
}

/// `NAME/KEY`, as workers know it.
fn plain(address: &Address) -> String {
    match address.key() {
        Some(key) => format!("{}/{key}", address.name()),
        None => address.name().to_owned(),
    }
}

/// Leaves out later inputs, or gives others in their place.
fn change(own: &mut Stood, otherwise: &Otherwise) -> Result<(), DoorError> {
    let without = otherwise
        .without
        .iter()
        .map(|step| (step, Instead::Nothing));
    let replaced = otherwise.replaced.iter();
    let replaced = replaced.map(|(step, message)| (step, Instead::Message(Said::of(message))));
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
            let what = "is no message that it took later, within this time";
            DoorError::BadRequest(format!("step {step} of {} {what}", own.instance))
        })?;
        found.instead = instead;
    }
    Ok(())
}

async fn run(forking: Forking) -> Result<(Forking, Forked), DoorError> {
    let is_given_up = Arc::clone(&forking.is_given_up);
    let mut ran = tokio::task::spawn_blocking(move || {
        let forked = forking.run();
        (forking, forked)
    });
    let in_time = tokio::time::timeout(PATIENCE, &mut ran).await;
    let ran = match in_time {
        Ok(ran) => ran,
        Err(_) => {
            is_given_up.store(true, Ordering::Relaxed);
            ran.await
        }
    };
    let (forking, forked) = ran.map_err(|error| DoorError::Unavailable {
        detail: format!("a bug ended the fork: {error}"),
        unknown: false,
    })?;
    Ok((forking, forked?))
}
