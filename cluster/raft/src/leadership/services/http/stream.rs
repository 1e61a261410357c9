//! Forwards a response to its caller in parts, as the chunks of a call.
//!
//! The first chunk is the head, and the reply ends the body. Once the head is committed, the request is never sent again:
//! a server answers differently each time, so a second response cannot continue the first.

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU64, Ordering};
use std::time::Duration;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use bytes::{Bytes, BytesMut};
use cluster::dispatch::{Dispatch, HANDOVER_LEASE_MS, HostEvent, HostReport, ServiceError};
use cluster::{Body, Command, Outcome, query};
use futures::StreamExt;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::watch;
use tokio::time::{Instant, timeout, timeout_at};
use transport::{Headers, SubscribeOptions};
use vm::Data;

use super::super::request::Fields;
use super::super::{Performed, ServiceFault};
use super::{BodyFormat, response_fields};
use crate::leadership::DriverParts;
use crate::leadership::exchange::Exchange;
use crate::ports::http::{BodyStream, HttpError, HttpRequest, HttpResponse, ReadOptions};

/// A batch is committed once it has this size, or this long after the previous one.
const BATCH_BYTES: usize = 64 << 10;
const BATCH_INTERVAL: Duration = Duration::from_millis(50);
/// The bytes that a caller may have to store without having read them.
const UNREAD_BYTES_MAX: u64 = 1 << 20;
/// The limits of one response. Every byte of it enters the log.
const STREAM_BYTES_MAX: usize = 256 << 20;
const DURATION_MAX: Duration = Duration::from_secs(3_600);
const IDLE_DEFAULT: Duration = Duration::from_secs(600);
/// The size of a whole `raw` body, and the size above which a body is streamed, at which it still fits as Base64.
const RAW_BYTES_MAX: usize = 8 << 20;
/// The limit of the Fetch standard.
const STANDARD_REDIRECTS_MAX: u32 = 20;
const WHOLE_BYTES_MAX: usize = 6_000_000;

type Call<'a> = (&'a Dispatch, &'a Exchange);

/// The responses that a shard's leader is forwarding, each with the number of bytes that its caller has read.
#[derive(Default)]
pub struct OpenStreams {
    read: Mutex<BTreeMap<String, watch::Sender<u64>>>,
    count: AtomicU64,
}

impl OpenStreams {
    fn lock(&self) -> MutexGuard<'_, BTreeMap<String, watch::Sender<u64>>> {
        self.read.lock()
    }

    /// Notes how much the caller has read. Returns false if this leader does not have the stream.
    fn advance(&self, stream: &str, read: u64) -> bool {
        let streams = self.lock();
        let known = streams.get(stream);
        known
            .inspect(|it| it.send_modify(|known| *known = (*known).max(read)))
            .is_some()
    }
}

/// Applies a message `{ stream, read }`. Returns false for any other message.
pub(super) async fn acknowledge(parts: &DriverParts, message: &Data) -> bool {
    let (Some(Data::Text(stream)), Some(Data::Number(read))) =
        (message.property("stream"), message.property("read"))
    else {
        return false;
    };
    let (stream, read, endpoint) = (
        stream.to_string_lossy(),
        *read as u64,
        &parts.router.endpoint,
    );
    if !parts.streams.advance(&stream, read) {
        // A former leader may still be receiving it. A later acknowledgement replaces a lost one.
        let (subject, text) = (
            endpoint.subjects.stream_positions(parts.shard),
            format!("{stream} {read}"),
        );
        let _ = endpoint
            .buses
            .traffic
            .publish(subject, Headers::new(), text.into())
            .await;
    }
    true
}

/// Applies the acknowledgements that the next leader receives for a stream, once that has been handed over.
async fn follow_acknowledgements(parts: &DriverParts, exchange: &Exchange, stream: &str) {
    exchange.handed_over().await;
    let endpoint = &parts.router.endpoint;
    let subject = endpoint.subjects.stream_positions(parts.shard).pattern();
    if let Ok(mut messages) = endpoint
        .buses
        .traffic
        .subscribe(subject, SubscribeOptions::default())
        .await
    {
        while let Some(message) = messages.next().await {
            let text = String::from_utf8_lossy(&message.payload);
            if let Some(Ok(read)) = text
                .strip_prefix(stream)
                .and_then(|it| it.strip_prefix(' '))
                .map(str::parse)
            {
                parts.streams.advance(stream, read);
            }
        }
    }
    std::future::pending::<()>().await;
}

/// Removes a stream from the open ones when its task ends or is aborted.
struct Registration<'s>(&'s OpenStreams, String);

