//! Lists this node's problems with subscriptions, services, secrets, certificates, backups and its state directory.
//! Nodes exchange these lists, so that `troupe doctor` and `troupe cluster status` can get them from any node.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::sync::atomic::Ordering;
use std::time::{Duration, Instant};

use cluster::BuiltIn;
use cluster_raft::status::ProblemSource;
use cluster_raft::types::Problem;
use cluster_store::DiskStores;
use parking_lot::Mutex;

use crate::access::Rules;
use crate::gateway::Gateway;
use crate::http::SharedState;
use crate::subscriptions::{Subscriptions, gap_problems};

const DAY_SECONDS: u64 = 24 * 60 * 60;
/// Warn if a certificate expires within this many days. Automatic renewal should have replaced it by then.
const CERTIFICATE_WARNING_DAYS: u64 = 14;
/// Warn if a service has not taken a request for this long.
const SERVICE_WAIT_MS: u64 = 20_000;
/// The same for a built-in service, whose requests stay queued while they are performed.
const BUILT_IN_WAIT_MS: u64 = 300_000;
/// The maximum number of services to report.
const SERVICES_MAX: usize = 5;
const READ_SERVICES_EVERY: Duration = Duration::from_secs(3);
const UNPROTECTED_KEY: &str = "the key of its files, which hold credentials, is stored beside them; write the output of \
    `openssl rand -hex 32` to `storage.key` in its secrets directory, and restart it";
const UNDECIDED_BACKUP: &str = "the last backup from it has credentials in plain text; pass --recipient to `troupe backup`, \
    with a public key from `age-keygen` or with `none`";

impl SharedState {
    /// Returns the source of this node's problem reports. `state` is its state directory.
    pub(crate) fn problem_source(&self, state: &Path) -> ProblemSource {
        source(self, DiskStores::damaged_directory(state))
    }
}

fn source(context: &SharedState, damaged_state: PathBuf) -> ProblemSource {
    // Use a weak reference to avoid a cycle: the gateway owns the raft groups, which own this closure.
    let components = Arc::downgrade(&context.components);
    let subscriptions = Arc::clone(&context.subscriptions);
    let (access, encryption) = (context.access.clone(), context.encryption.clone());
    let (backups, has_plain_tokens) = (context.backups.clone(), context.has_plain_tokens);
    let (data_key, has_undecided_backup) = (
        Arc::clone(&context.data_key),
        Arc::clone(&context.has_undecided_backup),
    );
    let services = Arc::new(ServiceProblems::default());
    Box::new(move || {
        let components = components.upgrade();
        let components = components.as_ref().and_then(|components| components.get());
        let mut problems = components.map_or_else(Vec::new, |all| {
            of_subscriptions(&all.gateway, &subscriptions)
        });
        if access.as_ref().is_some_and(|access| access.is_refused())
            || encryption.as_ref().is_some_and(|one| one.is_refused())
        {
            let text = "it is ignoring an invalid file in its secrets directory; see its log for the file name";
            problems.push(Problem::error("secrets", text.to_owned()));
        }
        problems.extend(access.as_ref().and_then(|it| of_shared_inbox(&it.rules())));
        if damaged_state.exists() {
            let text = format!(
                "E-store-corrupt: its state directory was damaged and has been replaced; delete `{}` to clear \
                 this warning",
                damaged_state.display()
            );
            problems.push(Problem::warning("replica", text));
        }
        if has_plain_tokens {
            let text = "it accepts tokens from other machines without encryption";
            problems.push(Problem::warning("http", text.to_owned()));
        }
        if access.is_some() && data_key.is_unprotected() {
            problems.push(Problem::warning("secrets", UNPROTECTED_KEY.to_owned()));
        }
        if has_undecided_backup.load(Ordering::Relaxed) {
            problems.push(Problem::warning("backup", UNDECIDED_BACKUP.to_owned()));
        }
        let seconds_left = encryption.as_ref().and_then(|one| one.seconds_left());
        problems.extend(seconds_left.and_then(of_certificate));
        let failure = (backups.as_ref()).and_then(|it| it.error().or_else(|| it.warning()));
        problems.extend(failure.map(|text| Problem::warning("backup", text)));
        if let Some(all) = components {
            problems.extend(services.latest(&all.gateway));
        }
        problems
    })
}

