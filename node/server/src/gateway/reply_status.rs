//! Determines from a shard's state whether a message has been replied to, or never will be.

use cluster::limits::PAGE_ROWS_MAX;
use cluster::message::Body;
use cluster::query::{self, InstanceView, QueryError};
use cluster::record::{Failure, InstanceStatus, MessageFate, MessageRecord, TurnOutcome};
use cluster::store::StateRead;
use serde::{Deserialize, Serialize};
use transport::{Address, MessageId, RunId};
use vm::CallId;

use super::{Gateway, outcomes};

/// The status of the reply to a message.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum ReplyStatus {
    /// The worker replied.
    Reply(Body),
    /// The message was routed to this instance.
    Routed(Address),
    /// The run completed with this result instead of replying.
    Completed(Option<Body>),
    /// The message became a dead letter or was dropped, or processing it failed.
    Refused(Box<MessageRecord>),
    /// The run ended without a reply.
    Ended(InstanceStatus, Option<Failure>),
    /// A reply may still come.
    Pending,
    /// The run has processed the message, and after this step it still owes the reply.
    Owed(u64),
}

/// The state of a client's wait for a reply. With it, a status query does not need to decode the instance, which is slow
/// if the instance is large.
#[derive(Clone, Copy, Debug, Default, Serialize, Deserialize)]
pub struct Expectation {
    /// Whether the message has asked for a reply, which a method then always gives.
    pub is_requested: bool,
    /// The step after which the run was last seen to owe the reply.
    pub owed_at: Option<u64>,
}

/// Returns the status of the reply to message `id`.
pub(super) fn reply_status(
    gateway: &Gateway,
    reader: &dyn StateRead,
    id: MessageId,
    expectation: Expectation,
) -> Result<ReplyStatus, QueryError> {
    with_reply(reader, id, || {
        status_without_reply(gateway, reader, id, expectation)
    })
}

/// Returns the stored reply if there is one, and otherwise the result of `status`.
fn with_reply(
    reader: &dyn StateRead,
    id: MessageId,
    status: impl FnOnce() -> Result<ReplyStatus, QueryError>,
) -> Result<ReplyStatus, QueryError> {
    if let Some(reply) = query::reply(reader, id)? {
        return Ok(ReplyStatus::Reply(reply));
    }
    let status = status()?;
    if matches!(
        status,
        ReplyStatus::Pending | ReplyStatus::Owed(_) | ReplyStatus::Routed(_)
    ) {
        return Ok(status);
    }
    // The reads are not one snapshot. If the worker replied in between, it now looks as if it never would.
    Ok(query::reply(reader, id)?.map_or(status, ReplyStatus::Reply))
}

fn status_without_reply(
    gateway: &Gateway,
    reader: &dyn StateRead,
    id: MessageId,
    expectation: Expectation,
) -> Result<ReplyStatus, QueryError> {
    let Some(record) = query::message(reader, id)? else {
        return Ok(ReplyStatus::Pending);
    };
    let (run, step, outcome) = match &record.fate {
        MessageFate::Routed { instance } => return Ok(ReplyStatus::Routed(instance.clone())),
        MessageFate::Applied { run, step, outcome } => (*run, *step, outcome.clone()),
        fate => {
            return Ok(match outcomes::outcome_of(fate) {
                Some(_) => ReplyStatus::Refused(Box::new(record)),
                None => ReplyStatus::Pending,
            });
        }
    };
    if !matches!(
        outcome,
        TurnOutcome::Waiting | TurnOutcome::Completed | TurnOutcome::Suspended(_)
    ) {
        return Ok(ReplyStatus::Refused(Box::new(record)));
    }
    if let Some(summary) = query::instance_without_snapshot(reader, &record.to)?
        && summary.run == run
        && is_known_to_owe(gateway, reader, &summary, expectation)?
    {
        return Ok(ReplyStatus::Owed(summary.step));
    }
    let Some(view) = query::instance(reader, &record.to)? else {
        return Ok(ReplyStatus::Pending);
    };
    if view.run != run {
        return end_of(reader, &record.to, run, step);
    }
    if let Some(reason) = why_no_reply(gateway, reader, &view, id)? {
        return Ok(no_reply(view.status, reason));
    }
    Ok(of_run(view))
}

/// Returns whether a run owes a reply, if that can be decided without its snapshot.
fn is_known_to_owe(
    gateway: &Gateway,
    reader: &dyn StateRead,
    summary: &InstanceView,
    expectation: Expectation,
) -> Result<bool, QueryError> {
    if summary.status != InstanceStatus::Running {
        return Ok(false);
    }
    if expectation.owed_at == Some(summary.step) {
        return Ok(true);
    }
    let decode = || query::decoded_program(reader, summary.program);
    let program = gateway.programs.get(summary.program, decode)?;
    let Some(worker) = program.as_ref().and_then(|it| it.worker(&summary.worker)) else {
        return Ok(false);
    };
    let is_accepted_call = expectation.is_requested || expectation.owed_at.is_some();
    // Only a daemon without methods can drop a call and continue.
    Ok(!worker.options.daemon || worker.class().is_some() && is_accepted_call)
}

