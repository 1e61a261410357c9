//! `…/instances`: starts, reads, pauses, resumes, restarts and kills instances.

use api::{Accepted, InstanceView, JsonText, LeftView, StartRequest};
use axum::Json;
use axum::extract::State;
use axum::http::{HeaderMap, StatusCode};
use serde::Deserialize;
use transport::{Address, NodeId, ShardId};

use super::request::{Body, Parameters, Place, WaitName, WaitParameter, delivery, message};
use super::{Context, messages, views};
use crate::door::{Consistency, DoorError, KillCall, StartCall};

/// `?consistency=`
#[derive(Debug, Default, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct ReadParameters {
    /// How current the result must be (default `linearisable`).
    #[serde(default)]
    #[param(inline)]
    consistency: ConsistencyName,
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
    place: Place,
    Parameters(parameters): Parameters<ReadParameters>,
) -> Result<Json<InstanceView>, DoorError> {
    let address = instance_address(&context, &place).await?;
    show(&context, &address, parameters.consistency.into()).await
}

pub(super) async fn show(
    context: &Context,
    address: &Address,
    consistency: Consistency,
) -> Result<Json<InstanceView>, DoorError> {
    let door = context.door()?;
    let shard = door.shard_of(address)?;
    let Some(shown) = door.instance(address, consistency).await? else {
        return Err(door.unknown_instance(address).await);
    };
    let node = leader_name(context, shard);
    let about = door.about(&shown.view).await?;
    let mut view = views::instance(&shown, about, shard, node)?;
    view.deadlock = door.deadlock(&shown.view).await;
    Ok(Json(view))
}

/// `POST /v1/workers/{name}/instances/{key}/pause`
pub(super) async fn pause(
    State(context): State<Context>,
    place: Place,
    headers: HeaderMap,
) -> Result<Json<InstanceView>, DoorError> {
    hold(&context, &place, &headers, true).await
}

/// `POST /v1/workers/{name}/instances/{key}/resume`
pub(super) async fn resume(
    State(context): State<Context>,
    place: Place,
    headers: HeaderMap,
) -> Result<Json<InstanceView>, DoorError> {
    hold(&context, &place, &headers, false).await
}

/// `POST /v1/workers/{name}/instances/{key}/restart`
pub(super) async fn restart(
    State(context): State<Context>,
    place: Place,
    headers: HeaderMap,
) -> Result<Json<InstanceView>, DoorError> {
    let target = instance_address(&context, &place).await?;
    let delivery = delivery(&headers, WaitParameter::default().wait)?;
    let door = context.door()?;
    let left = door.leaves(&target).await;
    door.restart(&target, &delivery).await?;
    let Json(mut view) = show(&context, &target, Consistency::Linearisable).await?;
    let dropped = left.iter().flat_map(|left| &left.unresolved);
    view.unresolved.extend(dropped.map(views::unresolved));
    Ok(Json(view))
}

async fn hold(
    context: &Context,
    place: &Place,
    headers: &HeaderMap,
    paused: bool,
) -> Result<Json<InstanceView>, DoorError> {
    let target = instance_address(context, place).await?;
    let delivery = delivery(headers, WaitParameter::default().wait)?;
    context.door()?.pause(&target, paused, &delivery).await?;
    show(context, &target, Consistency::Linearisable).await
}

/// `POST /v1/workers/{name}/instances`
pub(super) async fn start(
    State(context): State<Context>,
    place: Place,
    Parameters(wait): Parameters<WaitParameter>,
    headers: HeaderMap,
    body: Body,
) -> Result<(StatusCode, Json<Accepted>), DoorError> {
    let request: StartRequest = if body.is_empty() {
        StartRequest::default()
    } else {
        body.json()?
    };
    let to =
        context
            .door()?
            .address(place.namespace(), place.get("name"), request.key.as_deref())?;
    let data = |value: Option<&JsonText>| {
        let value = value.map(|value| message(value.as_str(), &context));
        value.transpose()
    };
    let call = StartCall {
        to,
        config: data(request.config.as_ref())?,
        message: data(request.message.as_ref())?,
        delivery: delivery(&headers, wait.wait)?,
    };
    let admitted = context.door()?.start(&call).await?;
    messages::answer(&context, &call.delivery, admitted).await
}

/// `DELETE /v1/workers/{name}/instances/{key}`
pub(super) async fn kill(
    State(context): State<Context>,
    place: Place,
    Parameters(parameters): Parameters<KillParameters>,
    headers: HeaderMap,
) -> Result<(StatusCode, Json<Accepted>), DoorError> {
    let target = instance_address(&context, &place).await?;
    let call = KillCall {
        target,
        undo: parameters.undo,
        delivery: delivery(&headers, parameters.wait)?,
    };
    let door = context.door()?;
    let left = door.leaves(&call.target).await;
    let admitted = door.kill(&call).await?;
    let (status, Json(accepted)) = messages::answer(&context, &call.delivery, admitted).await?;
    let left = match left {
        Some(left) => {
            let running = door.go_on(&left).await;
            Some(LeftView {
                undos: left.undos,
                unresolved: match call.undo {
                    true => Vec::new(),
                    false => left.unresolved.iter().map(views::unresolved).collect(),
                },
                children: left.children,
                earlier: left.earlier,
                cancelled: left.awaited.iter().map(ToString::to_string).collect(),
                running: running.iter().map(ToString::to_string).collect(),
            })
        }
        None => None,
    };
    Ok((status, Json(Accepted { left, ..accepted })))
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

/// Returns the address of the instance that a path names.
pub(super) async fn instance_address(
    context: &Context,
    place: &Place,
) -> Result<Address, DoorError> {
    let door = context.door()?;
    let typed = door.address(place.namespace(), place.get("name"), Some(place.get("key")))?;
    door.meant(typed).await
}

/// Returns the name of a shard's leader, if it has one.
pub(super) fn leader_name(context: &Context, shard: ShardId) -> Option<String> {
    let door = context.door().ok()?;
    let leader = NodeId(door.groups().leader_of(shard)?);
    door.system()
        .members
        .get(&leader)
        .map(|member| member.name.clone())
}
