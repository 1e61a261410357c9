//! `troupe dead-letters`: lists, shows, retries and discards dead letters. Each is identified by shard and number, such
//! as `3/17`.

use api::{DeadLetterFilter, DeadLetterPage, DeadLetterView, DeadLettersResult};
use serde_json::Value;

use crate::arguments::{
    ClientArguments, DeadLetterArguments, DeadLetterFilterArguments, DeadLettersArguments,
    DeadLettersCommand, Output,
};
use crate::client::{Client, segment};
use crate::commands::confirmation;
use crate::output;
use crate::timestamps;

/// The maximum length of a message in the list, in characters.
const SHOWN: usize = 60;

pub(in crate::commands) fn run(command: &DeadLettersCommand) -> anyhow::Result<()> {
    match command {
        DeadLettersCommand::List {
            from,
            limit,
            which,
            client,
        } => {
            let page = page(client, which, *from, *limit)?;
            match client.output {
                Output::Json => output::json(&page),
                Output::Table => {
                    list(&page);
                    Ok(())
                }
            }
        }
        DeadLettersCommand::Show(arguments) => show(arguments),
        DeadLettersCommand::Retry(arguments) => {
            confirm_retry(arguments)?;
            retry_or_discard(arguments, "retry", "resent")
        }
        DeadLettersCommand::Discard(arguments) => {
            confirm_discard(arguments)?;
            retry_or_discard(arguments, "discard", "discarded")
        }
    }
}

fn page(
    client: &ClientArguments,
    which: &DeadLetterFilterArguments,
    from: u64,
    limit: usize,
) -> anyhow::Result<DeadLetterPage> {
    let filter = filter(which)?;
    let mut path = format!("/dead-letters?from={from}");
    let mut add = |name: &str, value: Option<String>| {
        if let Some(value) = value {
            path.push_str(&format!("&{name}={}", segment(&value)));
        }
    };
    add("to", filter.to);
    add("code", filter.code);
    add("since_ms", filter.since_ms.map(|ms| ms.to_string()));
    add("before_ms", filter.before_ms.map(|ms| ms.to_string()));
    let client = Client::new(client);
    let mut all: DeadLetterPage = client.get(&format!("{path}&limit={limit}"))?;
    while let Some(after) = all.next.as_ref().filter(|_| all.dead_letters.len() < limit) {
        let left = limit - all.dead_letters.len();
        let page: DeadLetterPage =
            client.get(&format!("{path}&limit={left}&after={}", segment(after)))?;
        all.dead_letters.extend(page.dead_letters);
        all.next = page.next;
    }
    Ok(all)
}

fn filter(which: &DeadLetterFilterArguments) -> anyhow::Result<DeadLetterFilter> {
    let time = |text: &Option<String>| {
        text.as_deref()
            .map(timestamps::parse_time_or_ago)
            .transpose()
    };
    Ok(DeadLetterFilter {
        to: which.to.clone(),
        code: which.code.clone(),
        since_ms: time(&which.since)?,
        before_ms: time(&which.before)?,
    })
}

fn selected(arguments: &DeadLettersArguments) -> anyhow::Result<Vec<DeadLetterView>> {
    let Some(letter) = &arguments.letter else {
        let filter = filter(&arguments.which)?;
        filter.require_conditions().map_err(anyhow::Error::msg)?;
        return Ok(page(&arguments.client, &arguments.which, 0, usize::MAX)?.dead_letters);
    };
    let client = Client::new(&arguments.client);
    Ok(vec![client.get(&format!("/dead-letters/{letter}"))?])
}

fn confirm_retry(arguments: &DeadLettersArguments) -> anyhow::Result<()> {
    if arguments.yes {
        return Ok(());
    }
    let mut doubtful = selected(arguments)?;
    doubtful.retain(|letter| letter.may_repeat);
    let Some(first) = doubtful.first() else {
        return Ok(());
    };
    let consequence = format!(
        "this resends {}, such as {} to {}, that the service may have performed and may not recognize",
        output::count(doubtful.len(), "request"),
        first.name(),
        first.to
    );
    confirmation::ask(
        &consequence,
        "check at the service, and discard the letters of those that it has performed",
    )
}

