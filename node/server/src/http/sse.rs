//! Streams numbered items as server-sent events: first the stored ones, then new ones as they appear.
//!
//! Each item is sent exactly once and in order. Failed reads are retried, since the leader may be changing. A stream
//! ends when the client disconnects or falls behind retention, when the node shuts down or can no longer serve
//! its shard or, on request, when a run has
//! ended.
//!
//! Events are charged to the [`budget`]. A stream that has to wait for it holds no events meanwhile, and reads them again.

pub(super) mod budget;

use std::convert::Infallible;
use std::time::Duration;

use api::RunResult;
use axum::body::Body;
use axum::http::{HeaderMap, header};
use axum::response::{IntoResponse, Response};
use bytes::Bytes;
use cluster_raft::state_machine::events::{ShardEvent, Topic};
use futures::{Stream, StreamExt};
use serde::Serialize;
use tokio::time::Instant;
use transport::{Address, Incarnation, RunId, ShardId};

use super::Context;
use super::steering::unfit_error;
use crate::gateway::{GatewayError, Listener, Wakeup};
use budget::{BUDGET, Charge};

pub(super) const MEDIA_TYPE: &str = "text/event-stream";

/// The deadline of one wait for events. The stream waits again afterwards.
const LISTEN_MAX: Duration = Duration::from_secs(3600);

/// The longest silence, after which a comment keeps the connection open.
const KEEP_ALIVE: Duration = Duration::from_secs(15);

/// The size at which a batch of events ends. Small, because a slow client keeps its batch in memory.
const BATCH_BYTES: usize = 1 << 20;

/// The size up to which a batch is sent even if the budget is used up, so that large events cannot block small ones.
const SMALL_BYTES_MAX: usize = 16 << 10;

/// An encoded event.
pub(super) struct Event(Bytes);

impl Event {
    /// Encodes an event with an id and JSON data.
    pub(super) fn json(id: &str, data: &impl Serialize) -> Option<Event> {
        Event::with_field("id", id, data)
    }

    fn with_field(name: &str, value: &str, data: &impl Serialize) -> Option<Event> {
        let mut text = format!("{name}: {value}\ndata: ").into_bytes();
        let start = text.len();
        serde_json::to_writer(&mut text, data).ok()?;
        // Embedded JSON text may have line breaks between its tokens, which would end the field.
        if memchr::memchr2(b'\n', b'\r', &text[start..]).is_some() {
            let breaks = text[start..]
                .iter_mut()
                .filter(|byte| matches!(**byte, b'\n' | b'\r'));
            breaks.for_each(|byte| *byte = b' ');
        }
        text.extend_from_slice(b"\n\n");
        text.shrink_to_fit();
        Some(Event(text.into()))
    }
}

/// A source of numbered events.
pub(super) trait Source: Send + 'static {
    /// Whether a stream continues past events that were pruned before the client read them.
    const ALLOWS_GAPS: bool = false;

    /// The maximum number of events in a batch.
    const EVENTS_MAX: usize = 32;

    /// Returns up to `limit` events, in order, starting at number `from`. Items that a filter rejects are `None`.
    fn events(
        &self,
        from: u64,
        limit: usize,
    ) -> impl Future<Output = Result<Vec<(u64, Option<Event>)>, GatewayError>> + Send;

    /// Returns the item that a shard's event announces, if the event contains all of it.
    fn item_of(&self, _: &ShardEvent) -> Option<(u64, Option<Event>)> {
        None
    }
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
    let gateway = match context.gateway() {
        Ok(gateway) => gateway,
        Err(error) => return error.into_response(),
    };
    let condition = gateway.groups().condition();
    if condition.is_withdrawn() {
        return unfit_error(condition, false).into_response();
    }
    let unfit = gateway.unfit_for(listener.shard());
    let end_listener = match &ends {
        Ends::Announce(address) | Ends::Close(address, _) => {
            let shard = gateway.shard_of(address).ok();
            shard.map(|shard| gateway.listen(shard, Topic::Ends(address.clone())))
        }
        Ends::Ignore => None,
    };
    let state = Live {
        context,
        source,
        listener,
        from,
        limit: 1,
        reserved: None,
        ready: Vec::new().into_iter(),
        ends,
        end_listener,
        may_have_ended: true,
        is_caught_up: false,
        arrived: None,
        announced: None,
        is_closed: false,
    };
    let events = Box::pin(stream(state).take_until(unfit));
    let events = futures::stream::unfold(events, |mut events| async move {
        let next = tokio::time::timeout(KEEP_ALIVE, events.next()).await;
        let text = next.unwrap_or(Some(Bytes::from_static(b":\n\n")))?;
        Some((Ok::<_, Infallible>(text), events))
    });
    let headers = [
        (header::CONTENT_TYPE, MEDIA_TYPE),
        (header::CACHE_CONTROL, "no-cache"),
    ];
    unbuffered((headers, Body::from_stream(events)))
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
    /// The number of events to read next, which follows from the size of the last ones.
    limit: usize,
    /// The charge for the next event, if the stream had to wait for it.
    reserved: Option<Charge>,
    ready: std::vec::IntoIter<(u64, Option<Bytes>)>,
    ends: Ends,
    end_listener: Option<Listener>,
    /// Whether the run's status must be read. A new item alone is no reason to.
    may_have_ended: bool,
    /// Whether the listener will announce every item from `from` on, so that the store need not be read.
    is_caught_up: bool,
    /// The next item, which has arrived with its event.
    arrived: Option<(u64, Option<Event>)>,
    /// The latest run whose end was sent.
    announced: Option<String>,
    is_closed: bool,
}

