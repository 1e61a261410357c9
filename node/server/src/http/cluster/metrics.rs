//! `/metrics`: the node's metrics in the Prometheus text format.
//!
//! Most values are counted by the component that owns them, and are read when Prometheus scrapes.

mod latencies;
mod process;
mod workers;

use std::fmt;
use std::sync::atomic::Ordering;

use axum::extract::State;
use axum::http::{StatusCode, header};
use axum::response::{IntoResponse, Response};
use cluster_raft::Groups;
use cluster_raft::log::LogStatistics;
use cluster_raft::state_machine::memory::MemoryStatistics;
use prometheus_client::collector::Collector;
use prometheus_client::encoding::{DescriptorEncoder as Encoder, EncodeMetric, prometheus_text};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use prometheus_client::registry::Registry;
use transport::ShardId;

use super::health::readiness;
use crate::gateway::Gateway;
use crate::http::Context;
use crate::subscriptions::{Subscriptions, alarming_gaps};
pub use latencies::RequestLatencies;
pub(in crate::http) use latencies::{RouteLatency, Timed};

/// `GET /metrics`
pub(in crate::http) async fn show(State(context): State<Context>) -> Response {
    let mut registry = Registry::default();
    registry.register_collector(Box::new(Scrape(context)));
    let mut text = String::new();
    match prometheus_text::encode(&mut text, &registry) {
        Ok(()) => (
            [(header::CONTENT_TYPE, prometheus_text::CONTENT_TYPE)],
            text,
        )
            .into_response(),
        Err(fmt::Error) => StatusCode::INTERNAL_SERVER_ERROR.into_response(),
    }
}

struct Scrape(Context);

impl fmt::Debug for Scrape {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str("Scrape")
    }
}

impl Collector for Scrape {
    fn encode(&self, mut encoder: Encoder<'_>) -> fmt::Result {
        let (out, context) = (&mut encoder, &self.0);
        node_metrics(out, context)?;
        telemetry_metrics(out, context)?;
        secret_metrics(out, context)?;
        context.request_latencies.encode(out)?;
        response_metrics(out, context)?;
        backup_metrics(out, context)?;
        process::encode(out, &context.data)?;
        stall_metrics(out, context)?;
        let Ok(gateway) = context.gateway() else {
            // A node that is still starting has no gateway, so report only its log and memory statistics.
            return context.startup.statistics().map_or(Ok(()), |counts| {
                log_metrics(out, counts.log, counts.is_full)?;
                memory_metrics(out, counts.memory)
            });
        };
        let groups = gateway.groups();
        log_metrics(out, groups.log_statistics(), groups.shortage().is_some())?;
        shard_metrics(out, gateway)?;
        live_metrics(out, context)?;
        redundancy_metrics(out, groups)?;
        repair_metrics(out, groups)?;
        memory_metrics(out, groups.memory_statistics())?;
        history_metrics(out, groups)?;
        payload_metrics(out, groups)?;
        request_metrics(out, gateway)?;
        subscription_metrics(out, gateway, &context.subscriptions)?;
        latencies::encode(out, groups.latencies())?;
        workers::encode(out, groups)
    }
}

/// Encodes metrics without labels, each given as `TYPE NAME = VALUE, HELP;`.
macro_rules! metrics {
    ($out:ident; $($kind:ident $name:ident = $value:expr, $help:literal;)*) => {{
        $($kind($out, stringify!($name), $help, $value)?;)*
        Ok(())
    }};
}

fn gauge(out: &mut Encoder<'_>, name: &str, help: &str, value: u64) -> fmt::Result {
    let gauge = ConstGauge::new(value);
    gauge.encode(out.encode_descriptor(name, help, None, gauge.metric_type())?)
}

fn counter(out: &mut Encoder<'_>, name: &str, help: &str, value: u64) -> fmt::Result {
    // The encoder appends `_total` to the names of counters, so remove it here.
    let (name, counter) = (name.trim_end_matches("_total"), ConstCounter::new(value));
    counter.encode(out.encode_descriptor(name, help, None, counter.metric_type())?)
}

fn telemetry_metrics(out: &mut Encoder<'_>, context: &Context) -> fmt::Result {
    let counts = context.spans.clone().unwrap_or_default();
    let lines = context.console_logs.clone().unwrap_or_default();
    metrics! { out;
        counter troupe_spans_exported_total = counts.exported.load(Ordering::Relaxed),
            "Spans exported";
        counter troupe_spans_dropped_total = counts.dropped.load(Ordering::Relaxed),
            "Spans dropped because the queue was full or the export failed";
        counter troupe_console_logs_exported_total = lines.exported.load(Ordering::Relaxed),
            "Lines of console output exported over OTLP";
        counter troupe_console_logs_dropped_total = lines.dropped.load(Ordering::Relaxed),
            "Lines of console output dropped because the queue was full or the export failed";
        counter troupe_log_records_dropped_total = crate::telemetry::dropped_log_records(),
            "Records of the node's log dropped because standard error was not read";
    }
}

