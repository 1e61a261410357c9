//! `troupe cluster requests` and `troupe cluster resume`: review and end the pause of a restored cluster.

use api::{
    ClusterView, RequestCount, RequestCountPage, ResumeCluster, ResumedCluster, ServiceRequestPage,
    ServiceRequestView,
};
use serde::Serialize;

use crate::arguments::{ClientArguments, EndPauseArguments, Output, RequestsArguments};
use crate::client::{Client, segment, with_query};
use crate::commands::confirmation;
use crate::{output, timestamps};

/// The maximum length of a message in the table, in characters.
const SHOWN: usize = 100;
const PAGE_ROWS: usize = 500;

/// The JSON output for one service.
#[derive(Serialize)]
struct ServiceRequests {
    namespace: String,
    service: String,
    /// The number of open requests, including those beyond `--limit`.
    total: u64,
    requests: Vec<ServiceRequestView>,
}

pub(super) fn requests(arguments: &RequestsArguments) -> anyhow::Result<()> {
    let counts: RequestCountPage = Client::new(&arguments.client).get("/cluster/requests")?;
    let services = counts.services.into_iter();
    let services: Vec<ServiceRequests> = services
        .map(|count| read(count, arguments))
        .collect::<anyhow::Result<_>>()?;
    if arguments.client.output == Output::Json {
        return output::json(&services);
    }
    let rows = services.iter().flat_map(|one| {
        one.requests.iter().map(move |request| {
            vec![
                one.namespace.clone(),
                one.service.clone(),
                request.from.clone().unwrap_or_else(|| "-".to_owned()),
                request.call.clone().unwrap_or_else(|| "-".to_owned()),
                request.status.clone(),
                timestamps::iso(request.at_ms),
                timestamps::iso(request.expires_ms),
                output::shortened(request.message.as_str(), SHOWN),
            ]
        })
    });
    let titles = [
        "namespace",
        "service",
        "from",
        "call",
        "status",
        "time",
        "expires",
        "message",
    ];
    let rows = Vec::from_iter(rows);
    let listed = rows.len();
    if listed > 0 {
        output::table(&titles, rows);
    }
    let total: u64 = services.iter().map(|one| one.total).sum();
    eprintln!("listed {listed} of {total} open requests");
    Ok(())
}

/// Reads the requests to one service, up to the limit.
fn read(count: RequestCount, arguments: &RequestsArguments) -> anyhow::Result<ServiceRequests> {
    let client = Client::new(&ClientArguments {
        namespace: count.namespace.clone(),
        url: arguments.client.url.clone(),
        output: arguments.client.output,
        authority: arguments.client.authority.clone(),
    });
    let base = format!("/services/{}/requests", segment(&count.service));
    let limit = arguments.limit.unwrap_or(usize::MAX);
    let (mut requests, mut cursor) = (Vec::new(), None);
    while requests.len() < limit {
        let rows = PAGE_ROWS.min(limit - requests.len()).to_string();
        let path = with_query(&base, [("limit", Some(rows)), ("cursor", cursor)]);
        let page: ServiceRequestPage = client.get(&path)?;
        requests.extend(page.requests);
        cursor = page.next;
        if cursor.is_none() {
            break;
        }
    }
    Ok(ServiceRequests {
        namespace: count.namespace,
        service: count.service,
        total: count.requests,
        requests,
    })
}

pub(super) fn resume(arguments: &EndPauseArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.client);
    // No record of those writes is left, so only the operator can find out which receivers are affected.
    if !arguments.yes && client.get::<ClusterView>("/cluster")?.paused {
        confirmation::ask(
            "workers will repeat the writes that they have made since the backup, and a receiver performs them again \
             unless it honours the header Idempotency-Key, or gets a key that is neither random nor from a service",
            "ask the other receivers what they have performed since then, and cancel those runs or answer their calls",
        )?;
    }
    let request = ResumeCluster {
        grace_ms: Some(arguments.grace),
    };
    let resumed: ResumedCluster = client.post("/cluster/resume", &request, None)?;
    match arguments.client.output {
        Output::Json => return output::json(&resumed),
        Output::Table if resumed.was_paused => output::line(&format!(
            "resumed: requests are being sent, and timers fire in {} s",
            arguments.grace.div_ceil(1_000)
        )),
        Output::Table => output::line("the cluster is not paused"),
    }
    Ok(())
}
