//! The input of a turn, and its outcome and effects.

use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use super::{CallContext, CallId, Cause, HandlerFailure, Intent, KeptState, PendingExit, Target};
use js::data::{Address, Data};
use js::error::ScriptError;
use js::limits::Limits;
use js::semantics::Semantics;

/// The input of a turn. A run stores the inputs that wait for its continuation, so variants are only ever appended.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Input {
    /// The first input of a run.
    Start {
        /// The value of `config`.
        config: Data,
        /// The recipient of the run's output. With `None`, the run has no parent and the host publishes its output.
        outbox: Option<Address>,
    },
    /// The first input of a run that replaces a failed run. Each `withState` block entered before the first wait starts
    /// with its value from the failed run instead of its initial value.
    Restart {
        /// The value of `config`.
        config: Data,
        /// The recipient of the run's output, as in `Start`.
        outbox: Option<Address>,
        /// The states of the previous run, from [`crate::Worker::kept_states`] or [`crate::Worker::carried_states`].
        states: Vec<KeptState>,
    },
    /// A message from the instance's mailbox.
    Message {
        /// The message.
        body: Data,
        /// The sender, if it has an address to reply to.
        sender: Option<Address>,
        /// The call that waits for a reply, if any. It is [`CallId::CLIENT`] for a message from a client.
        call: Option<CallId>,
    },
    /// The reply to a call. It bypasses the mailbox.
    Reply {
        /// The call.
        call: CallId,
        /// The reply.
        body: Data,
        /// The sender of the reply.
        sender: Option<Address>,
    },
    /// A timer has fired.
    Timer {
        /// The number of the timer.
        timer: u64,
    },
    /// An update from a subscribed source. It bypasses the mailbox.
    SourceUpdate {
        /// The subscription.
        watch: CallId,
        /// The encoded update.
        body: Data,
        /// The source's step number when it produced the update.
        version: u64,
        /// The source.
        source: Option<Address>,
    },
    /// A progress report from a service. It bypasses the mailbox, and the call keeps waiting.
    Progress {
        /// The call.
        call: CallId,
        /// The report.
        body: Data,
        /// The service.
        sender: Option<Address>,
    },
    /// A cancellation. Open sagas undo their steps, and no attempt catches it.
    Cancel,
}

impl Input {
    /// Converts the input for a worker that does not preserve values.
    #[inline]
    pub(crate) fn without_tags(mut self) -> Input {
        if let Input::Start { config: body, .. }
        | Input::Restart { config: body, .. }
        | Input::Message { body, .. }
        | Input::Reply { body, .. } = &mut self
            && body.has_tags()
        {
            *body = body.to_plain();
        }
        self
    }
}

/// The environment of a turn.
#[derive(Clone, Copy, Debug)]
pub struct TurnContext<'a> {
    /// The time of the input, in milliseconds since 1970; constant within the turn.
    pub now_ms: u64,
    /// The random seed of the input. It is combined with the run id.
    pub seed: [u8; 16],
    /// The resource limits.
    pub limits: &'a Limits,
    /// The id of the input, from which idempotency keys derive. `None` under semantics version 1, which has no keys.
    pub input: Option<[u8; 16]>,
    /// The cause of a message or start, if its sender has given it one.
    pub cause: Option<Cause>,
    /// The [semantics version](js::semantics) in effect.
    pub semantics: Semantics,
    /// The stored rows of the run's tables.
    pub rows: &'a dyn crate::tables::Rows,
}

