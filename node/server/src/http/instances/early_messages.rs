//! `GET /v1/workers/{name}/early-messages`: the messages that wait for the start of a workflow's runs.

use api::{EarlyMessage, EarlyMessagePage};
use axum::Json;
use axum::extract::State;
use cluster::message::Message;
use serde::Deserialize;
use transport::{Address, ShardId};
use vm::Semantics;

use crate::gateway::queries::EarlyMessages;
use crate::gateway::{GatewayError, outcomes};
use crate::http::Context;
use crate::http::request::{PAGE_MAX, Parameters, PathParameters, page_default};

/// `?key=&limit=&cursor=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct EarlyParameters {
    /// The key of the run (default: all keys).
    key: Option<String>,
    /// The maximum number of messages on the page (default 100). A page can have fewer, and the last one is empty.
    #[serde(default = "page_default")]
    limit: usize,
    /// `next` of the previous page.
    cursor: Option<String>,
}

pub(in crate::http) async fn list(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<EarlyParameters>,
) -> Result<Json<EarlyMessagePage>, GatewayError> {
    let gateway = context.gateway()?;
    if !gateway.supports(Semantics::runs_workflows) {
        return Err(gateway.upgrade_in_progress());
    }
    let to = gateway.address(
        path.namespace(),
        path.get("name"),
        parameters.key.as_deref(),
    )?;
    let mut after = parameters
        .cursor
        .as_deref()
        .map(|text| position(&to, text))
        .transpose()?;
    let first = match &after {
        Some((instance, _)) => gateway.shard_of(instance)?,
        None => ShardId(0),
    };
    for shard in gateway.shards().into_iter().filter(|it| *it >= first) {
        let query = EarlyMessages {
            to: to.clone(),
            after: after.take(),
            limit: parameters.limit.clamp(1, PAGE_MAX),
        };
        let found = gateway.read(shard, query).await?;
        if let Some((number, last)) = found.last() {
            return Ok(Json(EarlyMessagePage {
                messages: found
                    .iter()
                    .map(|(_, it)| view(it))
                    .collect::<Result<_, _>>()?,
                next: last.to.key().map(|key| format!("{number}.{key}")),
            }));
        }
    }
    // An undeployed worker can still have messages, so it is unknown only if there are none.
    if parameters.cursor.is_none() {
        gateway.require_worker(&to).await?;
    }
    Ok(Json(EarlyMessagePage::default()))
}

fn position(worker: &Address, cursor: &str) -> Result<(Address, u64), GatewayError> {
    let parts = cursor.split_once('.');
    parts
        .and_then(|(number, key)| worker.with_key(key).ok().zip(number.parse().ok()))
        .ok_or_else(|| GatewayError::BadRequest("`cursor` must be the `next` of a page".to_owned()))
}

fn view(message: &Message) -> Result<EarlyMessage, GatewayError> {
    Ok(EarlyMessage {
        id: message.stamp.id.to_string(),
        key: message.to.key().unwrap_or_default().to_owned(),
        at_ms: message.stamp.time.millis(),
        message: outcomes::value(&message.body)?,
    })
}
