//! Decompresses response bodies that have a `Content-Encoding`.

use cluster_raft::ports::http::{HttpError, HttpResponse};

use crate::content_coding::{self, CodingError};

/// The value of `Accept-Encoding`.
pub(super) const ACCEPTED: &str = content_coding::SUPPORTED;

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
    match content_coding::decode(codings, &response.body, max) {
        Ok(body) => {
            response.body = body;
            let headers = &mut response.headers;
            headers.retain(|(name, _)| name != "content-encoding" && name != "content-length");
            Ok(response)
        }
        Err(CodingError::TooLarge) => Err(HttpError::TooLarge { max }),
        Err(CodingError::Unsupported(_) | CodingError::Invalid(_)) => Ok(response),
    }
}
