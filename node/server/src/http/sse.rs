//! Streams numbered items as server-sent events: first the stored ones, then new ones as they appear.
//!
//! Each item is sent exactly once and in order. Failed reads are retried, since the leader may be changing. A stream
//! ends when the client disconnects or falls behind retention, when the node shuts down or, on request, when a run has
//! ended.

use std::convert::Infallible;
use std::time::Duration;

use api::RunResult;
use axum::http::{HeaderMap, header};
use axum::response::sse::{Event, KeepAlive, Sse};
use axum::response::{IntoResponse, Response};
use cluster_raft::state_machine::events::Topic;
use futures::Stream;
use tokio::time::Instant;
use transport::{Address, Incarnation, RunId, ShardId};

use super::Context;
use crate::gateway::{GatewayError, Listener, Wakeup};

/// The deadline of one wait for events. The stream waits again afterwards.
const LISTEN_MAX: Duration = Duration::from_secs(3600);

/// The number of events read per batch. Small, because a slow client keeps its batch in memory.
pub(super) const EVENTS_MAX: usize = 32;

/// A source of numbered events.
pub(super) trait Source: Send + 'static {
    /// Whether a stream continues past events that were pruned before the client read them.
    const ALLOWS_GAPS: bool = false;

    /// Returns the next batch of events, in order, starting at number `from`. Items that a filter rejects are `None`.
    fn events(
        &self,
        from: u64,
    ) -> impl Future<Output = Result<Vec<(u64, Option<Event>)>, GatewayError>> + Send;
}

/// The behaviour of a stream when a run of the instance ends.
pub(super) enum Ends {
    /// No event.
    Ignore,
    /// An `end` event for each run that ends. The stream stays open.
    Announce(Address),
    /// An `end` event with the result of this run (by default the latest), after which the stream closes.
    Close(Address, Option<RunId>),
}

/// Streams the events of `source`, starting at number `from`. `listener` must have been created before the first read.
pub(super) fn respond<S: Source + Sync>(
    context: Context,
    source: S,
    listener: Listener,
    from: u64,
    ends: Ends,
) -> Response {
    let end_listener = match (&ends, context.gateway()) {
        (Ends::Announce(address) | Ends::Close(address, _), Ok(gateway)) => {
            let shard = gateway.shard_of(address).ok();
            shard.map(|shard| gateway.listen(shard, Topic::Ends(address.clone())))
        }
        _ => None,
    };
    let state = Live {
        context,
        source,
        listener,
        from,
        ready: Vec::new().into_iter(),
        ends,
        end_listener,
        may_have_ended: true,
        announced: None,
        is_closed: false,
    };
    unbuffered(Sse::new(stream(state)).keep_alive(KeepAlive::default()))
}

/// Makes nginx forward each event at once, instead of when its buffer is full.
pub(super) fn unbuffered(events: impl IntoResponse) -> Response {
    ([("x-accel-buffering", "no")], events).into_response()
}

struct Live<S> {
    context: Context,
    source: S,
    listener: Listener,
    from: u64,
    ready: std::vec::IntoIter<(u64, Option<Event>)>,
    ends: Ends,
    end_listener: Option<Listener>,
    /// Whether the run's status must be read. A new item alone is no reason to.
    may_have_ended: bool,
    /// The latest run whose end was sent.
    announced: Option<String>,
    is_closed: bool,
}

fn stream<S: Source + Sync>(live: Live<S>) -> impl Stream<Item = Result<Event, Infallible>> {
    futures::stream::unfold(live, |mut live| async move {
        loop {
            while let Some((number, event)) = live.ready.next() {
                // The client fell behind retention. When it resumes, it gets an error instead of a silent gap.
                if !S::ALLOWS_GAPS && live.from > 0 && number > live.from {
                    return None;
                }
                live.from = number + 1;
                if let Some(event) = event {
                    return Some((Ok(event), live));
                }
            }
            if live.is_closed || *live.context.leaving.borrow() {
                return None;
            }
            // Check the status first, so that the read includes the run's last items.
            let end = Box::pin(live.ended_run()).await;
            match (live.source.events(live.from).await, end) {
                (Ok(events), _) if !events.is_empty() => live.ready = events.into_iter(),
                (Ok(_), Ok(Some(end))) => return Some((Ok(live.end_event(end)), live)),
                // Retrying cannot help. The client learns the reason when it resumes.
                (_, Err(error)) if matches!(error.problem().status, 404 | 410) => return None,
                _ => live.await_events().await,
            }
        }
    })
}

impl<S> Live<S> {
    /// Returns the run whose end must be sent next, if any.
    async fn ended_run(&mut self) -> Result<Option<RunResult>, GatewayError> {
        let (address, run) = match &self.ends {
            Ends::Announce(address) if self.may_have_ended => (address, None),
            Ends::Close(address, run) if self.may_have_ended => (address, *run),
            _ => return Ok(None),
        };
        let result = match self
            .context
            .inspection()?
            .run_result(address, run, Duration::ZERO)
            .await
        {
            // An open-ended stream outlasts the instance.
            Err(_) if matches!(self.ends, Ends::Announce(_)) => None,
            result => Some(result?),
        };
        let ended = result
            .filter(|result| result.has_ended() && self.announced.as_ref() != Some(&result.run));
        self.may_have_ended = ended.is_some();
        Ok(ended)
    }

    fn end_event(&mut self, end: RunResult) -> Event {
        self.is_closed = matches!(self.ends, Ends::Close(..));
        // Clients of an open-ended stream may parse all data as items, whatever the event's name. They skip blank data,
        // whereas a browser would skip an event with none.
        let data = serde_json::to_string(&end).ok().filter(|_| self.is_closed);
        self.announced = Some(end.run);
        Event::default()
            .event("end")
            .data(data.as_deref().unwrap_or(" "))
    }

    /// Waits for an event, the next poll, or shutdown.
    async fn await_events(&mut self) {
        let deadline = Instant::now() + LISTEN_MAX;
        let end = async {
            match &mut self.end_listener {
                Some(listener) => listener.next(deadline).await,
                None => std::future::pending().await,
            }
        };
        let mut leaving = self.context.leaving.clone();
        tokio::select! {
            wakeup = self.listener.next(deadline) => self.may_have_ended |= !matches!(wakeup, Wakeup::Event(_)),
            _ = end => self.may_have_ended = true,
            _ = leaving.changed() => {}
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
    let assignment = system.assignment_of(shard);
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
