//! `troupe call`: sends a message and prints only the worker's reply or result, as JSON. Exits with 1 if there is none.

use std::time::{Duration, Instant};

use anyhow::bail;

use crate::arguments::{CallArguments, Wait};
use crate::client::{Client, instance, messages_path};
use crate::output;

pub(in crate::commands) fn run(arguments: &CallArguments) -> anyhow::Result<()> {
    let message = crate::commands::json::message(&arguments.message, &arguments.args)?;
    let client = Client::new(&arguments.client);
    let key = arguments.idempotency_key.as_deref();
    let accepted = client.submit(&messages_path(&arguments.target), &message, key, true)?;
    let to = accepted
        .instance
        .as_deref()
        .unwrap_or(instance(&arguments.target).0);
    print_reply(&client, to, &accepted.message, arguments.timeout)
}

/// Waits for the reply of `to` to a message, and prints it. Fails if the run ends without one.
pub(super) fn print_reply(
    client: &Client,
    to: &str,
    id: &str,
    timeout_ms: Option<u64>,
) -> anyhow::Result<()> {
    let deadline = timeout_ms.and_then(|ms| Instant::now().checked_add(Duration::from_millis(ms)));
    let wait = || super::waiting::await_message(client, id, Wait::Reply, deadline);
    let view = match super::stalled::report_during(client, to, wait) {
        Err(_) if deadline.is_some_and(|deadline| deadline <= Instant::now()) => bail!(
            "timed out waiting for a reply from {}; the message was accepted, and `troupe trace {id}` shows its \
             progress\nhint: `troupe message {id} --reply` continues to wait",
            instance(to).0
        ),
        view => view?,
    };
    match view.outcome.filter(|_| view.reply.is_none()) {
        None => output::json(&view.reply),
        Some(outcome) => match &outcome.error {
            Some(error) => bail!("{to}: {}", super::get::failure(error)),
            None => bail!("{to} did not reply: {}", outcome.status),
        },
    }
}
