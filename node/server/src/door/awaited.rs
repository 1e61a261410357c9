//! Determines from a shard's state whether a message has been replied to, or never will be.

use cluster::limits::PAGE_ROWS_MAX;
use cluster::message::Body;
use cluster::query::{self, InstanceView, QueryError};
use cluster::record::{Failure, InstanceStatus, MessageFate, MessageRecord, TurnOutcome};
use cluster::store::StateRead;
use serde::{Deserialize, Serialize};
use transport::{Address, MessageId, RunId};
use vm::CallId;

use super::Door;
use crate::http::views;

/// The status of the reply to a message.
#[derive(Clone, Debug, Serialize, Deserialize)]
pub enum Awaited {
    /// The worker replied.
    Reply(Body),
    /// The message was routed to this instance.
    Routed(Address),
    /// The run completed with this result instead of replying.
    Completed(Option<Body>),
    /// The message became a dead letter, was dropped, or its turn was reverted.
    Refused(Box<MessageRecord>),
    /// The run ended without a reply.
    Ended(InstanceStatus, Option<Failure>),
    /// A reply may still come.
    Nothing,
}

/// Returns the status of the reply to message `id`.
pub(super) fn awaited(
    door: &Door,
    reader: &dyn StateRead,
    id: MessageId,
) -> Result<Awaited, QueryError> {
    if let Some(reply) = query::reply(reader, id)? {
        return Ok(Awaited::Reply(reply));
    }
    let Some(record) = query::message(reader, id)? else {
        return Ok(Awaited::Nothing);
    };
    let (run, step, outcome) = match &record.fate {
        MessageFate::Routed { instance } => return Ok(Awaited::Routed(instance.clone())),
        MessageFate::Applied { run, step, outcome } => (*run, *step, outcome.clone()),
        fate => {
            return Ok(match views::outcome_of(fate) {
                Some(_) => Awaited::Refused(Box::new(record)),
                None => Awaited::Nothing,
            });
        }
    };
    if !matches!(outcome, TurnOutcome::Waiting | TurnOutcome::Completed) {
        return Ok(Awaited::Refused(Box::new(record)));
    }
    let Some(view) = query::instance(reader, &record.to)? else {
        return Ok(Awaited::Nothing);
    };
    if view.run != run {
        return end_of(reader, &record.to, run, step);
    }
    if lets_go(door, reader, &view, id)? {
        let what = "the worker processed the message and continued without calling `reply`";
        return Ok(silent(view.status, what));
    }
    Ok(of_run(view))
}

/// Returns the status for a run that did not fail but will never reply.
fn silent(status: InstanceStatus, what: &str) -> Awaited {
    Awaited::Ended(status, Some(Failure::new(vm::NO_REPLY, what)))
}

/// Returns how an earlier run, which processed the message at `step`, ended.
fn end_of(
    reader: &dyn StateRead,
    instance: &Address,
    run: RunId,
    step: u64,
) -> Result<Awaited, QueryError> {
    let steps = query::history(reader, instance, step, PAGE_ROWS_MAX)?;
    let of_run = steps.into_iter().take_while(|(_, step)| step.run == run);
    Ok(match of_run.last().map(|(_, step)| step.outcome) {
        Some(TurnOutcome::Failed(error) | TurnOutcome::Trapped(error)) => {
            Awaited::Ended(InstanceStatus::Failed, Some(error))
        }
        Some(TurnOutcome::Killed) => Awaited::Ended(InstanceStatus::Killed, None),
        _ => silent(InstanceStatus::Completed, "the run has ended"),
    })
}

/// Returns whether a running daemon can no longer reply to a message. Other workers may still complete with a result.
fn lets_go(
    door: &Door,
    reader: &dyn StateRead,
    view: &InstanceView,
    message: MessageId,
) -> Result<bool, QueryError> {
    let Some(snapshot) = &view.snapshot else {
        return Ok(false);
    };
    let decode = || query::decoded_program(reader, view.program);
    let Some(program) = door.programs.get(view.program, decode)? else {
        return Ok(false);
    };
    let worker = program.worker(&view.worker);
    if !worker.is_some_and(|worker| worker.options.daemon) {
        return Ok(false);
    }
    let run = cluster::engine::script::run(&program, snapshot);
    Ok(run.is_ok_and(|run| !run.holds(CallId::of_client(message.0))))
}

/// Returns the reply status implied by the status of the run that processed the message.
fn of_run(view: InstanceView) -> Awaited {
    let says = |result: &Body| !matches!(result.data(), Ok(vm::Data::Undefined));
    match view.status {
        InstanceStatus::Running => Awaited::Nothing,
        InstanceStatus::Completed => match view.result.filter(says) {
            Some(result) => Awaited::Completed(Some(result)),
            None => silent(view.status, "the run ended without a `reply` or a result"),
        },
        status => Awaited::Ended(status, view.error),
    }
}