impl Drop for Registration<'_> {
    fn drop(&mut self) {
        self.0.lock().remove(&self.1);
    }
}

/// Reads the fields `stream` and `idleTimeout`, and adjusts the limits of the request.
pub(super) fn configure(
    parts: &DriverParts,
    call: &Dispatch,
    fields: &Fields<'_>,
    request: &mut HttpRequest,
) -> Result<ReadOptions, ServiceFault> {
    let idle = match fields.number("idleTimeout")? {
        None => None,
        Some(ms) if ms >= 1.0 && ms <= DURATION_MAX.as_millis() as f64 => {
            Some(Duration::from_millis(ms as u64))
        }
        Some(_) => {
            return Err(fields.invalid("idleTimeout", "a number of milliseconds from 1 to 3600000"));
        }
    };
    if idle.is_some() && fields.get("timeout").is_none() && call.own_deadline_ms().is_none() {
        request.deadline = DURATION_MAX;
    }
    let is_active = parts.router.states.borrow().semantics.has_platform();
    let may_stream = match fields.get("stream") {
        None | Some(Data::Boolean(false)) => false,
        Some(Data::Boolean(true)) => {
            is_active && call.call.is_some() && fields.get("webhook").is_none()
        }
        Some(_) => return Err(fields.invalid("stream", "`true` or `false`")),
    };
    if may_stream {
        request.response_bytes_max = WHOLE_BYTES_MAX;
    } else if fields.get("raw") == Some(&Data::Boolean(true)) {
        request.response_bytes_max = RAW_BYTES_MAX;
    }
    let is_standard = fields.get("standard") == Some(&Data::Boolean(true));
    if is_standard {
        request.redirects_max = request.redirects_max.and(Some(STANDARD_REDIRECTS_MAX));
    }
    Ok(ReadOptions {
        is_standard,
        idle,
        may_stream,
        is_at_most_once: call.is_at_most_once(),
    })
}

/// Returns whether the head of an earlier response to the call is committed, or may be.
pub(super) fn has_begun(parts: &DriverParts, call: &Dispatch) -> bool {
    (call.call).is_some_and(|id| query::calls::has_stream(&*parts.reader, &id).unwrap_or(true))
}

/// Ends a call whose connection was that of an earlier leader or attempt.
pub(super) async fn fail_lost(parts: &DriverParts, call: Call<'_>) -> Performed {
    let reason =
        "the node that was receiving the response has stopped, or no longer leads the shard";
    fail(parts, call, None, &HttpError::Connection(reason.to_owned())).await
}

async fn fail(
    parts: &DriverParts,
    call: Call<'_>,
    stream: Option<u64>,
    error: &HttpError,
) -> Performed {
    let error = ServiceError::new(error.code(), error.to_string(), error.is_retryable());
    commit(parts, call, stream, HostEvent::FinalError(error.clone())).await;
    Performed::Ended(error.message)
}

/// Commits an event, and returns whether the caller still wants the response.
async fn commit(
    parts: &DriverParts,
    (call, exchange): Call<'_>,
    stream: Option<u64>,
    event: HostEvent,
) -> bool {
    let command = Command::HostReport(HostReport {
        service: call.service.clone(),
        request: call.stamp.id,
        stream,
        event,
    });
    // The shard skips a repeated batch, and a loss of leadership or of the lease aborts this task.
    loop {
        match exchange.propose(parts, command.clone()).await {
            Ok(outcomes) => {
                return (outcomes.iter())
                    .any(|it| matches!(it, Outcome::Accepted(_) | Outcome::Wanted(true)));
            }
            Err(_) => {
                tokio::time::sleep(Duration::from_millis(parts.limits.propose_retry_ms)).await;
            }
        }
    }
}

/// Commits the head and the body of a response, and returns what ends the call.
pub(super) async fn forward(
    parts: &DriverParts,
    call: Call<'_>,
    head: &HttpResponse,
    body: BodyStream,
    options: ReadOptions,
) -> Performed {
    let stream = parts.streams.count.fetch_add(1, Ordering::Relaxed);
    let registration = Registration(&parts.streams, format!("{}-{stream}", call.0.stamp.id));
    tokio::select! {
        biased;
        performed = commit_parts(parts, call, (stream, &registration), (head, body), options) => performed,
        () = follow_acknowledgements(parts, call.1, &registration.1) => Performed::Done,
    }
}

