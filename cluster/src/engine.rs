//! The interface between a shard and the engine that executes turns.
//!
//! An engine must be deterministic and terminate on every input. A turn that traps or panics must leave its run
//! unchanged. The shard handles ids, stamps, queues, timers and restarts.
//!
//! The traits have no default methods, so a wrapper that forgets to forward one does not compile.
//!
//! Production uses the [`script`] engine; simulations may use the faster model engine.

pub(crate) mod exit;
pub mod model;
pub mod script;
pub(crate) mod stored;

use std::sync::Arc;

use bytes::Bytes;
use transport::{Address, MessageId};
use vm::Semantics;
use vm::limits::Limits;
use vm::reactive::Part;
use vm::spans::{EndedSpan, Ending, Origin, SpanError, TurnSpans};
use vm::{CallId, Intent, QueryContext};

use crate::limits::FAILURE_TEXT_BYTES_MAX;
use crate::message::Body;
use crate::record::{Failure, HandlerError, KeptState, LabelsRecord, TurnInput, TurnOutcome};

pub use script::RunView;

/// A loader of programs.
pub trait Engine: Send + Sync {
    /// Decodes and verifies a program.
    fn load(&self, bytes: &[u8]) -> Result<Arc<dyn Program>, String>;

    /// Returns a program that the engine still has from an earlier load.
    fn loaded(&self, id: crate::message::ProgramId) -> Option<Arc<dyn Program>>;
}

/// A loaded program.
pub trait Program: Send + Sync {
    /// Returns the properties of the named worker, whether or not it is exported.
    fn worker(&self, name: &str) -> Option<WorkerFacts>;

    /// Returns whether the program uses standard JavaScript, which needs semantics version 4.
    fn is_standard(&self) -> bool;

    /// Returns the calls that a worker accepts, if it is an actor or a workflow class.
    fn interface(&self, worker: &str) -> Option<&vm::methods::Interface>;

    /// Returns the rules under which the program was compiled.
    fn rules(&self) -> vm::stored::Rules;

    /// Returns the rules that one worker follows.
    fn rules_of(&self, worker: &str) -> vm::stored::Rules {
        match self.worker(worker) {
            Some(facts) if !facts.is_async && !facts.reactive => self.rules().of_trees(),
            _ => self.rules(),
        }
    }

    /// Returns whether the program has the runtime of workflows and also a command tree.
    fn is_mixed(&self) -> bool {
        false
    }

    /// Returns the names of the exported workers.
    fn exported(&self) -> Vec<String>;

    /// Returns the key of the instance that receives a message sent to the bare name of a keyed worker, and adds the
    /// instructions that it executes to `spent`.
    ///
    /// # Errors
    ///
    /// Fails if the `key` function throws or returns an invalid key.
    fn key_of(
        &self,
        worker: &str,
        body: &Body,
        limits: &Limits,
        semantics: Semantics,
        spent: &mut u64,
    ) -> Result<String, Failure>;

    /// Returns the backoff in milliseconds before restart number `failures`, or `None` if the worker stays failed.
    fn backoff_after_ms(&self, worker: &str, failures: u32) -> Option<u64>;

    /// Returns whether this error prevents a restart, regardless of the worker's backoff.
    fn is_fatal(
        &self,
        worker: &str,
        thrown: &Thrown,
        limits: &Limits,
        semantics: Semantics,
    ) -> bool;

    /// Returns the names of a renamed worker after its first.
    fn later_names(&self, _worker: &str) -> &[String] {
        &[]
    }

    /// Returns the worker's schedule.
    fn schedule(&self, worker: &str) -> Option<&vm::schedule::Schedule>;

    /// Returns whether the worker has the `limit` option.
    fn is_limited(&self, worker: &str) -> bool;

    /// Creates a run that has not started yet, or returns `None` if the program has no such worker.
    fn start(&self, worker: &str, address: &Address, run: [u8; 16]) -> Option<Box<dyn Run>>;

    /// Restores a run from a [`Run::snapshot`].
    fn resume(&self, snapshot: &[u8]) -> Result<Box<dyn Run>, String>;

    /// Prepares a migration of runs from another program to this one.
    fn migration(&self, plan: &[u8]) -> Result<Box<dyn Migration>, String>;
}

/// A migration from one program to another.
pub trait Migration: Send {
    /// Migrates a run. If the run's last step was a migration away from the target program, `unconverted` is the
    /// snapshot from before that step, which allows a rollback to restore the unconverted state. `verdict` is the
    /// result of a check of this run.
    fn migrate(
        &self,
        run: &dyn Run,
        unconverted: Option<&[u8]>,
        verdict: Option<&[u8]>,
        context: &Context<'_>,
    ) -> Result<MigratedRun, String>;

