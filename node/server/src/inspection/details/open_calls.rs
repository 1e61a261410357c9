//! Lists the open service calls of an instance, and retries, answers or fails one on an operator's request.
//!
//! The instance's state lists its open calls. The request of each call is stored in the instance's shard for built-in
//! services, and otherwise in the shard that routes the service's name.

use std::collections::BTreeMap;
use std::time::Duration;

use api::{CallErrorView, CallView};
use cluster::command::{CallRequest, Command};
use cluster::dispatch::CallAction;
use cluster::engine::script;
use cluster::outcome::Rejection;
use cluster::query::InstanceView;
use cluster::query::calls::RequestStatus;
use cluster::record::{DisplayStatus, HistoryRecord, InstanceStatus, RequestState, TurnInput};
use cluster::{BuiltIn, codes};
use transport::Address;
use vm::Semantics;
use vm::{CallId, Data, Worker};

use crate::gateway::queries::{History, RequestBodies, Requests};
use crate::gateway::{Consistency, Delivery, GatewayError, outcomes};
use crate::inspection::Inspection;

/// How long a read of an instance waits for the details of its calls. After that, their status is `unknown`.
const DETAILS_DEADLINE: Duration = Duration::from_secs(2);

/// How many of the latest steps are searched for the errors of calls that the script retries itself.
const STEPS_SEARCHED: u64 = 64;

impl Inspection {
    /// Returns the open calls of a run, ordered by service and then by call number.
    pub(super) async fn open_calls(&self, view: &InstanceView, run: &Worker) -> Vec<CallView> {
        if !self.gateway.supports(Semantics::tracks_calls) {
            return Vec::new();
        }
        let services = calls_by_service(&view.address, run).into_iter();
        let shown = services.map(|(service, calls)| async move {
            let details = self.calls_of(view, &service, &calls);
            match tokio::time::timeout(DETAILS_DEADLINE, details).await {
                Ok(Ok(shown)) => shown,
                Ok(Err(_)) | Err(_) => {
                    let unknown = |call: &CallId| bare_view(call, &service, "unknown");
                    calls.iter().map(unknown).collect()
                }
            }
        });
        let shown = futures::future::join_all(shown).await;
        // A suspended run holds the replies to the calls that have no request left.
        let is_suspended = view.display_status() == DisplayStatus::Suspended;
        shown
            .into_iter()
            .flatten()
            .filter(|call| !is_suspended || call.status != "no-request")
            .chain(run.backing_off_calls().into_iter().map(backoff_view))
            .collect()
    }

    /// Returns the request of each open call that can be read in time, by the call's public id.
    pub(in crate::inspection) async fn open_requests(
        &self,
        view: &InstanceView,
        run: &Worker,
    ) -> BTreeMap<String, api::JsonText> {
        let services = calls_by_service(&view.address, run).into_iter();
        let reads = services.map(|(service, calls)| async move {
            let shard = self
                .gateway
                .shard_of(holder(&view.address, &service))
                .ok()?;
            let read =
                self.gateway
                    .query_shard(shard, RequestBodies(calls.clone()), Consistency::Local);
            let bodies = tokio::time::timeout(DETAILS_DEADLINE, read)
                .await
                .ok()?
                .ok()?;
            Some(calls.into_iter().zip(bodies))
        });
        let bodies = futures::future::join_all(reads)
            .await
            .into_iter()
            .flatten()
            .flatten();
        bodies
            .filter_map(|(call, body)| Some((call_id(&call), outcomes::value(&body?).ok()?)))
            .collect()
    }

    async fn calls_of(
        &self,
        view: &InstanceView,
        service: &Address,
        calls: &[CallId],
    ) -> Result<Vec<CallView>, GatewayError> {
        let shard = self.gateway.shard_of(holder(&view.address, service))?;
        let query = Requests(calls.to_vec());
        let requests = self.gateway.read(shard, query).await?;
        let is_pending = |request: &RequestStatus| request.state == RequestState::Ready;
        let note = if requests.iter().flatten().any(is_pending) {
            self.missing_listener(service).await
        } else {
            None
        };
        let steps = if requests.contains(&None) {
            self.latest_steps(view).await?
        } else {
            Vec::new()
        };
        let show = |(call, request): (&CallId, Option<RequestStatus>)| match request {
            Some(request) => CallView {
                note: note.clone().filter(|_| is_pending(&request)),
                ..request_view(call, service, request)
            },
            None => history_view(call, service, &steps),
        };
        Ok(calls.iter().zip(requests).map(show).collect())
    }

