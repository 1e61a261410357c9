//! Collects the details of an instance that require its program: state names, labels, undo status and what it waits
//! for.

mod open_calls;

use std::collections::BTreeSet;

use cluster::engine::script;
use cluster::query::InstanceView;
use cluster::record::{InstanceStatus, LabelsRecord};
use sandbox::recording::Place;
use vm::{Program, Unresolved, Worker, WorkerDefinition};

use super::questions::{LabelsOf, NextTimer};
use super::{Consistency, Door, DoorError};

/// The details of an instance beyond its stored record.
#[derive(Clone, Debug, Default)]
pub struct About {
    /// Whether the run is undoing saga steps.
    pub undoes: bool,
    /// The side effects that the run left unresolved.
    pub unresolved: Vec<Unresolved>,
    /// The `as` names of the open states, outermost first.
    pub state_names: Vec<Option<String>>,
    /// The searchable labels.
    pub labels: LabelsRecord,
    /// The line at which the run waits.
    pub waits_at: Option<Place>,
    /// When the backoff ends or the next timer fires, in Unix milliseconds.
    pub waits_until_ms: Option<u64>,
    /// The services, workers and children from which the run awaits a reply; `limit` if it awaits a concurrency slot.
    pub waits_for: Vec<String>,
    /// The open service calls.
    pub calls: Vec<api::CallView>,
}

impl Door {
    /// Returns the details of an instance.
    ///
    /// Most details are empty if the program cannot be read: the worker's home shard may have lost its quorum while the
    /// instance keeps running.
    ///
    /// # Errors
    /// If the instance's shard cannot be read.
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
        // Most instances have no timer. Skip the query for them, since the shard may be remote.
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

    /// Returns when the next timer fires; `None` while nodes of an earlier release, which lack this query, may serve.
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

/// Returns the unresolved side effects. For a failed or killed run, these include the steps that were in progress.
fn unresolved(run: &Worker, program: &Program, status: InstanceStatus) -> Vec<Unresolved> {
    let mut entries = run.unresolved();
    if matches!(status, InstanceStatus::Failed | InstanceStatus::Killed) {
        entries.extend(run.abandoned(program));
    }
    entries
}
