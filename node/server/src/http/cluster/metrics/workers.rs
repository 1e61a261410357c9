//! Per-worker metrics. A node reports only the shards that it leads, so the sum over all nodes is the cluster's total.

use std::collections::BTreeMap;
use std::fmt;

use cluster::record::{DisplayStatus, InstanceCounts, ProblemKind};
use cluster_raft::Groups;
use cluster_raft::state_machine::activity::WorkerActivity;
use prometheus_client::encoding::{DescriptorEncoder, EncodeMetric};
use prometheus_client::metrics::MetricType;
use prometheus_client::metrics::counter::ConstCounter;
use prometheus_client::metrics::gauge::ConstGauge;
use transport::{Address, Namespace};

/// The name (without `_total`), help text and value of a per-worker counter.
type Counter = (&'static str, &'static str, fn(&WorkerActivity) -> u64);

const COUNTERS: [Counter; 10] = [
    ("troupe_worker_turns", "Turns executed", |all| all.turns),
    (
        "troupe_worker_failures",
        "Turns that failed or were reverted, or in which a method failed; a cancellation is not a failure",
        |all| all.failures,
    ),
    (
        "troupe_worker_restarts",
        "Failures after which the run continued",
        |all| all.restarts,
    ),
    (
        "troupe_worker_service_errors",
        "Attempts of service requests that got an error or no reply, including those that are retried",
        |all| all.service_errors,
    ),
    (
        "troupe_worker_instructions",
        "VM instructions executed",
        |all| all.instructions,
    ),
    (
        "troupe_worker_dead_letters",
        "Messages that became dead letters",
        |all| all.dead_letters,
    ),
    (
        "troupe_worker_unhandled_rejections",
        "Promises that were rejected while they had no listener",
        |all| all.unhandled_rejections,
    ),
    (
        "troupe_worker_handler_errors",
        "Methods that ended with an error; a one-way message that fails before its first await counts only as a failure and a dead letter",
        |all| all.handler_errors,
    ),
    (
        "troupe_worker_suspensions",
        "Turns that suspended their run",
        |all| all.suspensions,
    ),
    (
        "troupe_worker_failed_calls",
        "Calls that ended with an error",
        |all| all.failed_calls,
    ),
];

pub(super) fn encode(out: &mut DescriptorEncoder<'_>, groups: &Groups) -> fmt::Result {
    let instances = groups.instance_counts();
    encode_counters(out, &activity(groups, instances.keys()))?;
    encode_waits(out, groups, instances.clone())?;
    let (metric, help) = ("troupe_worker_mailbox_messages", "Messages in mailboxes");
    let mut family = out.encode_descriptor(metric, help, None, MetricType::Gauge)?;
    for (worker, count) in groups.backlog() {
        let labels = [
            ("namespace", worker.namespace().as_str()),
            ("worker", worker.name()),
        ];
        ConstGauge::new(count).encode(family.encode_family(&labels)?)?;
    }
    let (metric, help) = (
        "troupe_instances",
        "Instances by `status`: waiting, paused, backing-off, suspended, completed, failed or killed",
    );
    let mut family = out.encode_descriptor(metric, help, None, MetricType::Gauge)?;
    for (worker, counts) in instances {
        let (namespace, name) = (worker.namespace().as_str(), worker.name());
        for (status, count) in counts.all().filter(|(_, count)| *count > 0) {
            let labels = [
                ("namespace", namespace),
                ("worker", name),
                ("status", status.as_str()),
            ];
            ConstGauge::new(count).encode(family.encode_family(&labels)?)?;
        }
    }
    encode_services(out, groups)?;
    encode_near_limit(out, groups)?;
    encode_unresolved(out, groups)
}

/// The counters by namespace and worker.
type Activity = BTreeMap<(Namespace, String), WorkerActivity>;

/// Returns the counters, with zeros for the workers that are deployed or have instances but have not run on this node.
/// Prometheus cannot see the first increase of a new series.
fn activity<'a>(groups: &Groups, with_instances: impl Iterator<Item = &'a Address>) -> Activity {
    let system = std::sync::Arc::clone(&groups.system().borrow());
    let others = with_instances.map(|name| (name.namespace().clone(), name.name().to_owned()));
    let known = system.names.keys().cloned().chain(others);
    let mut all: Activity = known
        .map(|name| (name, WorkerActivity::default()))
        .collect();
    for (namespace, name, counts) in groups.activity() {
        all.insert((namespace, name), counts);
    }
    all
}

