//! [`RunView`]: the questions that a shard asks about the work of a run.

use bytes::Bytes;
use vm::activity::Activity;
use vm::spans::EndedSpan;
use vm::{CallId, Program, Worker};

use super::{Target, stored_state, target};
use crate::record::KeptState;

/// The script of a run, for reading. A run without one, such as a stand-in of a test, has nothing in progress.
#[derive(Clone, Copy, Default)]
pub struct RunView<'a>(Option<(&'a Program, &'a Worker)>);

impl<'a> RunView<'a> {
    pub(super) const fn of(program: &'a Program, worker: &'a Worker) -> RunView<'a> {
        RunView(Some((program, worker)))
    }

    fn read<T: Default>(self, read: impl FnOnce(&'a Program, &'a Worker) -> T) -> T {
        self.0
            .map_or_else(T::default, |(program, worker)| read(program, worker))
    }

    /// Returns whether the run waits for the reply to this call.
    pub(crate) fn awaits(self, call: CallId) -> bool {
        self.read(|_, worker| worker.calls().any(|known| known == call))
    }

    pub(crate) fn waiting(self) -> vm::waiting::Waiting {
        self.read(|program, worker| worker.waiting(program))
    }

    pub(crate) fn activity(self) -> Activity {
        self.read(|program, worker| worker.activity(program))
    }

    /// Returns whether the run has accepted this call and may still reply.
    pub(crate) fn holds(self, call: CallId) -> bool {
        self.read(|_, worker| worker.holds(call))
    }

    /// Returns the calls from other workers that the run has accepted but not answered, with their callers.
    pub(crate) fn unanswered(self) -> Vec<(CallId, Target)> {
        self.read(|_, worker| {
            let calls = worker.unanswered();
            calls
                .map(|(call, from)| (call, target(from.clone())))
                .collect()
        })
    }

    /// Returns the service calls that the run waits for, or waited for when it ended, with their services.
    pub(crate) fn requests(self) -> Vec<(CallId, Target)> {
        let requests = self.read(|_, worker| worker.requests()).into_iter();
        requests
            .map(|(call, service)| (call, target(service)))
            .collect()
    }

    /// Returns false if `requests` lists no service. It is cheap however many calls are open.
    pub(crate) fn may_call_services(self) -> bool {
        self.read(|_, worker| worker.may_call_services())
    }

    /// Returns the side effects that would be left unresolved if the run ended now without a turn.
    pub(crate) fn abandoned(self) -> Vec<vm::Unresolved> {
        self.read(|program, worker| worker.abandoned(program))
    }

    /// Returns the side effects that the run's turns have left unresolved, merged by kind and line.
    pub(crate) fn unresolved(self) -> Vec<vm::Unresolved> {
        self.read(|_, worker| worker.unresolved())
    }

    /// Returns whether cancelling the run would start undos.
    pub(crate) fn has_work_to_undo(self) -> bool {
        self.read(|program, worker| worker.has_work_to_undo(program))
    }

    /// Returns whether the run is a class that is in the middle of handling a message.
    pub(crate) fn has_running_handler(self) -> bool {
        self.read(|_, worker| worker.has_running_handler())
    }

    pub(crate) fn has_exclusive_handler(self) -> bool {
        self.read(|_, worker| worker.has_exclusive_handler())
    }

    pub(crate) fn is_backing_off(self, call: vm::CallId) -> bool {
        self.read(|_, worker| worker.backoff_ids().contains(&call))
    }

    pub(crate) fn schedule_signature(self, name: &str) -> Option<vm::methods::Signature> {
        self.read(|_, worker| worker.schedule_signature(name))
    }

    /// Returns the tables in the heap, or `None` if the run has no heap.
    pub(crate) fn held_tables(self) -> Option<Vec<vm::tables::Table>> {
        self.read(|_, worker| worker.held_tables())
    }

    pub(crate) fn undoes(self) -> bool {
        self.read(|_, worker| worker.undoes())
    }

    pub(crate) fn awaits_decision(self) -> bool {
        self.read(|_, worker| worker.awaits_decision())
    }

    pub(crate) fn can_repeat_request(self) -> bool {
        self.read(|program, worker| worker.can_repeat_request(program))
    }

    pub(crate) fn is_workflow(self) -> bool {
        self.read(|program, worker| worker.is_workflow(program))
    }

    /// Returns whether the run is an actor or a workflow.
    pub(crate) fn has_methods(self) -> bool {
        self.read(|program, worker| worker.is_workflow(program) || program.is_actor(worker.name()))
    }

    pub(crate) fn is_deleted(self) -> bool {
        self.read(|_, worker| worker.is_deleted())
    }

    pub(crate) fn has_used_schedules(self) -> bool {
        self.read(|_, worker| worker.has_used_schedules())
    }

    pub(crate) fn cancelled_calls(self) -> Vec<vm::CallId> {
        self.read(|_, worker| worker.cancelled_calls())
    }

    /// Returns the input of a run that has had its first turn.
    pub(crate) fn input(self) -> vm::Data {
        self.read(|_, worker| worker.config().clone())
    }

    /// Returns whether the run is an actor, and the message names one of its concurrent handlers.
    pub(crate) fn handles_while_suspended(self, message: &crate::Body) -> bool {
        let message = message.data().unwrap_or_default();
        self.read(|program, worker| worker.handles_while_suspended(program, &message))
    }

    /// Returns the explicit keys that the instance has undone, which its next run must not use again.
    pub(crate) fn renewals(self) -> &'a [vm::Renewal] {
        self.read(|_, worker| worker.renewals())
    }

    pub(crate) fn has_spans(self) -> bool {
        self.read(|_, worker| worker.has_spans())
    }

    /// Returns the spans that show that the run is paused or resumed.
    pub(crate) fn mark_pause(self, now_ms: u64, is_paused: bool) -> Vec<EndedSpan> {
        self.read(|_, worker| worker.mark_pause(now_ms, is_paused))
    }

    /// Checks the run's invariants. The error states the one that does not hold.
    pub(crate) fn validate(self) -> Result<(), String> {
        self.0.map_or(Ok(()), |(_, worker)| worker.validate())
    }

    /// Encodes an ended run without its input.
    pub(crate) fn snapshot_without_input(self) -> Option<Bytes> {
        let (program, worker) = self.0?;
        Some(worker.without_config().encode(program).into())
    }

    /// Encodes the run without its unreachable objects.
    pub(crate) fn collected_snapshot(self) -> Option<Bytes> {
        let (program, worker) = self.0?;
        Some(worker.collected().encode(program).into())
    }

    /// Estimates the memory of a run that is encoded in `run_bytes`, unless it is a command tree. It visits every object.
    pub(crate) fn memory_bytes(self, run_bytes: usize, weight_of_byte: usize) -> Option<usize> {
        let (memory, stored) = self.0?.1.heap_memory_bytes()?;
        Some(memory + run_bytes.saturating_sub(stored) * weight_of_byte)
    }

    /// Returns a copy that shares the run's data, for queries on another thread.
    pub(crate) fn worker(self) -> Option<Worker> {
        self.0.map(|(_, worker)| worker.clone())
    }

    pub(in crate::engine) fn segments(self, cache: &mut vm::SegmentCache) -> Option<Vec<Bytes>> {
        self.0
            .map(|(program, worker)| worker.encode_segments(program, cache))
    }

    pub(in crate::engine) fn carried_states(self) -> Option<Vec<KeptState>> {
        let (program, worker) = self.0?;
        Some(
            worker
                .carried_states(program)
                .into_iter()
                .map(stored_state)
                .collect(),
        )
    }
}
