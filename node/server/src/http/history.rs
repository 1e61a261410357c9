//! `GET …/{key}/history`: an instance's history as a page or, with `Accept: text/event-stream`, as a live stream.
//!
//! Event ids are `INCARNATION-STEP`, and a stream resumes after `Last-Event-ID`. A request for pruned steps gets `410`
//! with the oldest retained id.

use api::HistoryPage;
use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::sse::Event;
use axum::response::{IntoResponse, Response};
use cluster::limits::PAGE_BYTES_MAX;
use cluster::record::HistoryRecord;
use cluster_raft::state_machine::events::Topic;
use serde::Deserialize;
use transport::{Address, Incarnation, ShardId};

use super::instances::instance_address;
use super::request::{PAGE_MAX, Parameters, PathParameters, page_default};
use super::{Context, sse, views};
use crate::gateway::{Consistency, GatewayError, queries};

/// `?limit=&cursor=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct PageParameters {
    /// The maximum number of items on the page (default 100).
    #[serde(default = "page_default")]
    limit: usize,
    /// The first step to return: `next` of the previous page.
    #[serde(default)]
    cursor: u64,
}

/// Returns a page of history, oldest first, or a stream if the client accepts one.
pub(super) async fn page_or_stream(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<PageParameters>,
    headers: HeaderMap,
) -> Result<Response, GatewayError> {
    let address = instance_address(&context, &path).await?;
    let shard = context.gateway()?.shard_of(&address)?;
    let incarnation = sse::incarnation(&context, shard)?;
    let is_stream = sse::is_requested(&headers);
    let resumed = sse::last_id(&headers).filter(|_| is_stream);
    let from = resumed.map_or(Ok(parameters.cursor), sse::number_after)?;
    let reader = Reader {
        context,
        address,
        shard,
        incarnation,
    };
    // Subscribe before the first read, so that no step is missed.
    let topic = Topic::Steps(reader.address.clone());
    let listener = reader.context.gateway()?.listen(shard, topic);
    let limit = parameters.limit.clamp(1, PAGE_MAX);
    let mut steps = reader.read(from, limit).await?;
    let mut first = steps.first().map(|(step, _)| *step);
    if first.is_none() {
        // The page is empty: find out whether the instance exists at all.
        let gateway = reader.context.gateway()?;
        let found = gateway.instance(&reader.address, Consistency::Linearisable);
        let Some(found) = found.await? else {
            return Err(gateway.unknown_instance(&reader.address).await);
        };
        first = Some(found.view.history_first);
        steps = reader.read(from, limit).await?;
    }
    sse::check_retained(from, first.unwrap_or(from), incarnation)?;
    if is_stream {
        return Ok(sse::respond(reader.context.clone(), reader, listener, from));
    }
    let next = reader.next(&steps, limit).await?;
    let events = steps
        .iter()
        .map(|(step, record)| views::event(*step, record));
    let events = events.collect::<Result<_, _>>()?;
    Ok(Json(HistoryPage { events, next }).into_response())
}

struct Reader {
    context: Context,
    address: Address,
    shard: ShardId,
    incarnation: Incarnation,
}

impl Reader {
    /// Returns the cursor of the next page, if there may be one. A page of large steps ends before `limit`.
    async fn next(
        &self,
        steps: &[(u64, HistoryRecord)],
        limit: usize,
    ) -> Result<Option<String>, GatewayError> {
        let Some((last, _)) = steps.last() else {
            return Ok(None);
        };
        let bytes: usize = steps.iter().map(|(_, record)| record.bytes()).sum();
        let ends_early = bytes >= PAGE_BYTES_MAX / 4 && !self.read(last + 1, 1).await?.is_empty();
        Ok((steps.len() == limit || ends_early).then(|| (last + 1).to_string()))
    }

    async fn read(
        &self,
        from: u64,
        limit: usize,
    ) -> Result<Vec<(u64, HistoryRecord)>, GatewayError> {
        let steps = queries::History {
            address: self.address.clone(),
            from,
            limit,
        };
        let gateway = self.context.gateway()?;
        gateway
            .query_shard(self.shard, steps, Consistency::Linearisable)
            .await
    }
}

impl sse::Source for Reader {
    async fn events(&self, from: u64) -> Result<Vec<(u64, Event)>, GatewayError> {
        let steps = self.read(from, sse::EVENTS_MAX).await?;
        let events = steps.iter().filter_map(|(step, record)| {
            let shown = views::event(*step, record).ok()?;
            let id = format!("{}-{step}", self.incarnation.0);
            Some((*step, Event::default().id(id).json_data(&shown).ok()?))
        });
        Ok(events.collect())
    }
}