    /// Returns a note if the service has no subscriber. That causes no failed attempts, so only the bus can reveal it.
    async fn missing_listener(&self, service: &Address) -> Option<String> {
        if BuiltIn::of(service.name()).is_some() {
            return None;
        }
        let names = [service.name().to_owned()];
        let listening = self.gateway.listening(service.namespace(), names);
        let listening = tokio::time::timeout(DETAILS_DEADLINE / 2, listening).await;
        let view = listening.ok()?.pop()?;
        (view.served == Some(false)).then(|| format!("no subscriber on {}", view.subject))
    }

    async fn latest_steps(
        &self,
        view: &InstanceView,
    ) -> Result<Vec<(u64, HistoryRecord)>, GatewayError> {
        let query = History {
            address: view.address.clone(),
            from: (view.step + 1).saturating_sub(STEPS_SEARCHED),
            limit: STEPS_SEARCHED as usize,
        };
        let shard = self.gateway.shard_of(&view.address)?;
        self.gateway
            .query_shard(shard, query, Consistency::Local)
            .await
    }

    /// Retries, answers or fails an open call, and waits for the commit.
    ///
    /// # Errors
    /// If the instance or the call does not exist, or a node runs an earlier release.
    pub async fn resolve_call(
        &self,
        (caller, id): (&Address, &str),
        action: CallAction,
        delivery: &Delivery,
    ) -> Result<(), GatewayError> {
        if !self.gateway.supports(Semantics::tracks_calls) {
            return Err(self.gateway.upgrade_in_progress());
        }
        let (_, run, program) = self.running(caller).await?;
        let calls = run.map(|run| calls_by_id(caller, &run));
        let Some((call, service)) = calls.and_then(|mut calls| calls.remove(id)) else {
            return Err(GatewayError::NotFound(format!(
                "{caller} has no open call `{id}`; `troupe get {quoted_caller}` shows its open calls",
                quoted_caller = crate::terminal::shell_word(&caller.to_string())
            )));
        };
        // A step records its answer, so a mistake could not be corrected.
        if let CallAction::Answer(reply) = &action
            && crate::stored::workers::records_steps(&program, caller.name())
            && BuiltIn::of(service.name()) == Some(BuiltIn::Http)
            && !reply
                .data()
                .is_ok_and(|it| matches!(it.property("status"), Some(Data::Number(_))))
        {
            let detail =
                r#"the reply to an HTTP request must have the form { "status": 200, "body": … }"#;
            return Err(GatewayError::BadRequest(detail.to_owned()));
        }
        self.act_on_call((caller, call, &service), action, delivery)
            .await
    }

    /// Makes the calls and steps of an instance that are backing off try again now. Returns whether there were any.
    pub(crate) async fn end_backoffs(&self, caller: &Address) -> Result<bool, GatewayError> {
        let (view, Some(run), _) = self.running(caller).await? else {
            return Ok(false);
        };
        let refusal =
            |code: &str, message: &str| GatewayError::Refused(Rejection::new(code, message));
        let mut calls = Vec::new();
        for (service, open) in calls_by_service(caller, &run) {
            // Unlike `open_calls`, this fails if the shard is slow, so that no backoff is overlooked.
            let shard = self.gateway.shard_of(holder(caller, &service))?;
            let requests = self.gateway.read(shard, Requests(open.clone())).await?;
            for (call, request) in open.into_iter().zip(requests) {
                if request.is_some_and(|it| matches!(it.state, RequestState::BackingOff(_))) {
                    calls.push((call, service.clone()));
                }
            }
        }
        let mut steps = run.backoff_ids();
        let step_count = steps.len();
        if !self.gateway.supports(Semantics::counts_bulk_effects) {
            steps = run.backing_off_calls().iter().map(|it| it.call).collect();
        }
        let has_unreachable_step = steps.len() < step_count;
        calls.extend(steps.into_iter().map(|call| (call, caller.clone())));
        let delivery = Delivery::default();
        let mut has_retried = false;
        for (call, service) in calls {
            match self
                .act_on_call((caller, call, &service), CallAction::Retry, &delivery)
                .await
            {
                Ok(()) => has_retried = true,
                // Its backoff has ended in the meantime.
                Err(GatewayError::NotFound(_)) => {}
                Err(error) => return Err(error),
            }
        }
        if has_unreachable_step {
            let message = "a step that has no failed request keeps waiting; retry after the upgrade has finished";
            return Err(refusal(codes::SEMANTICS, message));
        }
        if view.display_status() == DisplayStatus::Suspended {
            let message = "the run is suspended; resume it instead";
            return Err(refusal(codes::NOT_RESUMED, message));
        }
        Ok(has_retried)
    }

