//! `troupe limit`: lists and changes the rate and the concurrency of services and HTTP hosts.

use api::{ServiceLimitPage, ServiceLimitView, ServiceLimits};

use crate::arguments::{LimitArguments, LimitCommand, LimitTargetArguments, Output};
use crate::client::{Client, segment};
use crate::output;

const PATH: &str = "/limits";

/// Runs the subcommand and prints the resulting limits.
pub(in crate::commands) fn run(command: &LimitCommand) -> anyhow::Result<()> {
    let (page, client): (ServiceLimitPage, _) = match command {
        LimitCommand::List(client) => (Client::new(client).get(PATH)?, client),
        LimitCommand::Set(arguments) => (set(arguments)?, &arguments.target.client),
        LimitCommand::Clear(target) => (
            Client::new(&target.client).delete(&path(target))?,
            &target.client,
        ),
    };
    if client.output == Output::Json {
        return output::json(&page);
    }
    let headings = [
        "service",
        "host",
        "concurrency",
        "rate",
        "active",
        "waiting",
    ];
    output::table(&headings, page.limits.iter().map(row));
    Ok(())
}

fn row(view: &ServiceLimitView) -> Vec<String> {
    let (limits, none) = (view.limits, || "none".to_owned());
    let rate = limits.rate.zip(limits.per_ms);
    vec![
        view.service.clone(),
        view.host.clone().unwrap_or_else(|| "-".to_owned()),
        limits.concurrency.map_or_else(none, |it| it.to_string()),
        rate.map_or_else(none, |(requests, per_ms)| {
            format!("{requests}/{}", period(per_ms))
        }),
        view.active.to_string(),
        view.waiting.to_string(),
    ]
}

/// Formats a period as `--rate` accepts it.
fn period(ms: u64) -> String {
    let units = [
        (86_400_000, "d"),
        (3_600_000, "h"),
        (60_000, "m"),
        (1_000, "s"),
    ];
    let unit = units.into_iter().find(|(size, _)| ms.is_multiple_of(*size));
    match unit.unwrap_or((1, "ms")) {
        (size, name) if size == ms => name.to_owned(),
        (size, name) => format!("{}{name}", ms / size),
    }
}

fn path(target: &LimitTargetArguments) -> String {
    match &target.host {
        Some(host) => format!("{PATH}/hosts/{}", segment(host)),
        None => format!(
            "{PATH}/services/{}",
            segment(target.service.as_deref().unwrap_or_default())
        ),
    }
}

fn set(arguments: &LimitArguments) -> anyhow::Result<ServiceLimitPage> {
    let target = &arguments.target;
    let client = Client::new(&target.client);
    let host = (target.host.as_ref()).map(|host| host.trim_end_matches('.').to_ascii_lowercase());
    let is_target = |view: &ServiceLimitView| {
        view.host == host
            && target
                .service
                .as_ref()
                .is_none_or(|name| *name == view.service)
    };
    let current = client
        .get::<ServiceLimitPage>(PATH)?
        .limits
        .into_iter()
        .find(is_target);
    let mut limits: ServiceLimits = current.map(|view| view.limits).unwrap_or_default();
    if let Some(concurrency) = arguments.concurrency {
        limits.concurrency = concurrency.0;
    }
    if let Some(rate) = arguments.rate {
        (limits.rate, limits.per_ms) = (rate.requests, rate.per_ms);
    }
    client.post(&path(target), &limits, None)
}
