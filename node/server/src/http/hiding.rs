//! Removes known secrets from every response except backups.

use axum::body::Body;
use axum::http::header::{CONTENT_LENGTH, CONTENT_TYPE};
use axum::response::Response;
use futures::StreamExt;

pub(super) async fn hide(mut response: Response) -> Response {
    let kind = response
        .headers()
        .get(CONTENT_TYPE)
        .and_then(|kind| kind.to_str().ok());
    let is_data = kind.is_some_and(|kind| {
        ["json", "text/event-stream", "text/plain"]
            .iter()
            .any(|it| kind.contains(it))
    });
    if !is_data {
        return response;
    }
    // A stream can outlast a deploy that adds the first secret.
    let is_stream =
        kind.is_some_and(|kind| kind.contains("event-stream") || kind.contains("ndjson"));
    if !is_stream && crate::known_secrets::redactor().is_none() {
        return response;
    }
    response.headers_mut().remove(CONTENT_LENGTH);
    // Each part of these bodies is a whole document or event.
    let redact = |part| match crate::known_secrets::redactor() {
        Some(redactor) => redactor.bytes(part),
        None => part,
    };
    response
        .map(|body| Body::from_stream(body.into_data_stream().map(move |part| part.map(redact))))
}
