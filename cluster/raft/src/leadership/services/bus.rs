//! The built-in `Bus` service, which publishes `{ subject, message?, headers?, tag? }`.
//!
//! A worker's messages are published in send order and wait while the bus is disconnected. Reserved subjects are
//! rejected. The bus does not guarantee delivery.

use bytes::Bytes;
use cluster::dispatch::Dispatch;
use transport::{BusError, Subject};
use vm::Data;

use super::request::Fields;
use super::{Performed, ServiceFault};
use crate::leadership::DriverParts;

const FIELDS: [&str; 3] = ["subject", "message", "headers"];

/// The header by which JetStream recognises a message that is published again, as after a failover.
const DEDUPLICATION_ID: &str = "Nats-Msg-Id";

/// The first tokens of reserved subjects, in addition to those that start with `$`.
const RESERVED: [&str; 2] = ["troupe", "_INBOX"];

pub(super) async fn perform(
    parts: &DriverParts,
    request: &Dispatch,
    body: &Data,
) -> Result<Performed, ServiceFault> {
    let fields = Fields::read("Bus", body, &FIELDS)?;
    let subject = subject(&fields.required("subject")?)?;
    let namespace = request.service.namespace();
    if !parts.bus_permissions.may_publish(namespace, &subject) {
        return Err(ServiceFault {
            code: "E-bus-not-allowed",
            message: format!(
                "workers of the namespace `{namespace}` may not publish on `{subject}`; an administrator can \
                 allow it with `bus` in [namespace.{namespace}] of access.toml"
            ),
            is_retryable: false,
        });
    }
    let mut headers =
        crate::leadership::program_spans::headers_of(parts, &request.stamp, &request.body)
            .map_err(|error| ServiceFault::request(error.to_string()))?;
    let (named, secrets) = fields.headers()?;
    if !secrets.is_empty() {
        return Err(ServiceFault::request(
            "only Http supports secrets in headers",
        ));
    }
    let mut deduplication_id = request.stamp.id.to_string();
    for (name, value) in named {
        // The server recognises only one spelling of the name.
        if name.eq_ignore_ascii_case(DEDUPLICATION_ID) {
            deduplication_id = value;
            continue;
        }
        let lowercase = name.to_ascii_lowercase();
        let is_own = |prefix: &str| lowercase.starts_with(prefix);
        if headers.get(&name).is_some() || is_own("troupe-") || is_own("nats-") {
            return Err(ServiceFault::request(format!(
                "the header `{name}` is set by Bus; remove it"
            )));
        }
        let set = headers.set(name, value);
        set.map_err(|error| ServiceFault::request(error.to_string()))?;
    }
    let set = headers.set(DEDUPLICATION_ID, deduplication_id);
    set.map_err(|error| ServiceFault::request(error.to_string()))?;
    let payload = fields
        .get("message")
        .map_or(Bytes::new(), |message| Bytes::from(message.to_json()));
    let bus = &parts.router.endpoint.buses.traffic;
    match bus.publish(subject, headers, payload).await {
        Ok(()) => Ok(Performed::Done),
        Err(error @ (BusError::TooLarge { .. } | BusError::Refused { .. })) => Err(ServiceFault {
            code: error.code(),
            message: error.to_string(),
            is_retryable: false,
        }),
        Err(error) => Ok(Performed::Unavailable(error.to_string())),
    }
}

fn subject(text: &str) -> Result<Subject, ServiceFault> {
    let first = text.split('.').next().unwrap_or("");
    if RESERVED.contains(&first) || first.starts_with('$') {
        return Err(ServiceFault::request(format!(
            "the subject `{text}` is reserved, like all that start with `troupe`, `_INBOX` or `$`; send to a \
             worker or service by name instead"
        )));
    }
    Subject::new(text).map_err(|error| ServiceFault::request(format!("`subject`: {error}")))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn subjects_of_the_cluster_and_of_the_server_are_refused() {
        for refused in [
            "troupe.c.node.1.raft.vote",
            "troupe",
            "_INBOX.a",
            "$SYS.x",
            "$JS.API",
            "a b",
            "",
            "a.*",
        ] {
            let error = subject(refused).unwrap_err();
            assert_eq!(error.code, crate::ports::http::BAD_REQUEST, "{refused}");
        }
        assert_eq!(
            subject("prices.apples").unwrap().to_string(),
            "prices.apples"
        );
        assert!(subject("troupes.x").is_ok());
    }
}