    /// Returns whether a run starts as soon as its worker's `limit` has a free slot. A paused one does not, and may
    /// already hold a slot. A parent counts if even its oldest child is such a run.
    pub(crate) async fn starts_with_free_slot(
        &self,
        instance: &Address,
    ) -> Result<bool, GatewayError> {
        let (view, Some(run), _) = self.running(instance).await? else {
            return Ok(false);
        };
        let program = self.gateway.program(view.program, instance).await?;
        if let Some(child) = run.awaited_children().into_iter().next() {
            let child = Address::new(instance.namespace().clone(), child.name, child.key)?;
            return Box::pin(self.starts_with_free_slot(&child)).await;
        }
        Ok(view.display_status() == DisplayStatus::Waiting && run.waits_for_slot(&program))
    }

    /// Returns whether an instance is an actor that has nothing to cancel.
    pub(crate) async fn is_idle_actor(&self, instance: &Address) -> Result<bool, GatewayError> {
        let (view, Some(run), _) = self.running(instance).await? else {
            return Ok(false);
        };
        let program = self.gateway.program(view.program, instance).await?;
        Ok(program.rules_of(&view.worker).has_workflows()
            && !run.is_workflow(&program)
            && !run.has_running_handler()
            && view.display_status() == DisplayStatus::Waiting
            && run.waiting(&program).state == vm::waiting::WaitState::Idle)
    }

    async fn act_on_call(
        &self,
        (caller, call, service): (&Address, CallId, &Address),
        action: CallAction,
        delivery: &Delivery,
    ) -> Result<(), GatewayError> {
        let target = match action {
            CallAction::Retry if call.backoff_request().is_none() => holder(caller, service),
            _ => caller,
        };
        let gateway = self.gateway.header(delivery.trace.as_ref(), None)?;
        let stamp = gateway.stamp.clone();
        let command = Command::Call(CallRequest {
            gateway,
            caller: caller.clone(),
            call,
            action,
        });
        match self.gateway.admit(target, delivery, stamp, command).await {
            Err(GatewayError::Refused(refusal)) if refusal.code == "E-not-found" => {
                Err(GatewayError::NotFound(refusal.message))
            }
            other => other.map(drop),
        }
    }

    /// Returns an instance, its run unless that has ended, and its program.
    async fn running(
        &self,
        caller: &Address,
    ) -> Result<(InstanceView, Option<Worker>, std::sync::Arc<vm::Program>), GatewayError> {
        let Some(shown) = self
            .gateway
            .instance(caller, Consistency::Linearisable)
            .await?
        else {
            return Err(self.gateway.unknown_instance(caller).await);
        };
        let view = &shown.view;
        let program = self.gateway.program(view.program, caller).await?;
        let is_running = view.status == InstanceStatus::Running;
        let snapshot = view.snapshot.as_ref().filter(|_| is_running);
        let run = snapshot.and_then(|snapshot| script::run(&program, snapshot).ok());
        Ok((shown.view, run, program))
    }
}

