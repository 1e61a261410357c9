//! Performs service calls for shards that still run semantics version 1. Later versions use the `requests` module.
//!
//! A call ends within its deadline with a reply, an acknowledgement or no response. The message id is the idempotency
//! key. The shard schedules retries.

use std::sync::Arc;
use std::time::Duration;

use cluster::action::ServiceCall;
use cluster::command::{EffectDone, EffectResult};
use cluster::dispatch::{Dispatch, RequestEvent, ServiceError};
use cluster::{BuiltIn, Command};
use tokio::sync::{Semaphore, mpsc};
use tokio::task::JoinSet;
use transport::{BusError, BusMessage, Headers};

use super::requests::{from_json, to_json};
use super::{DriverParts, services};
use crate::spans;

/// Waits for a permit, then performs one call and records its result.
pub(super) async fn perform(parts: Arc<DriverParts>, calls: Arc<Semaphore>, call: ServiceCall) {
    let Ok(_permit) = calls.acquire().await else {
        return;
    };
    let result = call_once(&parts, &call).await;
    record(parts, call, result).await;
}

/// Returns whether a call must wait for earlier ones.
pub(super) fn is_ordered(call: &ServiceCall) -> bool {
    BuiltIn::of(call.service.name()).is_some_and(services::is_ordered)
}

/// Performs calls sequentially, in send order. Each result is recorded while the next call runs.
pub(super) async fn run_ordered(
    parts: Arc<DriverParts>,
    mut calls: mpsc::UnboundedReceiver<ServiceCall>,
) {
    let mut records = JoinSet::new();
    while let Some(call) = calls.recv().await {
        let result = call_once(&parts, &call).await;
        records.spawn(record(Arc::clone(&parts), call, result));
        while records.try_join_next().is_some() {}
    }
}

async fn call_once(parts: &DriverParts, call: &ServiceCall) -> EffectResult {
    let start = parts.clock.unix_nanos();
    let (result, error) = match BuiltIn::of(call.service.name()) {
        Some(service) => {
            let (report, error) = services::perform(
                parts,
                service,
                &dispatch_of(call),
                &super::exchange::Exchange::default(),
            )
            .await;
            (result_of(report), error)
        }
        None => call_external(parts, call).await,
    };
    if parts.spans.is_enabled() {
        let times = (start, parts.clock.unix_nanos());
        let service = call.service.to_string();
        spans::effect(&call.stamp, &service, times, error, &*parts.spans);
    }
    result
}

/// Converts a call to a single-attempt request, so that a built-in service reports errors as replies.
fn dispatch_of(call: &ServiceCall) -> Dispatch {
    Dispatch {
        service: call.service.clone(),
        stamp: call.stamp.clone(),
        from: call.from.clone(),
        body: call.body.clone(),
        call: None,
        key: vm::StepKey(call.stamp.id.0),
        attempt: call.attempt + 1,
        may_repeat: false,
        repeats_attempt: false,
        attempts: None,
        until_ms: call.expires_ms,
        deadline_ms: None,
        token: None,
        clearance: cluster::dispatch::Clearance::Shared,
        released_ms: None,
        permit: None,
    }
}

fn result_of(report: RequestEvent) -> EffectResult {
    match report {
        RequestEvent::Answer(Some(body)) => EffectResult::Answer(body),
        RequestEvent::Error(ServiceError {
            answer: Some(body), ..
        }) => EffectResult::Answer(body),
        RequestEvent::NoResponse { reason, .. } => EffectResult::Unanswered { reason },
        RequestEvent::Answer(None)
        | RequestEvent::Error(_)
        | RequestEvent::Unsent(_)
        | RequestEvent::Renew { .. }
        | RequestEvent::Release(_)
        | RequestEvent::Lease(_)
        | RequestEvent::Returned(..)
        | RequestEvent::Working { .. }
        | RequestEvent::Progress { .. } => EffectResult::Acknowledged,
    }
}

async fn record(parts: Arc<DriverParts>, call: ServiceCall, result: EffectResult) {
    let done = EffectDone {
        service: call.service,
        message: call.stamp.id,
        attempt: call.attempt,
        result,
    };
    parts.propose(Command::EffectDone(done)).await;
}

/// Calls an external service over the bus. Also returns the error message, if any, for the call's trace span.
async fn call_external(parts: &DriverParts, call: &ServiceCall) -> (EffectResult, Option<String>) {
    match request_on_bus(parts, call).await {
        Ok(result) => (result, None),
        Err(reason) => {
            let span_error = Some(reason.clone());
            (EffectResult::Unanswered { reason }, span_error)
        }
    }
}

async fn request_on_bus(parts: &DriverParts, call: &ServiceCall) -> Result<EffectResult, String> {
    let payload = to_json(&call.body)?;
    let endpoint = &parts.router.endpoint;
    let subject = endpoint.subjects.service(&call.service);
    let headers = Headers::of_stamp(&call.stamp);
    let deadline = Duration::from_millis(parts.limits.service_deadline_ms);
    let bus = &endpoint.buses.traffic;
    match bus.request(subject, headers, payload, deadline).await {
        Ok(reply) => read_reply(&reply),
        // A retry would be just as large.
        Err(error @ BusError::TooLarge { .. }) => Ok(EffectResult::TooLarge {
            reason: error.to_string(),
        }),
        Err(error) => Err(error.to_string()),
    }
}

fn read_reply(reply: &BusMessage) -> Result<EffectResult, String> {
    if reply.payload.is_empty() {
        return Ok(EffectResult::Acknowledged);
    }
    Ok(EffectResult::Answer(from_json(&reply.payload)?))
}
