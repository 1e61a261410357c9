//! `GET …/{key}/outbox`: an instance's output for clients, as a page or (`Accept: text/event-stream`) a live stream.
//!
//! Ids are `INCARNATION-NUMBER`, and a stream resumes after `Last-Event-ID`. A request for pruned messages gets `410`
//! with the oldest retained id. If the start of a requested run's output is pruned, a header reports that.

use std::time::Duration;

use api::OutboxPage;
use axum::Json;
use axum::extract::State;
use axum::http::HeaderMap;
use axum::response::{IntoResponse, Response};
use cluster::query::OutputPage;
use cluster::record::OutputRecord;
use cluster_raft::state_machine::events::{ShardEvent, Topic};
use serde::Deserialize;
use transport::{Address, Incarnation, ShardId};

use super::instance_address;
use crate::gateway::queries::Output;
use crate::gateway::{GatewayError, Listener};
use crate::http::pages::{self, Items, Order, Until};
use crate::http::request::{PAGE_MAX, Parameters, PathParameters, page_default, run_id};
use crate::http::sse::Event;
use crate::http::{Context, sse, views};

/// `?limit=&after=&order=&run=&until=`
#[derive(Debug, Deserialize, utoipa::IntoParams)]
#[serde(deny_unknown_fields)]
pub(in crate::http) struct OutboxParameters {
    /// The maximum number of items on the page (default 100).
    #[serde(default = "page_default")]
    limit: usize,
    /// The `id` of the last message already received.
    after: Option<String>,
    /// The order of a page (default `oldest`). A stream is always oldest first.
    #[serde(default)]
    #[param(inline)]
    order: Order,
    /// Returns only the output of the run with this id, and closes a stream at its end. A filtered page can be short or empty and still have `next`.
    run: Option<String>,
    /// With `end`, a stream closes with an event named `end` once the instance's run has ended.
    #[param(inline)]
    until: Option<Until>,
}

/// Returns a page of the outbox, or a stream if the client accepts one.
pub(in crate::http) async fn page_or_stream(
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
    let after = if sse::is_requested(&headers) {
        from_header.or(from_query)
    } else {
        from_query.or(from_header)
    };
    let from = after.map_or(Ok(0), sse::number_after)?;
    let reader = Reader {
        context,
        address,
        shard,
        incarnation,
        run: parameters.run,
    };
    // Subscribe before the first read, so that no message is missed.
    let topic = Topic::Output(reader.address.clone());
    let listener = reader.context.gateway()?.listen(shard, topic);
    let limit = parameters.limit.clamp(1, PAGE_MAX);
    let mut page = reader.read_page(from, 1).await;
    if matches!(page, Err(GatewayError::UnknownInstance { .. })) {
        let gateway = reader.context.gateway()?;
        if gateway.await_arrivals(&reader.address).await? {
            page = reader.read_page(from, 1).await;
        }
    }
    let mut page = page?;
    // Only the position is needed, and the value may be large.
    for item in &mut page.items {
        item.record.body = cluster::Body::from_bytes(bytes::Bytes::new());
    }
    sse::check_retained(from, page.first, incarnation)?;
    // The numbers of an instance start again after its retention has ended, so waiting for this one would skip events.
    if from > page.next && parameters.order == Order::Oldest {
        let first = format!("{}-{}", incarnation.0, page.first);
        return Err(GatewayError::Gone { first });
    }
    if sse::is_requested(&headers) {
        return stream(reader, listener, from, &page, parameters.until).await;
    }
    let range = match parameters.order {
        Order::Oldest => from.max(page.first)..page.next,
        Order::Newest => page.first..after.map_or(page.next, |_| (from - 1).min(page.next)),
    };
    let (items, rest) = pages::page(&reader, range, parameters.order, limit).await?;
    let last_examined = match parameters.order {
        // A full page always has a cursor, from which a client can poll for later messages.
        Order::Oldest => (!rest.is_empty() || items.len() == limit).then(|| rest.start - 1),
        Order::Newest => (!rest.is_empty()).then_some(rest.end),
    };
    let next = last_examined.map(|number| format!("{}-{number}", incarnation.0));
    let messages = items
        .iter()
        .map(|(number, record)| views::output(*number, record, incarnation));
    let messages = messages.collect::<Result<_, _>>()?;
    Ok(Json(OutboxPage { messages, next }).into_response())
}