/// Returns the status for a run that did not fail but will never reply.
fn no_reply(status: InstanceStatus, reason: &str) -> ReplyStatus {
    ReplyStatus::Ended(status, Some(Failure::new(vm::NO_REPLY, reason)))
}

/// Looks up in history how a run ended, after a later run has replaced it. `step` processed the awaited message.
fn end_of(
    reader: &dyn StateRead,
    instance: &Address,
    run: RunId,
    step: u64,
) -> Result<ReplyStatus, QueryError> {
    let steps = query::history(reader, instance, step, PAGE_ROWS_MAX)?;
    let of_run = steps.into_iter().take_while(|(_, step)| step.run == run);
    Ok(match of_run.last().map(|(_, step)| step.outcome) {
        Some(TurnOutcome::Failed(error) | TurnOutcome::Trapped(error)) => {
            ReplyStatus::Ended(InstanceStatus::Failed, Some(error))
        }
        Some(TurnOutcome::Killed) => ReplyStatus::Ended(InstanceStatus::Killed, None),
        _ => no_reply(InstanceStatus::Completed, "the run has ended"),
    })
}

/// Returns the reason if a daemon or a method can no longer reply to a message. For other workers, the result is the reply.
fn why_no_reply(
    gateway: &Gateway,
    reader: &dyn StateRead,
    view: &InstanceView,
    message: MessageId,
) -> Result<Option<&'static str>, QueryError> {
    let Some(snapshot) = &view.snapshot else {
        return Ok(None);
    };
    let decode = || query::decoded_program(reader, view.program);
    let Some(program) = gateway.programs.get(view.program, decode)? else {
        return Ok(None);
    };
    let worker = program.worker(&view.worker);
    if view.status == InstanceStatus::Completed
        && worker.is_some_and(|it| it.class().is_some() && program.is_workflow(it))
    {
        let run = cluster::engine::script::run(&program, snapshot);
        let is_cut_off = run.is_ok_and(|run| run.holds(CallId::of_client(message.0)));
        return Ok(is_cut_off.then_some("the run ended before the method had finished; end `run` with `await until(allMethodsFinished)`"));
    }
    let Some(worker) = worker.filter(|worker| worker.options.daemon) else {
        return Ok(None);
    };
    let reason = match worker.class() {
        Some(_) => {
            "a class replies only if the message was sent with `wait=reply` or `Troupe-Expect-Reply: true`"
        }
        None => "the worker processed the message and continued without calling `reply`",
    };
    let run = cluster::engine::script::run(&program, snapshot);
    Ok(run
        .is_ok_and(|run| !run.holds(CallId::of_client(message.0)))
        .then_some(reason))
}

/// Returns the reply status implied by the status of the run that processed the message.
fn of_run(view: InstanceView) -> ReplyStatus {
    let is_defined = |result: &Body| !matches!(result.data(), Ok(vm::Data::Undefined));
    match view.status {
        InstanceStatus::Running => ReplyStatus::Owed(view.step),
        InstanceStatus::Completed => match view.result.filter(is_defined) {
            Some(result) => ReplyStatus::Completed(Some(result)),
            None => no_reply(view.status, "the run ended without a `reply` or a result"),
        },
        status => ReplyStatus::Ended(status, view.error),
    }
}

#[cfg(test)]
mod tests {
    use std::cell::Cell;

    use bytes::Bytes;
    use cluster::record::ReplyRecord;
    use cluster::store::{Pair, Range, StoreError};

    use super::*;

    /// A store in which every key holds a reply, once the flag is set.
    struct Replies(Cell<bool>);

    impl StateRead for Replies {
        fn get(&self, _: &[u8]) -> Result<Option<Bytes>, StoreError> {
            let reply = ReplyRecord {
                body: Body::default(),
                time_ms: 0,
            };
            Ok(self
                .0
                .get()
                .then(|| transport::codec::encode(&reply, usize::MAX).unwrap()))
        }

        fn scan_range(&self, _: &Range<'_>) -> Result<Vec<Pair>, StoreError> {
            Ok(Vec::new())
        }
    }

    #[test]
    fn a_reply_that_is_stored_between_two_reads_is_returned() {
        for replies in [false, true] {
            let store = Replies(Cell::new(false));
            let status = with_reply(&store, MessageId([1; 16]), || {
                store.0.set(replies);
                Ok(no_reply(InstanceStatus::Running, "the call is not held"))
            });
            assert_eq!(matches!(status.unwrap(), ReplyStatus::Reply(_)), replies);
        }
    }
}
