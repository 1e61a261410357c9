//! `POST …/instances`: starts a run, or attaches to the existing one.

use std::time::Duration;

use api::{Accepted, Outcome, StartRequest};
use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use cluster::codes;
use cluster::outcome::Progress;
use serde::Deserialize;

use super::messages;
use crate::gateway::{GatewayError, StartCall, Wait};
use crate::http::Context;
use crate::http::preferences::WaitLimit;
use crate::http::request::{Body, Parameters, PathParameters, WaitName, delivery};

/// `?wait=&if_exists=&deliver=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct StartParameters {
    /// The event to wait for before responding (default `commit`). After 60 seconds the response is 202.
    #[serde(default)]
    #[param(inline)]
    wait: WaitName,
    /// With `attach`, returns the instance's retained run, whether it is running or has ended, instead of starting one.
    #[param(inline)]
    if_exists: Option<IfExists>,
    /// Delivers `message` also if the instance is already running. With `if_exists=attach`, fails with 409 if its run has ended.
    #[serde(default)]
    deliver: bool,
}

/// The behaviour of a start if the instance exists.
#[derive(Clone, Copy, Debug, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "lowercase")]
enum IfExists {
    Attach,
}

type AcceptedResult = Result<(StatusCode, Json<Accepted>), GatewayError>;

pub(in crate::http) async fn post(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<StartParameters>,
    headers: HeaderMap,
    body: Body,
) -> AcceptedResult {
    let request = if body.is_empty() {
        StartRequest::default()
    } else {
        body.json()?
    };
    let gateway = context.gateway()?;
    let to = gateway.address(path.namespace(), path.get("name"), request.key.as_deref())?;
    let mut values = [None, None];
    for (value, text) in values.iter_mut().zip([&request.config, &request.message]) {
        if let Some(text) = text {
            *value = Some(
                gateway
                    .read_message_to(&to, text.as_str().as_bytes())
                    .await?,
            );
        }
    }
    let [config, message] = values;
    let call = StartCall {
        once: parameters.if_exists.is_some() || gateway.is_workflow(&to).await,
        to,
        config,
        message,
        delivery: delivery(&headers, parameters.wait)?,
        deliver: parameters.deliver,
        expects_reply: parameters.deliver && messages::expects_reply(&headers)?,
    };
    if call.deliver && call.message.is_none() {
        return Err(GatewayError::BadRequest(
            "`deliver` needs a `message`".to_owned(),
        ));
    }
    let (limit, may_attach) = (WaitLimit::of(&headers), call.once || call.deliver);
    let admitted = match gateway.start(&call).await {
        Err(error) if call.once && !call.deliver && error.code() == codes::RUNNING => {
            return Box::pin(attach(&context, &call, limit)).await;
        }
        started => started?,
    };
    let named = Some(admitted.to.clone()).filter(|to| may_attach && to.key().is_some());
    let is_created = !matches!(admitted.receipt.progress, Progress::Attached { .. });
    let (status, Json(mut accepted)) =
        messages::respond(&context, &call.delivery, limit, admitted).await?;
    accepted.created = may_attach.then_some(is_created);
    if let (None, Some(instance)) = (&accepted.run, named) {
        // The first turn is still queued. The start is committed, so a failed read must not fail the request.
        let view = context.inspection()?.latest_run(&instance).await;
        accepted.run = view.ok().map(|view| view.run.to_string());
    }
    Ok((status, Json(accepted)))
}

/// Responds with the run that the instance already has.
async fn attach(context: &Context, call: &StartCall, limit: WaitLimit) -> AcceptedResult {
    let (instance, inspection) = (
        context.gateway()?.instance_to_start(call).await?,
        context.inspection()?,
    );
    let view = inspection
        .latest_run(&instance)
        .await
        .map_err(|error| match error {
            GatewayError::UnknownInstance { .. } => GatewayError::Unavailable {
                detail: format!("the retention of {instance} has just ended"),
                unknown: false,
            },
            other => other,
        })?;
    let start = inspection.start_stamp(&view).await?;
    let mut outcome = None;
    if call.delivery.wait != Wait::Commit {
        let wait = if call.delivery.wait == Wait::Turn {
            Duration::ZERO
        } else {
            limit.0
        };
        let run = inspection
            .run_result(&instance, Some(view.run), wait)
            .await?;
        let has_ended = run.has_ended();
        let status = if has_ended {
            run.status
        } else {
            "waiting".to_owned()
        };
        let found = Outcome {
            status,
            result: run.result,
            error: run.error,
            dead_letter: None,
        };
        outcome = (has_ended || wait.is_zero()).then_some(found);
    }
    let status = if outcome.is_some() {
        StatusCode::OK
    } else {
        StatusCode::ACCEPTED
    };
    let accepted = Accepted {
        message: start
            .as_ref()
            .map(|start| start.id.to_string())
            .unwrap_or_default(),
        trace: start
            .map(|start| transport::hex(&start.trace.trace_id))
            .unwrap_or_default(),
        instance: Some(instance.to_string()),
        run: Some(view.run.to_string()),
        first: None,
        duplicate: false,
        created: Some(false),
        outcome,
        due_ms: None,
        left: None,
    };
    Ok((status, Json(accepted)))
}
