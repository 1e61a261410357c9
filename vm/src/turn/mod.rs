//! One turn: one input makes a worker run until it waits again.
//!
//! The host gives an input; `control` runs the instructions; the host stores the worker and carries out
//! the effects. A pure function. A turn is atomic: when it traps, the worker is as it was and no effect
//! is returned. Delivery, restarts and dead letters are left to the host.

pub(crate) mod control;
pub(crate) mod functions;
mod shown;

use crate::codes::CANCELLED;
use crate::commands::options::RestartPolicy;
use crate::data::{Address, Data};
use crate::error::ScriptError;
use crate::limits::Limits;
use crate::program::Program;
#[cfg(doc)]
use crate::reactive::Part;
use crate::worker::{Branch, CallId, Intent, KeptState, Phase, Target, Worker, awaited};
use serde::{Deserialize, Serialize};
use smallvec::SmallVec;

use control::End;
use functions::RunHost;

pub use functions::{Labels, RUN_STAGE_NAMES};
pub use shown::{Command, ShownTurn, turn_shown};

/// What makes a worker run.
#[derive(Clone, Debug, PartialEq)]
pub enum Input {
    /// The first input of a run. Without an outbox the worker is a root: its host publishes its output.
    Start {
        /// The value of `config`.
        config: Data,
        /// Where output goes.
        outbox: Option<Address>,
    },
    /// The first input of a run that follows a failed one. Each `withState` that it opens before its first wait
    /// has the value that the block had there, instead of its initial one.
    Restart {
        /// The value of `config`.
        config: Data,
        /// Where output goes.
        outbox: Option<Address>,
        /// What the last run left, as [`Worker::kept_states`] gives it.
        states: Vec<KeptState>,
    },
    /// A message from its mailbox.
    Message {
        /// The message.
        body: Data,
        /// Who sent it, if that can be answered.
        sender: Option<Address>,
        /// The call of the sender that waits for its reply, if one does; [`CallId::CLIENT`] of a client's message.
        call: Option<CallId>,
    },
    /// The reply to a call. It passes the mailbox: a worker takes it as soon as it comes.
    Reply {
        /// Which call.
        call: CallId,
        /// What was answered.
        body: Data,
        /// Who answered.
        sender: Option<Address>,
    },
    /// A timer that the worker set has come due.
    Timer {
        /// The number it was set with.
        timer: u64,
    },
    /// What a source told that the worker subscribed to. It passes the mailbox.
    Told {
        /// The subscription.
        watch: CallId,
        /// What was told.
        body: Data,
        /// The step of the source that made it.
        version: u64,
        /// The source.
        source: Option<Address>,
    },
    /// A service tells how far it has come with what a call asked. It passes the mailbox, and the call waits on.
    Progress {
        /// Which call.
        call: CallId,
        /// How far the service has come.
        body: Data,
        /// The service.
        sender: Option<Address>,
    },
    /// Somebody wants the run to end: open sagas undo their steps, and no attempt goes on.
    Cancel,
}

/// What a turn is given besides program, worker and input.
#[derive(Clone, Copy, Debug)]
pub struct TurnContext<'a> {
    /// The time of the input, in milliseconds since 1970; constant within the turn.
    pub now_ms: u64,
    /// The random number that came with the input. The turn's chance comes from it and the run id.
    pub seed: [u8; 16],
    /// What the turn may use.
    pub limits: &'a Limits,
    /// The id of the input, of which the keys of steps are made; none where the host uses no keys.
    pub input: Option<[u8; 16]>,
    /// The version of [`semantics`](crate::semantics) in force.
    pub semantics: u32,
}

/// What a turn did.
#[derive(Clone, Debug, PartialEq)]
pub struct Turn {
    /// How it ended.
    pub outcome: Outcome,
    /// What it wants done, in the order in which the commands ran. Empty after a trap.
    pub effects: Vec<Effect>,
    /// What history shows besides.
    pub notes: Notes,
    /// What it used.
    pub used: Used,
    /// Whether the messages that were [`Outcome::Kept`] may be wanted, or are to be dropped, now.
    pub offers_again: bool,
    /// Of a worker with labels: the last value of its outermost state, where the turn has left the block.
    pub left: Option<Data>,
    /// Whether the worker now differs from what semantics before version 4 would have made of it, even if the effects
    /// are the same. History records this, so that a replay applies the rules that were in force.
    pub needs_fourth: bool,
}