    /// Returns whether it leads to earlier code.
    fn is_reversal(&self) -> bool;

    /// Returns whether it is a reversal that can only succeed with the unconverted state.
    fn needs_unconverted(&self) -> bool;

    /// Returns the `unconverted` argument for a run whose turns have changed nothing since a migration turned the snapshot
    /// `earlier` into `converted`.
    fn unconverted_after_reads(
        &self,
        run: &dyn Run,
        converted: &[u8],
        earlier: &[u8],
    ) -> Option<Bytes>;
}

/// A run after migration.
pub struct MigratedRun {
    /// The run.
    pub run: Box<dyn Run>,
    /// The effects, such as timers, that the run needs in order to keep waiting in the new program.
    pub effects: Vec<Effect>,
    /// The spans that the migration has ended.
    pub spans: Vec<EndedSpan>,
    /// Whether the migration converted a `withState` value to another version.
    pub is_converted: bool,
    /// The changes of its tables.
    pub commits: Vec<vm::tables::Commit>,
    /// The lines for the log of the step.
    pub notes: Vec<String>,
    /// Instructions executed.
    pub instructions: u64,
}

/// The properties of a worker that the shard needs.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WorkerFacts {
    /// Whether the worker is exported, so that clients and other workers can address it by name.
    pub exported: bool,
    /// Whether the worker starts automatically: on deploy, or on the first message to a key.
    pub daemon: bool,
    /// Whether a message addressed without a key is routed to an instance by the worker's `key` function.
    pub keyed: bool,
    /// Whether a message to an ended instance starts a new run.
    pub reused: bool,
    /// Whether a failed run restarts after a backoff.
    pub restarts: bool,
    /// Whether a failed run restarts from the beginning, instead of from the wait before the failed turn.
    pub restarts_from_start: bool,
    /// The `idle` option: milliseconds without messages after which a run ends.
    pub idle_ms: Option<u64>,
    /// The `retention` option: milliseconds for which an ended run is retained.
    pub retention_ms: Option<u64>,
    /// Whether it is an actor whose `retention` also limits its history while it lives.
    pub expires_history: bool,
    /// Whether this is a reactive function, which starts when it is read and accepts no messages.
    pub reactive: bool,
    /// Whether its instances have labels.
    pub labelled: bool,
    /// Whether it is a class, whose handlers reply only to a client that waits.
    pub class: bool,
    /// Whether the worker is an async function or a class.
    pub is_async: bool,
    /// Whether it is a command tree.
    pub is_tree: bool,
    /// Whether it is a tree that loops over messages for ever with a state, so one instance must get all of them.
    pub accumulates: bool,
    /// Whether the worker receives values that JSON cannot express.
    pub preserves_values: bool,
    /// Whether it is a workflow: only a start begins a run, and an instance has only one.
    pub workflow: bool,
}

impl WorkerFacts {
    /// Returns whether the next run inherits the state of a failed one, as a daemon's does.
    #[must_use]
    pub const fn outlives_failures(&self) -> bool {
        self.daemon && self.restarts && !self.restarts_from_start
    }
}

/// One run of a worker between two turns.
pub trait Run: Send {
    /// Processes an input that [runs a script](TurnInput::runs_script), until the worker waits again. A trap or panic
    /// leaves the run unchanged.
    fn turn(&mut self, input: &TurnInput, context: &Context<'_>) -> TurnResult;

    /// Returns whether the run can accept a message now.
    fn accepts_messages(&self) -> bool;

    /// Returns the work that the run has in progress.
    fn view(&self) -> RunView<'_>;

    /// Ends all open spans. The outermost ones get `error`.
    fn end_spans(
        &mut self,
        now_ms: u64,
        ending: Ending,
        error: Option<&SpanError>,
    ) -> Vec<EndedSpan>;

    /// Encodes the run.
    fn snapshot(&self) -> Bytes;

    /// Returns a copy of the run. It is needed to roll back after `fail`, which does not undo the turn itself.
    fn copy(&self) -> Box<dyn Run>;

    /// Rolls back to `before`, except for the counters that ids derive from, which must never repeat.
    fn roll_back_to(&mut self, before: &dyn Run);

    /// Returns the values of the open `withState` blocks, which the next run inherits after a failure.
    fn kept_states(&self) -> Vec<KeptState>;

    /// Returns the value to send to subscribers of `part`, or `None` if there is none. Adds the instructions that it
    /// executes to `spent`.
    fn read_part(&self, part: &Part, context: &QueryContext<'_>, spent: &mut u64) -> Option<Body>;

    /// Returns the labels after the last turn, or `None` if the worker has no labels or they cannot have changed. Adds
    /// the instructions that it executes to `spent`.
    ///
    /// Call it once after each turn: it uses data that exists only in memory, which a run restored from the store
    /// lacks.
    fn labels(
        &mut self,
        limits: &Limits,
        semantics: Semantics,
        spent: &mut u64,
    ) -> Option<LabelsRecord>;

    /// Lets an engine downcast its own runs.
    fn as_any(&self) -> &dyn std::any::Any;
}

impl dyn Run + '_ {
    /// Returns the bytes of [`Run::snapshot`] in segments, reusing those that `cache` holds for unchanged parts.
    pub fn segments(&self, cache: &mut vm::SegmentCache) -> Vec<Bytes> {
        (self.view().segments(cache)).unwrap_or_else(|| vec![self.snapshot()])
    }

    /// Like `kept_states`, for a next run that is an async function or a class; see [`vm::Worker::carried_states`].
    #[must_use]
    pub fn carried_states(&self) -> Vec<KeptState> {
        (self.view().carried_states()).unwrap_or_else(|| self.kept_states())
    }
}

/// The context of a turn.
#[derive(Clone, Copy, Debug)]
pub struct Context<'a> {
    /// Shard time in milliseconds.
    pub now_ms: u64,
    /// The seed for the script's random numbers.
    pub seed: [u8; 16],
    /// The resource limits of the turn.
    pub limits: &'a Limits,
    /// The input's id, from which idempotency keys of steps derive; `None` under semantics version 1.
    pub input: Option<[u8; 16]>,
    /// The shard's semantics version (`vm::semantics`).
    pub semantics: Semantics,
    /// Where the input comes from; `None` if the turn records no spans.
    pub origin: Option<Origin>,
    /// The stored rows of the run's tables.
    pub rows: &'a dyn vm::tables::Rows,
}

