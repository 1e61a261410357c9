//! Sets the quotas of namespaces, and keeps every shard informed of the other shards' usage.
//!
//! Twice a second, the node that leads shard 0 collects the usage of all shards and commits an allowance (a summary of
//! that usage) to each shard. Shards enforce quotas from their last allowance, even if that node fails.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use api::{QuotaLimits, QuotaView};
use cluster::command::{Command, QuotaChange};
use cluster::outcome::Outcome;
use cluster::query::{self, Usage};
use cluster::record::{Allowance, Quota};
use futures::future::try_join_all;
use tokio::task::{AbortHandle, JoinHandle, JoinSet};
use tokio::time::Instant;
use transport::{Namespace, ShardId};
use vm::Semantics;

use crate::administration::Administration;
use crate::gateway::queries::{QuotaUsage, StoredBytes};
use crate::gateway::{Consistency, GatewayError};

/// The shard whose leader distributes allowances, for the quotas that this shard stores.
const FIRST_SHARD: ShardId = ShardId(0);
const BALANCE_EVERY: Duration = Duration::from_millis(500);
/// The pause after a scan of stored bytes, as a multiple of the scan's duration. Limits scanning to 5% of a core.
const SCAN_BACKOFF: u32 = 19;
const SCAN_PAUSE_MIN: Duration = Duration::from_secs(2);

/// The result of scanning one shard.
#[derive(Clone, Copy)]
struct Scanned {
    bytes: u64,
    /// The shard's counter of written bytes when the scan began.
    written_bytes: u64,
}

impl Administration {
    /// Returns the quota and usage of a namespace.
    ///
    /// # Errors
    /// If a shard cannot be read or an upgrade is in progress.
    pub async fn quota(&self, namespace: &Namespace) -> Result<QuotaView, GatewayError> {
        let usages = self.usages(namespace).await?;
        let records = || usages.iter().filter_map(|usage| usage.record.as_ref());
        let quota = records().next().map(|record| record.quota);
        let now_ms = self.gateway.groups().wall_ms();
        let turns = records().map(|record| record.turns_at(now_ms).1).sum();
        let stored = records()
            .map(cluster::record::QuotaRecord::stored_bytes)
            .max();
        let limits = quota.unwrap_or_default();
        Ok(QuotaView {
            namespace: namespace.to_string(),
            limits: QuotaLimits {
                instances: limits.instances,
                turns_per_second: limits.turns_per_second,
                stored_bytes: limits.stored_bytes,
            },
            instances: usages.iter().map(|usage| usage.instances).sum(),
            turns_per_second: quota.map(|_| turns),
            stored_bytes: limits.stored_bytes.and(stored),
        })
    }

    /// Replaces the quota of a namespace, or removes it if `limits` sets no limit.
    ///
    /// # Errors
    /// If a limit is zero or a shard has no leader in time. Repeating the request updates the remaining shards.
    pub async fn set_quota(
        &self,
        namespace: &Namespace,
        limits: QuotaLimits,
    ) -> Result<(), GatewayError> {
        if !self.gateway.supports(Semantics::schedules_fairly) {
            return Err(self.gateway.upgrade_in_progress());
        }
        let QuotaLimits {
            instances,
            turns_per_second,
            stored_bytes,
        } = limits;
        if [instances, turns_per_second, stored_bytes].contains(&Some(0)) {
            let detail = "a quota must be at least 1; omit it for no limit, or stop a worker with `troupe pause --all`";
            return Err(GatewayError::BadRequest(detail.to_owned()));
        }
        let quota = Quota {
            instances,
            turns_per_second,
            stored_bytes,
        };
        let set = |shard| self.change_quota(shard, QuotaChange::Set(namespace.clone(), quota));
        try_join_all(self.gateway.shards().into_iter().map(set)).await?;
        self.balance(namespace, None).await
    }

    async fn change_quota(&self, shard: ShardId, change: QuotaChange) -> Result<(), GatewayError> {
        match self.gateway.propose(shard, Command::Quota(change)).await? {
            Outcome::Rejected(refusal) => Err(GatewayError::Refused(refusal)),
            _ => Ok(()),
        }
    }

    /// Returns the usage in each shard, in shard order.
    async fn usages(&self, namespace: &Namespace) -> Result<Vec<Usage>, GatewayError> {
        if !self.gateway.supports(Semantics::schedules_fairly) {
            return Err(self.gateway.upgrade_in_progress());
        }
        let read = |shard| self.gateway.read(shard, QuotaUsage(namespace.clone()));
        try_join_all(self.gateway.shards().into_iter().map(read)).await
    }

