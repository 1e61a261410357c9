//! Decompresses response bodies that have a `Content-Encoding`.

use std::io::Read;

use bytes::Bytes;
use cluster_raft::ports::http::{HttpError, HttpResponse};
use flate2::read::{DeflateDecoder, MultiGzDecoder, ZlibDecoder};

/// The value of `Accept-Encoding`.
pub(super) const ACCEPTED: &str = "gzip, deflate";

/// Decompresses the body and removes the headers that describe its compressed form. A body that cannot be
/// decompressed, such as a part of a file or one in another coding, is returned with its headers as it arrived.
///
/// # Errors
/// If the decompressed body exceeds `max` bytes.
pub(super) fn decode(mut response: HttpResponse, max: usize) -> Result<HttpResponse, HttpError> {
    let mut headers = response.headers.iter();
    let Some((_, codings)) = headers.find(|(name, _)| name == "content-encoding") else {
        return Ok(response);
    };
    if response.body.is_empty() {
        return Ok(response);
    }
    let mut body = response.body.clone();
    // More layers than these have no use, and each costs time.
    let mut codings = codings.rsplit(',');
    for coding in codings.by_ref().take(2) {
        match decompress(&coding.trim().to_ascii_lowercase(), &body, max) {
            Some(plain) if plain.len() > max => return Err(HttpError::TooLarge { max }),
            Some(plain) => body = plain,
            None => return Ok(response),
        }
    }
    if codings.next().is_none() {
        response.body = body;
        let headers = &mut response.headers;
        headers.retain(|(name, _)| name != "content-encoding" && name != "content-length");
    }
    Ok(response)
}

/// Returns at most `max + 1` bytes of the decompressed body.
fn decompress(coding: &str, body: &Bytes, max: usize) -> Option<Bytes> {
    let read = |decoder: &mut dyn Read| {
        let mut plain = Vec::new();
        let read = decoder.take(max as u64 + 1).read_to_end(&mut plain);
        read.ok().map(|_| Bytes::from(plain))
    };
    match coding {
        "gzip" | "x-gzip" => read(&mut MultiGzDecoder::new(&body[..])),
        // Some servers omit the zlib wrapper that the standard requires.
        "deflate" => read(&mut ZlibDecoder::new(&body[..]))
            .or_else(|| read(&mut DeflateDecoder::new(&body[..]))),
        "identity" => Some(body.clone()),
        _ => None,
    }
}
