//! `Start`, `StartOnce`, `StartOrSend`: a client starts a run, with a given or generated key.
//!
//! The first two are rejected if the instance is already running (`E-running`). No start may choose a key that is
//! reserved for the runtime.

use transport::{Address, MessageId, Stamp};
use vm::Intent;

use super::send;
use crate::address::DEFAULT_KEY;
use crate::codes;
use crate::entries::command::{StartOrSendRequest, StartRequest};
use crate::entries::outcome::{Outcome, Progress, Rejection};
use crate::limits::BODY_BYTES_MAX;
use crate::message::{Message, Parcel, ProgramId, Spawn};
use crate::record::{InstanceStatus, MessageFate};
use crate::shard::runs::workflows::Repeat;
use crate::shard::{
    GENERATED_KEY_PREFIX, Job, Routing, Shard, ShardError, StartedBy, Workers, generated_key,
};

/// The behaviour of a start if the instance's latest run has ended.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(crate) enum IfEnded {
    Start,
    Reject,
}

pub(crate) fn apply(
    shard: &mut Shard,
    request: &StartRequest,
    if_ended: IfEnded,
) -> Result<Outcome, ShardError> {
    shard.request(&request.gateway, &request.to, |workers| {
        // Checked first, because attaching to a run needs no capacity.
        if let Some(repeat) = repeated_start(workers, request)? {
            return match repeat {
                Repeat::None => try_start(workers, request, Intent::Send),
                Repeat::Equal => Ok(Some(Rejection::new(
                    codes::RUNNING,
                    format!("{} already has a run", request.to),
                ))),
                Repeat::Conflict(failure) => {
                    Ok(Some(Rejection::new(&failure.code, failure.message)))
                }
            };
        }
        if if_ended == IfEnded::Reject
            && request.to.key().is_some()
            && workers.is_running(&request.to)?.is_some()
        {
            return Ok(Some(Rejection::new(
                codes::RUNNING,
                format!("{} already has a run", request.to),
            )));
        }
        try_start(workers, request, Intent::Send)
    })
}

pub(crate) fn or_send(
    shard: &mut Shard,
    request: &StartOrSendRequest,
) -> Result<Outcome, ShardError> {
    let (start, intent) = (&request.start, request.mode.intent());
    shard.request(&start.gateway, &start.to, |workers| {
        let (mut latest, repeat) = (None, repeated_start(workers, start)?);
        if let Some(Repeat::Conflict(failure)) = repeat {
            return Ok(Some(Rejection::new(&failure.code, failure.message)));
        }
        if start.to.key().is_some()
            && let Some((handle, instance)) = workers.take(&start.to)?
        {
            latest = Some((instance.record.status, instance.record.run));
            workers.cache.put(handle, instance);
        }
        match (latest, &start.message) {
            (Some((InstanceStatus::Running, run)), Some(body)) => {
                if let Some(rejection) = send::rejection(workers, &start.to, body, true)? {
                    return Ok(Some(rejection));
                }
                let stamp = workers
                    .routing
                    .stamp_after_stop(&start.to, &start.gateway.stamp);
                let records = &mut workers.routing.records;
                records.note(&stamp, None, &start.to, MessageFate::Started { step: None });
                records.set_progress(stamp.id, || Progress::Attached { run });
                let routing = &mut workers.routing;
                if let Some(message) = first_message(routing, start, &stamp, &start.to, intent)? {
                    let stamp = message.stamp.clone();
                    workers.accept(message)?;
                    workers.routing.records.note_if_queued(&stamp, &start.to)?;
                }
                Ok(None)
            }
            (Some(_), _)
                if request.mode.is_for_existing_run || matches!(repeat, Some(Repeat::Equal)) =>
            {
                let message = format!(
                    "the run of {} has ended; the message was not delivered",
                    start.to
                );
                Ok(Some(Rejection::new(codes::ENDED, message)))
            }
            _ => try_start(workers, start, intent),
        }
    })
}

/// Compares the start of a workflow with the run that its key has. Returns `None` for other workers.
fn repeated_start(
    workers: &mut Workers,
    request: &StartRequest,
) -> Result<Option<Repeat>, ShardError> {
    let is_workflow =
        (workers.routing.serving(&request.to)?).is_some_and(|(_, _, facts)| facts.workflow);
    if !is_workflow || request.to.key().is_none() {
        return Ok(None);
    }
    let input = request
        .config
        .as_ref()
        .and_then(|config| config.data().ok());
    workers
        .compare_start(&request.to, &input.unwrap_or_default())
        .map(Some)
}

/// Starts a run unless the request is rejected. `intent` is that of its first message.
fn try_start(
    workers: &mut Workers,
    request: &StartRequest,
    intent: Intent,
) -> Result<Option<Rejection>, ShardError> {
    let (routing, to) = (&workers.routing, &request.to);
    let busy = routing.busy().or(routing.worker_busy(to)?);
    let held = || routing.worker_paused(to).or_else(|| routing.over_quota(to));
    if let Some(rejection) = busy.or_else(held) {
        return Ok(Some(rejection));
    }
    let bodies = [&request.config, &request.message];
    let largest = bodies.into_iter().flatten().map(|body| body.bytes().len());
    if let Some(bytes) = largest.max().filter(|bytes| *bytes > BODY_BYTES_MAX) {
        return Ok(Some(Rejection::new(
            codes::TOO_LARGE,
            routing.records.wording().start_too_large(bytes),
        )));
    }
    match prepare(workers, request)? {
        Ok((instance, program)) => start(workers, request, &instance, program, intent),
        Err(rejection) => Ok(Some(rejection)),
    }
}

