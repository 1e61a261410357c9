//! Runs one turn, in which a run processes one input until it waits again.
//!
//! A turn is deterministic and atomic. After an uncaught script error (a trap), the run is unchanged and has no
//! effects. The host (the caller of this crate) stores the run, performs the effects, and handles restarts and dead
//! letters.

pub(crate) mod control;
mod executed;
pub(crate) mod functions;
mod tasks;
mod trace;

use crate::commands::options::RestartPolicy;
use crate::program::{Program, WorkerDefinition};
#[cfg(doc)]
use crate::reactive::Part;
use crate::worker::{Branch, CallId, Intent, KeptState, Phase, Shared, Target, Worker, awaited};
use js::codes::CANCELLED;
use js::data::{Address, Data};
use js::error::ScriptError;
use js::legacy_messages::Corruption;
use js::limits::Limits;
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use control::End;
use functions::RunHost;

pub use executed::Command;
pub use functions::{Labels, RUN_STAGE_NAMES};
pub use tasks::tree_command_message;
pub use trace::{TracedTurn, turn_stepped, turn_traced};

/// The input of a turn.
#[derive(Clone, Debug, PartialEq)]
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
        /// The states of the previous run, from [`Worker::kept_states`] or [`Worker::carried_states`].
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
    /// The [semantics version](js::semantics) in effect.
    pub semantics: u32,
}

/// The result of a turn.
#[derive(Clone, Debug, PartialEq)]
pub struct Turn {
    /// How the turn ended.
    pub outcome: Outcome,
    /// The effects for the host to perform, in execution order. Empty after a trap.
    pub effects: Vec<Effect>,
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
        /// Selects the result or named state to subscribe to; see [`Part::requested`].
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
    fn abandoned_child(&self) -> Option<CallId> {
        match self {
            Effect::Send {
                to: Target::Address(to),
                intent: Intent::Withdraw(call),
                ..
            } if to.key.is_some() => Some(*call),
            _ => None,
        }
    }

    fn withdraws(&self) -> bool {
        matches!(
            self,
            Effect::Send {
                intent: Intent::Withdraw(_),
                ..
            }
        )
    }

    /// Returns whether the effect starts or cancels a timer or subscription, or withdraws a call.
    fn affects_waits(&self) -> bool {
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
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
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
}

/// The resources that a turn used.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Used {
    /// Instructions of commands and functions.
    pub instructions: u64,
    /// Bytes allocated.
    pub allocated_bytes: u64,
}

/// Runs one turn. If it traps, `worker` is unchanged.
pub fn turn(
    program: &Program,
    worker: &mut Worker,
    input: Input,
    context: &TurnContext<'_>,
) -> Turn {
    turn_by(program, worker, input, context, |run| run.run())
}

/// Like [`turn`], but serialises and restores all branches before each instruction. For tests.
#[cfg(feature = "pieces")]
pub fn turn_in_pieces(
    program: &Program,
    worker: &mut Worker,
    input: Input,
    context: &TurnContext<'_>,
) -> Turn {
    turn_by(program, worker, input, context, |run| run.run_in_pieces())
}