    /// Recomputes each shard's allowance from the usage of all shards, and commits the allowances that changed.
    async fn balance(
        &self,
        namespace: &Namespace,
        scan: Option<&[Scanned]>,
    ) -> Result<(), GatewayError> {
        let usages = self.usages(namespace).await?;
        let allowances = allowances(&usages, scan, self.gateway.groups().wall_ms());
        let changed = self.gateway.shards().into_iter().zip(allowances);
        let changed = changed.filter_map(|(shard, allowance)| {
            let change = QuotaChange::Allow(namespace.clone(), allowance?);
            Some(self.change_quota(shard, change))
        });
        try_join_all(changed).await.map(drop)
    }

    /// Measures the bytes that a namespace stores in each shard. Returns `None` if it has no `stored_bytes` limit.
    async fn scan(&self, namespace: &Namespace) -> Result<Option<Vec<Scanned>>, GatewayError> {
        let mut all = Vec::new();
        for shard in self.gateway.shards() {
            let usage = self.gateway.read(shard, QuotaUsage(namespace.clone()));
            let record = usage.await?.record;
            let Some(record) = record.filter(|record| record.quota.stored_bytes.is_some()) else {
                return Ok(None);
            };
            let (mut bytes, mut cursor) = (0, None);
            loop {
                let namespace = namespace.clone();
                let page = self.gateway.query_shard(
                    shard,
                    StoredBytes { namespace, cursor },
                    Consistency::Local,
                );
                let (more, next) = page.await?;
                (bytes, cursor) = (bytes + more, next);
                if cursor.is_none() {
                    break;
                }
            }
            let written_bytes = record.written_bytes;
            all.push(Scanned {
                bytes,
                written_bytes,
            });
        }
        Ok(Some(all))
    }

    /// Returns the namespaces that have a quota if this node leads shard 0, and none otherwise.
    async fn balanced_namespaces(&self) -> Vec<Namespace> {
        if !self.gateway.groups().leads(FIRST_SHARD) {
            return Vec::new();
        }
        let reader = self.gateway.groups().read(FIRST_SHARD, false).await.ok();
        let quotas = reader.and_then(|reader| query::quotas(&*reader).ok());
        quotas
            .into_iter()
            .flatten()
            .map(|(namespace, _)| namespace)
            .collect()
    }
}

/// Returns the new allowance of each shard; `None` if it is unchanged or the shard has no quota.
fn allowances(usages: &[Usage], scan: Option<&[Scanned]>, now_ms: u64) -> Vec<Option<Allowance>> {
    let records = || usages.iter().filter_map(|usage| usage.record.as_ref());
    let Some(first) = records().next() else {
        return Vec::new();
    };
    let instances: u64 = usages.iter().map(|usage| usage.instances).sum();
    let demands = usages.iter().filter_map(|usage| {
        let record = usage.record.as_ref()?;
        let (turns, earlier_turns) = record.turns_at(now_ms);
        let turns = turns.max(earlier_turns);
        // A throttled shard's turn count understates its demand, so treat the demand as unbounded.
        let is_limited = usage.has_backlog || record.turns_max().is_some_and(|max| turns >= max);
        Some(if is_limited { u64::MAX } else { turns })
    });
    let turns_per_second = first
        .quota
        .turns_per_second
        .map(|rate| fair_level(rate, demands.collect()));
    // Start from the new scan, or else the previous estimate, and add the bytes that each shard has written since.
    let stored_bytes: u64 = match scan {
        Some(scan) => records()
            .zip(scan)
            .map(|(record, scanned)| {
                scanned.bytes + record.written_bytes.saturating_sub(scanned.written_bytes)
            })
            .sum(),
        None => {
            let since =
                records().map(|record| record.stored_bytes() - record.allowance.stored_bytes);
            first.allowance.stored_bytes + since.sum::<u64>()
        }
    };
    let allowance = |usage: &Usage| {
        let record = usage.record.as_ref()?;
        let mut allowance = Allowance {
            turns_per_second,
            ..Allowance::default()
        };
        if record.quota.instances.is_some() {
            allowance.other_instances = instances - usage.instances;
        }
        if record.quota.stored_bytes.is_some() {
            (allowance.stored_bytes, allowance.written_bytes) =
                (stored_bytes, record.written_bytes);
        }
        (allowance != record.allowance).then_some(allowance)
    };
    usages.iter().map(allowance).collect()
}

