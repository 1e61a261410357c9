//! Finds the subscribers of a subject by publishing a trace-only message, which NATS reports on but does not deliver.
//!
//! Servers without message tracing would deliver the message, so nothing is sent to them. Servers do not report the
//! size of a queue group.

use async_nats::{Client, HeaderMap};
use futures::StreamExt;
use serde::Deserialize;
use tokio::time::{Instant, timeout_at};
use transport::{BusError, Listeners, Subject};

use crate::limits::TRACE_DEADLINE;

/// The first server version that supports message tracing.
const TRACES_SINCE: (u64, u64) = (2, 11);

/// One server's trace report.
#[derive(Deserialize)]
struct Report {
    events: Vec<Event>,
}

#[derive(Deserialize)]
struct Event {
    #[serde(rename = "type")]
    kind: String,
    /// Set if the message is forwarded to another server, which sends its own report.
    hop: Option<String>,
    sub: Option<String>,
    queue: Option<String>,
}

/// Returns the subscribers of a subject, or `None` if the server cannot report them.
pub(crate) async fn of(client: &Client, subject: &Subject) -> Result<Option<Listeners>, BusError> {
    if !traces(&client.server_info().version) {
        return Ok(None);
    }
    let refused = |error: &dyn std::fmt::Display| BusError::Refused {
        reason: error.to_string(),
    };
    let inbox = client.new_inbox();
    let subscribed = client.subscribe(inbox.clone()).await;
    let mut reports = subscribed.map_err(|error| refused(&error))?;
    let mut headers = HeaderMap::new();
    headers.insert("Nats-Trace-Dest", inbox.as_str());
    headers.insert("Nats-Trace-Only", "true");
    let to = subject.as_str().to_owned();
    let published = client.publish_with_headers(to, headers, "".into()).await;
    published.map_err(|error| refused(&error))?;
    let until = Instant::now() + TRACE_DEADLINE;
    let mut listeners = Listeners::default();
    let (mut expected, mut received) = (1, 0);
    while received < expected {
        let Ok(Some(message)) = timeout_at(until, reports.next()).await else {
            // A later report may be missing because that server does not support tracing, so return the partial result.
            return Ok((received > 0).then_some(listeners));
        };
        let Ok(report) = serde_json::from_slice::<Report>(&message.payload) else {
            return Ok(None);
        };
        received += 1;
        for event in report.events.iter().filter(|event| event.kind == "eg") {
            match (&event.hop, &event.queue, &event.sub) {
                (Some(_), ..) => expected += 1,
                (None, Some(group), _) => listeners.groups.push(group.clone()),
                // Ignore subscriptions to all subjects (`>`): they come from monitoring tools, not from services.
                (None, None, Some(sub)) if sub == ">" => {}
                (None, None, _) => listeners.ungrouped += 1,
            }
        }
    }
    listeners.groups.sort_unstable();
    listeners.groups.dedup();
    Ok(Some(listeners))
}

/// Returns whether this server version supports message tracing.
fn traces(version: &str) -> bool {
    let mut numbers = version.split('.').map(|number| number.parse().unwrap_or(0));
    let version = (numbers.next().unwrap_or(0), numbers.next().unwrap_or(0));
    version >= TRACES_SINCE
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn servers_trace_messages_since_a_version() {
        assert!(traces("2.11.0") && traces("2.15.1-dev") && traces("3.0.0"));
        assert!(!traces("2.10.29") && !traces(""));
    }
}
