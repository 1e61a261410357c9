//! `troupe list`: lists instances, instance counts or deployed workers.

pub(in crate::commands) mod overview;

use api::{CountPage, DeployedWorkerPage, InstancePage, InstanceSummary};
use cluster::record::DisplayStatus;
use vm::waiting::WaitState;

use crate::arguments::{ListArguments, Output};
use crate::client::{Client, segment, with_query};
use crate::{output, timestamps};

const INDEXING: &str =
    "instances may be missing, because the cluster is still indexing them after an upgrade";

pub(in crate::commands) fn run(arguments: &ListArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.client);
    if arguments.deployed {
        return deployed(&client, arguments.client.output);
    }
    if arguments.count {
        return count(&client, arguments);
    }
    let base = path(arguments)?;
    let mut all = InstancePage::default();
    loop {
        let left = arguments.limit - all.instances.len();
        let path = with_query(
            &base,
            [("limit", Some(left.to_string())), ("cursor", all.next)],
        );
        let page: InstancePage = client.get(&path)?;
        all.indexing |= page.indexing;
        all.instances.extend(page.instances);
        all.instances.truncate(arguments.limit);
        all.next = page.next;
        if all.next.is_none() || all.instances.len() == arguments.limit {
            break;
        }
    }
    if arguments.client.output == Output::Json {
        return output::json(&all);
    }
    if all.instances.is_empty() {
        if let Some(name) = arguments.name.as_ref().filter(|_| is_filtered(arguments)) {
            // Report an unknown worker name as an error rather than as an empty result.
            let any = format!("/workers/{}/instances?limit=1", segment(name));
            client.get::<InstancePage>(&any)?;
        }
        eprintln!("{}", empty_message(arguments));
    }
    print_instances(&all.instances, arguments.order.is_some());
    if all.next.is_some() {
        eprintln!("more results are available; raise --limit");
    }
    if all.indexing {
        eprintln!("{INDEXING}");
    }
    Ok(())
}

/// Newer columns come last, because scripts may parse the others by position.
fn print_instances(instances: &[InstanceSummary], has_times: bool) {
    let has_waits = instances.iter().any(|it| it.waiting_for.is_some());
    let mut heading = vec!["instance", "status", "step", "shard"];
    heading.extend(has_times.then_some("started"));
    if has_waits {
        heading.extend(["state", "waits for"]);
    }
    let rows = instances.iter().map(|instance| {
        let name = instance.present_name.as_ref().unwrap_or(&instance.name);
        let mut row = vec![
            output::fitting(&format!("{name}/{}", instance.key), 60),
            instance.status.clone(),
            instance.step.to_string(),
            instance.shard.to_string(),
        ];
        row.extend(has_times.then(|| timestamps::iso(instance.started_ms)));
        if has_waits {
            let cells = [&instance.wait_state, &instance.waiting_for];
            row.extend(cells.map(|it| output::fitting(it.as_deref().unwrap_or("-"), 60)));
        }
        row
    });
    output::table(&heading, rows);
}

/// Returns the path of the list, with its filter and order.
fn path(arguments: &ListArguments) -> anyhow::Result<String> {
    let base = match &arguments.name {
        Some(name) => format!("/workers/{}/instances", segment(name)),
        None => "/instances".to_owned(),
    };
    let time = |text: &Option<String>| {
        let ms = text
            .as_deref()
            .map(timestamps::parse_time_or_ago)
            .transpose();
        ms.map(|ms| ms.map(|ms| ms.to_string()))
    };
    let labels = arguments.labels.iter();
    let labels = labels.map(|(name, value)| format!("{}={}", segment(name), segment(value)));
    let parameters = [
        ("status", arguments.status.clone()),
        (
            "where",
            labels.reduce(|all, label| format!("{all}&{label}")),
        ),
        ("labels", arguments.conditions.clone()),
        ("sort", arguments.sort.clone()),
        ("since_ms", time(&arguments.since)?),
        ("before_ms", time(&arguments.before)?),
        ("key_prefix", arguments.key_prefix.clone()),
        ("program", arguments.program.clone()),
        ("code", arguments.code.clone()),
        ("problem", arguments.problem.clone()),
        (
            "order",
            arguments.order.map(|order| order.as_str().to_owned()),
        ),
    ];
    Ok(with_query(&base, parameters))
}

