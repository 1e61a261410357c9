//! Collects the details of an instance that need its program: state names, labels, undo status and what it awaits.

mod open_calls;

use std::collections::BTreeSet;

use cluster::engine::script;
use cluster::query::InstanceView;
use cluster::record::{DisplayStatus, InstanceStatus, LabelsRecord};
use sandbox::recording::SourceLine;
use vm::Semantics;
use vm::waiting::Waiting;
use vm::{Program, Unresolved, Worker, WorkerDefinition};

use super::Inspection;
use crate::gateway::queries::{LabelsOf, NextTimer};
use crate::gateway::{Consistency, GatewayError};
use crate::stored::workers;

pub use open_calls::call_id;
pub(crate) use open_calls::error_view;

/// The details of an instance beyond its stored record.
#[derive(Clone, Debug, Default)]
pub struct InstanceDetails {
    /// The worker's programming model.
    pub model: Option<api::WorkerModel>,
    /// Whether a cancellation ends only the running methods.
    pub survives_cancel: bool,
    /// The fields that only a stored program has.
    pub stored: api::StoredFields,
    /// Whether the worker is a class.
    pub is_class: bool,
    /// Whether the run is undoing saga steps.
    pub undoes: bool,
    /// The side effects that the run left unresolved.
    pub unresolved: Vec<Unresolved>,
    /// The `as` names of the open states, outermost first.
    pub state_names: Vec<Option<String>>,
    /// The searchable labels.
    pub labels: LabelsRecord,
    /// The line at which the run waits.
    pub waits_at: Option<SourceLine>,
    /// When the backoff ends or the next timer fires, in Unix milliseconds.
    pub waits_until_ms: Option<u64>,
    /// The services, workers and children from which the run awaits a reply; `limit` if it awaits a concurrency slot.
    pub waits_for: Vec<String>,
    /// The kind of its waits, if its status is `waiting`.
    pub waiting: Option<Waiting>,
    /// The open service calls.
    pub calls: Vec<api::CallView>,
    /// The suspended calls of an async or class worker.
    pub stacks: Vec<vm::WaitingStack>,
    /// The size of an async or class worker.
    pub size: Option<api::SizeView>,
}

impl Inspection {
    /// Returns the details of an instance.
    ///
    /// Most details are empty if the program cannot be read. It is read from the shard that routes the worker's name,
    /// which may have lost its quorum while the instance's own shard keeps running.
    pub async fn instance_details(
        &self,
        view: &InstanceView,
    ) -> Result<InstanceDetails, GatewayError> {
        let is_waiting = view.display_status() == DisplayStatus::Waiting;
        let Ok(program) = self.gateway.program(view.program, &view.address).await else {
            return Ok(InstanceDetails {
                waits_until_ms: view.restarts_at_ms(),
                ..InstanceDetails::default()
            });
        };
        let snapshot = view.snapshot.as_ref();
        let run = snapshot.and_then(|snapshot| script::run(&program, snapshot).ok());
        let states = run.as_ref().map(|run| run.kept_states(&program));
        let worker = program.worker(&view.worker);
        let waiting = run
            .as_ref()
            .filter(|_| view.status == InstanceStatus::Running);
        let awaits_slot = waiting.is_some_and(|run| run.waits_for_slot(&program));
        let started = waiting.filter(|_| !awaits_slot);
        let line = started.and_then(|run| run.waits_at(&program));
        let waits_at = line.map(|(source, position)| SourceLine::of(source, position));
        // Most instances have no timer. Skip the query for them, since the shard may be remote.
        let has_timer = waiting.is_some_and(|run| run.timers().next().is_some());
        Ok(InstanceDetails {
            model: worker.map(|worker| workers::model(&program, worker)),
            survives_cancel: worker.is_some_and(|it| workers::survives_cancel(&program, it)),
            stored: workers::stored_fields(&program, &view.worker),
            is_class: worker.is_some_and(|worker| worker.class().is_some()),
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
            labels: if worker.is_some_and(WorkerDefinition::has_labels) {
                self.labels(view).await?
            } else {
                LabelsRecord::default()
            },
            calls: match started {
                Some(run) => self.open_calls(view, run).await,
                None => Vec::new(),
            },
            waits_at,
            waiting: waiting
                .filter(|_| is_waiting)
                .map(|run| run.waiting(&program)),
            stacks: started
                .and_then(|run| run.stacks(&program))
                .unwrap_or_default(),
            size: waiting.and_then(|run| size(run, &program, view)),
            waits_until_ms: match view.restarts_at_ms() {
                None if has_timer => self.next_timer(view).await?,
                rests_until_ms => rests_until_ms,
            },
            waits_for: if awaits_slot {
                vec!["limit".to_owned()]
            } else {
                waiting
                    .map(|run| callees(run, &program))
                    .unwrap_or_default()
            },
        })
    }

    /// Returns when the instance's next timer fires; `None` during an upgrade, because older nodes lack this query.
    async fn next_timer(&self, view: &InstanceView) -> Result<Option<u64>, GatewayError> {
        if !self.gateway.supports(Semantics::exposes_waits) {
            return Ok(None);
        }
        let shard = self.gateway.shard_of(&view.address)?;
        let query = NextTimer(view.address.clone());
        self.gateway
            .query_shard(shard, query, Consistency::Local)
            .await
    }

    async fn labels(&self, view: &InstanceView) -> Result<LabelsRecord, GatewayError> {
        let shard = self.gateway.shard_of(&view.address)?;
        let query = LabelsOf(view.address.clone());
        self.gateway
            .query_shard(shard, query, Consistency::Local)
            .await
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

/// Lists those from whom a run awaits a reply. Each appears once, even if several parallel branches wait for it.
fn callees(run: &Worker, program: &Program) -> Vec<String> {
    let callees = run
        .requests()
        .into_iter()
        .map(|(_, callee)| callee.to_string());
    let callees: BTreeSet<String> = callees.chain(run.called_workers(program)).collect();
    callees.into_iter().collect()
}

fn size(run: &Worker, program: &Program, view: &InstanceView) -> Option<api::SizeView> {
    let heap = run.heap_size(program)?;
    Some(api::SizeView {
        stored_bytes: view.snapshot.as_ref()?.len() as u64,
        state_bytes: heap.bytes,
        modules: heap.modules,
    })
}
