//! The interface between a shard and the engine that executes turns.
//!
//! An engine must be deterministic and terminate on every input. A turn that traps or panics must leave its run
//! unchanged. The shard handles ids, stamps, queues, timers and restarts.
//!
//! Production uses the [`script`] engine; simulations may use the faster model engine.

pub(crate) mod exit;
#[cfg(any(test, feature = "model"))]
pub mod model;
pub mod script;

use std::sync::Arc;

use bytes::Bytes;
use transport::{Address, MessageId};
use vm::activity::Activity;
use vm::reactive::Part;
use vm::spans::{EndedSpan, Ending, Origin, SpanError, TurnSpans};
use vm::{CallId, Intent};

use crate::limits::FAILURE_TEXT_BYTES_MAX;
use crate::message::Body;
use crate::record::{Failure, HandlerError, KeptState, LabelsRecord, TurnInput};

/// A loader of programs.
pub trait Engine: Send + Sync {
    /// Decodes and verifies a program.
    fn load(&self, bytes: &[u8]) -> Result<Arc<dyn Program>, String>;

    /// Returns a program that the engine still has from an earlier load.
    fn loaded(&self, _id: crate::message::ProgramId) -> Option<Arc<dyn Program>> {
        None
    }
}

/// A loaded program.
pub trait Program: Send + Sync {
    /// Returns the properties of the named worker, whether or not it is exported.
    fn worker(&self, name: &str) -> Option<WorkerFacts>;

    /// Returns whether the program uses standard JavaScript, which needs semantics version 4.
    fn is_standard(&self) -> bool {
        false
    }

    /// Returns the program's edition.
    fn edition(&self) -> vm::Edition {
        vm::Edition::First
    }

    /// Returns the names of the exported workers.
    fn exported(&self) -> Vec<String>;

    /// Returns the key of the instance that receives a message sent to the bare name of a keyed worker.
    ///
    /// # Errors
    ///
    /// Fails if the `key` function throws or returns an invalid key.
    fn key_of(
        &self,
        worker: &str,
        body: &Body,
        limits: &vm::limits::Limits,
        semantics: u32,
    ) -> Result<String, Failure>;

    /// Like [`Program::key_of`], and also returns the instructions executed.
    fn metered_key_of(
        &self,
        worker: &str,
        body: &Body,
        limits: &vm::limits::Limits,
        semantics: u32,
    ) -> (Result<String, Failure>, u64) {
        (self.key_of(worker, body, limits, semantics), 0)
    }

    /// Returns the backoff in milliseconds before restart number `failures`, or `None` if the worker stays failed.
    fn backoff_after_ms(&self, worker: &str, failures: u32) -> Option<u64>;

    /// Returns whether this error prevents a restart, regardless of the worker's backoff.
    fn is_fatal(
        &self,
        _worker: &str,
        _thrown: &Thrown,
        _limits: &vm::limits::Limits,
        _semantics: u32,
    ) -> bool {
        false
    }

    /// Returns the worker's schedule.
    fn schedule(&self, worker: &str) -> Option<&vm::schedule::Schedule>;

    /// Returns whether the worker has the `limit` option.
    fn is_limited(&self, _worker: &str) -> bool {
        false
    }

    /// Creates a run that has not started yet, or returns `None` if the program has no such worker.
    fn start(&self, worker: &str, address: &Address, run: [u8; 16]) -> Option<Box<dyn Run>>;

    /// Restores a run from a [`Run::snapshot`].
    fn resume(&self, snapshot: &[u8]) -> Result<Box<dyn Run>, String>;

    /// Prepares a migration of runs from another program to this one.
    fn migration(&self, _plan: &[u8]) -> Result<Box<dyn Migration>, String> {
        Err("this engine does not support migration".to_owned())
    }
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
    /// Whether this is a reactive function, which starts when it is read and accepts no messages.
    pub reactive: bool,
    /// Whether its instances have labels.
    pub labelled: bool,
    /// Whether it is a class, whose handlers reply only to a client that waits.
    pub class: bool,
    /// Whether the worker is an async function or a class.
    pub is_async: bool,
    /// Whether the worker receives values that JSON cannot express.
    pub preserves_values: bool,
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
    /// Processes one input until the worker waits again. A trap or panic leaves the run unchanged.
    fn turn(&mut self, input: Input<'_>, context: &Context<'_>) -> TurnResult;

    /// Returns whether the run can accept a message now.
    fn accepts_messages(&self) -> bool;

    /// Returns whether the run waits for the reply to this call.
    fn awaits(&self, call: CallId) -> bool;

    /// Returns the work that the run has in progress.
    fn activity(&self) -> Activity {
        Activity::default()
    }