fn of_shared_inbox(rules: &Rules) -> Option<Problem> {
    let clients = rules.clients_with_shared_inbox();
    let text = format!(
        "these NATS clients can read all replies on `_INBOX.>`: {}; set the inbox prefix of each program to \
         `troupe.CLUSTER.inbox.client.NAME`, then add `own_inbox = true` to its entry in access.toml",
        clients.join(", ")
    );
    (!clients.is_empty()).then(|| Problem::warning("secrets", text))
}

fn of_subscriptions(gateway: &Gateway, subscriptions: &Subscriptions) -> Vec<Problem> {
    let failing = subscriptions.failing();
    let mut refused = gateway.bus().rejected_patterns();
    refused.retain(|pattern| failing.iter().all(|one| one.source != *pattern));
    let workers = failing.iter().map(|one| {
        format!(
            "{} receives nothing from `{}`: {}",
            one.worker, one.source, one.reason
        )
    });
    let others = refused
        .iter()
        .map(|pattern| format!("the NATS server rejects its subscription to `{pattern}`"));
    workers
        .chain(others)
        .map(|text| Problem::error("subscription", text))
        .chain(gap_problems(gateway))
        .collect()
}

/// The latest result of [`of_services`]. Every heartbeat lists the problems, and must not wait for the disk.
#[derive(Default)]
struct ServiceProblems(Mutex<LatestRead>);

#[derive(Default)]
struct LatestRead {
    problems: Vec<Problem>,
    ended: Option<Instant>,
    is_running: bool,
}

impl ServiceProblems {
    /// Returns the known problems, and starts the next read if it is due.
    fn latest(self: &Arc<Self>, gateway: &Arc<Gateway>) -> Vec<Problem> {
        let mut read = self.0.lock();
        let is_due = read
            .ended
            .is_none_or(|at| at.elapsed() >= READ_SERVICES_EVERY);
        if is_due && !read.is_running {
            read.is_running = true;
            let (cache, gateway) = (Arc::clone(self), Arc::clone(gateway));
            drop(tokio::task::spawn_blocking(move || {
                let finished = LatestRead {
                    problems: of_services(&gateway),
                    ended: Some(Instant::now()),
                    is_running: false,
                };
                *cache.0.lock() = finished;
            }));
        }
        read.problems.clone()
    }
}

/// Reports the services whose queue does not advance. A missing service causes no errors, because its requests wait.
fn of_services(gateway: &Gateway) -> Vec<Problem> {
    let mut ages = Vec::from_iter(gateway.groups().request_ages_ms());
    ages.retain(|(service, age_ms)| match BuiltIn::of(service.name()) {
        Some(_) => *age_ms >= BUILT_IN_WAIT_MS,
        None => *age_ms >= SERVICE_WAIT_MS,
    });
    ages.sort_by_key(|(_, age_ms)| std::cmp::Reverse(*age_ms));
    let oldest = ages.into_iter().take(SERVICES_MAX);
    oldest
        .map(|(service, age_ms)| {
            let text = format!(
                "a request has waited {} s for the service {} in the namespace {}",
                age_ms / 1000,
                service.name(),
                service.namespace()
            );
            Problem::warning("service", text)
        })
        .collect()
}

fn of_certificate(seconds_left: u64) -> Option<Problem> {
    const KIND: &str = "certificate";
    let days = seconds_left / DAY_SECONDS;
    match seconds_left {
        0 => Some(Problem::error(
            KIND,
            "its certificate has expired".to_owned(),
        )),
        _ => (days < CERTIFICATE_WARNING_DAYS)
            .then(|| Problem::warning(KIND, format!("its certificate expires in {days} days"))),
    }
}
