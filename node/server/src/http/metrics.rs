//! `/metrics`: the node's metrics in the Prometheus text format.

mod workers;

use axum::extract::State;
use axum::http::header;
use axum::response::IntoResponse;
use cluster_raft::Groups;
use cluster_raft::log::LogStatistics;
use cluster_raft::memory::MemoryStatistics;

use super::Context;
use super::health::readiness;
use crate::door::Door;

/// Name, type, help and value.
type Row = (&'static str, &'static str, &'static str, u64);

/// `GET /metrics`
pub(super) async fn show(State(context): State<Context>) -> impl IntoResponse {
    let door = context.door();
    let mut rows = Vec::from(of_node(&context));
    match &door {
        Ok(door) => {
            let groups = door.groups();
            let is_full = groups.shortage().is_some();
            rows.extend(of_log(groups.log_statistics(), is_full));
            rows.extend(of_shards(door));
            rows.extend(of_repairs(groups));
            rows.extend(of_memory(groups.memory_statistics()));
            rows.extend(of_history(groups));
            rows.extend(of_payloads(groups));
            rows.extend(of_requests(door));
            rows.extend(of_subscriptions(door));
        }
        Err(_) => {
            let counts = context.beginning.counts().into_iter();
            rows.extend(counts.flat_map(|counts| {
                let log = of_log(counts.log, counts.is_full);
                log.into_iter().chain(of_memory(counts.memory))
            }));
        }
    }
    rows.extend([
        (
            "troupe_spans_exported_total",
            "counter",
            "Spans exported",
            context.spans_exported(),
        ),
        (
            "troupe_spans_dropped_total",
            "counter",
            "Spans dropped because the queue was full or the export failed",
            context.spans_dropped(),
        ),
    ]);
    rows.extend(of_secrets(&context));
    let mut text = String::new();
    for (name, kind, help, value) in rows {
        text.push_str(&format!(
            "# HELP {name} {help}\n# TYPE {name} {kind}\n{name} {value}\n"
        ));
    }
    if let Ok(door) = &door {
        workers::write(&mut text, door.groups());
    }
    ([(header::CONTENT_TYPE, "text/plain; version=0.0.4")], text)
}

fn of_secrets(context: &Context) -> Vec<Row> {
    let mut rows = Vec::new();
    let encryption = context.encryption.as_ref();
    if let Some(left) = encryption.and_then(|encryption| encryption.seconds_left()) {
        rows.push((
            "troupe_certificate_seconds_left",
            "gauge",
            "Seconds until the node's TLS certificate expires",
            left,
        ));
    }
    if let Some(access) = &context.access {
        let is_refused =
            access.is_refused() || encryption.is_some_and(|encryption| encryption.is_refused());
        rows.push((
            "troupe_secrets_refused",
            "gauge",
            "1 if a file in the secrets directory is invalid and its previous version is still in use",
            u64::from(is_refused),
        ));
    }
    rows
}

fn of_log(log: LogStatistics, is_full: bool) -> [Row; 5] {
    [
        (
            "troupe_log_flushes_total",
            "counter",
            "Log flushes",
            log.flushes,
        ),
        (
            "troupe_log_entries_total",
            "counter",
            "Entries written to the log",
            log.entries,
        ),
        (
            "troupe_log_bytes_total",
            "counter",
            "Bytes written to the log",
            log.bytes,
        ),
        (
            "troupe_log_segments",
            "gauge",
            "Log segments in use",
            log.segments,
        ),
        (
            "troupe_disk_full",
            "gauge",
            "1 if the disk is full and the node rejects new work",
            u64::from(is_full),
        ),
    ]
}

fn of_subscriptions(door: &Door) -> [Row; 4] {
    let subscriptions = door.subscriptions();
    [
        (
            "troupe_subscription_refused_total",
            "counter",
            "Subscription messages dropped because no worker can accept them",
            door.heard_refused(),
        ),
        (
            "troupe_subscriptions",
            "gauge",
            "Worker subscriptions served by this node",
            subscriptions.served(),
        ),
        (
            "troupe_subscriptions_unheard",
            "gauge",
            "Worker subscriptions that are failing; /readyz lists the reasons",
            subscriptions.unheard().len() as u64,
        ),
        (
            "troupe_subscriptions_renewed_total",
            "counter",
            "JetStream consumers that were lost and had to be recreated",
            subscriptions.renewed(),
        ),
    ]
}

fn of_requests(door: &Door) -> [Row; 5] {
    let (under_way, waiting) = door.requests();
    let snapshots = door.groups().snapshots();
    [
        (
            "troupe_requests",
            "gauge",
            "Client requests in flight",
            under_way,
        ),
        (
            "troupe_requests_waiting",
            "gauge",
            "Client requests queued for admission",
            waiting,
        ),
        (
            "troupe_snapshots_sending",
            "gauge",
            "Snapshots being sent to other nodes",
            snapshots.sending,
        ),
        (
            "troupe_snapshots_waiting",
            "gauge",
            "Snapshots queued for sending",
            snapshots.waiting,
        ),
        (
            "troupe_snapshots_waited_total",
            "counter",
            "Snapshots that were queued before being sent",
            snapshots.waited,
        ),
    ]
}

fn of_memory(memory: MemoryStatistics) -> [Row; 4] {
    [
        (
            "troupe_workers_decoded_bytes",
            "gauge",
            "Estimated memory used by decoded instances",
            memory.worker_bytes,
        ),
        (
            "troupe_workers_decoded_bytes_max",
            "gauge",
            "Memory limit for decoded instances",
            memory.worker_bytes_max,
        ),
        (
            "troupe_state_unflushed_bytes",
            "gauge",
            "Bytes of state changes not yet flushed to disk",
            memory.unflushed_bytes,
        ),
        (
            "troupe_state_unflushed_bytes_max",
            "gauge",
            "Unflushed bytes above which client requests are rejected",
            memory.unflushed_bytes_max,
        ),
    ]
}

fn of_history(groups: &Groups) -> [Row; 4] {
    let (history, bytes_max) = groups.history();
    [
        (
            "troupe_history_bytes",
            "gauge",
            "Bytes of history retained by this node's shards, before compression",
            history.bytes,
        ),
        (
            "troupe_history_bytes_max",
            "gauge",
            "History size above which the oldest steps are pruned early; 0 if unlimited",
            bytes_max,
        ),
        (
            "troupe_history_pruned_steps_total",
            "counter",
            "History steps pruned before the end of their retention period",
            history.pruned_steps,
        ),
        (
            "troupe_message_records",
            "gauge",
            "Stored message records that are not history steps",
            history.message_records,
        ),
    ]
}

fn of_payloads(groups: &Groups) -> [Row; 4] {
    let payloads = groups.payload_statistics();
    [
        (
            "troupe_payloads",
            "gauge",
            "Large payloads stored outside the log",
            payloads.count,
        ),
        (
            "troupe_payloads_bytes",
            "gauge",
            "Bytes of large payloads stored outside the log",
            payloads.bytes,
        ),
        (
            "troupe_payloads_removed_total",
            "counter",
            "Large payloads removed because they were no longer referenced",
            payloads.removed,
        ),
        (
            "troupe_payloads_fetched_total",
            "counter",
            "Missing large payloads fetched from another node",
            payloads.fetched,
        ),
    ]
}

fn of_node(context: &Context) -> [Row; 2] {
    let serves = context.door().is_ok_and(|door| !door.groups().is_removed());
    [
        (
            "troupe_serving",
            "gauge",
            "1 if the node is serving, 0 while it is starting or after it was removed",
            u64::from(serves),
        ),
        (
            "troupe_ready",
            "gauge",
            "1 if /readyz returns 200",
            u64::from(readiness(context).0),
        ),
    ]
}

fn of_shards(door: &Door) -> [Row; 3] {
    let (groups, shards) = (door.groups(), door.shards());
    // Only a leader with a quorum counts, as in /readyz.
    let led_by = |node| {
        let led = shards
            .iter()
            .filter(|shard| groups.leader_of(**shard) == node);
        led.count() as u64
    };
    [
        (
            "troupe_shards",
            "gauge",
            "Shards in the cluster",
            shards.len() as u64,
        ),
        (
            "troupe_shards_led",
            "gauge",
            "Shards that this node leads with a quorum",
            led_by(Some(groups.local())),
        ),
        (
            "troupe_shards_leaderless",
            "gauge",
            "Shards for which this node knows no leader with a quorum",
            led_by(None),
        ),
    ]
}

fn of_repairs(groups: &Groups) -> [Row; 4] {
    let (repairs, problems) = (groups.repairs(), groups.problems());
    let errors = problems.iter().filter(|problem| !problem.is_warning);
    [
        (
            "troupe_problems",
            "gauge",
            "Unresolved problems of this node; `troupe doctor` lists them",
            errors.count() as u64,
        ),
        (
            "troupe_replicas_damaged",
            "gauge",
            "Replicas of this node that are damaged or being rebuilt",
            repairs.damaged,
        ),
        (
            "troupe_replicas_rebuilt_total",
            "counter",
            "Replicas whose damaged state was discarded",
            repairs.rebuilds,
        ),
        (
            "troupe_log_reversions_total",
            "counter",
            "Replicas that had lost acknowledged log entries",
            repairs.reversions,
        ),
    ]
}