    /// Returns whether the run has accepted this call and may still reply.
    fn holds(&self, _call: CallId) -> bool {
        false
    }

    /// Returns the calls from other workers that the run has accepted but not answered, with their callers.
    fn unanswered(&self) -> Vec<(CallId, Target)> {
        Vec::new()
    }

    /// Returns the service calls that the run waits for, or waited for when it ended, with their services.
    fn requests(&self) -> Vec<(CallId, Target)> {
        Vec::new()
    }

    /// Returns false if [`Run::requests`] lists no service. It must be cheap however many calls are open.
    fn may_call_services(&self) -> bool {
        true
    }

    /// Returns the side effects that would be left unresolved if the run ended now without a turn.
    fn abandoned(&self) -> Vec<vm::Unresolved> {
        Vec::new()
    }

    /// Returns the side effects that the run's turns have left unresolved, merged by kind and line.
    fn unresolved(&self) -> Vec<vm::Unresolved> {
        Vec::new()
    }

    /// Returns whether cancelling the run would start undos.
    fn has_work_to_undo(&self) -> bool {
        false
    }

    /// Returns whether the run is a class that is in the middle of handling a message.
    fn has_running_handler(&self) -> bool {
        false
    }

    /// Returns the explicit keys that the instance has undone, which its next run must not use again.
    fn renewals(&self) -> &[vm::Renewal] {
        &[]
    }

    /// Returns whether the run has open spans.
    fn has_spans(&self) -> bool {
        false
    }

    /// Ends all open spans. The outermost ones get `error`.
    fn end_spans(
        &mut self,
        _now_ms: u64,
        _ending: Ending,
        _error: Option<&SpanError>,
    ) -> Vec<EndedSpan> {
        Vec::new()
    }

    /// Returns the spans that show that the run is paused or resumed.
    fn mark_pause(&self, _now_ms: u64, _is_paused: bool) -> Vec<EndedSpan> {
        Vec::new()
    }

    /// Encodes the run.
    fn snapshot(&self) -> Bytes;

    /// Returns the bytes of [`Run::snapshot`] in segments, reusing those that `cache` holds for unchanged parts.
    fn segments(&self, _cache: &mut vm::SegmentCache) -> Vec<Bytes> {
        vec![self.snapshot()]
    }

    /// Returns a copy of the run. It is needed to roll back after `fail`, which does not undo the turn itself.
    fn copy(&self) -> Box<dyn Run>;

    /// Rolls back to `before`, except for the counters that ids derive from, which must never repeat.
    fn roll_back_to(&mut self, before: &dyn Run);

    /// Returns the values of the open `withState` blocks, which the next run inherits after a failure.
    fn kept_states(&self) -> Vec<KeptState>;

    /// Like `kept_states`, for a next run that is an async function or a class; see [`vm::Worker::carried_states`].
    fn carried_states(&self) -> Vec<KeptState> {
        self.kept_states()
    }

    /// Returns the value to send to subscribers of `part` (a state or the result), or `None` if there is none.
    fn read_part(
        &self,
        _part: &Part,
        _limits: &vm::limits::Limits,
        _semantics: u32,
    ) -> Option<Body> {
        None
    }

    /// Returns the labels after the last turn, or `None` if the worker has no labels or they cannot have changed.
    ///
    /// Call it once after each turn: it uses data that exists only in memory, which a run restored from the store
    /// lacks.
    fn labels(&mut self, limits: &vm::limits::Limits, semantics: u32) -> Option<LabelsRecord>;

    /// Returns the instructions that the last call of [`Run::labels`] executed.
    fn label_instructions(&self) -> u64 {
        0
    }

    /// Checks the run's invariants. The error states the one that does not hold.
    fn validate(&self) -> Result<(), String> {
        Ok(())
    }

    /// Lets an engine downcast its own runs.
    fn as_any(&self) -> &dyn std::any::Any;
}

