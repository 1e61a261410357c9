//! Streams numbered items as server-sent events: first the stored ones, then new ones as they appear.
//!
//! Each item is sent exactly once and in order. Failed reads are retried, since the leader may be changing. A stream
//! ends when the client disconnects or the node shuts down or, on request, when the instance's run has ended.

pub(super) mod pages;

use std::convert::Infallible;
use std::time::Duration;

use axum::http::{HeaderMap, header};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use cluster::record::InstanceStatus;
use futures::Stream;
use tokio::time::Instant;
use transport::{Address, Incarnation, ShardId};

use super::{Context, views};
use crate::gateway::{Consistency, GatewayError, Listener};

/// The deadline of one wait for events. The stream waits again afterwards.
const LISTEN_MAX: Duration = Duration::from_secs(3600);

/// The number of events read per batch. Small, because a slow client keeps its batch in memory.
pub(super) const EVENTS_MAX: usize = 32;

/// A source of numbered events.
pub(super) trait Source: Send + 'static {
    /// Returns the next batch of events, in order, starting at number `from`. Items that a filter rejects are `None`.
    fn events(
        &self,
        from: u64,
    ) -> impl Future<Output = Result<Vec<(u64, Option<Event>)>, GatewayError>> + Send;
}

/// Streams the events of `source`, starting at number `from`. `listener` must have been created before the first read.
///
/// With `until_end_of`, the stream closes with an `end` event once that instance's run has ended.
pub(super) fn respond<S: Source + Sync>(
    context: Context,
    source: S,
    listener: Listener,
    from: u64,
    until_end_of: Option<Address>,
) -> Response {
    let state = Live {
        context,
        source,
        listener,
        from,
        ready: Vec::new().into_iter(),
        until_end_of,
        is_closed: false,
    };
    Sse::new(stream(state))
        .keep_alive(KeepAlive::default())
        .into_response()
}

struct Live<S> {
    context: Context,
    source: S,
    listener: Listener,
    from: u64,
    ready: std::vec::IntoIter<(u64, Option<Event>)>,
    until_end_of: Option<Address>,
    is_closed: bool,
}

fn stream<S: Source + Sync>(live: Live<S>) -> impl Stream<Item = Result<Event, Infallible>> {
    futures::stream::unfold(live, |mut live| async move {
        loop {
            while let Some((number, event)) = live.ready.next() {
                live.from = number + 1;
                if let Some(event) = event {
                    return Some((Ok(event), live));
                }
            }
            if live.is_closed || *live.context.leaving.borrow() {
                return None;
            }
            // Check the status first, so that the read includes the run's last items.
            let end = live.end_event().await;
            match (live.source.events(live.from).await, end) {
                (Ok(events), _) if !events.is_empty() => live.ready = events.into_iter(),
                (Ok(_), Some(end)) => {
                    live.is_closed = true;
                    return Some((Ok(end), live));
                }
                _ => live.await_events().await,
            }
        }
    })
}

impl<S> Live<S> {
    async fn end_event(&mut self) -> Option<Event> {
        let (gateway, address) = (self.context.gateway().ok()?, self.until_end_of.as_ref()?);
        let view = gateway
            .instance(address, Consistency::Linearisable)
            .await
            .ok()??
            .view;
        let end =
            serde_json::json!({ "status": views::status(&view), "run": view.run.to_string() });
        (view.status != InstanceStatus::Running)
            .then(|| Event::default().event("end").data(end.to_string()))
    }

    /// Waits for an event, the next poll, or shutdown.
    async fn await_events(&mut self) {
        let deadline = Instant::now() + LISTEN_MAX;
        tokio::select! {
            _ = self.listener.next(deadline) => {}
            _ = self.context.leaving.changed() => {}
        }
    }
}

/// Returns whether the client accepts an event stream.
pub(super) fn is_requested(headers: &HeaderMap) -> bool {
    let accepts = headers.get(header::ACCEPT);
    let accepts = accepts.and_then(|value| value.to_str().ok());
    accepts.is_some_and(|accepts| accepts.to_ascii_lowercase().contains("text/event-stream"))
}

/// Parses an event id (`INCARNATION-NUMBER`) and returns the following number.
pub(super) fn number_after(id: &str) -> Result<u64, GatewayError> {
    let number = id
        .split_once('-')
        .and_then(|(_, number)| number.parse::<u64>().ok());
    let number = number.and_then(|number| number.checked_add(1));
    number.ok_or_else(|| {
        GatewayError::BadRequest(format!(
            "invalid event id `{id}`; expected a value such as 0-17"
        ))
    })
}

pub(super) fn last_id(headers: &HeaderMap) -> Option<&str> {
    headers.get("last-event-id").and_then(|id| id.to_str().ok())
}

/// Returns the prefix of event ids: the shard's incarnation, which each recovery from a lost quorum increases.
pub(super) fn incarnation(context: &Context, shard: ShardId) -> Result<Incarnation, GatewayError> {
    let system = context.gateway()?.system();
    let assignment = system.shards.get(&shard);
    Ok(assignment.map_or(Incarnation(0), |assignment| assignment.incarnation))
}

/// Fails if the event `from` is no longer retained.
pub(super) fn check_retained(
    from: u64,
    first: u64,
    incarnation: Incarnation,
) -> Result<(), GatewayError> {
    if from == 0 || first <= from {
        return Ok(());
    }
    Err(GatewayError::Gone {
        first: format!("{}-{first}", incarnation.0),
    })
}