/// Responds with the events from number `from` on. `page` starts there too.
async fn stream(
    reader: Reader,
    listener: Listener,
    from: u64,
    page: &OutputPage,
    until: Option<Until>,
) -> Result<Response, GatewayError> {
    let (context, address) = (reader.context.clone(), reader.address.clone());
    let run = reader.run.as_deref().map(run_id).transpose()?;
    let inspection = context.inspection()?;
    if run.is_some() {
        // Reject an unknown run while the response can still be an error.
        inspection.run_result(&address, run, Duration::ZERO).await?;
    }
    let (mut gap, mut ends) = (None, sse::Ends::Announce(address.clone()));
    if run.is_some() || until.is_some() {
        if from == 0 && inspection.has_pruned_output(&address, run, page).await? {
            gap = Some([(
                api::OUTPUT_GAP,
                format!("{}-{}", reader.incarnation.0, page.first),
            )]);
        }
        ends = sse::Ends::Close(address, run);
    }
    // Starting at a number makes the stream notice events that are pruned before its first read.
    let from = from.max(page.first);
    Ok((gap, sse::respond(context, reader, listener, from, ends)).into_response())
}

/// Reads the outbox of one instance.
pub(in crate::http) struct Reader {
    pub(in crate::http) context: Context,
    pub(in crate::http) address: Address,
    pub(in crate::http) shard: ShardId,
    pub(in crate::http) incarnation: Incarnation,
    /// The only run whose output is wanted.
    pub(in crate::http) run: Option<String>,
}

impl Reader {
    /// Encodes a value for a stream, unless the filter rejects it.
    fn event(&self, number: u64, record: &OutputRecord) -> Option<Event> {
        if !self.matches(record) {
            return None;
        }
        let message = views::output(number, record, self.incarnation).ok()?;
        Event::json(&message.id, &message)
    }

    pub(super) async fn read_page(
        &self,
        from: u64,
        limit: usize,
    ) -> Result<OutputPage, GatewayError> {
        let query = Output {
            address: self.address.clone(),
            from,
            limit,
        };
        let gateway = self.context.gateway()?;
        let response = gateway.read(self.shard, query);
        match response.await? {
            Some(page) => Ok(page),
            None => Err(gateway.unknown_instance(&self.address).await),
        }
    }
}

impl Items for Reader {
    type Item = OutputRecord;

    async fn read(
        &self,
        from: u64,
        limit: usize,
    ) -> Result<Vec<(u64, OutputRecord)>, GatewayError> {
        let items = self.read_page(from, limit).await?.items.into_iter();
        Ok(items.map(|item| (item.number, item.record)).collect())
    }

    fn matches(&self, record: &OutputRecord) -> bool {
        self.run
            .as_ref()
            .is_none_or(|run| *run == record.run.to_string())
    }

    fn bytes(record: &OutputRecord) -> usize {
        record.body.bytes().len()
    }
}

impl sse::Source for Reader {
    async fn events(
        &self,
        from: u64,
        limit: usize,
    ) -> Result<Vec<(u64, Option<Event>)>, GatewayError> {
        let items = self.read(from, limit).await?;
        Ok(items
            .iter()
            .map(|(number, record)| (*number, self.event(*number, record)))
            .collect())
    }

    fn item_of(&self, event: &ShardEvent) -> Option<(u64, Option<Event>)> {
        let ShardEvent::Output(output) = event else {
            return None;
        };
        let record = OutputRecord {
            run: output.run,
            stamp: output.stamp.clone(),
            time_ms: output.time_ms,
            body: output.body.clone(),
        };
        Some((output.number, self.event(output.number, &record)))
    }
}