/// The next action of a stream after a read.
enum Step {
    /// Send the events in `Live::ready`.
    Send,
    /// Send the event for the end of a run.
    End(Bytes),
    /// Wait for this many bytes of the budget.
    Reserve(usize),
    /// Wait for new events.
    Wait,
    Close,
}

fn stream<S: Source + Sync>(live: Live<S>) -> impl Stream<Item = Bytes> {
    futures::stream::unfold(live, |mut live| async move {
        loop {
            while let Some((number, event)) = live.ready.next() {
                // The client fell behind retention. When it resumes, it gets an error instead of a silent gap.
                if !S::ALLOWS_GAPS && live.from > 0 && number > live.from {
                    return None;
                }
                live.from = number + 1;
                if let Some(event) = event {
                    return Some((event, live));
                }
            }
            if live.is_closed || *live.context.leaving.borrow() {
                return None;
            }
            let step = live.read().await;
            live.reserved = None;
            match step {
                Step::Send => {}
                Step::End(event) => return Some((event, live)),
                Step::Reserve(bytes) => {
                    live.limit = 1;
                    live.is_caught_up = false;
                    live.reserved = Some(BUDGET.charge(bytes).await);
                }
                Step::Wait => live.await_events().await,
                Step::Close => return None,
            }
        }
    })
}

impl<S: Source + Sync> Live<S> {
    async fn read(&mut self) -> Step {
        if let Some(item) = self.arrived.take() {
            return self.keep(vec![item]);
        }
        if self.is_caught_up && !self.may_have_ended {
            return Step::Wait;
        }
        // Check the status first, so that the read includes the run's last items.
        let end = Box::pin(self.ended_run()).await;
        let events = self.source.events(self.from, self.limit).await;
        match (events, end) {
            (Ok(events), _) if !events.is_empty() => self.keep(events),
            (Ok(_), Ok(Some(end))) => self.end_event(end),
            // Retrying cannot help. The client learns the reason when it resumes.
            (_, Err(error)) if matches!(error.problem().status, 404 | 410) => Step::Close,
            _ => Step::Wait,
        }
    }

    /// Keeps as many of the first events as the batch size and the budget allow.
    fn keep(&mut self, events: Vec<(u64, Option<Event>)>) -> Step {
        let sizes = events
            .iter()
            .filter_map(|(_, event)| Some(event.as_ref()?.0.len()));
        self.limit = (BATCH_BYTES / sizes.max().unwrap_or(1)).clamp(1, S::EVENTS_MAX);
        let (mut kept, mut bytes) = (Vec::new(), 0);
        for (number, event) in events {
            let Some(Event(text)) = event else {
                kept.push((number, None));
                continue;
            };
            bytes += text.len();
            match self.charge(text, bytes) {
                Some(text) => kept.push((number, Some(text))),
                None if kept.is_empty() => return Step::Reserve(bytes),
                None => break,
            }
            if bytes >= BATCH_BYTES {
                break;
            }
        }
        self.ready = kept.into_iter();
        Step::Send
    }

    /// Charges an event that brings its batch to `batch_bytes`. Returns `None` if it has to wait.
    fn charge(&mut self, text: Bytes, batch_bytes: usize) -> Option<Bytes> {
        match self
            .reserved
            .take()
            .or_else(|| BUDGET.try_charge(text.len()))
        {
            Some(charge) => Some(charge.attach(text)),
            None => (batch_bytes <= SMALL_BYTES_MAX).then_some(text),
        }
    }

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

    fn end_event(&mut self, end: RunResult) -> Step {
        let closes = matches!(self.ends, Ends::Close(..));
        // Clients of an open-ended stream may parse all data as items, whatever the event's name. They skip blank data,
        // whereas a browser would skip an event with none.
        let event = closes
            .then(|| Event::with_field("event", "end", &end))
            .flatten();
        let text = event.map_or(Bytes::from_static(b"event: end\ndata:  \n\n"), |event| {
            event.0
        });
        let bytes = text.len();
        let Some(text) = self.charge(text, bytes) else {
            return Step::Reserve(bytes);
        };
        (self.is_closed, self.announced) = (closes, Some(end.run));
        Step::End(text)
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
        let wakeup = tokio::select! {
            wakeup = self.listener.next(deadline) => wakeup,
            _ = end => Wakeup::Poll,
            _ = leaving.changed() => Wakeup::Poll,
        };
        self.is_caught_up = false;
        let Wakeup::Event(event) = wakeup else {
            self.may_have_ended = true;
            return;
        };
        // An earlier item has been read from the store. Before a later one, some must still be.
        if let Some(item) = self
            .source
            .item_of(&event)
            .filter(|(number, _)| *number <= self.from)
        {
            self.is_caught_up = true;
            self.arrived = (item.0 == self.from).then_some(item);
        }
    }
}

/// Returns whether the client accepts an event stream.
pub(super) fn is_requested(headers: &HeaderMap) -> bool {
    let accepts = headers.get(header::ACCEPT);
    let accepts = accepts.and_then(|value| value.to_str().ok());
    accepts.is_some_and(|accepts| accepts.to_ascii_lowercase().contains(MEDIA_TYPE))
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
