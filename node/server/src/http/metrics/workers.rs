//! Per-worker metrics. A node reports only the shards that it leads, so the sum over all nodes is the cluster's total.

use std::fmt::{Display, Write};

use cluster_raft::Groups;
use cluster_raft::state_machine::activity::WorkerActivity;

/// The name, help text and value of a per-worker counter.
type Counter = (&'static str, &'static str, fn(&WorkerActivity) -> u64);

const COUNTERS: [Counter; 6] = [
    ("troupe_worker_turns_total", "Turns executed", |all| {
        all.turns
    }),
    (
        "troupe_worker_failures_total",
        "Turns that failed or were reverted",
        |all| all.failures,
    ),
    (
        "troupe_worker_restarts_total",
        "Failures after which the run continued",
        |all| all.restarts,
    ),
    (
        "troupe_worker_service_errors_total",
        "Failed attempts of service requests",
        |all| all.service_errors,
    ),
    (
        "troupe_worker_instructions_total",
        "VM instructions executed",
        |all| all.instructions,
    ),
    (
        "troupe_worker_dead_letters_total",
        "Messages that became dead letters",
        |all| all.dead_letters,
    ),
];

/// Appends the per-worker metrics in the Prometheus text format.
pub(super) fn write(text: &mut String, groups: &Groups) {
    let activity = groups.activity();
    for (metric, help, value) in COUNTERS {
        head(text, metric, "counter", help);
        for (namespace, name, counts) in &activity {
            line(
                text,
                metric,
                &[("namespace", namespace), ("worker", name)],
                value(counts),
            );
        }
    }
    let metric = "troupe_worker_runs_total";
    head(text, metric, "counter", "Ended runs by status");
    for (namespace, name, counts) in &activity {
        let ends = [
            ("completed", counts.completed),
            ("failed", counts.failed),
            ("killed", counts.killed),
            ("cancelled", counts.cancelled),
        ];
        for (status, count) in ends {
            let labels: [(&str, &dyn Display); 3] = [
                ("namespace", namespace),
                ("worker", name),
                ("status", &status),
            ];
            line(text, metric, &labels, count);
        }
    }
    let metric = "troupe_worker_mailbox_messages";
    head(text, metric, "gauge", "Messages in mailboxes");
    for (worker, waiting) in groups.backlog() {
        let labels: [(&str, &dyn Display); 2] = [
            ("namespace", worker.namespace()),
            ("worker", &worker.name()),
        ];
        line(text, metric, &labels, waiting);
    }
    let metric = "troupe_service_waiting_requests";
    let help = "Service requests waiting to be sent or replied to";
    head(text, metric, "gauge", help);
    for (service, waiting) in groups.requests_waiting() {
        let labels: [(&str, &dyn Display); 2] = [
            ("namespace", service.namespace()),
            ("service", &service.name()),
        ];
        line(text, metric, &labels, waiting);
    }
    let metric = "troupe_instances";
    head(text, metric, "gauge", "Instances by status");
    for (worker, census) in groups.census() {
        for (standing, count) in census.all().filter(|(_, count)| *count > 0) {
            let labels: [(&str, &dyn Display); 3] = [
                ("namespace", worker.namespace()),
                ("worker", &worker.name()),
                ("status", &standing.as_str()),
            ];
            line(text, metric, &labels, count);
        }
    }
}

fn head(text: &mut String, metric: &str, kind: &str, help: &str) {
    let _ = writeln!(text, "# HELP {metric} {help}\n# TYPE {metric} {kind}");
}

fn line(text: &mut String, metric: &str, labels: &[(&str, &dyn Display)], value: u64) {
    let quoted = |(label, value): &(&str, &dyn Display)| {
        let value = value.to_string().replace('\\', "\\\\");
        let value = value.replace('"', "\\\"").replace('\n', "\\n");
        format!("{label}=\"{value}\"")
    };
    let labels: Vec<String> = labels.iter().map(quoted).collect();
    let _ = writeln!(text, "{metric}{{{}}} {value}", labels.join(","));
}
