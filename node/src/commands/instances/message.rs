//! `troupe message`: shows the status of a message, waits for its reply, or cancels it if it is delayed.

use anyhow::ensure;
use api::MessageView;

use crate::arguments::{MessageArguments, Output};
use crate::client::{Client, segment};
use crate::{output, timestamps};

pub(in crate::commands) fn run(arguments: &MessageArguments) -> anyhow::Result<()> {
    let (client, id) = (Client::new(&arguments.client), &arguments.id);
    let path = format!("/messages/{}", segment(id));
    let view: MessageView = if arguments.cancel {
        client.delete(&path)?
    } else {
        client.get(&path)?
    };
    ensure!(
        view.status != "unknown",
        "message {id} is unknown or no longer retained"
    );
    let to = view.applied.as_ref().map(|applied| applied.to.as_str());
    if arguments.reply {
        return super::call::print_reply(&client, to.unwrap_or(id), id, arguments.timeout);
    }
    if arguments.client.output == Output::Json {
        return output::json(&view);
    }
    let outcome = view.outcome.as_ref();
    let rows = [
        ("message", Some(view.id.clone())),
        ("to", to.map(str::to_owned)),
        ("status", Some(view.status.clone())),
        ("due", view.due_ms.map(timestamps::iso)),
        (
            "error",
            outcome
                .and_then(|it| it.error.as_ref())
                .map(super::get::failure),
        ),
    ];
    for (name, value) in rows {
        if let Some(value) = value {
            output::line(&format!("{name:<10}{value}"));
        }
    }
    Ok(())
}
