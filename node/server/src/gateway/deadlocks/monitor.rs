//! Searches for deadlocks in the shards that this node leads, and records their members as problems.
//!
//! A cycle closes with a turn of one of its members, or with a message to one. So it suffices to search from the suspects
//! that have changed since the last round, and a run that waits for a month is examined only when it begins to.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::time::Duration;

use cluster::command::DeadlockAction;
use cluster::query::waits::Cursor;
use futures::future::join_all;
use tokio::task::JoinHandle;
use tokio::time::Instant;
use transport::{Address, ShardId};
use vm::Semantics;

use super::Searcher;
use crate::gateway::queries::Suspects;
use crate::gateway::{Consistency, Gateway, GatewayError};

const PAUSE_MIN: Duration = Duration::from_secs(1);
const PAUSE_MAX: Duration = Duration::from_secs(15);
/// The pause after a round, as a multiple of its duration.
const PAUSE_FACTOR: u32 = 9;
/// The interval at which reported runs are examined again.
const REVIEW_EVERY: Duration = Duration::from_secs(10);
/// The number of changed suspects of a shard that one round examines.
const CHANGED_MAX: usize = 2000;
/// The same for the older suspects, and for the reported runs.
const OLDER_MAX: usize = 250;
/// The age up to which a new leader examines suspects first, because its predecessor may not have.
const RECENT_MS: u64 = 60_000;
/// The age up to which later entries of a shard may have the same time.
const SETTLED_MS: u64 = 1000;
/// The number of reports that are proposed together.
const REPORTS_AT_ONCE: usize = 64;

/// The progress in one shard since this node has become its leader.
struct Progress {
    changed: Cursor,
    /// The pass over all suspects, until it is complete.
    older: Option<Cursor>,
    /// Whether another such pass must follow, because a search was incomplete.
    must_repeat: bool,
    reported: Cursor,
}

/// The runs that one round examines, and whether each has been reported.
type Runs = BTreeMap<Address, bool>;

/// Starts the monitor.
pub(crate) fn watch_deadlocks(gateway: &Arc<Gateway>) -> JoinHandle<()> {
    let gateway = Arc::clone(gateway);
    tokio::spawn(async move {
        let mut shards = BTreeMap::new();
        let mut reviewed = Instant::now();
        loop {
            let began = Instant::now();
            let is_review = reviewed.elapsed() >= REVIEW_EVERY;
            if is_review {
                reviewed = began;
            }
            if gateway.supports(Semantics::indexes_waits) {
                round(&gateway, &mut shards, is_review).await;
            }
            tokio::time::sleep((began.elapsed() * PAUSE_FACTOR).clamp(PAUSE_MIN, PAUSE_MAX)).await;
        }
    })
}

async fn round(gateway: &Gateway, shards: &mut BTreeMap<ShardId, Progress>, is_review: bool) {
    // All lists are read before any run, so that the search sees the changes that they report.
    let mut runs = Runs::new();
    for shard in gateway.shards() {
        if gateway.groups().leader_of(shard) != Some(gateway.groups().local()) {
            shards.remove(&shard);
            continue;
        }
        let progress = shards
            .entry(shard)
            .or_insert_with(|| Progress::new(gateway.now_ms()));
        if let Err(error) = progress.collect(gateway, shard, is_review, &mut runs).await {
            tracing::debug!(%error, %shard, "cannot list the runs that may be deadlocked");
        }
    }
    if !examine(gateway, runs).await {
        for progress in shards.values_mut() {
            progress.must_repeat = true;
        }
    }
}

impl Progress {
    fn new(now_ms: u64) -> Progress {
        Progress {
            changed: Cursor {
                at_ms: now_ms.saturating_sub(RECENT_MS),
                ..Cursor::default()
            },
            older: None,
            must_repeat: true,
            reported: Cursor {
                is_deadlocked: true,
                ..Cursor::default()
            },
        }
    }

    async fn collect(
        &mut self,
        gateway: &Gateway,
        shard: ShardId,
        is_review: bool,
        runs: &mut Runs,
    ) -> Result<(), GatewayError> {
        let now_ms = gateway.now_ms();
        let is_at_end = read_page(gateway, shard, &mut self.changed, CHANGED_MAX, runs).await?;
        if is_at_end && self.changed.at_ms + SETTLED_MS > now_ms {
            self.changed.run = None;
        }
        if self.older.is_none() && std::mem::take(&mut self.must_repeat) {
            self.older = Some(Cursor::default());
        }
        if let Some(older) = &mut self.older
            && read_page(gateway, shard, older, OLDER_MAX, runs).await?
        {
            self.older = None;
        }
        if is_review && read_page(gateway, shard, &mut self.reported, OLDER_MAX, runs).await? {
            self.reported = Progress::new(now_ms).reported;
        }
        Ok(())
    }
}

/// Adds the next runs of a list, and returns whether they were its last.
async fn read_page(
    gateway: &Gateway,
    shard: ShardId,
    cursor: &mut Cursor,
    limit: usize,
    runs: &mut Runs,
) -> Result<bool, GatewayError> {
    let page = gateway
        .query_shard(shard, Suspects(cursor.clone(), limit), Consistency::Local)
        .await?;
    let is_last = page.len() < limit;
    for (at_ms, run) in page {
        *runs.entry(run.clone()).or_default() |= cursor.is_deadlocked;
        cursor.at_ms = at_ms;
        cursor.run = Some(run);
    }
    Ok(is_last)
}

/// Reports the deadlocks of some runs, and withdraws outdated reports. Returns false if it must be repeated.
async fn examine(gateway: &Gateway, runs: Runs) -> bool {
    let mut searcher = Searcher::default();
    let mut members: BTreeSet<Address> = BTreeSet::new();
    let mut reports: Vec<(Address, Option<String>)> = Vec::new();
    for (run, is_reported) in runs {
        if members.contains(&run) {
            continue;
        }
        let Some(found) = searcher.find(gateway, &run).await else {
            if is_reported && searcher.unavailable.is_empty() {
                reports.push((run, None));
            }
            continue;
        };
        let mut new = found.members();
        new.retain(|member, _| {
            members.insert(member.clone()) && !searcher.search.is_reported(member)
        });
        // The confirmation begins within the cycle, because a run outside it may stop waiting.
        if let Some(first) = new.keys().next().cloned()
            && let Some(own) = searcher.find(gateway, &first).await
            && searcher.confirm(gateway, &first, &own).await
        {
            reports.extend(new.into_iter().map(|(member, text)| (member, Some(text))));
        }
    }
    let mut is_complete = searcher.unavailable.is_empty();
    for some in reports.chunks(REPORTS_AT_ONCE) {
        let mut proposals = Vec::new();
        for (run, text) in some {
            proposals.push(gateway.act_on_deadlock(run, DeadlockAction::Report(text.clone())));
        }
        for result in join_all(proposals).await {
            // A run that has changed is examined again anyway.
            is_complete &= matches!(result, Ok(()) | Err(GatewayError::NotFound(_)));
        }
    }
    is_complete
}
