//! The receivers of requests, by which a rehearsal finds recorded answers.

use cluster::record::RecordedRequest;
use serde::{Deserialize, Serialize};
use vm::Data;

/// The property by which an invented answer is recognised, and any object that a script parses from it.
pub(super) const INVENTED: &str = "#invented";

pub(super) const HTTP: &str = "Http";

/// A service with a method, or a route without its ids. Requests to one destination get answers of one form.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(super) struct Destination(String);

impl Destination {
    pub(super) fn new(service: &str, method: Option<String>) -> Destination {
        let method = method.unwrap_or_default();
        if service != HTTP {
            return Destination(
                format!("{service}.{method}")
                    .trim_end_matches('.')
                    .to_owned(),
            );
        }
        let is_id = |part: &str| part.len() >= 24 || part.contains(|it: char| it.is_ascii_digit());
        let parts = method.split('/').enumerate();
        let parts = parts.map(|(at, part)| if at > 0 && is_id(part) { "*" } else { part });
        Destination(Vec::from_iter(parts).join("/"))
    }

    pub(super) fn of(service: &str, request: &Data) -> Destination {
        let method = if service == HTTP {
            RecordedRequest::of_http(request).method()
        } else {
            vm::methods::call_in(request).map(|(method, _)| method)
        };
        Destination::new(service, method)
    }
}

impl std::fmt::Display for Destination {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.write_str(&self.0)
    }
}
