//! `troupe problems` and `troupe activity`: the failures and the activity of a namespace or worker.

use std::collections::BTreeMap;

use api::{ActivityPage, CountPage, ProblemPage};

use crate::arguments::{ActivityArguments, Output, ProblemsArguments};
use crate::client::{Client, with_query};
use crate::commands::instances::unblock;
use crate::{output, timestamps};

/// The maximum length of an error message in the table, in characters.
const SHOWN: usize = 60;

pub(in crate::commands) fn problems(arguments: &ProblemsArguments) -> anyhow::Result<()> {
    let path = with_query("/problems", [("worker", arguments.name.clone())]);
    let client = Client::new(&arguments.client);
    let page: ProblemPage = client.get(&path)?;
    if arguments.client.output == Output::Json {
        return output::json(&page);
    }
    let rows = page.problems.iter().map(|group| {
        let location = group.file.as_ref().zip(group.line);
        vec![
            group.instances.to_string(),
            group.status.clone(),
            group.code.clone(),
            location.map_or_else(String::new, |(file, line)| format!("{file}:{line}")),
            timestamps::iso(group.last_ms),
            format!(
                "{}/{}",
                group.worker,
                group.examples.first().map_or("", String::as_str)
            ),
            group.id.clone(),
            output::fitting(group.message.lines().next().unwrap_or_default(), SHOWN),
        ]
    });
    if page.problems.is_empty() {
        eprintln!("no instance has failed or needs attention");
    } else {
        output::table(
            &[
                "instances",
                "status",
                "code",
                "at",
                "last",
                "example",
                "id",
                "message",
            ],
            rows,
        );
    }
    print_unsafe_workers(&page.unsafe_workers);
    print_undeclared_hosts(&page.undeclared_hosts);
    print_deadlocks(arguments, &page);
    print_dead_letters(arguments, &client);
    print_queues(arguments, &client);
    // This may explain failures whose errors hide their cause. Not every token may read it.
    let cluster = client.get::<api::ClusterView>("/cluster");
    for node in cluster.into_iter().flat_map(|it| it.nodes) {
        for problem in node
            .problems
            .iter()
            .filter(|it| it.kind == api::REFUSED_REQUEST)
        {
            output::line(&format!("warning: {}: {}", node.name, problem.message));
        }
    }
    if page.is_more {
        eprintln!("only the largest groups are shown; name a worker to see more");
    }
    if page.indexing {
        eprintln!("{}", super::INDEXING);
    }
    Ok(())
}

/// Prints one warning for each file and reason.
fn print_unsafe_workers(workers: &[api::UnsafeWorker]) {
    let mut groups: BTreeMap<(&str, &str), Vec<&str>> = BTreeMap::new();
    for it in workers {
        groups
            .entry((&it.file, &it.message))
            .or_default()
            .push(&it.worker);
    }
    for ((file, message), names) in groups {
        let names = names.join(", ");
        output::line(&format!(
            "warning: {file} ({names}) was compiled with unsafe rules: {message}"
        ));
    }
}

/// Prints one warning for each host. The list is sorted by host.
fn print_undeclared_hosts(hosts: &[api::UndeclaredHost]) {
    for same in hosts.chunk_by(|left, right| left.host == right.host) {
        let host = &same[0].host;
        let workers: Vec<&str> = same.iter().map(|it| it.worker.as_str()).collect();
        output::lines(&format!(
            "warning: a write of {} to {host} that gets no definite answer suspends its run; add one of these to `hosts` in \
             the manifest:\n  \"{host}\": {{ \"idempotent\": true }}   if it honours Idempotency-Key, or a repetition is \
             harmless\n  \"{host}\": {{ \"idempotent\": false }}  to keep deciding about each such write",
            workers.join(", ")
        ));
    }
}

fn print_deadlocks(arguments: &ProblemsArguments, page: &ProblemPage) {
    for group in page.problems.iter().filter(|it| it.status == "deadlocked") {
        if let Some(key) = group.examples.first() {
            let hint = unblock::hint(&arguments.client, &group.worker, key);
            output::line(&format!("hint: {}; {hint}", group.message));
        }
    }
}

/// A dead letter can outlast the problem of its instance, or have no instance, like a message that no start followed.
fn print_dead_letters(arguments: &ProblemsArguments, client: &Client) {
    let path = with_query("/dead-letters/counts", [("to", arguments.name.clone())]);
    let Ok(counts) = client.get::<api::DeadLetterCounts>(&path) else {
        return;
    };
    let bound = if counts.is_more { "at least " } else { "" };
    for group in &counts.groups {
        let letters = output::count(group.letters as usize, "dead letter");
        let word = output::shell_word(&group.worker);
        eprintln!(
            "warning: {} has {bound}{letters} with {}; see `troupe dead-letters list --to {word}`",
            group.worker, group.code
        );
    }
}

/// Mentions the work that has not begun. It is often normal, so it forms no group.
fn print_queues(arguments: &ProblemsArguments, client: &Client) {
    let counts = client.get::<CountPage>("/instances/counts");
    for worker in counts.into_iter().flat_map(|it| it.workers) {
        let name = worker.present_name.as_ref().unwrap_or(&worker.name);
        if arguments
            .name
            .as_ref()
            .is_some_and(|it| it != name && *it != worker.name)
        {
            continue;
        }
        let word = output::shell_word(name);
        if let Some(queued) = worker.wait_states.get("queued") {
            let runs = output::count(*queued as usize, "run");
            eprintln!(
                "note: {name} has {runs} queued for its `limit`; see `troupe list {word} --status queued`"
            );
        }
        if let Some(early) = worker.early_messages {
            let messages = output::count(early as usize, "message");
            eprintln!(
                "note: {name} has {messages} waiting for a start; see `troupe mailbox {word} --early`"
            );
        }
    }
}

pub(in crate::commands) fn activity(arguments: &ActivityArguments) -> anyhow::Result<()> {
    let from_ms = timestamps::parse_time_or_ago(&arguments.since)?;
    let path = with_query(
        "/activity",
        [
            ("worker", arguments.name.clone()),
            ("from_ms", Some(from_ms.to_string())),
        ],
    );
    let page: ActivityPage = Client::new(&arguments.client).get(&path)?;
    if arguments.client.output == Output::Json {
        return output::json(&page);
    }
    let rows = page.minutes.iter().map(|minute| {
        let counts = [minute.turns, minute.starts, minute.failures].map(|count| count.to_string());
        [timestamps::iso(minute.at_ms)]
            .into_iter()
            .chain(counts)
            .collect()
    });
    if page.minutes.is_empty() {
        eprintln!("no turns since {}", timestamps::iso(from_ms));
    } else {
        output::table(&["minute", "turns", "starts", "failures"], rows);
    }
    Ok(())
}