/// Describes each filter, as in "no instance is failed".
fn conditions(arguments: &ListArguments) -> Vec<String> {
    let status = arguments.status.iter().map(|status| format!("is {status}"));
    let labels = arguments.labels.iter();
    let labels = labels.map(|(name, value)| {
// Such a value is valid, but was more likely meant as an expression.
if value.contains(['<', '>', '=', '*', '|', '~']) {
format!("has a label {name} with exactly the text `{value}` (`troupe query --where` evaluates expressions)")
} else { format!("has {name}={value}") }
});
    let others = [
        ("has labels that match", &arguments.conditions),
        ("has a label to sort by", &arguments.sort),
        ("started since", &arguments.since),
        ("started before", &arguments.before),
        ("has a key that starts with", &arguments.key_prefix),
        ("runs the program", &arguments.program),
        ("has the error", &arguments.code),
        ("has the problem", &arguments.problem),
    ];
    let others = others
        .into_iter()
        .filter_map(|(text, value)| Some(format!("{text} {}", value.as_ref()?)));
    status.chain(labels).chain(others).collect()
}

fn is_filtered(arguments: &ListArguments) -> bool {
    !conditions(arguments).is_empty()
}

fn empty_message(arguments: &ListArguments) -> String {
    if !is_filtered(arguments) {
        return "no instances found; `troupe list --deployed` lists the workers".to_owned();
    }
    let of = arguments.name.as_ref();
    let of = of.map_or_else(String::new, |name| format!(" of {name}"));
    format!("no instance{of} {}", conditions(arguments).join(" and "))
}

/// Prints the number of instances of each worker by status.
fn count(client: &Client, arguments: &ListArguments) -> anyhow::Result<()> {
    let mut page: CountPage = client.get("/instances/counts")?;
    if let Some(name) = &arguments.name {
        page.workers
            .retain(|worker| worker.name == *name || worker.present_name.as_ref() == Some(name));
    }
    if arguments.client.output == Output::Json {
        return output::json(&page);
    }
    // Newer statuses come last, because scripts may parse the columns by position.
    let mut statuses = DisplayStatus::ALL;
    statuses.sort();
    let statuses = statuses.map(DisplayStatus::as_str);
    let rows = page.workers.iter().map(|worker| {
        let count = |status: &str| worker.statuses.get(status).map_or(0, |count| *count);
        let name = worker.present_name.as_ref().unwrap_or(&worker.name);
        let mut row = vec![name.clone(), worker.instances.to_string()];
        row.extend(statuses.map(|status| count(status).to_string()));
        let states = WaitState::ALL.map(WaitState::as_str).into_iter();
        let states = states.filter_map(|it| Some(format!("{} {it}", worker.wait_states.get(it)?)));
        let early = worker
            .early_messages
            .map(|it| output::count(it as usize, "early message"));
        row.push(states.chain(early).collect::<Vec<_>>().join(", "));
        row
    });
    // The shards count a cancelled run as killed.
    let titles = statuses.map(|it| {
        if it == "killed" {
            "killed/cancelled"
        } else {
            it
        }
    });
    let heading: Vec<&str> = ["worker", "instances"]
        .into_iter()
        .chain(titles)
        .chain(["waits"])
        .collect();
    output::table(&heading, rows);
    Ok(())
}

fn deployed(client: &Client, form: Output) -> anyhow::Result<()> {
    let page: DeployedWorkerPage = client.get("/programs")?;
    if form == Output::Json {
        return output::json(&page);
    }
    if page.workers.is_empty() {
        eprintln!("no workers are deployed; deploy one with `troupe deploy FILE`");
    }
    let rows = page.workers.iter().map(|served| {
        vec![
            served.worker.shown_name().to_owned(),
            served.worker.kind().to_owned(),
            served.file.clone(),
            served.program[..12].to_owned(),
            served.worker.next_run.clone().unwrap_or_default(),
        ]
    });
    output::table(&["worker", "kind", "file", "program", "next run"], rows);
    Ok(())
}

#[cfg(test)]
mod tests {
    use clap::Parser;

    use super::*;

    #[derive(Parser)]
    struct List {
        #[command(flatten)]
        arguments: ListArguments,
    }

    fn message_for(arguments: &[&str]) -> String {
        let all = ["list"].iter().chain(arguments);
        empty_message(&List::try_parse_from(all).unwrap().arguments)
    }

    #[test]
    fn empty_list_message_names_the_filters() {
        assert_eq!(
            message_for(&["--status", "failed"]),
            "no instance is failed"
        );
        assert_eq!(
            message_for(&["Order", "--where", "status=paid", "--status", "waiting"]),
            "no instance of Order is waiting and has status=paid"
        );
        assert!(message_for(&[]).contains("--deployed"));
    }
}
