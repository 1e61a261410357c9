//! Selects the instances, messages and answers of a shard that a rehearsal uses.
//!
//! The work does not grow with the number of instances. Of those that it reads, it keeps each that differs from the earlier ones
//! in its program, its wait, or the keys of an object.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster::query::callers::{candidates, waiting_messages};
use cluster::query::{self, InstanceView, QueryError};
use cluster::record::{DisplayStatus, Fact, HistoryRecord, InstanceStatus, TurnInput};
use cluster::store::StateRead;
use cluster::{Body, ProgramId};
use serde::{Deserialize, Serialize};
use transport::{Address, Namespace};
use vm::worker::{Changes, Records};
use vm::{Data, Intent, Program, Worker};

use super::destination::Destination;
use super::past::{FIRST_MAX, Past, method_of};

/// The number of a worker's instances whose records are read, and of those whose state is decoded.
const LISTED_MAX: usize = 512;
const DECODED_MAX: usize = 48;
/// The size of the states of one worker that are decoded, and of all that a sample has. One larger state is allowed.
const BYTES_MAX: usize = 4 << 20;
/// The number of instances in a sample, and of one worker's.
const INSTANCES_MAX: usize = 96;
const OF_WORKER_MAX: usize = 16;
/// The number of an actor's instances that are kept although they resemble each other, because their values differ.
pub(super) const OF_ACTOR_MIN: usize = 6;
/// The number of a worker's ended runs whose histories are read, and the number of steps of any instance.
const ENDED_MAX: usize = 4;
const STEPS_MAX: u64 = 64;
const MESSAGES_MAX: usize = 32;
/// The number of calls of one method of an instance.
pub(super) const OF_METHOD_MAX: usize = 3;
const BODY_BYTES_MAX: usize = 64 << 10;
/// The number of an instance's timers that fire, half of them the last ones.
const TIMERS_MAX: usize = 16;

type Programs<'a> = &'a dyn Fn(ProgramId) -> Result<Option<Arc<Program>>, QueryError>;

/// Identifies something that an instance or a message adds to a sample.
type Feature = [u8; 8];

/// A request for the sample of a shard.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct SampleRequest {
    /// The namespace.
    pub namespace: Namespace,
    /// The workers that get another program. Their callers are sampled too.
    pub changed: BTreeSet<String>,
    /// The result of [`retired_choices`](super::retired_choices).
    pub choices: BTreeSet<String>,
    /// If there are any, the only instances to read.
    pub instances: Vec<Address>,
}

/// The copy of a running instance.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub struct SampledInstance {
    /// Its record, with its state.
    pub view: InstanceView,
    /// Some of its timers, each with its due time.
    pub(super) timers: Vec<(u64, u64)>,
    pub(super) past: Past,
    pub(super) is_actor: bool,
    features: BTreeSet<Feature>,
}

/// The part of a cluster's state that a rehearsal uses.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct Sample {
    /// The running instances.
    pub instances: Vec<SampledInstance>,
    /// The strings that were sought in them.
    pub(super) choices: BTreeSet<String>,
    /// The queued and delayed messages, with their receivers.
    pub(super) waiting: BTreeMap<Feature, (Address, Body)>,
    /// The latest calls of each method of some instances, in order.
    pub(super) calls: BTreeMap<(Address, String), Vec<Body>>,
    /// The latest answers of services.
    pub(super) answers: BTreeMap<Destination, Body>,
}

fn feature(of: impl std::fmt::Debug) -> Feature {
    let hash = blake3::hash(format!("{of:?}").as_bytes());
    std::array::from_fn(|at| hash.as_bytes()[at])
}

impl SampledInstance {
    /// Returns `NAME/KEY`.
    pub(super) fn name(&self) -> String {
        let address = &self.view.address;
        format!("{}/{}", address.name(), address.key().unwrap_or_default())
    }

    fn bytes(&self) -> usize {
        self.view.snapshot.as_ref().map_or(0, bytes::Bytes::len)
    }
}

