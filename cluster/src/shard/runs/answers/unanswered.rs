//! Sends an error to callers whose request a worker failed on, or left unanswered at its end.
//!
//! A call fails once no run can answer it. A dead letter, which may be retried, and a successful end fail only calls
//! that specify how to handle a missing reply. A daemon that keeps running may choose not to answer.

use transport::{Address, Stamp};
use vm::{CallId, Intent};

use crate::codes;
use crate::engine::{Effect, End, Ran, Thrown, exit};
use crate::message::{Message, Parcel};
use crate::record::{Failure, InstanceStatus, TurnInput};
use crate::shard::state::hot::Instance;
use crate::shard::turns::effects::resolve;
use crate::shard::turns::turn::Given;
use crate::shard::{Outbox, Records, ShardError, Workers};

/// An accepted call and its caller.
pub(in crate::shard) type Question = (CallId, Address);

/// The calls that a turn may leave unanswered, and the error to send them.
pub(in crate::shard) struct Open {
    questions: Vec<Question>,
    why: Thrown,
    hops: u32,
}

impl Records {
    /// Returns the calls that a run holds before a turn.
    pub(in crate::shard) fn questions(&self, instance: &Instance) -> Vec<Question> {
        match vm::semantics::reports_missing_replies(self.semantics) {
            true => questions_of(instance),
            false => Vec::new(),
        }
    }

    /// Returns the calls that a turn may have left unanswered by failing or ending the run. The message of a turn that
    /// threw is excluded, because it becomes a dead letter.
    pub(in crate::shard) fn left_open(
        &self,
        instance: &Instance,
        before: Vec<Question>,
        given: &Given,
        ran: &Ran,
    ) -> Option<Open> {
        if !vm::semantics::reports_missing_replies(self.semantics) {
            return None;
        }
        let (questions, why) = match &ran.end {
            End::Failed(thrown) | End::Trapped(thrown) => (questions_of(instance), thrown.clone()),
            End::KilledSelf => (questions_of(instance), killed("it ended itself")),
            End::Completed(_) => (
                left_behind(before, given, ran),
                Failure::new(codes::ENDED, "it completed without a `reply`").into(),
            ),
            End::Waiting | End::Kept => return None,
        };
        Some(Open {
            questions,
            why,
            hops: given.hops + 1,
        })
    }

    /// Fails the calls that a run no longer holds after a failed turn.
    pub(in crate::shard) fn refuse_let_go(&mut self, instance: &Instance, open: Open) {
        let held = questions_of(instance);
        let record = &instance.record;
        let by = (&record.address, &record.cause, open.hops);
        for question in open.questions {
            if !held.contains(&question) {
                self.refuse_call(question, by, &open.why);
            }
        }
    }

    /// Fails the call of a message that became a dead letter.
    pub(in crate::shard) fn refuse_letter(&mut self, letter: &Message, cause: &Failure) {
        if let (Intent::Ask(call), Some(from)) = (letter.intent, &letter.from)
            && call.hears_refusals()
        {
            let why = cause.clone().into();
            let by = (&letter.to, &letter.stamp, letter.hops + 1);
            self.refuse_call((call, from.clone()), by, &why);
        }
    }

    /// Queues an error reply. `by` is the callee, the cause, and the length of the message chain.
    fn refuse_call(&mut self, question: Question, by: (&Address, &Stamp, u32), why: &Thrown) {
        let ((call, to), (from, cause, hops)) = (question, by);
        let stamp = self.own_stamp(Some(cause));
        self.refusals.push(Message {
            stamp,
            from: Some(from.clone()),
            to,
            program: None,
            hops,
            body: exit::no_reply(from, why, self.wording()),
            intent: Intent::Answer(call),
        });
    }
}

impl Outbox {
    /// Fails all calls that a run holds, when it ends without a turn.
    pub(in crate::shard) fn refuse_held(
        &mut self,
        instance: &mut Instance,
        reason: &str,
    ) -> Result<(), ShardError> {
        let tells = vm::semantics::reports_missing_replies(self.records.semantics);
        if !tells || instance.record.status != InstanceStatus::Running {
            return Ok(());
        }
        self.load_run(instance)?;
        let why = killed(reason);
        let by = (&instance.record.address, &instance.record.cause, 0);
        for question in questions_of(instance) {
            self.records.refuse_call(question, by, &why);
        }
        Ok(())
    }
}

impl Workers {
    /// Sends the command's error replies, and runs the resulting jobs within its budget.
    pub(in crate::shard) fn tell_refused(&mut self) -> Result<(), ShardError> {
        while !self.outbox.records.refusals.is_empty() {
            for message in std::mem::take(&mut self.outbox.records.refusals) {
                self.outbox.send(Parcel::Message(message))?;
            }
            self.run_queue()?;
        }
        Ok(())
    }
}

/// Returns the calls that a completed run left unanswered, if they specify how to handle a missing reply.
fn left_behind(mut questions: Vec<Question>, given: &Given, ran: &Ran) -> Vec<Question> {
    if let TurnInput::Message {
        from: Some(from),
        call: Some(call),
        ..
    } = &given.input
    {
        questions.push((*call, from.clone()));
    }
    let answers = |effect: &Effect, asked: CallId| matches!(effect, Effect::Send { intent: Intent::Answer(call), .. } if *call == asked);
    questions.retain(|(call, _)| {
        call.hears_refusals() && !ran.effects.iter().any(|effect| answers(effect, *call))
    });
    questions
}

fn killed(what: &str) -> Thrown {
    Failure::new(codes::KILLED, what).into()
}

/// Returns the calls from other workers that a run holds.
fn questions_of(instance: &Instance) -> Vec<Question> {
    let questions = instance.run.iter().flat_map(|run| run.unanswered());
    // Every caller has an address.
    let resolved =
        questions.filter_map(|(call, from)| Some((call, resolve(&instance.record, &from).ok()?)));
    resolved.collect()
}