fn response_metrics(out: &mut Encoder<'_>, context: &Context) -> fmt::Result {
    let help = "HTTP responses by `status`, except to probes and scrapes";
    let mut family =
        out.encode_descriptor("troupe_http_responses", help, None, MetricType::Counter)?;
    for (status, count) in context.responses.read() {
        ConstCounter::new(count).encode(family.encode_family(&[("status", status)])?)?;
    }
    Ok(())
}

fn backup_metrics(out: &mut Encoder<'_>, context: &Context) -> fmt::Result {
    let Some(backups) = &context.backups else {
        return Ok(());
    };
    let status = backups.status();
    metrics! { out;
        gauge troupe_backup_age_seconds = backups.age().as_secs(),
            "Age of the newest scheduled backup, or time since the node started if it knows none";
        gauge troupe_backups_missed = status.missed,
            "Scheduled times since the newest backup; 1 while a backup is in progress";
        gauge troupe_backup_bytes = status.latest.map_or(0, |latest| latest.bytes),
            "Size of the newest scheduled backup";
        counter troupe_backup_failures_total = backups.failures(),
            "Failed attempts of this node to list, take or expire backups";
    }
}

fn redundancy_metrics(out: &mut Encoder<'_>, groups: &Groups) -> fmt::Result {
    let redundancy = groups.redundancy();
    metrics! { out;
        gauge troupe_nodes = redundancy.nodes,
            "Members of the cluster";
        gauge troupe_nodes_silent = redundancy.nodes_silent,
            "Members from which this node receives no heartbeats";
        gauge troupe_shards_under_replicated = redundancy.shards_under_replicated,
            "Shards with fewer working replicas than the cluster's size and settings allow";
        gauge troupe_replica_lag_entries = redundancy.lag_entries,
            "Largest number of log entries by which a replica of this node lags behind its leader";
    }
}

fn secret_metrics(out: &mut Encoder<'_>, context: &Context) -> fmt::Result {
    let encryption = context.encryption.as_ref();
    if let Some(seconds) = encryption.and_then(|encryption| encryption.seconds_left()) {
        let help = "Seconds until the node's TLS certificate expires";
        gauge(out, "troupe_certificate_seconds_left", help, seconds)?;
    }
    let Some(access) = &context.access else {
        return Ok(());
    };
    let is_invalid =
        access.is_refused() || encryption.is_some_and(|encryption| encryption.is_refused());
    metrics! { out;
        gauge troupe_secrets_refused = u64::from(is_invalid),
            "1 if a file in the secrets directory is invalid and its previous version is still in use";
    }
}

fn stall_metrics(out: &mut Encoder<'_>, context: &Context) -> fmt::Result {
    let gateway = context.gateway();
    let is_stalled = gateway.is_ok_and(|it| it.groups().condition().problem().is_some());
    metrics! { out;
        gauge troupe_node_stalled = u64::from(is_stalled),
            "1 if the node cannot flush, apply or be heard by the other nodes";
    }
}

fn log_metrics(out: &mut Encoder<'_>, log: LogStatistics, is_full: bool) -> fmt::Result {
    metrics! { out;
        counter troupe_log_flushes_total = log.flushes,
            "Log flushes";
        counter troupe_log_entries_total = log.entries,
            "Entries written to the log";
        counter troupe_log_bytes_total = log.bytes,
            "Bytes written to the log";
        gauge troupe_log_segments = log.segments,
            "Log segments in use, of 32 MiB each";
        gauge troupe_disk_full = u64::from(is_full),
            "1 if the disk is full and the node rejects new work";
    }
}

fn subscription_metrics(
    out: &mut Encoder<'_>,
    gateway: &Gateway,
    subscriptions: &Subscriptions,
) -> fmt::Result {
    metrics! { out;
        gauge troupe_subscription_gaps = alarming_gaps(gateway) as u64,
            "Periods of the last day in which a worker of the cluster may have lost messages of its subject";
        counter troupe_subscription_missed_total = subscriptions.missed(),
            "Messages that a stream had deleted before they were read";
        counter troupe_subscription_refused_total = subscriptions.rejected(),
            "Subscription messages dropped because no worker can accept them";
        gauge troupe_subscriptions = subscriptions.served(),
            "Worker subscriptions served by this node";
        gauge troupe_subscriptions_unheard = subscriptions.failing().len() as u64,
            "Worker subscriptions that are failing; /readyz lists the reasons";
        counter troupe_subscriptions_renewed_total = subscriptions.renewed(),
            "JetStream consumers that were lost and had to be recreated";
    }
}

fn live_metrics(out: &mut Encoder<'_>, context: &Context) -> fmt::Result {
    let Ok(components) = context.components() else {
        return Ok(());
    };
    let counts = components.values.counts();
    let help = "Open connections of users";
    gauge(
        out,
        "troupe_live_connections",
        help,
        components.users.connections(),
    )?;
    let help = "Different values and outputs that clients watch";
    gauge(out, "troupe_live_values", help, counts.values)?;
    let help = "Subscriptions of clients to values and outputs";
    gauge(out, "troupe_live_subscriptions", help, counts.subscriptions)?;
    let help = "Computations of watched getters and queries";
    counter(out, "troupe_live_computations", help, counts.computations)
}