impl SampleRequest {
    /// Reads the sample of a shard.
    ///
    /// # Errors
    /// If the state cannot be read.
    pub fn run(
        &self,
        reader: &dyn StateRead,
        programs: Programs<'_>,
    ) -> Result<Sample, QueryError> {
        let mut sample = Sample {
            choices: self.choices.clone(),
            ..Sample::default()
        };
        if !self.instances.is_empty() {
            for address in &self.instances {
                sample
                    .instances
                    .extend(self.copy(reader, programs, address)?);
            }
            sample.limit_size();
            sample.add_histories(reader)?;
            return Ok(sample);
        }
        let (mut after, mut ended) = (None::<Address>, Vec::new());
        while let Some(page) =
            query::instance_counts(reader, Some(&self.namespace), after.as_ref())?
            && let Some((last, _)) = page.last()
        {
            after = Some(last.clone());
            for (worker, counts) in page {
                if self.changed.contains(worker.name())
                    || counts.running() > 0 && self.has_callers(reader, programs, &worker)?
                {
                    ended.extend(self.add_worker(&mut sample, reader, programs, &worker)?);
                }
            }
        }
        sample.thin_out();
        for (address, step) in ended {
            sample.add_history(&address, latest_steps(reader, &address, step)?);
        }
        sample.add_histories(reader)?;
        self.add_waiting(&mut sample, reader)?;
        Ok(sample)
    }

    fn has_callers(
        &self,
        reader: &dyn StateRead,
        programs: Programs<'_>,
        worker: &Address,
    ) -> Result<bool, QueryError> {
        let Some(running) = query::running_by_program(reader, worker)? else {
            return Ok(true);
        };
        for id in running.into_keys() {
            if let Some(program) = programs(id)?
                && self.changed.iter().any(|name| {
                    program.worker(name).is_some() || program.names_used().any(|it| it == name)
                })
            {
                return Ok(true);
            }
        }
        Ok(false)
    }

    /// Adds running instances of a worker, and returns some ended ones with their last steps.
    fn add_worker(
        &self,
        sample: &mut Sample,
        reader: &dyn StateRead,
        programs: Programs<'_>,
        worker: &Address,
    ) -> Result<Vec<(Address, u64)>, QueryError> {
        let running =
            query::running_by_program(reader, worker)?.and_then(|it| it.into_keys().next());
        let program = running.map(programs).transpose()?.flatten();
        let is_actor = program.is_none_or(|it| it.is_actor(worker.name()));
        let listed = candidates(reader, worker, is_actor)?.instances;
        // Runs that have had as many turns probably wait in the same place, and actors of one age hold similar records.
        let (mut groups, mut ended) = (BTreeMap::<_, Vec<Address>>::new(), Vec::new());
        for address in listed
            .iter()
            .step_by(listed.len().div_ceil(LISTED_MAX).max(1))
        {
            match query::instance_without_snapshot(reader, address)? {
                Some(view) if view.status == InstanceStatus::Completed => {
                    ended.push((view.started_ms, view.address, view.step));
                }
                Some(view) if view.status == InstanceStatus::Running => {
                    let age = if is_actor {
                        view.step.max(1).ilog2().into()
                    } else {
                        view.step.min(STEPS_MAX)
                    };
                    groups
                        .entry((view.program, age))
                        .or_default()
                        .push(view.address);
                }
                _ => {}
            }
        }
        let mut order = Vec::from_iter(groups.values().flat_map(|group| group.iter().enumerate()));
        order.sort_by_key(|(rank, _)| *rank);
        let mut bytes = 0;
        for (_, address) in order.into_iter().take(DECODED_MAX) {
            if bytes < BYTES_MAX
                && let Some(instance) = self.copy(reader, programs, address)?
            {
                bytes += instance.bytes();
                sample.instances.push(instance);
            }
        }
        ended.sort();
        let latest = ended.drain(ended.len().saturating_sub(ENDED_MAX)..);
        Ok(latest.map(|(_, address, step)| (address, step)).collect())
    }