fn encode_counters(out: &mut DescriptorEncoder<'_>, activity: &Activity) -> fmt::Result {
    for (metric, help, value) in COUNTERS {
        let mut family = out.encode_descriptor(metric, help, None, MetricType::Counter)?;
        for ((namespace, name), counts) in activity {
            let labels = [("namespace", namespace.as_str()), ("worker", name)];
            ConstCounter::new(value(counts)).encode(family.encode_family(&labels)?)?;
        }
    }
    let help = "Ended runs by `status`: completed, failed, killed or cancelled";
    let mut family =
        out.encode_descriptor("troupe_worker_runs", help, None, MetricType::Counter)?;
    for ((namespace, name), counts) in activity {
        for (status, count) in [
            ("completed", counts.completed),
            ("failed", counts.failed),
            ("killed", counts.killed),
            ("cancelled", counts.cancelled),
        ] {
            let labels = [
                ("namespace", namespace.as_str()),
                ("worker", name),
                ("status", status),
            ];
            ConstCounter::new(count).encode(family.encode_family(&labels)?)?;
        }
    }
    Ok(())
}

fn encode_waits(
    out: &mut DescriptorEncoder<'_>,
    groups: &Groups,
    instances: BTreeMap<Address, InstanceCounts>,
) -> fmt::Result {
    let waits = groups.wait_counts();
    let help = "Waiting instances by `state`, the reason for their wait";
    let mut family =
        out.encode_descriptor("troupe_waiting_instances", help, None, MetricType::Gauge)?;
    for (worker, mut counts) in instances {
        let waiting = *counts.of(DisplayStatus::Waiting);
        let own = waits
            .as_ref()
            .map(|all| all.get(&worker).copied().unwrap_or_default());
        for (state, count) in own.iter().flat_map(|it| it.by_state(waiting)) {
            let labels = [
                ("namespace", worker.namespace().as_str()),
                ("worker", worker.name()),
                ("state", state.as_str()),
            ];
            ConstGauge::new(count).encode(family.encode_family(&labels)?)?;
        }
    }
    let help = "Messages that wait for the start of a workflow";
    let mut family = out.encode_descriptor(
        "troupe_worker_early_messages",
        help,
        None,
        MetricType::Gauge,
    )?;
    for (worker, counts) in waits
        .iter()
        .flatten()
        .filter(|(_, it)| it.early_messages() > 0)
    {
        let labels = [
            ("namespace", worker.namespace().as_str()),
            ("worker", worker.name()),
        ];
        ConstGauge::new(counts.early_messages()).encode(family.encode_family(&labels)?)?;
    }
    Ok(())
}

fn encode_services(out: &mut DescriptorEncoder<'_>, groups: &Groups) -> fmt::Result {
    let mut ages = groups.request_ages_ms();
    for age in ages.values_mut() {
        *age /= 1000;
    }
    for (metric, help, values) in [
        (
            "troupe_service_waiting_requests",
            "Requests to a `service` that wait to be sent or replied to",
            groups.requests_waiting(),
        ),
        (
            "troupe_service_queue_age_seconds",
            "Age of the first queued request that a `service` has neither accepted nor answered; requests that are backing off do not count",
            ages,
        ),
    ] {
        let mut family = out.encode_descriptor(metric, help, None, MetricType::Gauge)?;
        for (service, value) in values {
            let labels = [
                ("namespace", service.namespace().as_str()),
                ("service", service.name()),
            ];
            ConstGauge::new(value).encode(family.encode_family(&labels)?)?;
        }
    }
    Ok(())
}

fn encode_near_limit(out: &mut DescriptorEncoder<'_>, groups: &Groups) -> fmt::Result {
    let help = "Instances whose state or table is near its size limit, by the `code` of that limit";
    let mut family =
        out.encode_descriptor("troupe_instances_near_limit", help, None, MetricType::Gauge)?;
    for ((worker, code), count) in groups.problem_counts(ProblemKind::NearLimit) {
        let labels = [
            ("namespace", worker.namespace().as_str()),
            ("worker", worker.name()),
            ("code", &code),
        ];
        ConstGauge::new(count).encode(family.encode_family(&labels)?)?;
    }
    Ok(())
}

fn encode_unresolved(out: &mut DescriptorEncoder<'_>, groups: &Groups) -> fmt::Result {
    let help = "Unresolved side effects that have not been dismissed, by `kind`, once per instance and line";
    let mut family =
        out.encode_descriptor("troupe_unresolved_effects", help, None, MetricType::Gauge)?;
    for ((worker, kind), count) in groups.problem_counts(ProblemKind::Unresolved) {
        let labels = [
            ("namespace", worker.namespace().as_str()),
            ("worker", worker.name()),
            ("kind", &kind),
        ];
        ConstGauge::new(count).encode(family.encode_family(&labels)?)?;
    }
    Ok(())
}