/// Mostly none, or that a message was dropped.
pub type Notes = SmallVec<[Note; 1]>;

/// How a turn ended.
#[derive(Clone, Debug, PartialEq)]
pub enum Outcome {
    /// The worker waits for its next input.
    Waiting,
    /// The run is over, with a result.
    Completed {
        /// The argument of `complete`, or `undefined`.
        result: Data,
    },
    /// The run ended by `fail`; what the turn did stands.
    Failed {
        /// The error.
        error: ScriptError,
    },
    /// A script error: the turn is undone, the worker is as it was.
    Trapped {
        /// The error.
        error: ScriptError,
    },
    /// The worker ended itself by `kill(self)`.
    KilledSelf,
    /// No branch took the message, and some branch does not wait for messages now. Nothing has changed:
    /// the mailbox keeps the message, to be given again after a turn that says so.
    Kept,
}

impl From<End> for Outcome {
    fn from(end: End) -> Outcome {
        match end {
            End::Waiting => Outcome::Waiting,
            End::Completed(result) => Outcome::Completed { result },
            End::Failed(error) => Outcome::Failed { error },
            End::KilledSelf => Outcome::KilledSelf,
            End::Kept => Outcome::Kept,
        }
    }
}

/// What a turn wants done.
#[derive(Clone, Debug, PartialEq, Serialize, Deserialize)]
pub enum Effect {
    /// Deliver a message.
    Send {
        /// Who it is for.
        to: Target,
        /// A normalised message.
        message: Data,
        /// What it is for.
        intent: Intent,
    },
    /// Start a child.
    Spawn {
        /// Its address, made within the turn.
        child: Address,
        /// The name of its worker in the same program.
        worker: String,
        /// Its `config`.
        config: Data,
        /// Its outbox: the parent, or the address that was given as `config`.
        outbox: Option<Address>,
        /// Whether its end is told to the parent.
        watch: bool,
        /// The call of the parent whose reply its end is.
        call: Option<CallId>,
    },
    /// End a worker.
    Kill {
        /// The address that is meant.
        target: Address,
    },
    /// Have a worker undo what its open sagas did, and end.
    Cancel {
        /// The address that is meant.
        target: Address,
        /// After how long it ends whatever it has left to undo, in milliseconds; none: it takes its time.
        within_ms: Option<u64>,
    },
    /// Give the worker `Input::Timer` at a time.
    SetTimer {
        /// The number to give back.
        timer: u64,
        /// When it is due, in milliseconds since 1970.
        at_ms: u64,
    },
    /// A timer that is no longer needed.
    CancelTimer {
        /// The number it was set with.
        timer: u64,
    },
    /// Give the worker `Input::Told` with what a source is, now and whenever it changes.
    Subscribe {
        /// The number within the run.
        watch: u64,
        /// The source.
        to: Address,
        /// What of it is read, see [`Part::requested`].
        request: Data,
    },
    /// A subscription that is no longer needed.
    Unsubscribe {
        /// The number within the run.
        watch: u64,
    },
    /// Give the client of a message this reply.
    Respond {
        /// The id of the message.
        to: [u8; 16],
        /// A normalised value.
        message: Data,
    },
}

impl Effect {
    /// The call for the end of a child that nobody waits for any more.
    fn leaves_child(&self) -> Option<CallId> {
        match self {
            Effect::Send {
                to: Target::Address(to),
                intent: Intent::Withdraw(call),
                ..
            } if to.key.is_some() => Some(*call),
            _ => None,
        }
    }

    /// Whether it tells a service that nobody waits for its answer.
    fn withdraws(&self) -> bool {
        matches!(
            self,
            Effect::Send {
                intent: Intent::Withdraw(_),
                ..
            }
        )
    }