/// The result of a turn.
#[derive(Clone, Debug)]
pub struct TurnResult {
    /// How the turn ended.
    pub end: End,
    /// The effects, in order. Empty after a trap.
    pub effects: Vec<Effect>,
    /// Whether the message matched no wait and was dropped.
    pub dropped: bool,
    /// Whether the reply arrived after its call had ended.
    pub late: bool,
    /// Whether the shard must offer the mailbox messages that the run deferred earlier to the run again.
    pub offers_again: bool,
    /// Lines of `console.log`.
    pub console: Vec<String>,
    /// Instructions executed.
    pub instructions: u64,
    /// Additional data for history.
    pub remarks: Remarks,
}

/// The data that history records for a turn, in addition to its effects and console output.
#[derive(Clone, Debug, Default)]
pub struct Remarks {
    /// The error because of which a step waits for an operator, and the run must be suspended.
    pub needs_operator: Option<Failure>,
    /// The errors of the steps that are being retried, if the turn has changed them.
    pub retrying: Option<Vec<Failure>>,
    /// The hosts that the turn has written to, although the manifest does not declare them.
    pub undeclared_hosts: Vec<String>,
    /// Whether no wait of a command tree accepts the message, which becomes a dead letter.
    pub is_unaccepted: bool,
    /// Whether the run waits in `upgrade()`.
    pub is_at_upgrade: bool,
    /// Descriptions of the side effects whose outcome is unknown or that were not undone.
    pub unresolved: Vec<String>,
    /// Descriptions of unhandled rejections, and of calls that inherited an idempotency key.
    pub notes: Vec<String>,
    /// The number of promises that the turn rejected and left without a listener.
    pub unhandled_rejections: u32,
    /// Whether semantics before version 4 would have produced a different state.
    pub needs_version_4: bool,
    /// The error message, if the input is the reply of a failed call.
    pub call_error: Option<String>,
    /// The contexts of calls by the position of their effect, except for default ones.
    pub contexts: Vec<(u32, vm::CallContext)>,
    /// The handlers that ended with an error, each with its message if no caller receives the error.
    pub failed_handlers: Vec<(HandlerError, Option<vm::FailedMessage>)>,
    /// The changes of the run's tables.
    pub commits: Vec<vm::tables::Commit>,
    /// The warning that the state is near its size limit, if that has changed.
    pub near_limit: Option<Option<String>>,
    /// Whether the run may be in an endless loop, if that has changed.
    pub computes_long: Option<bool>,
    /// The spans of the program, which history does not store.
    pub spans: TurnSpans,
}

impl TurnResult {
    /// Returns the result of a turn that has no effects and leaves the run waiting.
    #[must_use]
    pub fn waiting() -> TurnResult {
        TurnResult {
            end: End::Waiting,
            effects: Vec::new(),
            dropped: false,
            late: false,
            offers_again: false,
            console: Vec::new(),
            remarks: Remarks::default(),
            instructions: 0,
        }
    }

    /// Returns the result of a turn that failed before it had any effect.
    pub(crate) fn trapped(failure: Failure) -> TurnResult {
        TurnResult {
            end: End::Trapped(failure.into()),
            ..TurnResult::waiting()
        }
    }

