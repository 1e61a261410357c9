//! Finds the suspended runs of workers, which a deploy or migration does not resume.

use std::collections::BTreeSet;

use api::{ProblemGroup, ProblemPage};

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
