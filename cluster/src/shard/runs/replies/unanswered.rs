//! Sends an error to callers whose request a worker failed on, or left unanswered at its end.
//!
//! A call fails once no run can answer it. A dead letter, which may be retried, and a successful end fail only calls
//! that specify how to handle a missing reply. A daemon that keeps running may choose not to answer.

use transport::{Address, Stamp};
use vm::{CallId, Intent};

use crate::codes;
use crate::engine::{Effect, End, Thrown, TurnResult, exit};
use crate::message::{Message, Parcel};
use crate::record::{Failure, InstanceStatus, TurnInput};
use crate::shard::state::cache::Instance;
use crate::shard::turns::effects::resolve;
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{Records, Routing, ShardError, Workers};

/// An accepted call and its caller.
type HeldCall = (CallId, Address);

/// The calls that a turn may leave unanswered, and the error to send them.
pub(in crate::shard) struct UnansweredCalls {
    held_calls: Vec<HeldCall>,
    error: Thrown,
    hops: u32,
}

impl Records {
    /// Returns the calls that a run has accepted but not yet answered.
    pub(in crate::shard) fn held_calls(&self, instance: &Instance) -> Vec<HeldCall> {
        if self.semantics.reports_missing_replies() {
            calls_held_by(instance)
        } else {
            Vec::new()
        }
    }

    /// Returns the calls that a turn may have left unanswered by failing or ending the run. The message of a turn that
    /// threw is excluded, because it becomes a dead letter.
    pub(in crate::shard) fn unanswered_after(
        &self,
        instance: &Instance,
        before: Vec<HeldCall>,
        trigger: &TurnTrigger,
        ran: &TurnResult,
    ) -> Option<UnansweredCalls> {
        if !self.semantics.reports_missing_replies() {
            return None;
        }
        let (held_calls, error) = match &ran.end {
            End::Failed(thrown) | End::Trapped(thrown) => (calls_held_by(instance), thrown.clone()),
            End::KilledSelf => (calls_held_by(instance), killed("it ended itself")),
            End::Completed(_) => {
                let reason =
                    if self.semantics.accounts_for_methods() && instance.view().is_workflow() {
                        "its run completed before the method had finished"
                    } else {
                        "it completed without a `reply`"
                    };
                (
                    unanswered_at_end(before, trigger, ran),
                    Failure::new(codes::ENDED, reason).into(),
                )
            }
            End::Waiting | End::Suspended(_) | End::Deferred => return None,
        };
        Some(UnansweredCalls {
            held_calls,
            error,
            hops: trigger.hops + 1,
        })
    }

    /// Sends errors for the unanswered calls that the run can no longer answer after it failed or ended.
    pub(in crate::shard) fn fail_dropped_calls(
        &mut self,
        instance: &Instance,
        open: UnansweredCalls,
    ) {
        let held = calls_held_by(instance);
        let record = &instance.record;
        let by = (&record.address, &record.cause, open.hops);
        for held_call in open.held_calls {
            if !held.contains(&held_call) {
                self.fail_call(held_call, by, &open.error);
            }
        }
    }

    pub(in crate::shard) fn fail_dead_letter_call(&mut self, letter: &Message, cause: &Failure) {
        if let (Intent::Call(call), Some(from)) = (letter.intent, &letter.from)
            && call.handles_errors()
        {
            let error = cause.clone().into();
            let by = (&letter.to, &letter.stamp, letter.hops + 1);
            self.fail_call((call, from.clone()), by, &error);
        }
    }

    /// Turns a message that no wait of a tree accepts into a dead letter. Its caller fails even without a handler,
    /// because a retry of the letter would be rejected again.
    pub(in crate::shard) fn reject_unaccepted(
        &mut self,
        instance: &Instance,
        trigger: &TurnTrigger,
    ) -> Result<(), ShardError> {
        let record = &instance.record;
        let message = format!("no `waitFor` of {} accepts the message", record.address);
        let error: Thrown = Failure::new(codes::UNACCEPTED, message).into();
        if let TurnInput::Message {
            from: Some(from),
            call: Some(call),
            ..
        } = &trigger.input
            && !call.handles_errors()
        {
            let by = (&record.address, &trigger.stamp, trigger.hops + 1);
            self.fail_call((*call, from.clone()), by, &error);
        }
        self.reject_input(instance, trigger, &error)
    }

    /// Queues an error reply. `by` is the callee, the cause, and the length of the message chain.
    fn fail_call(&mut self, held_call: HeldCall, by: (&Address, &Stamp, u32), error: &Thrown) {
        let ((call, to), (from, cause, hops)) = (held_call, by);
        let stamp = self.own_stamp(Some(cause));
        self.error_replies.push(Message {
            stamp,
            from: Some(from.clone()),
            to,
            program: None,
            hops,
            body: exit::no_reply(from, error, self.wording()),
            intent: Intent::Reply(call),
        });
    }
}

impl Routing {
    /// Sends errors for all of a run's unanswered calls when it ends without a turn, such as by a kill.
    pub(in crate::shard) fn fail_held_calls(
        &mut self,
        instance: &mut Instance,
        reason: &str,
    ) -> Result<(), ShardError> {
        let reports = self.records.semantics.reports_missing_replies();
        if !reports || instance.record.status != InstanceStatus::Running {
            return Ok(());
        }
        self.load_run(instance)?;
        let error = killed(reason);
        let by = (&instance.record.address, &instance.record.cause, 0);
        for held_call in calls_held_by(instance) {
            self.records.fail_call(held_call, by, &error);
        }
        Ok(())
    }
}

impl Workers {
    /// Sends the command's error replies, and runs the resulting jobs within its budget.
    pub(in crate::shard) fn send_error_replies(&mut self) -> Result<(), ShardError> {
        while !self.routing.records.error_replies.is_empty() {
            for message in std::mem::take(&mut self.routing.records.error_replies) {
                self.routing.send(Parcel::Message(message))?;
            }
            self.run_queue()?;
        }
        Ok(())
    }
}

/// Returns the calls that a completed run left unanswered, if they specify how to handle a missing reply.
fn unanswered_at_end(
    mut held_calls: Vec<HeldCall>,
    trigger: &TurnTrigger,
    ran: &TurnResult,
) -> Vec<HeldCall> {
    if let TurnInput::Message {
        from: Some(from),
        call: Some(call),
        ..
    } = &trigger.input
    {
        held_calls.push((*call, from.clone()));
    }
    let answers = |effect: &Effect, held: CallId| matches!(effect, Effect::Send { intent: Intent::Reply(call), .. } if *call == held);
    held_calls.retain(|(call, _)| {
        call.handles_errors() && !ran.effects.iter().any(|effect| answers(effect, *call))
    });
    held_calls
}

fn killed(reason: &str) -> Thrown {
    Failure::new(codes::KILLED, reason).into()
}

/// Returns the calls from other workers that a run has accepted but not yet answered.
fn calls_held_by(instance: &Instance) -> Vec<HeldCall> {
    // `resolve` cannot fail here, because every caller has a valid address.
    let resolved = (instance.view().unanswered())
        .into_iter()
        .filter_map(|(call, from)| Some((call, resolve(&instance.record, &from).ok()?)));
    resolved.collect()
}
