//! `…/instances`: lists and counts instances.

use api::{CountPage, CountView, InstancePage};
use axum::Json;
use axum::extract::State;
use cluster::query::{InstanceView as Instance, Label};
use cluster::record::DisplayStatus;
use serde::Deserialize;
use transport::{Address, Namespace, ShardId};

use super::request::{PAGE_MAX, Parameters, PathParameters, page_default};
use super::{Context, views};
use crate::gateway::queries::Instances;
use crate::gateway::{GatewayError, InstanceFilter};

const CANCELLED: &str = "cancelled";

/// `?status=&where=&limit=&cursor=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct ListParameters {
    /// The required status: `waiting`, `paused`, `backing-off`, `completed`, `failed`, `killed` or `cancelled`.
    status: Option<String>,
    /// The required labels, in query string syntax: `status=paid&city=Bern`.
    #[serde(rename = "where")]
    labels: Option<String>,
    /// The maximum number of items on the page (default 100).
    #[serde(default = "page_default")]
    limit: usize,
    /// `next` of the previous page.
    cursor: Option<String>,
}

/// `GET /v1/instances`
pub(super) async fn list(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<ListParameters>,
) -> Result<Json<InstancePage>, GatewayError> {
    page(
        &context,
        Namespace::new(path.namespace())?,
        None,
        &parameters,
    )
    .await
}

/// `GET /v1/workers/{name}/instances`
pub(super) async fn list_of_name(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<ListParameters>,
) -> Result<Json<InstancePage>, GatewayError> {
    let gateway = context.gateway()?;
    let name = gateway.address(path.namespace(), path.get("name"), None)?;
    let namespace = name.namespace().clone();
    let found = page(&context, namespace, Some(name.clone()), &parameters).await?;
    // An undeployed worker may still have instances, so report an unknown worker only if there are none.
    let is_filtered = parameters.status.is_some() || parameters.labels.is_some();
    if found.instances.is_empty() && !is_filtered && parameters.cursor.is_none() {
        gateway.require_worker(&name).await?;
    }
    Ok(found)
}

/// Reads the shards in order, starting at the cursor, until the page is full.
async fn page(
    context: &Context,
    namespace: Namespace,
    name: Option<Address>,
    parameters: &ListParameters,
) -> Result<Json<InstancePage>, GatewayError> {
    let status = parameters.status.as_deref();
    let filter = InstanceFilter {
        status: status.map(status_filter).transpose()?,
        labels: parameters
            .labels
            .as_deref()
            .map_or(Ok(Vec::new()), labels)?,
    };
    // Shards index cancelled instances as killed, so a filter for `cancelled` needs a second check here.
    let is_wanted =
        |instance: &Instance| status != Some(CANCELLED) || views::status(instance) == CANCELLED;
    let limit = parameters.limit.clamp(1, PAGE_MAX);
    let (first, mut after) = cursor(&namespace, name.as_ref(), parameters.cursor.as_deref())?;
    let mut found: Vec<(ShardId, Instance)> = Vec::new();
    let gateway = context.gateway()?;
    let shards = gateway.shards().into_iter().filter(|shard| *shard >= first);
    for shard in shards {
        loop {
            let wanted = Instances {
                namespace: namespace.clone(),
                name: name.clone(),
                after: after.take(),
                limit: PAGE_MAX,
            };
            let (instances, next) = gateway.page_of(shard, wanted, &filter).await?;
            let instances = instances.into_iter().filter(is_wanted);
            found.extend(instances.map(|instance| (shard, instance)));
            after = next;
            if found.len() > limit || after.is_none() {
                break;
            }
        }
        if found.len() > limit {
            break;
        }
    }
    let more = found.len() > limit;
    found.truncate(limit);
    let next = found.last().filter(|_| more).map(|(shard, last)| {
        format!(
            "{}:{}/{}",
            shard.0,
            last.address.name(),
            last.address.key().unwrap_or("")
        )
    });
    let instances = found
        .iter()
        .map(|(shard, instance)| views::summary(instance, *shard))
        .collect();
    Ok(Json(InstancePage { instances, next }))
}

fn labels(text: &str) -> Result<Vec<Label>, GatewayError> {
    let labels: Vec<Label> = url::form_urlencoded::parse(text.as_bytes())
        .map(|(name, value)| (name.into_owned(), value.into_owned()))
        .collect();
    if labels.is_empty() || !text.split('&').all(|label| label.contains('=')) {
        let why =
            format!("invalid label filter `{text}`; expected a form such as ?where=status=paid");
        return Err(GatewayError::BadRequest(why));
    }
    Ok(labels)
}

fn status_filter(status: &str) -> Result<DisplayStatus, GatewayError> {
    if status == CANCELLED {
        return Ok(DisplayStatus::Killed);
    }
    let all = DisplayStatus::ALL.into_iter();
    if let Some(found) = all
        .clone()
        .find(|status_filter| status_filter.as_str() == status)
    {
        return Ok(found);
    }
    let guess = match vm::closest(status, all.map(DisplayStatus::as_str)) {
        Some(guess) => format!(" (did you mean `{guess}`?)"),
        None => String::new(),
    };
    Err(GatewayError::BadRequest(format!(
        "unknown status `{status}`{guess}; expected one of {}",
        DisplayStatus::ALL.map(DisplayStatus::as_str).join(", ")
    )))
}

/// `GET /v1/instances/counts`
pub(super) async fn count(
    State(context): State<Context>,
    path: PathParameters,
) -> Result<Json<CountPage>, GatewayError> {
    let namespace = Namespace::new(path.namespace())?;
    let workers = context.gateway()?.instance_counts(&namespace).await?;
    let workers = workers.into_iter().map(|(name, counts)| {
        let nonzero = counts.all().filter(|(_, count)| *count > 0);
        let statuses =
            nonzero.map(|(status_filter, count)| (status_filter.as_str().to_owned(), count));
        CountView {
            name: name.name().to_owned(),
            instances: counts.all().map(|(_, count)| count).sum(),
            statuses: statuses.collect(),
        }
    });
    Ok(Json(CountPage {
        workers: workers.collect(),
    }))
}

/// Parses a cursor into a shard and the last listed instance.
///
/// If `worker` is given, rejects a cursor that names a different worker, because the scan would then return that
/// worker's instances, which the client may not be allowed to read.
pub(super) fn cursor(
    namespace: &Namespace,
    worker: Option<&Address>,
    cursor: Option<&str>,
) -> Result<(ShardId, Option<Address>), GatewayError> {
    let Some(cursor) = cursor else {
        return Ok((ShardId(0), None));
    };
    let parsed = cursor.split_once(':').and_then(|(shard, address)| {
        Some((
            shard.parse().ok()?,
            Address::parse(namespace.clone(), address).ok()?,
        ))
    });
    let is_of_list = |after: &Address| worker.is_none_or(|worker| worker.name() == after.name());
    match parsed.filter(|(_, after)| is_of_list(after)) {
        Some((shard, address)) => Ok((ShardId(shard), Some(address))),
        None => Err(GatewayError::BadRequest(format!(
            "invalid cursor `{cursor}` for this list"
        ))),
    }
}
