//! What only its program can say of an instance: the names of its states, its labels, whether it undoes what it did, and
//! what it waits for.
//!
//! Before it: the handler that shows an instance. After it: the run between two turns, and the index of labels.
//! Leaves to others: the states themselves (`questions`).

mod open_calls;

use std::collections::BTreeSet;

use cluster::engine::script;
use cluster::query::InstanceView;
use cluster::record::{InstanceStatus, LabelsRecord};
use sandbox::recording::Place;
use vm::{Program, Unresolved, Worker, WorkerDefinition};

use super::questions::{LabelsOf, NextTimer};
use super::{Consistency, Door, DoorError};

/// What is shown of an instance besides.
#[derive(Clone, Debug, Default)]
pub struct About {
    /// Whether it undoes what its sagas did.
    pub undoes: bool,
    /// The side effects that it has left in doubt.
    pub unresolved: Vec<Unresolved>,
    /// The names by `as` of its open states, outermost first.
    pub state_names: Vec<Option<String>>,
    /// What it is found by.
    pub labels: LabelsRecord,
    /// The line at which it waits.
    pub waits_at: Option<Place>,
    /// When its rest, or the next of its delays and time limits ends, in milliseconds since 1970.
    pub waits_until_ms: Option<u64>,
    /// Whose answers it waits for: services, other workers, children. `limit` stands for its place among other runs.
    pub waits_for: Vec<String>,
    /// Its open calls of services.
    pub calls: Vec<api::CallView>,
}

impl Door {
    /// What the program of an instance says of it; nothing where the program cannot be read, whose home may have lost its
    /// quorum while the instance works on.
    ///
    /// # Errors
    /// The shard of the instance cannot be read.
    pub async fn about(&self, view: &InstanceView) -> Result<About, DoorError> {
        let Ok(program) = self.program(view.program, &view.address).await else {
            return Ok(About {
                waits_until_ms: view.rests_until_ms,
                ..About::default()
            });
        };
        let snapshot = view.snapshot.as_ref();
        let run = snapshot.and_then(|snapshot| script::run(&program, snapshot).ok());
        let states = run.as_ref().map(|run| run.kept_states(&program));
        let has_labels = program
            .worker(&view.worker)
            .is_some_and(WorkerDefinition::has_labels);
        let waiting = run
            .as_ref()
            .filter(|_| view.status == InstanceStatus::Running);
        let is_at_gate = waiting.is_some_and(|run| run.waits_for_place(&program));
        let begun = waiting.filter(|_| !is_at_gate);
        let line = begun.and_then(|run| run.waits_at(&program));
        let waits_at = line.map(|(source, position)| Place::of(source, position));
        let asked = waiting.map(Worker::requests).unwrap_or_default();
        // Most instances wait for messages alone, and their shard may be on another node: it is not asked for nothing.
        let has_timer = waiting.is_some_and(|run| run.timers().next().is_some());
        Ok(About {
            unresolved: run
                .iter()
                .flat_map(|run| unresolved(run, &program, view.status))
                .collect(),
            undoes: waiting.is_some_and(Worker::undoes),
            state_names: states
                .into_iter()
                .flatten()
                .map(|state| state.name)
                .collect(),
            labels: match has_labels {
                true => self.labels(view).await?,
                false => LabelsRecord::default(),
            },
            calls: match begun {
                Some(run) => self.open_calls(view, run).await,
                None => Vec::new(),
            },
            waits_at,
            waits_until_ms: match view.rests_until_ms {
                None if has_timer => self.next_timer(view).await?,
                rests_until_ms => rests_until_ms,
            },
            waits_for: match is_at_gate {
                true => vec!["limit".to_owned()],
                // Many branches may wait for one service.
                false => {
                    let workers = waiting.map(|run| run.asked_workers(&program));
                    let asked = asked.into_iter().map(|(_, whom)| whom.to_string());
                    let asked = asked.chain(workers.unwrap_or_default());
                    asked.collect::<BTreeSet<String>>().into_iter().collect()
                }
            },
        })
    }

    /// When the next delay or time limit ends. Nodes of an earlier release do not know the question.
    async fn next_timer(&self, view: &InstanceView) -> Result<Option<u64>, DoorError> {
        if !self.supports(vm::semantics::exposes_waits) {
            return Ok(None);
        }
        let shard = self.shard_of(&view.address)?;
        let asked = NextTimer(view.address.clone());
        self.ask(shard, asked, Consistency::Local).await
    }

    async fn labels(&self, view: &InstanceView) -> Result<LabelsRecord, DoorError> {
        let shard = self.shard_of(&view.address)?;
        let asked = LabelsOf(view.address.clone());
        self.ask(shard, asked, Consistency::Local).await
    }
}

/// A run that was ended without a turn also leaves what it was in the middle of.
fn unresolved(run: &Worker, program: &Program, status: InstanceStatus) -> Vec<Unresolved> {
    let mut entries = run.unresolved();
    if matches!(status, InstanceStatus::Failed | InstanceStatus::Killed) {
        entries.extend(run.abandoned(program));
    }
    entries
}
