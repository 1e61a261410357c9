//! The built-in `Bus` service, which publishes `{ subject, message?, headers?, tag? }`.
//!
//! A worker's messages are published in send order and wait while the bus is disconnected. Reserved subjects are
//! rejected. The bus does not guarantee delivery.

use bytes::Bytes;
use cluster::dispatch::Dispatch;
use transport::{BusError, Headers, Subject};
use vm::Data;

use super::request::Fields;
use super::{Fault, Performed};
use crate::leadership::DriverParts;

const FIELDS: [&str; 3] = ["subject", "message", "headers"];

/// The first tokens of reserved subjects, in addition to those that start with `$`.
const PRIVATE: [&str; 2] = ["troupe", "_INBOX"];

/// Publishes one message.
pub(super) async fn perform(
    parts: &DriverParts,
    request: &Dispatch,
    body: &Data,
) -> Result<Performed, Fault> {
    let fields = Fields::read("Bus", body, &FIELDS)?;
    let subject = subject(&fields.required("subject")?)?;
    let namespace = request.service.namespace();
    if !parts.reach.publishes(namespace, &subject) {
        return Err(Fault {
            code: "E-bus-not-allowed",
            message: format!(
                "workers of the namespace `{namespace}` may not publish on `{subject}`; an administrator can \
                 allow it with `bus` in [namespace.{namespace}] of access.toml"
            ),
            passing: false,
        });
    }
    let mut headers = Headers::of_stamp(&request.stamp);
    let (named, secrets) = fields.headers()?;
    if !secrets.is_empty() {
        return Err(Fault::request("only Http supports secrets in headers"));
    }
    for (name, value) in named {
        let small = name.to_ascii_lowercase();
        let is_own = |prefix: &str| small.starts_with(prefix);
        if headers.get(&name).is_some() || is_own("troupe-") || is_own("nats-") {
            return Err(Fault::request(format!(
                "the header `{name}` is set by Bus; remove it"
            )));
        }
        let set = headers.set(name, value);
        set.map_err(|error| Fault::request(error.to_string()))?;
    }
    let payload = fields
        .get("message")
        .map_or(Bytes::new(), |message| Bytes::from(message.to_json()));
    let bus = &parts.router.endpoint.buses.traffic;
    match bus.publish(subject, headers, payload).await {
        Ok(()) => Ok(Performed::Done),
        Err(error @ (BusError::TooLarge { .. } | BusError::Refused { .. })) => Err(Fault {
            code: error.code(),
            message: error.to_string(),
            passing: false,
        }),
        Err(error) => Ok(Performed::Later(error.to_string())),
    }
}

fn subject(text: &str) -> Result<Subject, Fault> {
    let first = text.split('.').next().unwrap_or("");
    if PRIVATE.contains(&first) || first.starts_with('$') {
        return Err(Fault::request(format!(
            "the subject `{text}` is reserved, like all that start with `troupe`, `_INBOX` or `$`; send to a \
             worker or service by name instead"
        )));
    }
    Subject::new(text).map_err(|error| Fault::request(format!("`subject`: {error}")))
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