    fn copy(
        &self,
        reader: &dyn StateRead,
        programs: Programs<'_>,
        address: &Address,
    ) -> Result<Option<SampledInstance>, QueryError> {
        let can_continue = |it: &InstanceView| {
            matches!(
                it.display_status(),
                DisplayStatus::Waiting | DisplayStatus::Paused
            )
        };
        let Some(view) = query::instance(reader, address)?.filter(can_continue) else {
            return Ok(None);
        };
        let is_reactive =
            |it: &Program| it.worker(&view.worker).is_none_or(|it| it.options.reactive);
        let Some(program) = programs(view.program)?.filter(|it| !is_reactive(it)) else {
            return Ok(None);
        };
        let Some(run) = query::run(&program, &view)? else {
            return Ok(None);
        };
        let mut timers = Vec::from_iter(query::links(reader, address)?.timers);
        timers.sort_by_key(|(_, due_ms)| *due_ms);
        if timers.len() > TIMERS_MAX {
            timers.drain(TIMERS_MAX / 2..timers.len() - TIMERS_MAX / 2);
        }
        Ok(Some(SampledInstance {
            features: self.features(reader, &run, &program, !timers.is_empty()),
            past: Past::default(),
            is_actor: program.is_actor(&view.worker),
            view,
            timers,
        }))
    }

    fn features(
        &self,
        reader: &dyn StateRead,
        run: &Worker,
        program: &Program,
        has_timers: bool,
    ) -> BTreeSet<Feature> {
        let mut records = run.records(program, &self.choices);
        run.add_row_records(
            &mut records,
            &cluster::tables::PastRows::new(reader),
            &self.choices,
        );
        let Records { shapes, choices } = records;
        let wait = run
            .waits_at(program)
            .map(|(file, at)| (&file.name, at.line));
        let shapes = shapes.iter().map(|it| feature((run.name(), it)));
        let choices = choices.iter().map(|it| feature((run.name(), it)));
        let place = feature((run.name(), program.hash(), wait, has_timers));
        let variables = run.changed_module_variables(program, Changes::All);
        let variables = variables
            .iter()
            .map(|it| feature((run.name(), "module", it)));
        shapes
            .chain(choices)
            .chain(variables)
            .chain([place])
            .collect()
    }

    fn add_waiting(&self, sample: &mut Sample, reader: &dyn StateRead) -> Result<(), QueryError> {
        let workers = self
            .changed
            .iter()
            .filter_map(|name| Address::bare(self.namespace.clone(), name).ok());
        let workers = Vec::from_iter(workers);
        waiting_messages(reader, workers.iter(), |message, _| {
            if sample.waiting.len() < MESSAGES_MAX
                && message.body.bytes().len() <= BODY_BYTES_MAX
                && workers.contains(&message.to.without_key())
                && !matches!(
                    message.intent,
                    Intent::Reply(_)
                        | Intent::Subscribe(_)
                        | Intent::Emit(..)
                        | Intent::Progress(_)
                )
                && let Ok(body) = message.body.data()
                && let Some(method) = method_of(&body)
            {
                let mut records = Records::default();
                records.add_data(&body, &self.choices);
                let entry = sample
                    .waiting
                    .entry(feature((message.to.name(), method, records)));
                entry.or_insert_with(|| (message.to.clone(), message.body.clone()));
            }
            Ok(())
        })
        .map(drop)
    }
}

impl Sample {
    /// Combines the samples of several shards.
    #[must_use]
    pub fn merge(parts: Vec<Sample>) -> Sample {
        let mut all = Sample::default();
        for part in parts {
            all.instances.extend(part.instances);
            all.choices.extend(part.choices);
            let room = MESSAGES_MAX.saturating_sub(all.waiting.len());
            all.waiting.extend(part.waiting.into_iter().take(room));
            all.calls.extend(part.calls);
            all.answers.extend(part.answers);
        }
        all.thin_out();
        all
    }

