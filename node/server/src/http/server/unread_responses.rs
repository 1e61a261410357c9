//! Charges large JSON responses to the budget of unread responses. Event streams charge their own events.

use std::sync::atomic::Ordering;

use axum::body::Body;
use axum::response::{IntoResponse, Response};
use cluster::outcome::Rejection;
use http_body_util::BodyExt;
use hyper::body::Body as _;
use hyper::header::{CONTENT_LENGTH, CONTENT_TYPE};

use super::slots::Slot;
use crate::gateway::GatewayError;
use crate::http::sse;
use crate::http::sse::budget::BUDGET;

/// Smaller responses, such as the cluster's status, mostly fit into the socket's buffer and are always sent.
const UNCHARGED_BYTES_MAX: usize = 128 << 10;
const RETRY_AFTER_MS: u64 = 1000;

/// Charges a response. If the budget is used up, the response to a read is replaced by a rejection. Other requests have
/// had their effect, so their responses are always sent.
pub(super) fn charge(mut response: Response, is_read: bool, slot: &Slot) -> Response {
    let media_type = response.headers().get(CONTENT_TYPE);
    let is_stream = media_type.is_some_and(|value| value == sse::MEDIA_TYPE);
    let is_json = media_type.is_some_and(|value| value == "application/json");
    let bytes = response.body().size_hint().exact().unwrap_or(0) as usize;
    let is_large = is_json && bytes > UNCHARGED_BYTES_MAX;
    slot.is_charged
        .store(is_stream || is_large, Ordering::Relaxed);
    if !is_large {
        return response;
    }
    let mut charge = BUDGET.try_charge(bytes);
    if charge.is_none() && is_read {
        return busy("this node holds too many responses that clients have not read yet");
    }
    // A mapped body does not know its length.
    response.headers_mut().insert(CONTENT_LENGTH, bytes.into());
    response.map(|body| {
        Body::new(body.map_frame(move |frame| match charge.take() {
            // A JSON body is a single frame.
            Some(charge) => frame.map_data(|data| charge.attach(data)),
            None => frame,
        }))
    })
}

/// Returns `429` with `E-busy`.
pub(super) fn busy(message: &str) -> Response {
    let rejection = Rejection {
        code: cluster::codes::BUSY.to_owned(),
        message: message.to_owned(),
        retry_after_ms: Some(RETRY_AFTER_MS),
    };
    GatewayError::Refused(rejection).into_response()
}