fn confirm_discard(arguments: &DeadLettersArguments) -> anyhow::Result<()> {
    if arguments.yes || arguments.letter.is_some() {
        return Ok(());
    }
    match selected(arguments)?.len() {
        0 => Ok(()),
        count => confirmation::ask(
            &format!("this deletes {}", output::count(count, "dead letter")),
            "`troupe dead-letters list` with the same filter shows them",
        ),
    }
}

/// Retries or discards one dead letter, or all that match the filter.
fn retry_or_discard(
    arguments: &DeadLettersArguments,
    verb: &str,
    done: &str,
) -> anyhow::Result<()> {
    let client = Client::new(&arguments.client);
    let Some(letter) = &arguments.letter else {
        let filter = filter(&arguments.which)?;
        filter.require_conditions().map_err(anyhow::Error::msg)?;
        let path = format!("/dead-letters/{verb}");
        let settled: DeadLettersResult = client.post(&path, &filter, None)?;
        if arguments.client.output == Output::Json {
            return output::json(&settled);
        }
        let letters = match settled.letters {
            1 => "letter",
            _ => "letters",
        };
        output::line(&format!("{} dead {letters} {done}", settled.letters));
        return Ok(());
    };
    let response: Value = match verb {
        "retry" => client.post(&format!("/dead-letters/{letter}/retry"), &(), None)?,
        _ => client.delete(&format!("/dead-letters/{letter}"))?,
    };
    if arguments.client.output == Output::Json {
        return output::json(&response);
    }
    output::line(&format!("dead letter {letter} {done}"));
    Ok(())
}

fn list(page: &DeadLetterPage) {
    let letters = &page.dead_letters;
    if letters.is_empty() {
        return output::line("no dead letters");
    }
    let rows = letters.iter().map(|letter| {
        vec![
            letter.name(),
            timestamps::iso(letter.at_ms),
            letter.to.clone(),
            letter.cause.code.clone(),
            output::shortened(letter.message.as_str(), SHOWN),
        ]
    });
    output::table(&["letter", "time", "to", "cause", "message"], rows);
    if page.next.is_some() {
        eprintln!("more results are available; raise --limit, or filter with --to and --code");
    }
}

fn show(arguments: &DeadLetterArguments) -> anyhow::Result<()> {
    let number = arguments.letter.split('/').nth(1).unwrap_or_default();
    let client = Client::new(&arguments.client);
    let path = format!("/dead-letters?from={number}&limit=1000");
    let mut page: DeadLetterPage = client.get(&path)?;
    // The listing is ordered by shard, so the wanted dead letter may follow many pages from lower-numbered shards.
    while let Some(after) = &page.next
        && page
            .dead_letters
            .iter()
            .all(|letter| letter.name() != arguments.letter)
    {
        page = client.get(&format!("{path}&after={}", segment(after)))?;
    }
    let mut letters = page.dead_letters.iter();
    let Some(letter) = letters.find(|letter| letter.name() == arguments.letter) else {
        anyhow::bail!(
            "dead letter `{}` not found; see `troupe dead-letters list`",
            arguments.letter
        );
    };
    if arguments.client.output == Output::Json {
        return output::json(letter);
    }
    output::line(&format!("letter   {}", arguments.letter));
    output::line(&format!("time     {}", timestamps::iso(letter.at_ms)));
    let from = letter.from.as_deref().unwrap_or("-");
    output::line(&format!("from     {from}"));
    output::line(&format!("to       {}", letter.to));
    output::line(&format!("id       {}", letter.id));
    let cause = &letter.cause;
    output::line(&format!("cause    [{}] {}", cause.code, cause.message));
    for frame in &cause.stack {
        let location = format!("{}:{}:{}", frame.file, frame.line, frame.column);
        output::line(&format!("         at {} ({location})", frame.function));
    }
    output::line(&format!("message  {}", letter.message));
    Ok(())
}
