//! `GET …/{key}/outbox`: an instance's output for clients, as a page or (`Accept: text/event-stream`) a live stream.
//!
//! Ids are `INCARNATION-NUMBER`, and a stream resumes after `Last-Event-ID`. A request for pruned messages gets `410`
//! with the oldest retained id.

use api::OutboxPage;
use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::sse::Event;
use axum::response::{IntoResponse, Response};
use cluster::query::OutputPage;
use cluster_raft::state_machine::events::Topic;
use serde::Deserialize;
use transport::{Address, Incarnation, ShardId};

use super::instances::instance_address;
use super::request::{PAGE_MAX, Parameters, PathParameters, page_default};
use super::{Context, sse, views};
use crate::gateway::queries::Output;
use crate::gateway::{Consistency, GatewayError};

/// `?limit=&after=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(super) struct OutboxParameters {
    /// The maximum number of items on the page (default 100).
    #[serde(default = "page_default")]
    limit: usize,
    /// The `id` of the last message already received.
    after: Option<String>,
}

/// Returns a page of the outbox, or a stream if the client accepts one.
pub(super) async fn page_or_stream(
    State(context): State<Context>,
    path: PathParameters,
    Parameters(parameters): Parameters<OutboxParameters>,
    headers: HeaderMap,
) -> Result<Response, GatewayError> {
    let address = instance_address(&context, &path).await?;
    let shard = context.gateway()?.shard_of(&address)?;
    let incarnation = sse::incarnation(&context, shard)?;
    let (from_query, from_header) = (parameters.after.as_deref(), sse::last_id(&headers));
    // A reconnecting stream reuses its original URL, so `Last-Event-ID` takes precedence over `?after=`.
    let after = match sse::is_requested(&headers) {
        true => from_header.or(from_query),
        false => from_query.or(from_header),
    };
    let from = after.map_or(Ok(0), sse::number_after)?;
    let reader = Reader {
        context,
        address,
        shard,
        incarnation,
    };
    // Subscribe before the first read, so that no message is missed.
    let topic = Topic::Output(reader.address.clone());
    let listener = reader.context.gateway()?.listen(shard, topic);
    let limit = parameters.limit.clamp(1, PAGE_MAX);
    let mut page = reader.read(from, limit).await;
    if matches!(page, Err(GatewayError::UnknownInstance { .. })) {
        let gateway = reader.context.gateway()?;
        if gateway.await_arrivals(&reader.address).await? {
            page = reader.read(from, limit).await;
        }
    }
    let page = page?;
    sse::check_retained(from, page.first, incarnation)?;
    if sse::is_requested(&headers) {
        return Ok(sse::respond(reader.context.clone(), reader, listener, from));
    }
    let messages = page
        .items
        .iter()
        .map(|item| views::output(item.number, &item.record, incarnation));
    let messages: Vec<_> = messages.collect::<Result<_, _>>()?;
    // A page also ends at a size limit, so more messages may follow even if it has fewer than `limit`.
    let ends_early = page
        .items
        .last()
        .is_some_and(|last| last.number + 1 < page.next);
    let next = messages
        .last()
        .filter(|_| messages.len() == limit || ends_early)
        .map(|last| last.id.clone());
    Ok(Json(OutboxPage { messages, next }).into_response())
}

/// Reads the outbox of one instance.
pub(super) struct Reader {
    pub(super) context: Context,
    pub(super) address: Address,
    pub(super) shard: ShardId,
    pub(super) incarnation: Incarnation,
}

impl Reader {
    pub(super) async fn read(&self, from: u64, limit: usize) -> Result<OutputPage, GatewayError> {
        let query = Output {
            address: self.address.clone(),
            from,
            limit,
        };
        let gateway = self.context.gateway()?;
        let response = gateway.query_shard(self.shard, query, Consistency::Linearisable);
        match response.await? {
            Some(page) => Ok(page),
            None => Err(gateway.unknown_instance(&self.address).await),
        }
    }
}

impl sse::Source for Reader {
    async fn events(&self, from: u64) -> Result<Vec<(u64, Event)>, GatewayError> {
        let page = self.read(from, sse::EVENTS_MAX).await?;
        let events = page.items.iter().filter_map(|item| {
            let message = views::output(item.number, &item.record, self.incarnation).ok()?;
            let event = Event::default().id(message.id.clone());
            Some((item.number, event.json_data(&message).ok()?))
        });
        Ok(events.collect())
    }
}
