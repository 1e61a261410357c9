//! The interface through which the user of a sandbox simulates services, including the built-in ones.
//!
//! The shard handles retries, backoff and ordering.

use cluster::dispatch::{Dispatch, RequestEvent};
use cluster::message::Body;
use transport::MessageId;
use vm::Data;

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
        let accepted = request.call.is_none().then_some(RequestEvent::Answer(None));
        accepted.or_else(|| answer_comparison(request))
    }
}

/// Answers the request of `matchesSecret`. Outside a cluster a secret has no value, so only its placeholder matches.
pub(crate) fn answer_comparison(request: &Dispatch) -> Option<RequestEvent> {
    let body = (request.service.name() == "Http").then(|| crate::event::data(&request.body))?;
    let url = body.property("url")?.as_text()?.to_string_lossy();
    let (_, candidate) = url.strip_prefix("secret:")?.split_once("/EQUALS/")?;
    let matches = Data::text(candidate.is_empty().to_string().as_str());
    let reply = Data::object_from([("status", Data::Number(200.0)), ("body", matches)]).ok()?;
    Some(RequestEvent::Answer(Some(Body::from_data(reply))))
}
