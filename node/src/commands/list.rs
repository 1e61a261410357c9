//! `troupe list`: lists instances, instance counts or deployed workers.

use api::{CountPage, DeployedWorkerPage, InstancePage};
use cluster::record::DisplayStatus;

use crate::arguments::{ListArguments, Output};
use crate::client::{Client, segment};
use crate::output;

pub(super) fn run(arguments: &ListArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.client);
    if arguments.deployed {
        return deployed(&client, arguments.client.output);
    }
    if arguments.count {
        return count(&client, arguments);
    }
    let base = match &arguments.name {
        Some(name) => format!("/workers/{}/instances", segment(name)),
        None => "/instances".to_owned(),
    };
    let mut all = InstancePage {
        instances: Vec::new(),
        next: None,
    };
    loop {
        let left = arguments.limit - all.instances.len();
        let mut path = format!("{base}?limit={left}");
        if let Some(status) = &arguments.status {
            path.push_str(&format!("&status={}", segment(status)));
        }
        if !arguments.labels.is_empty() {
            let labels = arguments.labels.iter();
            let labels: Vec<String> = labels
                .map(|(name, value)| format!("{}={}", segment(name), segment(value)))
                .collect();
            path.push_str(&format!("&where={}", segment(&labels.join("&"))));
        }
        if let Some(cursor) = &all.next {
            path.push_str(&format!("&cursor={}", segment(cursor)));
        }
        let page: InstancePage = client.get(&path)?;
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
    let rows = all.instances.iter().map(|instance| {
        vec![
            output::fitting(&format!("{}/{}", instance.name, instance.key), 60),
            instance.status.clone(),
            instance.step.to_string(),
            instance.shard.to_string(),
        ]
    });
    output::table(&["instance", "status", "step", "shard"], rows);
    if all.next.is_some() {
        eprintln!("more results are available; raise --limit");
    }
    Ok(())
}

fn is_filtered(arguments: &ListArguments) -> bool {
    arguments.status.is_some() || !arguments.labels.is_empty()
}

fn empty_message(arguments: &ListArguments) -> String {
    if !is_filtered(arguments) {
        return "no instances found; `troupe list --deployed` lists the workers".to_owned();
    }
    let of = arguments.name.as_ref();
    let of = of.map_or_else(String::new, |name| format!(" of {name}"));
    let status = arguments.status.iter().map(|status| format!("is {status}"));
    let labels = arguments.labels.iter();
    let labels = labels.map(|(name, value)| format!("has {name}={value}"));
    let all: Vec<String> = status.chain(labels).collect();
    format!("no instance{of} {}", all.join(" and "))
}

/// Prints the number of instances of each worker by status.
fn count(client: &Client, arguments: &ListArguments) -> anyhow::Result<()> {
    let mut page: CountPage = client.get("/instances/counts")?;
    if let Some(name) = &arguments.name {
        page.workers.retain(|worker| worker.name == *name);
    }
    if arguments.client.output == Output::Json {
        return output::json(&page);
    }
    let statuses = DisplayStatus::ALL.map(DisplayStatus::as_str);
    let rows = page.workers.iter().map(|worker| {
        let count = |status: &str| worker.statuses.get(status).map_or(0, |count| *count);
        let mut row = vec![worker.name.clone(), worker.instances.to_string()];
        row.extend(statuses.map(|status| count(status).to_string()));
        row
    });
    let heading: Vec<&str> = ["worker", "instances"]
        .into_iter()
        .chain(statuses)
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
            served.worker.name.clone(),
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