/// The input of a turn.
#[derive(Clone, Copy, Debug)]
pub enum Input<'a> {
    /// The first input of a run.
    Start {
        /// The run's configuration.
        config: &'a Body,
        /// The recipient of messages that the run sends to `outbox`; `None` for the instance's own output.
        outbox: Option<&'a Address>,
    },
    /// The first input of a run that inherits the states of the previous run.
    Restart {
        /// The run's configuration.
        config: &'a Body,
        /// The recipient of messages that the run sends to `outbox`; `None` for the instance's own output.
        outbox: Option<&'a Address>,
        /// The result of [`Run::kept_states`] or [`Run::carried_states`].
        states: &'a [KeptState],
    },
    /// A message.
    Message {
        /// The message body.
        body: &'a Body,
        /// The sender, if it has an address.
        from: Option<&'a Address>,
        /// The call that waits for a reply to this message.
        call: Option<CallId>,
    },
    /// The reply to a call.
    Reply {
        /// The call.
        call: CallId,
        /// The reply body.
        body: &'a Body,
        /// The sender of the reply.
        from: Option<&'a Address>,
    },
    /// A timer has fired.
    Timer {
        /// The timer's number.
        timer: u64,
    },
    /// A new value from a subscribed source.
    SourceUpdate {
        /// The subscription.
        watch: CallId,
        /// The value.
        body: &'a Body,
        /// The step of the source that produced the value.
        version: u64,
        /// The source.
        from: Option<&'a Address>,
    },
    /// A request to undo the run's sagas and end it.
    Cancel,
    /// A progress report from a service.
    Progress {
        /// The call.
        call: CallId,
        /// The reported progress.
        body: &'a Body,
        /// The service.
        from: Option<&'a Address>,
    },
}

impl Input<'_> {
    /// Converts a recorded input. Returns `None` for a step that ran no script, and for a restart whose states were not
    /// recorded.
    #[must_use]
    pub fn of(input: &TurnInput) -> Option<Input<'_>> {
        Some(match input {
            TurnInput::Start { config, outbox, .. } => Input::Start {
                config,
                outbox: outbox.as_ref(),
            },
            TurnInput::Restart {
                config,
                outbox,
                states,
                ..
            } => Input::Restart {
                config,
                outbox: outbox.as_ref(),
                states: states.as_ref()?,
            },
            TurnInput::Message { from, body, call } => Input::Message {
                body,
                from: from.as_ref(),
                call: *call,
            },
            TurnInput::Reply { from, body, call } => Input::Reply {
                call: *call,
                body,
                from: from.as_ref(),
            },
            TurnInput::Timer { timer } => Input::Timer { timer: *timer },
            TurnInput::SourceUpdate {
                from,
                body,
                watch,
                version,
            } => Input::SourceUpdate {
                watch: *watch,
                body,
                version: *version,
                from: from.as_ref(),
            },
            TurnInput::Progress { from, body, call } => Input::Progress {
                call: *call,
                body,
                from: from.as_ref(),
            },
            TurnInput::Cancel { .. } => Input::Cancel,
            TurnInput::Idle
            | TurnInput::Kill { .. }
            | TurnInput::Attempt { .. }
            | TurnInput::Migrated { .. } => return None,
        })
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
    pub limits: &'a vm::limits::Limits,
    /// The input's id, from which idempotency keys of steps derive; `None` under semantics version 1.
    pub input: Option<[u8; 16]>,
    /// The shard's semantics version (`vm::semantics`).
    pub semantics: u32,
    /// Where the input comes from; `None` if the turn records no spans.
    pub origin: Option<Origin>,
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
    /// Descriptions of the side effects whose outcome is unknown or that were not undone.
    pub unresolved: Vec<String>,
    /// Descriptions of unhandled rejections, and of calls that inherited an idempotency key.
    pub notes: Vec<String>,
    /// The number of promises that the turn rejected and left without a listener.
    pub unhandled_rejections: u32,
    /// Whether semantics before version 4 would have produced a different state.
    pub needs_version_4: bool,
    /// Whether the trap of this turn suspends the run.
    pub suspends: bool,
    /// The error message, if the input is the reply of a failed call.
    pub call_error: Option<String>,
    /// The contexts of calls by the position of their effect, except for default ones.
    pub contexts: Vec<(u32, vm::CallContext)>,
    /// The handlers that ended with an error, each with its message if no caller receives the error.
    pub failed_handlers: Vec<(HandlerError, Option<vm::FailedMessage>)>,
    /// The spans of the program, which history does not store.
    pub spans: TurnSpans,
}

impl Remarks {
    /// Returns the effects hash to store in history. The hash is altered if only the newer semantics produce the turn's
    /// state, so that a replay, which tries each version, picks the right one.
    pub(crate) const fn mark(&self, mut effects_hash: [u8; 16]) -> [u8; 16] {
        effects_hash[0] ^= self.needs_version_4 as u8;
        effects_hash
    }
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
    /// The run killed itself.
    KilledSelf,
    /// The run deferred the message. Nothing changed, and the message stays in the mailbox until a later turn asks for
    /// messages to be offered again.
    Deferred,
}

impl End {
    /// Truncates the failure message to the stored maximum.
    pub(crate) fn truncate_message(&mut self) {
        if let End::Failed(thrown) | End::Trapped(thrown) = self {
            truncate_message(&mut thrown.failure.message);
        }
    }
}

/// Truncates a failure message, because the store limits the size of values.
fn truncate_message(text: &mut String) {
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
