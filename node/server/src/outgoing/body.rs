//! Reads the body of a response, as a whole or as a stream.

use std::borrow::Cow;

use bytes::{Bytes, BytesMut};
use cluster_raft::ports::http::{BodyStream, HttpError, HttpResponse, ReadOptions};
use futures::{StreamExt, TryStreamExt};
use http_body_util::BodyExt;
use hyper::Response;
use hyper::body::{Body, Incoming};
use hyper::ext::ReasonPhrase;
use tokio::sync::OwnedSemaphorePermit;
use url::Url;

use super::pools::Pool;
use super::{budget, decoding, http2, pool};
use crate::redaction::Redactor;

/// The media types whose parts a client processes as they arrive.
const INCREMENTAL_TYPES: [&str; 7] = [
    "text/event-stream",
    "application/x-ndjson",
    "application/ndjson",
    "application/jsonl",
    "application/x-jsonlines",
    "application/json-seq",
    "application/vnd.amazon.eventstream",
];
/// The bytes that are passed on at a time.
const PART_BYTES: usize = 64 << 10;

/// Waits for something from the server, within the idle timeout if there is one.
pub(super) async fn within<T>(
    options: ReadOptions,
    work: impl Future<Output = Result<T, HttpError>>,
) -> Result<T, HttpError> {
    match options.idle {
        Some(idle) => {
            (tokio::time::timeout(idle, work).await).unwrap_or(Err(HttpError::Deadline(idle)))
        }
        None => work.await,
    }
}

/// A response with its whole body or else the rest of it, and the memory that is reserved for it.
pub(super) type Received = (HttpResponse, Option<Reader>, Option<OwnedSemaphorePermit>);

/// Reads a response whose whole body has at most `max` bytes. The caller redacts all but the stream.
pub(super) async fn read<F: Future<Output = OwnedSemaphorePermit>>(
    url: &Url,
    (response, pool): (Response<Incoming>, Pool),
    (max, options): (usize, ReadOptions),
    reserve: impl Fn(usize) -> F,
) -> Result<Received, HttpError> {
    let (parts, body) = response.into_parts();
    let mut head = head(url, &parts, options);
    let header = |name: &str| {
        let found = head.headers.iter().find(|header| header.0 == name);
        found.map_or("", |header| header.1.as_str())
    };
    let mut codings = decoding::codings(header("content-encoding"));
    // A range of a compressed file is only useful together with the others.
    if body.is_end_stream() || parts.status == 206 && !options.is_standard {
        codings.clear();
    }
    let media_type = header("content-type").split(';').next().unwrap_or_default();
    let is_incremental =
        (INCREMENTAL_TYPES.iter()).any(|it| it.eq_ignore_ascii_case(media_type.trim()));
    let mut length = header("content-length").parse().unwrap_or(max).min(max);
    let mut reader = Reader {
        host: url.host_str().unwrap_or_default().to_owned(),
        body: Some(parts_of(body, parts.version)),
        pending: Bytes::new(),
        _pool: pool,
    };
    // Unless the caller has asked for a stream or for the standard, a body that cannot be decompressed is no error.
    let mut as_arrived = None;
    if !codings.is_empty() {
        if !options.may_stream && !options.is_standard {
            reader
                .fill_reserved((max, options), || reserve(length))
                .await?;
            let body = reader.whole().ok_or(HttpError::TooLarge { max })?;
            reader.body = Some(futures::stream::iter([Ok(body.clone())]).boxed());
            as_arrived = Some(HttpResponse {
                body,
                ..head.clone()
            });
        }
        reader.body = reader.body.map(|body| decoding::decode(body, &codings));
        (head.headers).retain(|it| it.0 != "content-encoding" && it.0 != "content-length");
        length = max;
    }
    let may_stream = options.may_stream && parts.status.is_success();
    if may_stream && is_incremental {
        return Ok((head, Some(reader), None));
    }
    let reservation = match reader
        .fill_reserved((max, options), || reserve(length))
        .await
    {
        Ok(reservation) => reservation,
        Err(error) => {
            return as_arrived
                .map(|response| (response, None, None))
                .ok_or(error);
        }
    };
    match reader.whole() {
        Some(body) => head.body = body,
        None if may_stream => return Ok((head, Some(reader), None)),
        None => return Err(HttpError::TooLarge { max }),
    }
    Ok((head, None, reservation))
}

fn parts_of(body: Incoming, version: hyper::Version) -> decoding::Parts {
    if version == hyper::Version::HTTP_2 {
        http2::checked_body(body)
    } else {
        body.into_data_stream()
            .map_err(std::io::Error::other)
            .boxed()
    }
}

/// Returns a response without its body.
fn head(url: &Url, parts: &hyper::http::response::Parts, options: ReadOptions) -> HttpResponse {
    let reason = parts
        .extensions
        .get::<ReasonPhrase>()
        .filter(|_| options.is_standard);
    HttpResponse {
        status: parts.status.as_u16(),
        status_text: reason.map(|reason| header_text(reason.as_bytes(), false)),
        follows_write: false,
        url: url.to_string(),
        headers: joined(&parts.headers, options.is_standard),
        body: Bytes::new(),
    }
}