    /// Whether it is about what a wait waits for.
    fn is_about_waits(&self) -> bool {
        matches!(
            self,
            Effect::SetTimer { .. }
                | Effect::CancelTimer { .. }
                | Effect::Subscribe { .. }
                | Effect::Unsubscribe { .. }
        ) || self.withdraws()
    }
}

/// What history shows besides effects.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Note {
    /// The wait dropped the message.
    Dropped,
    /// The input came too late or too early to do anything.
    Ignored,
    /// The reply came after its call had ended, and was dropped.
    Late,
    /// A line written by `console.log`.
    Console(String),
    /// A side effect that the turn has left in doubt.
    Unresolved(String),
}

/// What a turn used of its limits.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Default, Serialize, Deserialize)]
pub struct Used {
    /// Instructions of both levels.
    pub instructions: u64,
    /// Bytes allocated.
    pub allocated_bytes: u64,
}

/// Runs one input. When the turn traps, `worker` is as it was before.
pub fn turn(
    program: &Program,
    worker: &mut Worker,
    input: Input,
    context: &TurnContext<'_>,
) -> Turn {
    turn_by(program, worker, input, context, |run| run.run())
}

/// The same, but all branches are stored and read again before each instruction.
#[cfg(feature = "pieces")]
pub fn turn_in_pieces(
    program: &Program,
    worker: &mut Worker,
    input: Input,
    context: &TurnContext<'_>,
) -> Turn {
    turn_by(program, worker, input, context, |run| run.run_in_pieces())
}

/// Runs one input; `run_all` runs the instructions.
pub(crate) fn turn_by(
    program: &Program,
    worker: &mut Worker,
    input: Input,
    context: &TurnContext<'_>,
    run_all: impl FnOnce(&mut control::Run<'_>) -> Result<End, ScriptError>,
) -> Turn {
    let Some(definition) = program.definition(worker.definition) else {
        let error = ScriptError::corrupt("its definition is not there");
        return without_effects(Outcome::Trapped { error }, Used::default());
    };
    let host = RunHost::new(worker, context);
    let memory = program.spare.take();
    let (end, left, (mut effects, notes, used, changes), needs_fourth) = {
        let definition = (program, definition);
        let mut run = control::Run::new(definition, worker, &host, context, &memory);
        let end = run.give(input).and_then(|end| match end {
            Some(end) => Ok(end),
            None => run_all(&mut run),
        });
        let end = end.and_then(|end| run.conclude(end));
        (end, run.left.take(), run.finish(), run.needs_fourth)
    };
    program.spare.give_back(memory);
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
    if end == End::Kept {
        return without_effects(Outcome::Kept, used);
    }
    if let End::Failed(error) = &end {
        // Before version 3 the service of a call went on for a run that was cancelled.
        let is_over = crate::semantics::undoes_abandoned_branches(context.semantics)
            && error.code == CANCELLED;
        let restarts = definition.options.restart.policy == RestartPolicy::OnFailure && !is_over;
        let withdrawn = effects.extract_if(.., |effect| is_over && effect.withdraws());
        let withdrawn: Vec<Effect> = withdrawn.collect();
        keep_waits(&mut effects, (worker, changes.branches(worker)), restarts);
        effects.extend(withdrawn);
    }
    let (before, after) = (&worker.branches, changes.branches(worker));
    let offers_again = control::offers_again(&definition.code, before, after);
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
        offers_again,
        left,
        needs_fourth,
    }
}

/// Leaves out what a failed turn says of waits. A worker that goes on is back at those whose timers must still run, whose
/// sources must still tell, and whose children must not be cancelled; but it does not know those that the turn began.
fn keep_waits(effects: &mut Vec<Effect>, (worker, after): (&Worker, &[Branch]), restarts: bool) {
    effects.retain(|effect| match effect.leaves_child() {
        Some(child) => !(restarts && worker.calls_child(child)),
        None => !effect.is_about_waits(),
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

/// A turn that has changed nothing.
fn without_effects(outcome: Outcome, used: Used) -> Turn {
    Turn {
        outcome,
        effects: Vec::new(),
        notes: Notes::new(),
        used,
        offers_again: false,
        left: None,
        needs_fourth: false,
    }
}