async fn commit_parts(
    parts: &DriverParts,
    call: Call<'_>,
    (stream, registration): (u64, &Registration<'_>),
    (head, body): (&HttpResponse, BodyStream),
    options: ReadOptions,
) -> Performed {
    let (sender, read) = watch::channel(0);
    parts.streams.lock().insert(registration.1.clone(), sender);
    let mut fields = response_fields(head, BodyFormat::Raw);
    fields.retain(|(name, _)| *name != "body");
    let first = fields
        .iter()
        .cloned()
        .chain([("stream", Data::text(registration.1.as_str()))]);
    let mut chunk =
        Data::object(first.map(|(name, value)| (name.into(), value)).collect()).unwrap_or_default();
    let mut reader = BatchReader {
        body: Some(body),
        batch: BytesMut::new(),
        error: None,
        read,
        idle: options.idle.unwrap_or(IDLE_DEFAULT),
        end: Instant::now() + DURATION_MAX,
        received: 0,
    };
    for offset in 0.. {
        let due = Instant::now()
            + if offset == 0 {
                Duration::ZERO
            } else {
                BATCH_INTERVAL
            };
        let event = HostEvent::Chunks {
            offset,
            chunks: Body::from_data(Data::array(vec![chunk]).unwrap_or_default()),
            // This task reports a stall itself, after waiting for the caller and for the server.
            for_ms: if call.1.is_handed_over() {
                HANDOVER_LEASE_MS
            } else {
                3 * reader.idle.as_millis() as u64 + 60_000
            },
        };
        let commit = std::pin::pin!(commit(parts, call, Some(stream), event));
        if !reader.read_during(commit).await {
            return Performed::Ended("the caller no longer reads the response".to_owned());
        }
        chunk = match reader.next(due).await {
            Ok(Some(batch)) => match std::str::from_utf8(&batch) {
                Ok(text) => Data::text(text),
                Err(_) => Data::object_from([("base64", Data::text(BASE64.encode(&batch)))])
                    .unwrap_or_default(),
            },
            Ok(None) => break,
            Err(error) => return fail(parts, call, Some(stream), &error).await,
        };
    }
    Performed::Replied(fields)
}

struct BatchReader {
    /// `None` once it has ended. `error` is then reported after the bytes that came before it.
    body: Option<BodyStream>,
    error: Option<HttpError>,
    /// The bytes that have arrived since the previous batch.
    batch: BytesMut,
    read: watch::Receiver<u64>,
    idle: Duration,
    end: Instant,
    received: usize,
}

impl BatchReader {
    fn add(&mut self, part: Option<Result<Bytes, HttpError>>) {
        match part {
            Some(Ok(bytes)) => self.batch.extend_from_slice(&bytes),
            end => (self.body, self.error) = (None, end.and_then(Result::err)),
        }
    }

    /// Fills the next batch while the previous one is committed, so that a slow commit makes batches larger.
    async fn read_during<T>(&mut self, mut commit: impl Future<Output = T> + Unpin) -> T {
        while self.batch.len() < BATCH_BYTES
            && let Some(body) = &mut self.body
        {
            tokio::select! {
                biased;
                result = &mut commit => return result,
                part = body.next() => self.add(part),
            }
        }
        commit.await
    }

    /// Waits for bytes, and returns all that have arrived by `due`. Returns `None` at the end of the body.
    async fn next(&mut self, due: Instant) -> Result<Option<BytesMut>, HttpError> {
        let unread_from = (self.received as u64).saturating_sub(UNREAD_BYTES_MAX);
        let has_room = timeout(self.idle, self.read.wait_for(|read| *read >= unread_from))
            .await
            .is_ok();
        if !has_room {
            let reason = format!(
                "the worker has not read the response for {} ms",
                self.idle.as_millis()
            );
            return Err(HttpError::Connection(reason));
        }
        let silence = Instant::now() + self.idle;
        while self.batch.len() < BATCH_BYTES
            && let Some(body) = &mut self.body
        {
            let until = if self.batch.is_empty() {
                silence.min(self.end)
            } else {
                due
            };
            match timeout_at(until, body.next()).await {
                Ok(part) => self.add(part),
                Err(_) if self.batch.is_empty() && silence < self.end => {
                    return Err(HttpError::Stalled(self.idle));
                }
                Err(_) => break,
            }
        }
        let batch = std::mem::take(&mut self.batch);
        self.received += batch.len();
        if self.received > STREAM_BYTES_MAX {
            return Err(HttpError::TooLarge {
                max: STREAM_BYTES_MAX,
            });
        }
        if Instant::now() >= self.end {
            return Err(HttpError::Endless(DURATION_MAX));
        }
        match self.error.take_if(|_| batch.is_empty()) {
            Some(error) => Err(error),
            None => Ok((!batch.is_empty()).then_some(batch)),
        }
    }
}
