//! Reads the body of a response, as a whole or as a stream.

use std::io::Write;

use bytes::{Bytes, BytesMut};
use cluster_raft::ports::http::{BodyStream, HttpError, HttpResponse, ReadOptions};
use flate2::write::{MultiGzDecoder, ZlibDecoder};
use futures::StreamExt;
use http_body_util::BodyExt;
use hyper::Response;
use hyper::body::Incoming;
use tokio::sync::OwnedSemaphorePermit;
use url::Url;

use super::redaction::Redactor;
use super::{budget, encoding, pool};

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
/// The input that is passed on at a time. Compressed input can grow a thousandfold.
const PART_BYTES: usize = 64 << 10;
const COMPRESSED_PART_BYTES: usize = 1 << 10;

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
pub(super) async fn read<F: Future<Output = Option<OwnedSemaphorePermit>>>(
    url: &Url,
    response: Response<Incoming>,
    (max, options): (usize, ReadOptions),
    reserve: impl Fn(usize) -> F,
) -> Result<Received, HttpError> {
    let (parts, body) = response.into_parts();
    let mut head = HttpResponse {
        status: parts.status.as_u16(),
        url: url.to_string(),
        headers: joined(&parts.headers),
        body: Bytes::new(),
    };
    let header = |name: &str| {
        parts
            .headers
            .get(name)
            .and_then(|value| value.to_str().ok())
            .unwrap_or_default()
    };
    let media_type = header("content-type")
        .split(';')
        .next()
        .unwrap_or_default()
        .trim();
    let may_stream = options.may_stream && parts.status.is_success();
    let is_incremental = may_stream
        && INCREMENTAL_TYPES
            .iter()
            .any(|it| it.eq_ignore_ascii_case(media_type));
    let mut reader = Reader {
        host: url.host_str().unwrap_or_default().to_owned(),
        body: Some(body),
        pending: Bytes::new(),
        decoder: Decoder::Identity,
    };
    if !is_incremental {
        reader.fill(max.min(budget::FREE_BYTES), options).await?;
        let mut reservation = None;
        if reader.body.is_some() {
            let length = header("content-length")
                .parse()
                .ok()
                .filter(|_| header("content-encoding").is_empty());
            reservation = reserve(length.unwrap_or(max).min(max)).await;
            reader.fill(max, options).await?;
        }
        let whole = HttpResponse {
            body: reader.pending.clone(),
            ..head.clone()
        };
        let whole = match reader.body {
            None => encoding::decode(whole, max),
            Some(_) => Err(HttpError::TooLarge { max }),
        };
        if whole.is_ok() || !may_stream {
            return Ok((whole?, None, reservation));
        }
    }
    reader.decoder = match header("content-encoding").to_ascii_lowercase().as_str() {
        "gzip" | "x-gzip" => Decoder::Gzip(Box::new(MultiGzDecoder::new(Vec::new()))),
        "deflate" => Decoder::Zlib(Box::new(ZlibDecoder::new(Vec::new()))),
        _ => return Ok((head, Some(reader), None)),
    };
    head.headers
        .retain(|(name, _)| name != "content-encoding" && name != "content-length");
    Ok((head, Some(reader), None))
}

fn joined(headers: &hyper::HeaderMap) -> Vec<(String, String)> {
    let mut joined: Vec<(String, String)> = Vec::new();
    for (name, value) in headers {
        let value = String::from_utf8_lossy(value.as_bytes()).into_owned();
        match joined.iter_mut().find(|(known, _)| known == name.as_str()) {
            Some((_, before)) => *before = format!("{before}, {value}"),
            None => joined.push((name.as_str().to_owned(), value)),
        }
    }
    joined
}

enum Decoder {
    Identity,
    Gzip(Box<MultiGzDecoder<Vec<u8>>>),
    Zlib(Box<ZlibDecoder<Vec<u8>>>),
}

/// The rest of a body.
pub(super) struct Reader {
    host: String,
    /// `None` once it has ended.
    body: Option<Incoming>,
    /// The bytes that have been received but not decoded.
    pending: Bytes,
    decoder: Decoder,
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

    async fn frame(&mut self) -> Result<Option<Bytes>, HttpError> {
        while let Some(body) = &mut self.body {
            match body.frame().await {
                Some(Ok(frame)) if frame.is_data() => return Ok(frame.into_data().ok()),
                Some(Ok(_)) => {}
                Some(Err(error)) => return Err(pool::broken(&self.host, &error)),
                None => self.body = None,
            }
        }
        Ok(None)
    }

    async fn part(&mut self) -> Result<Option<Bytes>, HttpError> {
        if self.pending.is_empty() {
            match self.frame().await? {
                Some(data) => self.pending = data,
                None => return Ok(None),
            }
        }
        let is_plain = matches!(self.decoder, Decoder::Identity);
        let size = if is_plain {
            PART_BYTES
        } else {
            COMPRESSED_PART_BYTES
        };
        let part = self.pending.split_to(size.min(self.pending.len()));
        let decoded = match &mut self.decoder {
            Decoder::Identity => return Ok(Some(part)),
            Decoder::Gzip(it) => (it.write_all(&part).and_then(|()| it.flush()))
                .map(|()| std::mem::take(it.get_mut())),
            Decoder::Zlib(it) => (it.write_all(&part).and_then(|()| it.flush()))
                .map(|()| std::mem::take(it.get_mut())),
        };
        let invalid = |error| {
            HttpError::Connection(format!(
                "cannot decompress the response of {}: {error}",
                self.host
            ))
        };
        decoded.map(|bytes| Some(bytes.into())).map_err(invalid)
    }

    pub(super) fn into_stream(self, redactor: Redactor) -> BodyStream {
        let next = |state: Option<(Reader, Redactor)>| async move {
            let (mut reader, mut redactor) = state?;
            Some(match reader.part().await {
                Ok(Some(part)) => (Ok(redactor.part(part)), Some((reader, redactor))),
                Ok(None) => (Ok(redactor.rest()), None),
                Err(error) => (Err(redactor.error(error)), None),
            })
        };
        futures::stream::unfold(Some((self, redactor)), next).boxed()
    }
}
