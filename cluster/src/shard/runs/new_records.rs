//! Builds the records of a new run. An instance keeps its slot, history, mailbox and output across runs.

use bytes::Bytes;
use transport::{RunId, Stamp};
use vm::CallId;

use crate::codes;
use crate::engine::{Program, WorkerFacts};
use crate::message::{ProgramId, Spawn};
use crate::record::{
    Failure, InstanceRecord, InstanceStatus, KeptState, Mailbox, Span, TimerRecords, TurnInput,
};
use crate::shard::{Records, ShardError};

/// The cause of a new run.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum StartedBy {
    /// An incoming message or the end of a backoff started the run. The `Spawn` has the stamp of that input.
    Message,
    /// An explicit start request, which has its own message id.
    Start,
    /// Like `Start`, but the run inherits the state of the previous one.
    Restart,
    /// Like `Start`, but requested by a parent whose call waits for the run's result.
    Call(CallId),
}

/// The state that a run passes to the next one.
pub(in crate::shard) struct Carryover {
    /// The values of the `withState` blocks that were open at the previous run's last wait.
    pub states: Vec<KeptState>,
    /// The previous run's snapshot, which is restored if the next run fails at its start.
    pub snapshot: Bytes,
    pub program: ProgramId,
}

/// Returns the properties of a worker, or a failure if the program has none of that name.
pub(super) fn facts_in(
    program: &dyn Program,
    id: ProgramId,
    worker: &str,
) -> Result<WorkerFacts, Failure> {
    program.worker(worker).ok_or_else(|| {
        let reason = format!("the program {id} has no worker {worker}");
        Failure::new(codes::UNKNOWN_WORKER, reason)
    })
}

/// Builds the start request for an instance's next run, with the configuration of its last run.
pub(in crate::shard) fn spawn_again(
    record: &InstanceRecord,
    program: ProgramId,
    stamp: Stamp,
) -> Spawn {
    Spawn {
        stamp,
        child: record.address.clone(),
        program,
        worker: record.worker.clone(),
        config: record.config.clone(),
        outbox: record.outbox.clone(),
        watcher: record.watcher.clone(),
        hops: 0,
    }
}

pub(in crate::shard) fn first_input(spawn: &Spawn, carryover: Option<&mut Carryover>) -> TurnInput {
    let (program, worker) = (spawn.program, spawn.worker.clone());
    let (config, outbox) = (spawn.config.clone(), spawn.outbox.clone());
    match carryover {
        None => TurnInput::Start {
            program,
            worker,
            config,
            outbox,
        },
        Some(carryover) => TurnInput::Restart {
            program,
            worker,
            config,
            outbox,
            states: Some(std::mem::take(&mut carryover.states)),
        },
    }
}

impl Records {
    pub(in crate::shard) fn fresh(
        &self,
        spawn: Spawn,
        run: RunId,
        run_number: u64,
    ) -> InstanceRecord {
        InstanceRecord {
            address: spawn.child,
            slot: self.meta.slots,
            run,
            run_number,
            status: InstanceStatus::Running,
            program: spawn.program,
            worker: spawn.worker,
            step: 0,
            history_first: 1,
            snapshot: None,
            // The next run reuses the config, but must not reuse the keys or the trace.
            config: spawn.config.with_span(None).with_cause(None),
            outbox: spawn.outbox,
            watcher: spawn.watcher,
            mailbox: Mailbox::default(),
            wake_queued: false,
            timers: TimerRecords::default(),
            output: Span::default(),
            failures: 0,
            backoff_until_ms: None,
            is_paused: false,
            retry_timers: Vec::new(),
            retry_replies: Vec::new(),
            last_input_ms: self.now_ms,
            idle: None,
            sources: Vec::new(),
            unread_until_ms: None,
            started_ms: self.now_ms,
            ended_ms: None,
            result: None,
            error: None,
            cause: spawn.stamp,
            chain: [0; 16],
        }
    }

    /// Resets the record of an ended instance for its next run.
    pub(in crate::shard) fn renew(
        &mut self,
        record: &mut InstanceRecord,
        spawn: Spawn,
        run: RunId,
        run_number: u64,
    ) -> Result<(), ShardError> {
        if spawn.program != record.program {
            self.remove_handler_errors(record)?;
        }
        self.prevent_revival(record);
        // The start time is part of the index keys of the labels.
        self.index_labels(record, false)?;
        let old = record.clone();
        *record = InstanceRecord {
            slot: old.slot,
            step: old.step,
            history_first: old.history_first,
            mailbox: Mailbox {
                offered: old.mailbox.first,
                ..old.mailbox
            },
            wake_queued: old.wake_queued,
            output: old.output,
            chain: old.chain,
            ..self.fresh(spawn, run, run_number)
        };
        self.index_labels(record, true)
    }
}
