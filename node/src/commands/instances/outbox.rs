//! `troupe outbox`: prints an instance's outbox, its output stream for clients. `--follow` reconnects automatically.

use std::time::Duration;

use api::{OutboxMessage, OutboxPage};

use crate::arguments::{OutboxArguments, Output};
use crate::client::{Client, instance_path, is_transient, segment};
use crate::{output, timestamps};

const RESUME_AFTER: Duration = Duration::from_millis(500);

pub(in crate::commands) fn run(arguments: &OutboxArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.page.instance.client);
    let path = format!(
        "{}/outbox",
        instance_path(&arguments.page.instance.instance)
    );
    let form = arguments.page.instance.client.output;
    let mut last: Option<String> = None;
    let (mut printed, mut has_more) = (0, false);
    while printed < arguments.page.limit || arguments.follow {
        let after = last
            .as_ref()
            .map(|id| format!("&after={}", segment(id)))
            .unwrap_or_default();
        let page: OutboxPage = client.get(&format!("{path}?limit=100{after}"))?;
        if last.is_none()
            && let Some(oldest) = page.messages.first().filter(|it| !it.id.ends_with("-1"))
        {
            eprintln!("note: the output before {} is not retained", oldest.id);
        }
        let remaining = if arguments.follow {
            usize::MAX
        } else {
            arguments.page.limit - printed
        };
        has_more = page.next.is_some() || page.messages.len() > remaining;
        for message in page.messages.iter().take(remaining) {
            print(message, form)?;
            last = Some(message.id.clone());
            printed += 1;
        }
        if page.next.is_none() {
            break;
        }
    }
    if has_more {
        eprintln!("more results are available; raise --limit");
    }
    if printed == 0 && form == Output::Table {
        eprintln!(
            "the outbox of {} is empty",
            arguments.page.instance.instance
        );
    }
    if arguments.follow {
        follow(&client, &path, last, form)
    } else {
        Ok(())
    }
}

fn follow(
    client: &Client,
    path: &str,
    mut last: Option<String>,
    form: Output,
) -> anyhow::Result<()> {
    loop {
        let after = last.clone();
        let followed = client.follow(path, after.as_deref(), |event| {
            print(&serde_json::from_str(&event.data)?, form)?;
            last = Some(event.id);
            Ok(true)
        });
        if let Err(error) = followed {
            if !is_transient(&error) {
                return Err(error);
            }
            eprintln!("{error}; retrying");
        }
        std::thread::sleep(RESUME_AFTER);
    }
}

fn print(message: &OutboxMessage, form: Output) -> anyhow::Result<()> {
    match form {
        Output::Json => output::exact_line(&serde_json::to_string(message)?),
        Output::Table => output::line(&format!(
            "{}  {}",
            timestamps::iso(message.at_ms),
            message.message
        )),
    }
    Ok(())
}
