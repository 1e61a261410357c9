//! `troupe call`: sends a message and prints only the worker's reply or result, as JSON. Exits with 1 if there is none.

use std::time::{Duration, Instant};

use anyhow::bail;
use api::{Accepted, MessageView};

use crate::arguments::CallArguments;
use crate::client::{Client, instance, segment};
use crate::output;

/// The timeout of one long-poll request. It exceeds the time that a node holds a request open.
const ONE_WAIT: Duration = Duration::from_secs(70);

pub(in crate::commands) fn run(arguments: &CallArguments) -> anyhow::Result<()> {
    let message = crate::commands::json::message(&arguments.message, &arguments.args)?;
    let (name, key) = instance(&arguments.target);
    let route = match key {
        Some(key) => format!(
            "/workers/{}/instances/{}/messages",
            segment(name),
            segment(key)
        ),
        None => format!("/workers/{}/messages", segment(name)),
    };
    let client = Client::new(&arguments.client);
    let accepted = client.ask(&route, &message, arguments.idempotency_key.as_deref())?;
    let Some(timeout_ms) = arguments.timeout else {
        return print_reply(name, &accepted, |path| client.get(path));
    };
    let end = Instant::now() + Duration::from_millis(timeout_ms);
    print_reply(name, &accepted, |path| {
        let left = end.saturating_duration_since(Instant::now());
        let response = Client::with_timeout(&arguments.client, left.min(ONE_WAIT)).get(path);
        match response {
            Err(_) if Instant::now() >= end => bail!(
                "timed out waiting for a reply from {name}; the message was accepted, and `troupe trace {}` shows \
                 its progress",
                accepted.message
            ),
            response => response,
        }
    })
}

/// Long-polls with `get` until the worker replies, and prints the reply. Fails if the run ends without one.
pub(super) fn print_reply(
    name: &str,
    accepted: &Accepted,
    get: impl Fn(&str) -> anyhow::Result<MessageView>,
) -> anyhow::Result<()> {
    let path = format!("/messages/{}?wait=reply", segment(&accepted.message));
    let outcome = loop {
        let response = get(&path)?;
        if let Some(reply) = response.reply {
            return output::json(&reply);
        }
        if let Some(outcome) = response.outcome {
            break outcome;
        }
        eprintln!("note: {} has no reply yet; still waiting", accepted.message);
    };
    let to = accepted.instance.as_deref().unwrap_or(name);
    match (outcome.status.as_str(), &outcome.error) {
        (_, Some(error)) => bail!("{to}: {}", super::get::failure(error)),
        (status, None) => bail!("{to} did not reply: {status}"),
    }
}
