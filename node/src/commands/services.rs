//! `troupe services`: lists the services that deployed scripts use, or the open requests to one of them.

pub(super) mod calls;
pub(super) mod limit;

use api::{ServicePage, ServiceRequestPage, ServiceView};

use crate::arguments::{Output, ServicesArguments};
use crate::client::{Client, segment, with_query};
use crate::{output, timestamps};

/// The maximum length of an error or message in a table, in characters.
const SHOWN: usize = 60;

pub(super) fn run(arguments: &ServicesArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.client);
    if let Some(name) = &arguments.name {
        return requests(&client, name, arguments);
    }
    let path = with_query(
        "/services",
        [("built_in", arguments.built_in.then(|| "true".to_owned()))],
    );
    let page: ServicePage = client.get(&path)?;
    match arguments.client.output {
        Output::Json => return output::json(&page),
        Output::Table if page.services.is_empty() => {
            eprintln!("no deployed script uses a bus service");
        }
        Output::Table => show(&page.services),
    }
    Ok(())
}

fn requests(client: &Client, name: &str, arguments: &ServicesArguments) -> anyhow::Result<()> {
    let base = format!("/services/{}/requests", segment(name));
    let mut all = ServiceRequestPage::default();
    loop {
        let left = arguments.limit - all.requests.len();
        let path = with_query(
            &base,
            [("limit", Some(left.to_string())), ("cursor", all.next)],
        );
        let page: ServiceRequestPage = client.get(&path)?;
        all.requests.extend(page.requests.into_iter().take(left));
        all.next = page.next;
        if all.next.is_none() || all.requests.len() == arguments.limit {
            break;
        }
    }
    if arguments.client.output == Output::Json {
        return output::json(&all);
    }
    let rows = all.requests.iter().map(|request| {
        let error = request
            .last_error
            .as_ref()
            .map_or("", |error| &error.message);
        vec![
            request.from.clone().unwrap_or_else(|| "-".to_owned()),
            request.call.clone().unwrap_or_else(|| "-".to_owned()),
            request.status.clone(),
            request.attempts.to_string(),
            timestamps::iso(request.at_ms),
            output::shortened(request.message.as_str(), SHOWN),
            output::shortened(error, SHOWN),
        ]
    });
    if all.requests.is_empty() {
        eprintln!(
            "{name} has no open requests; `troupe problems` shows the steps that wait for a retry"
        );
    } else {
        output::table(
            &[
                "from",
                "call",
                "status",
                "attempts",
                "time",
                "message",
                "last error",
            ],
            rows,
        );
    }
    if all.next.is_some() {
        eprintln!("more results are available; raise --limit");
    }
    Ok(())
}

/// Prints the table of services, unless it is empty.
pub(super) fn show(services: &[ServiceView]) {
    if services.is_empty() {
        return;
    }
    // The backlog is shown only if there is one.
    let columns = if services.iter().any(|service| service.backlog > Some(0)) {
        5
    } else {
        3
    };
    let rows = services.iter().map(|service| {
        let error = service
            .last_error
            .as_ref()
            .map_or("", |error| &error.message);
        let row = [
            service.name.clone(),
            service.subject.clone(),
            service.listening.clone(),
            service
                .backlog
                .map_or_else(|| "unknown".to_owned(), |backlog| backlog.to_string()),
            output::shortened(error, SHOWN),
        ];
        row[..columns].to_vec()
    });
    output::table(
        &["service", "subject", "listening", "backlog", "last error"][..columns],
        rows,
    );
}