/// Returns the highest per-shard turn rate (at least 1) at which `demands` total at most `rate` (max-min fairness).
fn fair_level(mut rate: u64, mut demands: Vec<u64>) -> u64 {
    demands.sort_unstable();
    let mut level = rate;
    for (served, demand) in demands.iter().enumerate() {
        level = rate / (demands.len() - served) as u64;
        if *demand >= level {
            break;
        }
        rate -= demand;
    }
    level.max(1)
}

/// Spawns a task that updates the shards' quota allowances whenever this node leads shard 0.
pub fn balance_quotas(administration: &Arc<Administration>) -> JoinHandle<()> {
    let administration = Arc::clone(administration);
    tokio::spawn(async move {
        let mut tasks = JoinSet::new();
        let mut running = BTreeMap::<Namespace, AbortHandle>::new();
        loop {
            tokio::time::sleep(BALANCE_EVERY).await;
            let wanted = administration.balanced_namespaces().await;
            for (_, task) in running.extract_if(.., |namespace, _| !wanted.contains(namespace)) {
                task.abort();
            }
            while tasks.try_join_next().is_some() {}
            for namespace in wanted {
                let start = || {
                    tasks.spawn(balance_namespace(
                        Arc::clone(&administration),
                        namespace.clone(),
                    ))
                };
                running.entry(namespace.clone()).or_insert_with(start);
            }
        }
    })
}

async fn balance_namespace(administration: Arc<Administration>, namespace: Namespace) {
    let (scans, mut scanned) = tokio::sync::mpsc::channel(1);
    let log = |error| tracing::debug!(%namespace, %error, "cannot balance a quota; retrying");
    let scanning = async {
        loop {
            let start = Instant::now();
            match administration.scan(&namespace).await {
                Ok(Some(scan)) => drop(scans.send(scan).await),
                Ok(None) => {}
                Err(error) => log(error),
            }
            tokio::time::sleep((start.elapsed() * SCAN_BACKOFF).max(SCAN_PAUSE_MIN)).await;
        }
    };
    let balancing = async {
        loop {
            let scan = scanned.try_recv().ok();
            if let Err(error) = administration.balance(&namespace, scan.as_deref()).await {
                log(error);
            }
            tokio::time::sleep(BALANCE_EVERY).await;
        }
    };
    tokio::join!(scanning, balancing);
}

#[cfg(test)]
mod tests {
    use cluster::record::QuotaRecord;

    use super::*;

    #[test]
    fn busy_shards_share_the_turns_that_the_others_leave() {
        assert_eq!(fair_level(100, vec![0, 0, 0]), 100);
        assert_eq!(fair_level(100, vec![u64::MAX, 10, 0]), 90);
        assert_eq!(fair_level(100, vec![u64::MAX, 10, u64::MAX]), 45);
        assert_eq!(fair_level(100, vec![60, 60, 60, 60]), 25);
        assert_eq!(fair_level(2, vec![u64::MAX; 16]), 1);
    }

    #[test]
    fn each_shard_learns_the_instances_and_bytes_of_the_others() {
        let usage = |instances, written_bytes| {
            let mut record = QuotaRecord::default();
            (record.quota.instances, record.quota.stored_bytes) = (Some(10), Some(1000));
            record.written_bytes = written_bytes;
            let record = Some(record);
            Usage {
                record,
                instances,
                has_backlog: false,
            }
        };
        let mut usages = [usage(3, 50), usage(4, 20)];
        let scanned = |bytes, written_bytes| Scanned {
            bytes,
            written_bytes,
        };
        let first = allowances(&usages, Some(&[scanned(300, 40), scanned(200, 20)]), 0);
        let shown = |it: &Option<Allowance>| it.map(|it| (it.other_instances, it.stored_bytes));
        assert_eq!(
            first.iter().map(shown).collect::<Vec<_>>(),
            [Some((4, 510)), Some((3, 510))]
        );
        for (usage, allowance) in usages.iter_mut().zip(first) {
            usage.record.as_mut().unwrap().allowance = allowance.unwrap();
        }
        assert_eq!(allowances(&usages, None, 0), [None, None]);
        usages[1].record.as_mut().unwrap().written_bytes += 5;
        assert_eq!(shown(&allowances(&usages, None, 0)[0]), Some((4, 515)));
    }
}