    /// Returns the outcome that history records, or `None` if the turn has no record because its input stays queued.
    pub(crate) fn outcome(&self) -> Option<TurnOutcome> {
        Some(match &self.end {
            End::Deferred => return None,
            End::Waiting if self.dropped => TurnOutcome::Dropped,
            End::Waiting if self.late => TurnOutcome::Late,
            End::Waiting => TurnOutcome::Waiting,
            End::Completed(_) => TurnOutcome::Completed,
            End::Failed(thrown) => TurnOutcome::Failed(thrown.failure.clone()),
            End::Trapped(thrown) => TurnOutcome::Trapped(thrown.failure.clone()),
            End::Suspended(thrown) => TurnOutcome::Suspended(thrown.failure.clone()),
            End::KilledSelf => TurnOutcome::Killed,
        })
    }
}

/// The error of a failed turn.
#[derive(Clone, Debug)]
pub struct Thrown {
    /// The error as stored.
    pub failure: Failure,
    /// The value passed to `fail` or thrown, for other workers. Clients get the JSON in `failure`.
    pub value: Option<vm::Data>,
}

impl From<Failure> for Thrown {
    fn from(failure: Failure) -> Thrown {
        let value = None;
        Thrown { failure, value }
    }
}

/// How a turn ended.
#[derive(Clone, Debug)]
pub enum End {
    /// The run waits for its next input.
    Waiting,
    /// The run completed with this result.
    Completed(Body),
    /// The run called `fail`. The turn's effects remain.
    Failed(Thrown),
    /// The script threw an error. The turn is rolled back.
    Trapped(Thrown),
    /// The script hit a bug. The turn is rolled back, and its input waits for a fix.
    Suspended(Thrown),
    /// The run killed itself.
    KilledSelf,
    /// The run deferred the message. Nothing changed, and the message stays in the mailbox until a later turn asks for
    /// messages to be offered again.
    Deferred,
}

impl End {
    /// Returns the error of a turn that has one.
    pub(crate) fn thrown_mut(&mut self) -> Option<&mut Thrown> {
        match self {
            End::Failed(thrown) | End::Trapped(thrown) | End::Suspended(thrown) => Some(thrown),
            _ => None,
        }
    }

    /// Returns whether the turn has left its run unchanged.
    #[must_use]
    pub const fn is_rolled_back(&self) -> bool {
        matches!(self, End::Trapped(_) | End::Suspended(_) | End::Deferred)
    }
}

/// Truncates a failure message, because the store limits the size of values.
pub(crate) fn truncate_message(text: &mut String) {
    text.truncate(text.floor_char_boundary(FAILURE_TEXT_BYTES_MAX));
}

/// An effect of a turn. Addresses are in the worker's namespace.
#[derive(Clone, Debug)]
pub enum Effect {
    /// Sends a message.
    Send {
        /// The recipient; `None` for the worker's outbox.
        to: Option<Target>,
        /// The message body.
        body: Body,
        /// The kind of message, such as a call or a reply.
        intent: Intent,
    },
    /// Spawns a child.
    Spawn {
        /// The child's address.
        child: Target,
        /// The child's worker, in the same program.
        worker: String,
        /// Its configuration.
        config: Body,
        /// The recipient of messages that the child sends to `outbox`.
        outbox: Option<Target>,
        /// Whether the parent is notified when the child ends.
        watch: bool,
        /// The parent's call that receives the child's result as its reply.
        call: Option<CallId>,
    },
    /// Kills an instance.
    Kill {
        /// The instance.
        target: Target,
    },
    /// Cancels an instance, which undoes its sagas first.
    Cancel {
        /// The instance.
        target: Target,
        /// The time limit for the undos, in milliseconds.
        within_ms: Option<u64>,
    },
    /// Sets a timer.
    SetTimer {
        /// The timer's number.
        timer: u64,
        /// The due time, in milliseconds.
        at_ms: u64,
    },
    /// Cancels a timer.
    CancelTimer {
        /// The timer's number.
        timer: u64,
    },
    /// Subscribes to the current value of a source and to its changes.
    Subscribe {
        /// The subscription's number within the run.
        watch: u64,
        /// The source.
        to: Target,
        /// The part of the source to read.
        request: Body,
    },
    /// Ends a subscription.
    Unsubscribe {
        /// The subscription's number within the run.
        watch: u64,
    },
    /// Replies to the client that sent a message.
    Respond {
        /// The message.
        to: MessageId,
        /// The reply body.
        body: Body,
    },
}

/// An address as a script sees it: a name and an optional key.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Target {
    /// The worker or service.
    pub name: String,
    /// The instance key.
    pub key: Option<String>,
}
