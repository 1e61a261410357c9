//! Classifies the errors that a call receives, to decide whether and when it is retried.

use crate::commands::options::Backoff;
use js::codes;
use js::data::{Data, ErrorData};

/// A backoff that disables the host's retries, so that every error reaches the run.
pub(crate) const NEVER: Backoff = Backoff {
    first_ms: u64::MAX,
    factor: 1,
    max_ms: u64::MAX,
};

/// Returns whether an error reports that the called worker will not reply.
pub(crate) fn is_no_reply(error: &Data) -> bool {
    error.property("code") == Some(&Data::text(codes::NO_REPLY))
}

/// Returns whether the settings of the node have kept a request from being sent.
pub(crate) fn is_refused_by_node(reply: &Data) -> bool {
    let is_false = |name: &str| reply.property(name) == Some(&Data::Boolean(false));
    reply.property("type") == Some(&Data::text("error")) && is_false("sent") && is_false("passing")
}

/// Returns the minimum retry delay that a service has requested, in milliseconds.
pub(crate) fn retry_after_ms(error: &Data) -> u64 {
    match error.property("retryAfter") {
        Some(Data::Number(delay_ms)) => *delay_ms as u64,
        _ => 0,
    }
}

/// Returns whether an error means that the request was rejected, as opposed to a lost or unreadable reply.
pub(crate) fn is_definite(error: &ErrorData) -> bool {
    let property = |name: &str| error.properties().get(&name.into());
    let is_final = property("passing") != Some(&Data::Boolean(true));
    let is_from_service =
        property("status").is_some() || property("code") == Some(&Data::text("E-service-error"));
    // A worker that fails with a value has rejected the request.
    is_final && is_from_service || property("value").is_some()
}
