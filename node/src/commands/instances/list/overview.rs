//! `troupe problems` and `troupe activity`: the failures and the activity of a namespace or worker.

use api::{ActivityPage, ProblemPage};

use crate::arguments::{ActivityArguments, Output, ProblemsArguments};
use crate::client::{Client, with_query};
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
