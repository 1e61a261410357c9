//! The interface through which the user of a sandbox simulates services, including the built-in ones.
//!
//! The shard handles retries, backoff and ordering.

use cluster::dispatch::{Dispatch, RequestEvent};
use transport::MessageId;

/// Simulates the services that workers send requests to.
pub trait ExternalServices {
    /// Returns the service's immediate response. `None` leaves the request open for [`crate::Sandbox::report`].
    fn request(&mut self, request: &Dispatch) -> Option<RequestEvent>;

    /// Called when the shard queues a request for sending. [`ExternalServices::request`] follows unless the request is
    /// withdrawn first.
    fn dispatched(&mut self, _request: &Dispatch) {}

    /// Called when a request is no longer awaited.
    fn abandon(&mut self, _request: MessageId) {}
}

/// Accepts one-way messages to services and never replies to calls.
#[derive(Clone, Copy, Debug, Default)]
pub struct NoServices;

impl ExternalServices for NoServices {
    fn request(&mut self, request: &Dispatch) -> Option<RequestEvent> {
        request.call.is_none().then_some(RequestEvent::Answer(None))
    }
}
