//! `troupe runs` and `troupe mailbox`: list the runs of an instance, and the messages queued for it.

use api::{EarlyMessagePage, MailboxPage, RunPage};
use serde::de::DeserializeOwned;

use crate::arguments::{MailboxArguments, Output, PageArguments};
use crate::client::{Client, instance, instance_path, segment};
use crate::{output, timestamps};

pub(in crate::commands) fn runs(arguments: &PageArguments) -> anyhow::Result<()> {
    let path = format!("{}/runs?", instance_path(&arguments.instance.instance));
    let (runs, next) = read(arguments, &path, |page: RunPage| (page.runs, page.next))?;
    if arguments.instance.client.output == Output::Json {
        return output::json(&RunPage { runs, next });
    }
    let rows = runs.into_iter().map(|run| {
        vec![
            run.run,
            format!("{}-{}", run.first_step, run.last_step),
            timestamps::iso(run.started_ms),
            run.status,
            run.error
                .map(|error| output::shortened(&format!("[{}] {}", error.code, error.message), 60))
                .unwrap_or_default(),
        ]
    });
    output::table(&["run", "steps", "started", "status", "error"], rows);
    note_more(next.as_deref());
    Ok(())
}

pub(in crate::commands) fn mailbox(arguments: &MailboxArguments) -> anyhow::Result<()> {
    if arguments.early {
        early_messages(&arguments.page)
    } else {
        queued_messages(&arguments.page)
    }
}

fn early_messages(arguments: &PageArguments) -> anyhow::Result<()> {
    let (name, key) = instance(&arguments.instance.instance);
    let key = key
        .map(|key| format!("key={}&", segment(key)))
        .unwrap_or_default();
    let path = format!("/workers/{}/early-messages?{key}", segment(name));
    let (messages, next) = read(arguments, &path, |page: EarlyMessagePage| {
        (page.messages, page.next)
    })?;
    if arguments.instance.client.output == Output::Json {
        return output::json(&EarlyMessagePage { messages, next });
    }
    if messages.is_empty() {
        eprintln!("no message waits for a start");
        return Ok(());
    }
    let rows = messages.into_iter().map(|early| {
        vec![
            format!("{name}/{}", early.key),
            timestamps::iso(early.at_ms),
            output::shortened(early.message.as_str(), 60),
        ]
    });
    output::table(&["instance", "time", "message"], rows);
    note_more(next.as_deref());
    Ok(())
}

fn queued_messages(arguments: &PageArguments) -> anyhow::Result<()> {
    let path = format!("{}/mailbox?", instance_path(&arguments.instance.instance));
    let (messages, next) = read(arguments, &path, |page: MailboxPage| {
        (page.messages, page.next)
    })?;
    if arguments.instance.client.output == Output::Json {
        return output::json(&MailboxPage { messages, next });
    }
    if messages.is_empty() {
        eprintln!("the mailbox is empty");
        return Ok(());
    }
    let rows = messages.into_iter().map(|queued| {
        vec![
            timestamps::iso(queued.at_ms),
            queued.from.unwrap_or_default(),
            if queued.deferred {
                "deferred"
            } else {
                "queued"
            }
            .to_owned(),
            output::shortened(queued.message.as_str(), 60),
        ]
    });
    output::table(&["time", "from", "status", "message"], rows);
    note_more(next.as_deref());
    Ok(())
}

/// Reads pages of `path`, which ends with `?` or `&`, up to `--limit`. Returns the items and the cursor of the rest.
fn read<Page: DeserializeOwned, Item>(
    arguments: &PageArguments,
    path: &str,
    split: impl Fn(Page) -> (Vec<Item>, Option<String>),
) -> anyhow::Result<(Vec<Item>, Option<String>)> {
    let client = Client::new(&arguments.instance.client);
    let (mut all, mut cursor) = (Vec::new(), String::new());
    loop {
        let limit = arguments.limit.saturating_sub(all.len());
        let (items, next) = split(client.get(&format!("{path}limit={limit}{cursor}"))?);
        all.extend(items);
        match next {
            Some(next) if all.len() < arguments.limit => {
                cursor = format!("&cursor={}", segment(&next));
            }
            next => return Ok((all, next)),
        }
    }
}

fn note_more(next: Option<&str>) {
    if next.is_some() {
        eprintln!("more results are available; raise --limit");
    }
}
