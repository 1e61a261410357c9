//! Finds the suspended runs and the dead letters of workers, which no deploy, rollback or migration continues.

use std::collections::BTreeSet;

use api::{DeadLetterCounts, DeployResponse, ProblemGroup, ProblemPage};

use crate::client::{Client, with_query};
use crate::output;

pub(in crate::commands) fn groups(
    client: &Client,
    worker: &str,
) -> anyhow::Result<Vec<ProblemGroup>> {
    let mut page: ProblemPage = client.get(&with_query(
        "/problems",
        [("worker", Some(worker.to_owned()))],
    ))?;
    page.problems.retain(|group| group.status == "suspended");
    Ok(page.problems)
}

/// Returns a group's line as `FILE:LINE`.
pub(in crate::commands) fn location(group: &ProblemGroup) -> Option<String> {
    Some(format!("{}:{}", group.file.as_ref()?, group.line?))
}

/// Prints the commands that resume the suspended runs of these workers, if the client may read them.
pub(in crate::commands) fn print_hints<'a>(
    client: &Client,
    workers: impl IntoIterator<Item = &'a String>,
) {
    for worker in workers.into_iter().collect::<BTreeSet<_>>() {
        for group in groups(client, worker).unwrap_or_default() {
            let runs = output::count(group.instances as usize, "suspended run");
            let selection = location(&group).map_or_else(
                || "--suspended".to_owned(),
                |at| format!("--at {}", output::shell_word(&at)),
            );
            eprintln!(
                "note: {worker} has {runs} ({}); continue with `troupe resume {quoted_worker} {selection}`",
                group.code,
                quoted_worker = output::shell_word(worker)
            );
        }
    }
}

/// Prints the commands that continue the work that the replaced code of a deploy or rollback has left.
pub(super) fn print_leftovers(client: &Client, response: &DeployResponse) {
    let mut with_instances = BTreeSet::from_iter(response.older.iter().map(|it| &it.name));
    with_instances.extend(response.migrated.iter().map(|it| &it.name));
    with_instances.extend(response.moving.iter().map(|it| &it.name));
    // A dead letter can outlast its instance.
    let mut changed = with_instances.clone();
    changed.extend(response.replaced.iter().map(|it| &it.name));
    print_leftovers_of(client, &with_instances, &changed);
}

/// Prints the hints for the suspended runs of the workers `with_instances`, and for the dead letters of the `changed` ones.
pub(super) fn print_leftovers_of(
    client: &Client,
    with_instances: &BTreeSet<&String>,
    changed: &BTreeSet<&String>,
) {
    if changed.is_empty() {
        return;
    }
    // Both requests wait for every shard, so they overlap.
    let counts = std::thread::scope(|scope| {
        let counting = scope.spawn(|| client.get::<DeadLetterCounts>("/dead-letters/counts").ok());
        print_hints(client, with_instances.iter().copied());
        counting.join().ok().flatten()
    });
    let Some(counts) = counts else { return };
    let bound = if counts.is_more { "at least " } else { "" };
    for group in counts
        .groups
        .iter()
        .filter(|it| changed.contains(&it.worker))
    {
        eprintln!(
            "note: {worker} has {bound}{letters} ({code}); resend with `troupe dead-letters retry --to {quoted_worker} \
             --code {code}`",
            worker = group.worker,
            letters = output::count(group.letters as usize, "dead letter"),
            code = group.code,
            quoted_worker = output::shell_word(&group.worker)
        );
    }
}