impl<'a> TurnContext<'a> {
    /// Returns a copy with other limits, if there are any.
    #[inline]
    pub(crate) fn with_limits(&self, limits: Option<&'a Limits>) -> TurnContext<'a> {
        TurnContext {
            limits: limits.unwrap_or(self.limits),
            ..*self
        }
    }
}

/// The result of a turn.
#[derive(Clone, Debug, PartialEq)]
pub struct Turn {
    /// How the turn ended.
    pub outcome: Outcome,
    /// The effects for the host to perform, in execution order. Empty after a trap.
    pub effects: Vec<Effect>,
    /// The causes that the host passes on to the receivers of messages and to children, by the position of the effect.
    pub causes: SmallVec<[(u32, Cause); 1]>,
    /// The spans that the host passes on to the receivers of messages and to children, by the position of the effect.
    pub senders: Vec<(u32, super::spans::SpanContext)>,
    /// Additional entries for history.
    pub notes: Notes,
    /// The resources used.
    pub used: Used,
    /// Whether messages deferred by [`Outcome::Deferred`] must now be offered again, to be accepted or dropped.
    pub retries_deferred: bool,
    /// The last value of the outermost state, if the worker has labels and the turn left that state's block.
    pub last_state: Option<Data>,
    /// Whether the run now stores saga records that exist only from semantics version 4. The effects alone may not
    /// reveal this, so history records it, and a replay of the turn can apply the same rules.
    pub needs_saga_tracking: bool,
}

impl Turn {
    /// Inserts effects before the turn's own.
    pub(crate) fn prepend_effects(&mut self, effects: Vec<Effect>) {
        let count = effects.len() as u32;
        self.effects.splice(..0, effects);
        self.causes.iter_mut().for_each(|(at, _)| *at += count);
        self.senders.iter_mut().for_each(|(at, _)| *at += count);
        for note in &mut self.notes {
            if let Note::Call { effect, .. } = note {
                *effect += count;
            }
        }
    }
}

/// The additional history entries of a turn. There is rarely more than one.
pub type Notes = SmallVec<[Note; 1]>;

/// How a turn ended.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    /// The run waits for its next input.
    Waiting,
    /// The run completed.
    Completed {
        /// The argument of `complete`, or `undefined`.
        result: Data,
    },
    /// The run failed. The effects of the turn still apply.
    Failed {
        /// The error.
        error: ScriptError,
    },
    /// A script error reverted the turn. The run is unchanged.
    Trapped {
        /// The error.
        error: ScriptError,
    },
    /// The run executed `kill(self)`.
    KilledSelf,
    /// No branch accepted the message, but one may do so later. The run is unchanged, and the message stays in the
    /// mailbox until a turn sets [`Turn::retries_deferred`].
    Deferred,
}

/// How a turn ends, unless it traps.
#[derive(Clone, Debug, PartialEq)]
pub(crate) enum End {
    /// The run waits for its next input.
    Waiting,
    /// The run executed `complete` or reached the end of its commands.
    Completed(Data),
    Failed(ScriptError),
    /// The run executed `kill(self)`.
    KilledSelf,
    /// No branch accepted the message, but one may do so later. Nothing has changed.
    Deferred,
}

impl From<End> for Outcome {
    fn from(end: End) -> Outcome {
        match end {
            End::Waiting => Outcome::Waiting,
            End::Completed(result) => Outcome::Completed { result },
            End::Failed(error) => Outcome::Failed { error },
            End::KilledSelf => Outcome::KilledSelf,
            End::Deferred => Outcome::Deferred,
        }
    }
}

impl From<PendingExit> for End {
    fn from(exit: PendingExit) -> End {
        match exit {
            PendingExit::Failure(_, error) => End::Failed(error),
            PendingExit::Complete(result) => End::Completed(result),
            _ => End::Completed(Data::Undefined),
        }
    }
}

/// An action that the host performs for a turn.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Effect {
    /// Deliver a message.
    Send {
        /// The recipient.
        to: Target,
        /// A normalised message.
        message: Data,
        /// The kind of message.
        intent: Intent,
    },
    /// Start a child.
    Spawn {
        /// The child's address, which is already known during the turn.
        child: Address,
        /// The name of its worker in the same program.
        worker: String,
        /// Its `config`.
        config: Data,
        /// The recipient of the child's output: the parent, or the address that was passed in place of `config`.
        outbox: Option<Address>,
        /// Whether the parent is notified when the child ends.
        watch: bool,
        /// The parent's call that receives the child's result, if the parent awaits the result.
        call: Option<CallId>,
    },
    /// Kill an instance.
    Kill {
        /// The instance.
        target: Address,
    },
    /// Cancel an instance, which undoes its open sagas and ends.
    Cancel {
        /// The instance.
        target: Address,
        /// The time in milliseconds after which it ends even if undos remain. `None` means no limit.
        within_ms: Option<u64>,
    },
    /// Deliver [`Input::Timer`] at a given time.
    SetTimer {
        /// The number of the timer.
        timer: u64,
        /// When it is due, in milliseconds since 1970.
        at_ms: u64,
    },
    /// Cancel a timer.
    CancelTimer {
        /// The number of the timer.
        timer: u64,
    },
    /// Deliver the value of a source as [`Input::SourceUpdate`], now and whenever it changes.
    Subscribe {
        /// The number of the subscription within the run.
        watch: u64,
        /// The source.
        to: Address,
        /// Selects the result or named state to subscribe to; see [`crate::reactive::Part::requested`].
        request: Data,
    },
    /// Cancel a subscription.
    Unsubscribe {
        /// The number of the subscription within the run.
        watch: u64,
    },
    /// Reply to the client that sent a message.
    Respond {
        /// The id of the message.
        to: [u8; 16],
        /// A normalised value.
        message: Data,
    },
}

