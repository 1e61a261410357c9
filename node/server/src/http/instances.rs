//! `…/instances`: reads, pauses, resumes, restarts and kills instances.

pub(super) mod dead_letters;
pub(super) mod early_messages;
pub(super) mod erasure;
pub(super) mod lists;
pub(super) mod messages;
pub(super) mod outbox;
pub(super) mod query;
pub(super) mod reactive;
pub(super) mod results;
pub(super) mod runs;
pub(super) mod search;
pub(super) mod start;
pub(super) mod workers;

use api::{Accepted, InstanceView, TerminationView};
use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use serde::Deserialize;
use transport::{Address, NodeId, ShardId};

use super::preferences::WaitLimit;
use super::request::{Parameters, PathParameters, WaitName, delivery};
use super::{Context, views};
use crate::gateway::{Consistency, GatewayError, KillCall, ResumePlans};

/// `?consistency=&details=`
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct ReadParameters {
    /// How current the result must be (default `linearisable`).
    #[serde(default)]
    #[param(inline)]
    consistency: ConsistencyName,
    /// Adds `parent`, `children`, `undos`, `waits` and the `request` of each call, which take further reads.
    #[serde(default)]
    details: bool,
}

#[derive(Clone, Copy, Debug, Default, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "lowercase")]
pub(super) enum ConsistencyName {
    #[default]
    #[serde(alias = "linearizable")]
    Linearisable,
    Local,
}

impl From<ConsistencyName> for Consistency {
    fn from(name: ConsistencyName) -> Consistency {
        match name {
            ConsistencyName::Linearisable => Consistency::Linearisable,
            ConsistencyName::Local => Consistency::Local,
        }
    }
}

/// `GET /v1/workers/{name}/instances/{key}`
pub(super) async fn get(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<ReadParameters>,
) -> Result<Json<InstanceView>, GatewayError> {
    let address = instance_address(&context, &path).await?;
    read(
        &context,
        &address,
        parameters.consistency.into(),
        parameters.details,
    )
    .await
}

/// Reads an instance after a committed write. An error must then not suggest that nothing was applied.
pub(super) async fn show(
    context: &Context,
    address: &Address,
    consistency: Consistency,
) -> Result<Json<InstanceView>, GatewayError> {
    read(context, address, consistency, false)
        .await
        .map_err(|error| match error {
            GatewayError::Unavailable { detail, .. } => GatewayError::Unavailable {
                detail,
                unknown: true,
            },
            other => other,
        })
}

async fn read(
    context: &Context,
    address: &Address,
    consistency: Consistency,
    with_relations: bool,
) -> Result<Json<InstanceView>, GatewayError> {
    let gateway = context.gateway()?;
    let shard = gateway.shard_of(address)?;
    let Some(shown) = gateway.instance(address, consistency).await? else {
        return Err(gateway.unknown_instance(address).await);
    };
    let node = leader_name(context, shard);
    let details = context.inspection()?.instance_details(&shown.view).await?;
    let awaits_runs = details.waiting.is_some_and(|it| it.awaits_runs);
    let mut view = views::instance(&shown, details, shard, node)?;
    view.present_name = gateway.present_name(address);
    if awaits_runs && let Some(deadlock) = gateway.deadlock(address).await {
        view.deadlock = Some(deadlock.to_string());
        if deadlock.members().contains_key(address) {
            view.wait_state = Some(vm::waiting::WaitState::Deadlocked.as_str().to_owned());
        }
    }
    if with_relations {
        views::add_relations(
            &mut view,
            context.inspection()?.relations(&shown.view).await?,
        );
    }
    Ok(Json(view))
}

/// `POST /v1/workers/{name}/instances/{key}/pause`
pub(super) async fn pause(
    State(context): State<Context>,
    path: PathParameters,
    headers: HeaderMap,
) -> Result<Json<InstanceView>, GatewayError> {
    let target = instance_address(&context, &path).await?;
    let delivery = delivery(&headers, WaitName::Commit)?;
    context.gateway()?.pause(&target, true, &delivery).await?;
    show(&context, &target, Consistency::Linearisable).await
}

/// `POST /v1/unblock`. The path names no worker, because the action may affect any worker of the namespace.
pub(super) async fn unblock(
    State(context): State<Context>,
    path: PathParameters,
    body: super::request::Body,
) -> Result<Json<api::UnblockView>, GatewayError> {
    let request: api::UnblockRequest = body.json()?;
    let gateway = context.gateway()?;
    let typed = gateway.address(path.namespace(), &request.name, Some(&request.key))?;
    let instance = gateway.resolve_key(typed).await?;
    gateway.unblock(&instance).await.map(Json)
}