/// Runs one turn, using `run_all` to execute the instructions.
pub(crate) fn turn_by(
    program: &Program,
    worker: &mut Worker,
    input: Input,
    context: &TurnContext<'_>,
    run_all: impl FnOnce(&mut control::Run<'_>) -> Result<End, ScriptError>,
) -> Turn {
    let Some(definition) = program.definition(worker.definition) else {
        let error = ScriptError::corrupt(Corruption::MissingDefinition, context.semantics);
        return without_effects(Outcome::Trapped { error }, Used::default());
    };
    if worker.tasks.is_some() || (program.is_standard() && definition.is_async()) {
        return tasks::turn(
            (program, definition),
            worker,
            input,
            context,
            None,
            |worker, input| run_commands((program, definition), worker, input, context, run_all),
        );
    }
    run_commands((program, definition), worker, input, context, run_all)
}

#[inline]
fn run_commands(
    (program, definition): (&Program, &WorkerDefinition),
    worker: &mut Worker,
    input: Input,
    context: &TurnContext<'_>,
    run_all: impl FnOnce(&mut control::Run<'_>) -> Result<End, ScriptError>,
) -> Turn {
    let host = RunHost::new(worker, context);
    let memory = program.pool.take();
    let (end, last_state, (mut effects, notes, used, changes), needs_saga_tracking) = {
        let definition = (program, definition);
        let mut run = control::Run::new(definition, worker, &host, context, &memory);
        let end = run.deliver(input).and_then(|end| match end {
            Some(end) => Ok(end),
            None => run_all(&mut run),
        });
        let end = end.and_then(|end| run.conclude(end));
        let last_state = run.last_state.take();
        (end, last_state, run.finish(), run.needs_saga_tracking)
    };
    program.pool.give_back(memory);
    let end = match end {
        Ok(end) => end,
        Err(error) => {
            let is_line = |note: &Note| matches!(note, Note::Console(_));
            return Turn {
                notes: notes.into_iter().filter(is_line).collect(),
                ..without_effects(Outcome::Trapped { error }, used)
            };
        }
    };
    if end == End::Deferred {
        return without_effects(Outcome::Deferred, used);
    }
    if let End::Failed(error) = &end {
        // Before semantics version 3, a cancelled run did not withdraw its pending calls.
        let is_over =
            js::semantics::undoes_abandoned_branches(context.semantics) && error.code == CANCELLED;
        let restarts = definition.options.restart.policy == RestartPolicy::OnFailure && !is_over;
        let withdrawn = effects.extract_if(.., |effect| is_over && effect.withdraws());
        let withdrawn: Vec<Effect> = withdrawn.collect();
        keep_waits(&mut effects, (worker, changes.branches(worker)), restarts);
        effects.extend(withdrawn);
    }
    let (before, after) = (&worker.branches, changes.branches(worker));
    let retries_deferred = control::retries_deferred(&definition.code, before, after);
    changes.store(worker);
    worker.step += 1;
    let outcome = Outcome::from(end);
    if outcome == Outcome::Waiting {
        worker.phase = Phase::Waiting;
    } else {
        worker.end();
    }
    Turn {
        outcome,
        effects,
        notes,
        used,
        retries_deferred,
        last_state,
        needs_saga_tracking,
    }
}

/// Removes the wait-related effects of a failed turn. A restarted run resumes at its previous waits, so their timers,
/// subscriptions and children must survive, while children that the turn started are cancelled.
fn keep_waits(
    effects: &mut Vec<Effect>,
    (worker, after): (&Worker, &[Shared<Branch>]),
    restarts: bool,
) {
    effects.retain(|effect| match effect.abandoned_child() {
        Some(child) => !(restarts && worker.calls_child(child)),
        None => !effect.affects_waits(),
    });
    if restarts {
        let cancelled = after.iter().flat_map(|branch| &branch.cancelled);
        for (_, child) in cancelled.filter(|(number, _)| {
            worker.calls_child(CallId {
                run: worker.identity.run,
                number: *number,
            })
        }) {
            effects.retain(
                |effect| !matches!(effect, Effect::Cancel { target, .. } if target == child),
            );
        }
        let run = worker.identity.run;
        let is_new = |number| !worker.calls_child(CallId { run, number });
        let new = awaited(after).filter(|(number, _)| is_new(*number));
        effects.extend(control::cancelled(run, new));
    }
}

fn without_effects(outcome: Outcome, used: Used) -> Turn {
    Turn {
        outcome,
        effects: Vec::new(),
        notes: Notes::new(),
        used,
        retries_deferred: false,
        last_state: None,
        needs_saga_tracking: false,
    }
}