    /// Returns whether a deploy can meet no old value.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.instances.is_empty() && self.waiting.is_empty()
    }

    /// Keeps the instances that add something, and orders them so that each worker has its turn.
    fn thin_out(&mut self) {
        self.instances
            .sort_by_key(|it| std::cmp::Reverse(it.features.len()));
        let (mut covered, mut counts) = (BTreeSet::new(), BTreeMap::<String, usize>::new());
        let mut ranked = Vec::new();
        let mut similar = Vec::new();
        for instance in std::mem::take(&mut self.instances) {
            let count = counts.entry(instance.view.worker.clone()).or_default();
            if *count < OF_WORKER_MAX && !instance.features.is_subset(&covered) {
                covered.extend(instance.features.iter().copied());
                ranked.push((*count, instance));
                *count += 1;
            } else if instance.is_actor {
                similar.push(instance);
            }
        }
        similar.sort_by_key(|it| std::cmp::Reverse(it.view.step));
        for instance in similar {
            let count = counts.entry(instance.view.worker.clone()).or_default();
            if *count < OF_ACTOR_MIN {
                ranked.push((OF_WORKER_MAX + *count, instance));
                *count += 1;
            }
        }
        ranked.sort_by_key(|(rank, _)| *rank);
        self.instances.extend(
            ranked
                .into_iter()
                .map(|(_, instance)| instance)
                .take(INSTANCES_MAX),
        );
        self.limit_size();
    }

    fn limit_size(&mut self) {
        let (mut bytes, mut has_large) = (0, false);
        self.instances.retain(|instance| {
            let fits = bytes + instance.bytes() <= 2 * BYTES_MAX;
            bytes += if fits { instance.bytes() } else { 0 };
            fits || !std::mem::replace(&mut has_large, true)
        });
    }

    fn add_histories(&mut self, reader: &dyn StateRead) -> Result<(), QueryError> {
        for at in 0..self.instances.len() {
            let view = &self.instances[at].view;
            let (address, run) = (view.address.clone(), view.run);
            let latest = latest_steps(reader, &address, view.step)?;
            let mut first = Vec::new();
            if view.step >= STEPS_MAX {
                first = query::history(reader, &address, 0, FIRST_MAX)?;
                first.retain(|(number, _)| latest.first().is_some_and(|(it, _)| number < it));
            }
            let steps = first.iter().chain(&latest).map(|(_, step)| step);
            self.instances[at].past = Past::of(steps.filter(|step| step.run == run));
            self.add_history(&address, latest);
        }
        Ok(())
    }

    fn add_history(&mut self, address: &Address, steps: Vec<(u64, HistoryRecord)>) {
        let mut destinations = BTreeMap::new();
        let is_kept = |body: &Body, count: usize| {
            body.bytes().len() <= BODY_BYTES_MAX && count < 4 * MESSAGES_MAX
        };
        for (_, step) in steps {
            match step.input {
                TurnInput::Message { body, .. } if is_kept(&body, self.calls.len()) => {
                    if let Some(method) = body.data().ok().as_ref().and_then(method_of) {
                        let calls = self.calls.entry((address.clone(), method)).or_default();
                        calls.retain(|it| it.bytes() != body.bytes());
                        calls.drain(..calls.len().saturating_sub(OF_METHOD_MAX - 1));
                        calls.push(body);
                    }
                }
                TurnInput::Reply { body, call, .. } if is_kept(&body, self.answers.len()) => {
                    let destination = destinations.remove(&call.number);
                    self.answers.extend(
                        destination
                            .filter(|_| is_success(&body))
                            .map(|it| (it, body)),
                    );
                }
                _ => {}
            }
            for fact in step.details.facts {
                if let Fact::Call(call) = fact
                    && let Some(number) = call.number.filter(|_| !call.target.contains('/'))
                {
                    destinations.insert(
                        number,
                        Destination::new(&call.target, call.request.method()),
                    );
                }
            }
        }
    }
}

fn latest_steps(
    reader: &dyn StateRead,
    address: &Address,
    last: u64,
) -> Result<Vec<(u64, HistoryRecord)>, QueryError> {
    let first = last.saturating_sub(STEPS_MAX - 1);
    query::history(reader, address, first, STEPS_MAX as usize)
}

fn is_success(answer: &Body) -> bool {
    answer.data().is_ok_and(|it| {
        let is_error = it
            .property("type")
            .and_then(Data::as_text)
            .is_some_and(|it| *it == *"error");
        !is_error
            && !matches!(it.property("status"), Some(Data::Number(status)) if *status >= 400.0)
    })
}