fn request_metrics(out: &mut Encoder<'_>, gateway: &Gateway) -> fmt::Result {
    let (in_flight, waiting) = gateway.requests();
    let snapshots = gateway.groups().snapshots();
    metrics! { out;
        gauge troupe_requests = in_flight,
            "Client requests in flight";
        gauge troupe_requests_waiting = waiting,
            "Client requests queued for admission";
        gauge troupe_snapshots_sending = snapshots.sending,
            "Snapshots being sent to other nodes";
        gauge troupe_snapshots_waiting = snapshots.waiting,
            "Snapshots queued for sending";
        counter troupe_snapshots_waited_total = snapshots.waited,
            "Snapshots that were queued before being sent";
    }
}

fn memory_metrics(out: &mut Encoder<'_>, memory: MemoryStatistics) -> fmt::Result {
    metrics! { out;
        gauge troupe_workers_decoded_bytes = memory.worker_bytes,
            "Estimated memory used by decoded instances";
        gauge troupe_workers_decoded_bytes_max = memory.worker_bytes_max,
            "Memory limit for decoded instances";
        gauge troupe_state_unflushed_bytes = memory.unflushed_bytes,
            "Bytes of state changes not yet flushed to disk";
        gauge troupe_state_unflushed_bytes_max = memory.unflushed_bytes_max,
            "Unflushed bytes above which client requests are rejected";
    }
}

fn history_metrics(out: &mut Encoder<'_>, groups: &Groups) -> fmt::Result {
    let (history, bytes_max) = groups.history();
    metrics! { out;
        gauge troupe_history_bytes = history.bytes,
            "Bytes of history retained by this node's shards, before compression";
        gauge troupe_history_bytes_max = bytes_max,
            "History size above which the oldest steps are pruned early; 0 if unlimited";
        counter troupe_history_pruned_steps_total = history.pruned_steps,
            "History steps pruned before the end of their retention period";
        gauge troupe_message_records = history.message_records,
            "Stored message records that are not history steps";
    }
}

fn payload_metrics(out: &mut Encoder<'_>, groups: &Groups) -> fmt::Result {
    let payloads = groups.payload_statistics();
    metrics! { out;
        gauge troupe_payloads = payloads.count,
            "Large payloads stored outside the log";
        gauge troupe_payloads_bytes = payloads.bytes,
            "Bytes of large payloads stored outside the log";
        counter troupe_payloads_removed_total = payloads.removed,
            "Large payloads removed because they were no longer referenced";
        counter troupe_payloads_fetched_total = payloads.fetched,
            "Missing large payloads fetched from another node";
    }
}

fn node_metrics(out: &mut Encoder<'_>, context: &Context) -> fmt::Result {
    let serves = context
        .gateway()
        .is_ok_and(|gateway| !gateway.groups().is_removed());
    metrics! { out;
        gauge troupe_serving = u64::from(serves),
            "1 if the node is serving, 0 while it is starting or after it was removed";
        gauge troupe_ready = u64::from(readiness(context).ready),
            "1 if /readyz returns 200";
    }
}

fn shard_metrics(out: &mut Encoder<'_>, gateway: &Gateway) -> fmt::Result {
    let (groups, shards) = (gateway.groups(), gateway.shards());
    // As in /readyz, a shard counts as led only if its leader has a quorum.
    let led_by = |node| {
        let led = shards
            .iter()
            .filter(|shard| groups.leader_of(**shard) == node);
        led.count() as u64
    };
    let system = gateway.system();
    let is_led_here = |first: &&ShardId| groups.leader_of(**first) == Some(groups.local());
    metrics! { out;
        gauge troupe_groups = system.groups.len() as u64,
            "Raft groups that replicate the cluster's shards";
        gauge troupe_groups_led = system.groups.keys().filter(is_led_here).count() as u64,
            "Groups of shards that this node leads with a quorum";
        gauge troupe_shards = shards.len() as u64,
            "Shards in the cluster";
        gauge troupe_shards_led = led_by(Some(groups.local())),
            "Shards that this node leads with a quorum";
        gauge troupe_shards_leaderless = led_by(None),
            "Shards for which this node knows no leader with a quorum";
    }
}

fn repair_metrics(out: &mut Encoder<'_>, groups: &Groups) -> fmt::Result {
    let (repairs, problems) = (groups.repairs(), groups.problems());
    let errors = problems.iter().filter(|problem| !problem.is_warning);
    metrics! { out;
        gauge troupe_problems = errors.count() as u64,
            "Unresolved problems of this node; `troupe doctor` lists them";
        gauge troupe_replicas_damaged = repairs.damaged,
            "Replicas of this node that are damaged or being rebuilt";
        counter troupe_replicas_rebuilt_total = repairs.rebuilds,
            "Replicas whose damaged state was discarded";
        counter troupe_log_reversions_total = repairs.reversions,
            "Replicas that had lost acknowledged log entries";
    }
}