/// The Fetch standard has one character for each byte. Otherwise that applies only to what is not UTF-8.
fn header_text(bytes: &[u8], is_latin1: bool) -> String {
    let utf8 = std::str::from_utf8(bytes).ok().filter(|_| !is_latin1);
    utf8.map_or_else(
        || bytes.iter().copied().map(char::from).collect(),
        str::to_owned,
    )
}

fn joined(headers: &hyper::HeaderMap, is_latin1: bool) -> Vec<(String, String)> {
    let join = |name: &hyper::header::HeaderName| {
        let values = headers
            .get_all(name)
            .iter()
            .map(|it| header_text(it.as_bytes(), is_latin1));
        (name.as_str().to_owned(), Vec::from_iter(values).join(", "))
    };
    headers.keys().map(join).collect()
}

/// Removes the secrets that a response echoes, so that they never enter state, history or logs.
pub(super) fn redact(redactor: &Redactor, mut response: HttpResponse) -> HttpResponse {
    let values = response.headers.iter_mut().map(|(_, value)| value);
    for text in values
        .chain([&mut response.url])
        .chain(&mut response.status_text)
    {
        if let Cow::Owned(redacted) = redactor.text(text) {
            *text = redacted;
        }
    }
    response.body = redactor.bytes(response.body);
    response
}

/// Redacts the errors that can quote a URL.
pub(super) fn redact_error(redactor: &Redactor, mut error: HttpError) -> HttpError {
    if let HttpError::Request(text)
    | HttpError::Redirect(text)
    | HttpError::Unreachable(text)
    | HttpError::Connection(text) = &mut error
    {
        *text = redactor.text(text).into_owned();
    }
    error
}

/// The rest of a body.
pub(super) struct Reader {
    host: String,
    /// `None` once it has ended.
    body: Option<decoding::Parts>,
    /// The bytes that have been read but not passed on.
    pending: Bytes,
    _pool: Pool,
}

impl Reader {
    /// Receives until the body ends or more than `max` bytes are pending.
    async fn fill(&mut self, max: usize, options: ReadOptions) -> Result<(), HttpError> {
        let mut bytes = BytesMut::from(std::mem::take(&mut self.pending));
        while bytes.len() <= max
            && let Some(data) = within(options, self.frame()).await?
        {
            bytes.extend_from_slice(&data);
        }
        self.pending = bytes.freeze();
        Ok(())
    }

    /// Like `fill`, but first reserves memory for a body that is not small.
    async fn fill_reserved<F: Future<Output = OwnedSemaphorePermit>>(
        &mut self,
        (max, options): (usize, ReadOptions),
        reserve: impl FnOnce() -> F,
    ) -> Result<Option<OwnedSemaphorePermit>, HttpError> {
        self.fill(max.min(budget::FREE_BYTES), options).await?;
        if self.body.is_none() {
            return Ok(None);
        }
        let reservation = reserve().await;
        self.fill(max, options).await?;
        Ok(Some(reservation))
    }

    /// Takes the pending bytes if the body has ended.
    fn whole(&mut self) -> Option<Bytes> {
        self.body
            .is_none()
            .then(|| std::mem::take(&mut self.pending))
    }

    async fn frame(&mut self) -> Result<Option<Bytes>, HttpError> {
        let Some(body) = &mut self.body else {
            return Ok(None);
        };
        let frame = body
            .try_next()
            .await
            .map_err(|error| match error.get_ref() {
                Some(cause) if cause.is::<hyper::Error>() || cause.is::<http2::ShortBody>() => {
                    pool::broken(&self.host, cause)
                }
                // As with a broken connection, the server has processed the request, but its answer is unknown.
                _ => HttpError::Connection(format!(
                    "cannot decompress the response of {}: {error}",
                    self.host
                )),
            })?;
        if frame.is_none() {
            self.body = None;
        }
        Ok(frame)
    }

    async fn part(&mut self) -> Result<Option<Bytes>, HttpError> {
        if self.pending.is_empty() {
            match self.frame().await? {
                Some(data) => self.pending = data,
                None => return Ok(None),
            }
        }
        Ok(Some(
            self.pending.split_to(PART_BYTES.min(self.pending.len())),
        ))
    }

    pub(super) fn into_stream(self, redactor: Redactor) -> BodyStream {
        let next = |state: Option<(Reader, Redactor)>| async move {
            let (mut reader, mut redactor) = state?;
            Some(match reader.part().await {
                Ok(Some(part)) => (Ok(redactor.part(part)), Some((reader, redactor))),
                Ok(None) => (Ok(redactor.rest()), None),
                Err(error) => (Err(redact_error(&redactor, error)), None),
            })
        };
        futures::stream::unfold(Some((self, redactor)), next).boxed()
    }
}
