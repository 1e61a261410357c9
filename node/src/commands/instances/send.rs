//! `troupe send`: sends a message to a worker or instance, and waits for the event that `--wait` specifies.

use anyhow::bail;
use api::{Accepted, MessageView};

use crate::arguments::{Output, SendArguments, Wait};
use crate::client::{Client, instance, messages_path, segment, with_query};
use crate::{output, timestamps};

pub(in crate::commands) fn run(arguments: &SendArguments) -> anyhow::Result<()> {
    let message = crate::commands::json::message(&arguments.message, &arguments.args)?;
    let (name, wait) = (instance(&arguments.target).0, arguments.delivery.wait);
    let waits_at_once = wait != Wait::Reply && arguments.delay.is_none();
    let path = with_query(
        &messages_path(&arguments.target),
        [
            ("wait", waits_at_once.then(|| wait.as_str().to_owned())),
            ("start", arguments.existing.then(|| "never".to_owned())),
            ("delay_ms", arguments.delay.map(|ms| ms.to_string())),
        ],
    );
    let key = arguments.delivery.idempotency_key.as_deref();
    let client = Client::new(&arguments.client);
    super::waiting::warn(&client, name, &arguments.delivery);
    let expects_reply = wait == Wait::Reply || arguments.expect_reply;
    let mut accepted = client.submit(&path, &message, key, expects_reply)?;
    if wait == Wait::Reply {
        let to = accepted.instance.as_deref().unwrap_or(name);
        return super::call::print_reply(&client, to, &accepted.message, None);
    }
    super::waiting::await_outcome(&client, &mut accepted, &arguments.delivery)?;
    print(&accepted, arguments.client.output)?;
    check_outcome(&client, &accepted, Some(&accepted.message))
}

fn table(accepted: &Accepted) {
    if accepted.duplicate {
        let detail = "of an earlier request with this idempotency key; it was not applied again";
        output::line(&format!("repeat    {detail}"));
    }
    output::line(&format!("message   {}", accepted.message));
    output::line(&format!("trace     {}", accepted.trace));
    if let Some(instance) = &accepted.instance {
        output::line(&format!("instance  {instance}"));
    }
    if let Some(due_ms) = accepted.due_ms {
        output::line(&format!("due       {}", timestamps::iso(due_ms)));
    }
    let outcome = accepted.outcome.as_ref();
    match outcome.map(|outcome| outcome.status.as_str()) {
        Some("kept") => {
            output::line(
                "status    kept: the message stays in the mailbox until a wait matches it",
            );
        }
        Some(status) => output::line(&format!("status    {status}")),
        None if accepted.duplicate => output::line("status    not processed yet"),
        None => {}
    }
    if let Some(result) = outcome.and_then(|outcome| outcome.result.as_ref()) {
        output::line(&format!("result    {result}"));
    }
    if let Some(letter) = outcome.and_then(|outcome| outcome.dead_letter.as_ref()) {
        output::line(&format!(
            "letter    {letter}: see `troupe dead-letters show {letter}` for the message and cause"
        ));
    }
}

/// Prints the response to a message or start request.
pub(in crate::commands) fn print(accepted: &Accepted, form: Output) -> anyhow::Result<()> {
    match form {
        Output::Json => output::json(accepted)?,
        Output::Table => table(accepted),
    }
    Ok(())
}

/// Returns the run's failure as an error, with a hint if the sent message became a dead letter.
pub(super) fn check_outcome(
    client: &Client,
    accepted: &Accepted,
    message: Option<&str>,
) -> anyhow::Result<()> {
    let outcome = accepted.outcome.as_ref();
    let Some(error) = outcome.and_then(|outcome| outcome.error.as_ref()) else {
        return Ok(());
    };
    let failure = super::get::failure(error);
    // If the run ended through `fail` or cancellation, its turn was not rolled back, so there is no dead letter.
    let is_undone =
        ![vm::codes::FAILED_BY_SCRIPT.code, vm::CANCELLED].contains(&error.code.as_str());
    let is_named = outcome.is_some_and(|outcome| outcome.dead_letter.is_some());
    if is_undone && !is_named && message.is_some_and(|message| has_failed(client, message)) {
        bail!("{failure}\nhint: the message is now a dead letter; see `troupe dead-letters list`");
    }
    bail!(failure)
}

/// Returns whether the run failed while processing this message, rather than later on a reply or timer.
fn has_failed(client: &Client, message: &str) -> bool {
    let path = format!("/messages/{}", segment(message));
    let found = client.get::<MessageView>(&path).ok();
    let outcome = found.and_then(|found| found.outcome);
    outcome.is_some_and(|outcome| outcome.error.is_some())
}