/// Returns the calls that an operator can act on, with their services, by public id.
fn calls_by_id(caller: &Address, run: &Worker) -> BTreeMap<String, (CallId, Address)> {
    let open = calls_by_service(caller, run)
        .into_iter()
        .flat_map(|(service, calls)| calls.into_iter().map(move |call| (call, service.clone())));
    let backing_off = run.backing_off_calls().into_iter().filter_map(|it| {
        Some((
            it.call,
            Address::bare(caller.namespace().clone(), it.service).ok()?,
        ))
    });
    open.chain(backing_off)
        .map(|it| (call_id(&it.0), it))
        .collect()
}

fn calls_by_service(caller: &Address, run: &Worker) -> BTreeMap<Address, Vec<CallId>> {
    let mut services: BTreeMap<Address, Vec<CallId>> = BTreeMap::new();
    for (call, callee) in run.requests() {
        if callee.key.is_none()
            && let Ok(service) = Address::bare(caller.namespace().clone(), callee.name)
        {
            services.entry(service).or_default().push(call);
        }
    }
    for calls in services.values_mut() {
        calls.sort_by_key(ordinal);
    }
    services
}

/// Returns the address whose shard stores the caller's requests to a service.
fn holder<'a>(caller: &'a Address, service: &'a Address) -> &'a Address {
    match BuiltIn::of(service.name()) {
        Some(_) => caller,
        None => service,
    }
}

/// Returns the call's number within its run, without the flags in the high bits.
fn ordinal(call: &CallId) -> u64 {
    call.number & ((1 << 47) - 1)
}

/// Returns the public id of a call. It includes part of the run id, so a stale id never matches a call of a later run.
#[must_use]
pub fn call_id(call: &CallId) -> String {
    format!("{}-{}", transport::hex(&call.run[12..]), ordinal(call))
}

fn bare_view(call: &CallId, service: &Address, status: &str) -> CallView {
    CallView {
        id: call_id(call),
        service: service.name().to_owned(),
        status: status.to_owned(),
        ..CallView::default()
    }
}

fn request_view(call: &CallId, service: &Address, request: RequestStatus) -> CallView {
    let (status, next_retry_ms) = outcomes::request_state(&request);
    CallView {
        attempts: request.attempts + call.earlier_sends(),
        last_error: request.last_error.map(outcomes::attempt_error),
        next_retry_ms,
        expires_ms: Some(request.expires_ms),
        ..bare_view(call, service, status)
    }
}

fn backoff_view(call: vm::BackingOffCall) -> CallView {
    CallView {
        id: call_id(&call.call),
        service: call.service,
        status: "backing-off".to_owned(),
        attempts: call.attempts,
        last_error: Some(CallErrorView {
            at_ms: call.failed_ms,
            code: call.code,
            status: None,
            message: call.message,
        }),
        next_retry_ms: Some(call.next_retry_ms),
        ..CallView::default()
    }
}

/// Describes a call without a stored request. If the script retries the call itself, each failed attempt is an error
/// reply in `steps`.
fn history_view(call: &CallId, service: &Address, steps: &[(u64, HistoryRecord)]) -> CallView {
    let errors = steps.iter().filter_map(|(_, step)| match &step.input {
        TurnInput::Reply { call: of, body, .. } if of == call => {
            error_view(&body.data().ok()?, step.time_ms)
        }
        _ => None,
    });
    let mut errors: Vec<CallErrorView> = errors.collect();
    CallView {
        attempts: errors.len() as u32,
        last_error: errors.pop(),
        ..bare_view(call, service, "no-request")
    }
}

/// Returns the error that a reply holds, if any.
pub(crate) fn error_view(reply: &Data, at_ms: u64) -> Option<CallErrorView> {
    let Data::Error(error) = reply else {
        return None;
    };
    let property = |name: &str| error.properties().get(&name.into());
    let text = |name| Some(property(name)?.as_text()?.to_string_lossy());
    Some(CallErrorView {
        at_ms,
        code: text("code").unwrap_or_else(|| error.kind.name().to_owned()),
        status: match property("status") {
            Some(Data::Number(status)) => Some(*status as u16),
            _ => None,
        },
        message: text("message").unwrap_or_default(),
    })
}
