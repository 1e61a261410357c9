//! `troupe runs` and `troupe mailbox`: list the runs of an instance, and the messages queued for it.

use api::{MailboxPage, RunPage};
use serde::de::DeserializeOwned;

use crate::arguments::{Output, PageArguments};
use crate::client::{Client, instance_path, segment};
use crate::{output, timestamps};

pub(in crate::commands) fn runs(arguments: &PageArguments) -> anyhow::Result<()> {
    let (runs, next) = read(arguments, "runs", |page: RunPage| (page.runs, page.next))?;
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

pub(in crate::commands) fn mailbox(arguments: &PageArguments) -> anyhow::Result<()> {
    let (messages, next) = read(arguments, "mailbox", |page: MailboxPage| {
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

/// Reads pages of a route of the instance up to `--limit`. Returns the items and the cursor of the rest.
fn read<Page: DeserializeOwned, Item>(
    arguments: &PageArguments,
    route: &str,
    split: impl Fn(Page) -> (Vec<Item>, Option<String>),
) -> anyhow::Result<(Vec<Item>, Option<String>)> {
    let client = Client::new(&arguments.instance.client);
    let base = format!("{}/{route}", instance_path(&arguments.instance.instance));
    let (mut all, mut cursor) = (Vec::new(), String::new());
    loop {
        let limit = arguments.limit.saturating_sub(all.len());
        let (items, next) = split(client.get(&format!("{base}?limit={limit}{cursor}"))?);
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
