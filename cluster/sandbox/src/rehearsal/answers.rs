//! Answers the requests of a rehearsal, none of which leaves the sandbox.

use std::sync::Arc;

use cluster::Body;
use cluster::dispatch::{Dispatch, RequestEvent};
use vm::Data;

use super::destination::{Destination, HTTP, INVENTED};
use super::director::Director;
use crate::ExternalServices;
use crate::event::data;
use crate::services::answer_comparison;

/// Returns an empty success.
pub(super) fn invented(service: &str) -> Data {
    let mark = (INVENTED, Data::Boolean(true));
    let empty = Data::object_from([mark.clone()]).unwrap_or_default();
    if service != HTTP {
        return empty;
    }
    Data::object_from([("status", Data::Number(200.0)), ("body", empty), mark]).unwrap_or_default()
}

/// Returns the parts of a request that give it its meaning. Headers hold keys and credentials.
fn contents(service: &str, request: &Data) -> Data {
    if service != HTTP {
        return request.to_plain_without_loss();
    }
    let part = |name| request.property(name).cloned().unwrap_or_default();
    let json = part("body").as_text().and_then(|text| {
        vm::data::parse_foreign_json(&text.to_string_lossy(), &vm::Limits::default(), false).ok()
    });
    Data::object_from([
        ("url", part("url")),
        ("body", json.unwrap_or_else(|| part("body"))),
    ])
    .unwrap_or_default()
}

pub(super) struct Answers(pub(super) Arc<Director>);

impl ExternalServices for Answers {
    fn request(&mut self, request: &Dispatch) -> Option<RequestEvent> {
        if let Some(answer) = answer_comparison(request) {
            return Some(answer);
        }
        let (service, message) = (request.service.name(), data(&request.body));
        let sender = request
            .from
            .as_ref()
            .map(ToString::to_string)
            .unwrap_or_default();
        let headers = message.property("headers").filter(|_| service == HTTP);
        let headers = Data::object_from([("headers", headers.cloned().unwrap_or_default())]);
        let recorded = self.0.note_request(
            &sender,
            &Destination::of(service, &message),
            &contents(service, &message),
            &headers.unwrap_or_default(),
        );
        let answer = || recorded.unwrap_or_else(|| Body::from_data(invented(service)));
        Some(RequestEvent::Answer(request.call.map(|_| answer())))
    }
}