/// `?keep_program=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
pub(super) struct ResumeParameters {
    /// Resumes a suspended run on its own program, instead of migrating it to the deployed one.
    #[serde(default)]
    keep_program: bool,
}

/// `POST /v1/workers/{name}/instances/{key}/resume`
pub(super) async fn resume(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<ResumeParameters>,
    headers: HeaderMap,
    body: super::request::Body,
) -> Result<Json<InstanceView>, GatewayError> {
    let target = instance_address(&context, &path).await?;
    let delivery = delivery(&headers, WaitName::Commit)?;
    let plans = (!parameters.keep_program).then(ResumePlans::default);
    // Earlier clients send `null` or `{}`.
    let given: serde_json::Value = if body.is_empty() {
        serde_json::Value::Null
    } else {
        body.json()?
    };
    let is_decision = given.as_object().is_some_and(|fields| !fields.is_empty());
    let decision = is_decision
        .then(|| serde_json::from_value(given))
        .transpose();
    let decision =
        decision.map_err(|error| GatewayError::BadRequest(format!("invalid decision: {error}")))?;
    let gateway = context.gateway()?;
    if decision.is_none() {
        gateway.revive(&target, &delivery).await?;
    }
    gateway
        .resume(&target, (plans.as_ref(), decision.as_ref()), &delivery)
        .await?;
    show(&context, &target, Consistency::Linearisable).await
}

/// `?renew_keys=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
pub(super) struct RestartParameters {
    /// Restarts a run of a stored program with unsafe rules, although the new run repeats its writes with new keys.
    #[serde(default)]
    renew_keys: bool,
}

/// `POST /v1/workers/{name}/instances/{key}/restart`
pub(super) async fn restart(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<RestartParameters>,
    headers: HeaderMap,
) -> Result<Json<InstanceView>, GatewayError> {
    let target = instance_address(&context, &path).await?;
    let delivery = delivery(&headers, WaitName::Commit)?;
    let gateway = context.gateway()?;
    if !parameters.renew_keys {
        context.inspection()?.check_restart(&target).await?;
    }
    let leftovers = gateway.leftovers(&target).await;
    gateway.restart(&target, &delivery).await?;
    let Json(mut view) = show(&context, &target, Consistency::Linearisable).await?;
    let dropped = leftovers.iter().flat_map(|leftovers| &leftovers.unresolved);
    view.unresolved.extend(dropped.map(views::unresolved));
    Ok(Json(view))
}

/// `DELETE /v1/workers/{name}/instances/{key}`
pub(super) async fn kill(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<KillParameters>,
    headers: HeaderMap,
) -> Result<(StatusCode, Json<Accepted>), GatewayError> {
    let target = instance_address(&context, &path).await?;
    let call = KillCall {
        target,
        undo: parameters.undo,
        delivery: delivery(&headers, parameters.wait)?,
    };
    let gateway = context.gateway()?;
    let leftovers = gateway.leftovers(&call.target).await;
    let admitted = gateway.kill(&call).await?;
    let (status, Json(accepted)) =
        messages::respond(&context, &call.delivery, WaitLimit::of(&headers), admitted).await?;
    let leftovers = match leftovers {
        Some(leftovers) => {
            let running = gateway.running_children(&leftovers).await;
            Some(TerminationView {
                undos: leftovers.undos,
                unresolved: if call.undo {
                    Vec::new()
                } else {
                    leftovers.unresolved.iter().map(views::unresolved).collect()
                },
                children: leftovers.children,
                earlier: leftovers.earlier,
                cancelled: leftovers.awaited.iter().map(ToString::to_string).collect(),
                running: running.iter().map(ToString::to_string).collect(),
            })
        }
        None => None,
    };
    Ok((
        status,
        Json(Accepted {
            left: leftovers,
            ..accepted
        }),
    ))
}

/// `?wait=&undo=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct KillParameters {
    /// The event to wait for before responding (default `commit`). After 60 seconds the response is 202.
    #[serde(default)]
    #[param(inline)]
    wait: WaitName,
    /// Cancels the run, so that its sagas are undone, instead of killing it.
    #[serde(default)]
    undo: bool,
}

pub(super) async fn instance_address(
    context: &Context,
    path: &PathParameters,
) -> Result<Address, GatewayError> {
    let gateway = context.gateway()?;
    let typed = gateway.address(path.namespace(), path.get("name"), Some(path.get("key")))?;
    gateway.resolve_key(typed).await
}

pub(super) fn leader_name(context: &Context, shard: ShardId) -> Option<String> {
    let gateway = context.gateway().ok()?;
    let leader = NodeId(gateway.groups().leader_of(shard)?);
    gateway
        .system()
        .members
        .get(&leader)
        .map(|member| member.name.clone())
}