impl Effect {
    /// If this effect cancels a child, returns the call that awaited the child's result.
    pub(crate) fn abandoned_child(&self) -> Option<CallId> {
        match self {
            Effect::Send {
                to: Target::Address(to),
                intent: Intent::Withdraw(call),
                ..
            } if to.key.is_some() => Some(*call),
            _ => None,
        }
    }

    pub(crate) fn withdraws(&self) -> bool {
        matches!(
            self,
            Effect::Send {
                intent: Intent::Withdraw(_),
                ..
            }
        )
    }

    /// Returns whether the effect starts or cancels a timer or subscription, or withdraws a call.
    pub(crate) fn affects_waits(&self) -> bool {
        matches!(
            self,
            Effect::SetTimer { .. }
                | Effect::CancelTimer { .. }
                | Effect::Subscribe { .. }
                | Effect::Unsubscribe { .. }
        ) || self.withdraws()
    }
}

/// A history entry that is not an effect.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Note {
    /// No wait accepted the message, and it was dropped.
    Dropped,
    /// The input had no effect, such as a timer that was already cancelled.
    Ignored,
    /// The reply arrived after its call had ended, and was dropped.
    Late,
    /// A line written by `console.log`.
    Console(String),
    /// A side effect that the turn has left unresolved.
    Unresolved(String),
    /// A promise was rejected, and had no listener by the end of the turn.
    Unhandled(String),
    /// A request took the idempotency key of an equal request whose outcome is unknown.
    KeyReused(String),
    /// The context of a request or child that the turn has started, unless it is the default one.
    Call {
        /// The position of its effect in [`Turn::effects`].
        effect: u32,
        /// Its context.
        context: Box<CallContext>,
    },
    /// A handler has failed.
    HandlerFailed(Box<HandlerFailure>),
    /// The turn has trapped, and the host must keep its input and suspend the run until an operator resumes it.
    Suspended,
    /// The turn counts, but a step waits for an operator because of this error, so the host must suspend the run.
    NeedsOperator(Box<ScriptError>),
    /// The run waits in `upgrade()`, so the host can move it to the deployed program.
    AtUpgrade,
    /// The steps that are being retried have changed. These are the errors of the latest ones.
    Retrying(Vec<ScriptError>),
    /// No wait of the tree accepts the message, so the host must make it a dead letter.
    Unaccepted,
    /// A write has succeeded at this host, which the manifest does not declare.
    UndeclaredHost(String),
    /// The turn has changed a table. The host must store this if it keeps the turn's heap.
    Rows(Box<crate::tables::Commit>),
    /// The state has come near its size limit, or is no longer near it.
    NearLimit(Option<String>),
    /// The work since the last input has become so long that it may be an endless loop, or such work has ended.
    ComputesLong(bool),
}

/// The resources that a turn used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Used {
    /// Instructions of commands and functions.
    pub instructions: u64,
    /// Bytes allocated.
    pub allocated_bytes: u64,
}

pub(crate) fn without_effects(outcome: Outcome, used: Used) -> Turn {
    Turn {
        outcome,
        effects: Vec::new(),
        causes: SmallVec::new(),
        senders: Vec::new(),
        notes: Notes::new(),
        used,
        retries_deferred: false,
        last_state: None,
        needs_saga_tracking: false,
    }
}