/// Returns the message of a start, whose id derives from that of the start.
fn first_message(
    routing: &mut Routing,
    request: &StartRequest,
    stamp: &Stamp,
    instance: &Address,
    intent: Intent,
) -> Result<Option<Message>, ShardError> {
    let Some(body) = request.message.clone() else {
        return Ok(None);
    };
    let cause = routing.client_cause(&request.gateway, &request.to)?;
    let span = routing.records.request_span(&request.gateway.stamp);
    Ok(Some(Message::new(
        stamp.caused(MessageId::first_of(stamp.id), routing.records.tick()),
        None,
        instance.clone(),
        body.with_cause(cause).with_span(span),
        intent,
    )))
}

/// Resolves the instance to start and its program.
fn prepare(
    workers: &mut Workers,
    request: &StartRequest,
) -> Result<Result<(Address, ProgramId), Rejection>, ShardError> {
    let to = &request.to;
    let serving = workers.routing.serving(to)?;
    let Some((program, _, facts)) = serving else {
        return Ok(Err(Rejection::new(
            codes::UNKNOWN_WORKER,
            format!("no worker {} is deployed in {}", to.name(), to.namespace()),
        )));
    };
    if facts.reactive {
        return Ok(Err(Rejection::new(
            codes::REACTIVE,
            format!(
                "{} is a reactive function, which is not started: read it, `troupe watch {} ARGS` or \
                 GET /v1/reactive/{}?args=[…]",
                to.name(),
                to.name(),
                to.name()
            ),
        )));
    }
    let key = match to.key() {
        Some(key) if key.starts_with(GENERATED_KEY_PREFIX) => {
            return Ok(Err(Rejection::new(
                codes::RESERVED_KEY,
                workers
                    .routing
                    .records
                    .wording()
                    .reserved_key(GENERATED_KEY_PREFIX),
            )));
        }
        Some(key) => key.to_owned(),
        None if facts.daemon && !facts.keyed => DEFAULT_KEY.to_owned(),
        None => generated_key(request.gateway.stamp.id),
    };
    let instance = match to.with_key(key) {
        Ok(instance) => instance,
        Err(error) => return Ok(Err(Rejection::new(codes::BAD_ADDRESS, error.to_string()))),
    };
    let here = workers.routing.records.is_home_of(&instance);
    if here && workers.is_running(&instance)? == Some(true) {
        return Ok(Err(Rejection::new(
            codes::RUNNING,
            workers.routing.records.wording().already_running(&instance),
        )));
    }
    Ok(Ok((instance, program)))
}

fn start(
    workers: &mut Workers,
    request: &StartRequest,
    instance: &Address,
    program: ProgramId,
    intent: Intent,
) -> Result<Option<Rejection>, ShardError> {
    let stamp = workers
        .routing
        .stamp_after_stop(instance, &request.gateway.stamp);
    if let Some(failure) = workers.start_obstacle(instance, &stamp)? {
        return Ok(Some(Rejection::new(&failure.code, failure.message)));
    }
    let facts = (workers.routing.program(program)?).and_then(|it| it.worker(instance.name()));
    let facts = facts.unwrap_or_default();
    let routing = &mut workers.routing;
    let cause = match routing.records.workflow_cause(request, &facts)? {
        Some(cause) => Some(cause),
        None => routing.client_cause(&request.gateway, &request.to)?,
    };
    let message = first_message(routing, request, &stamp, instance, intent)?;
    let message = message.map(|message| Message {
        program: Some(program),
        ..message
    });
    let span = workers.routing.records.request_span(&request.gateway.stamp);
    let config = request.config.clone().unwrap_or_default();
    let spawn = Spawn {
        stamp,
        child: instance.clone(),
        program,
        worker: instance.name().to_owned(),
        config: config.with_cause(cause).with_span(span),
        outbox: None,
        watcher: None,
        hops: 0,
    };
    workers.routing.records.track_instance(instance);
    if !workers.routing.records.is_home_of(instance) {
        workers.routing.send(Parcel::Spawn(spawn))?;
        if let Some(message) = message {
            workers.routing.send(Parcel::Message(message))?;
        }
        workers.routing.records.track_forwarded();
        return Ok(None);
    }
    if let Err(failure) = workers.start_run(spawn, StartedBy::Start)? {
        return Ok(Some(Rejection::new(&failure.code, failure.message)));
    }
    if facts.workflow
        && let Some(failure) = workers.refusal_of_input(instance)?
    {
        return Ok(Some(Rejection::new(&failure.code, failure.message)));
    }
    let first = message.as_ref().map(|message| message.stamp.clone());
    if let Some(message) = message {
        workers.routing.push(Job::Parcel(Parcel::Message(message)));
    }
    workers.run_queue()?;
    if let Some(stamp) = first {
        workers.routing.records.note_if_queued(&stamp, instance)?;
    }
    Ok(None)
}
