//! Records the gaps in subjects and streams in the system group, and describes the recent ones to the operator.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::system::{GapCause, SubjectGap, SystemCommand, SystemOutcome};
use cluster_raft::types::Problem;
use parking_lot::Mutex;
use tokio::sync::Notify;
use transport::Address;

use crate::gateway::Gateway;

/// Gaps that are at most this far apart count as one.
const MERGED_WITHIN_MS: u64 = 10_000;
/// The pause between two recordings, which bounds the load of a subject that keeps losing messages.
const RECORD_EVERY: Duration = Duration::from_secs(1);
const REPORTED_FOR_MS: u64 = 24 * 60 * 60 * 1000;
/// The most gaps that are listed, because every status report carries them.
const LISTED_MAX: usize = 10;

/// This node's latest gap of each worker and cause.
#[derive(Default)]
pub(super) struct GapRecorder {
    latest: Mutex<BTreeMap<(Address, GapCause), Latest>>,
    changed: Notify,
}

struct Latest {
    gap: SubjectGap,
    is_recorded: bool,
}

impl GapRecorder {
    pub(super) fn add(&self, mut gap: SubjectGap) {
        let mut all = self.latest.lock();
        let key = (gap.worker.clone(), gap.cause);
        let continues =
            |it: &&Latest| !it.is_recorded || gap.from_ms <= it.gap.to_ms + MERGED_WITHIN_MS;
        match all.get(&key).filter(continues) {
            Some(earlier) => {
                gap.from_ms = gap.from_ms.min(earlier.gap.from_ms);
                gap.lost += earlier.gap.lost;
            }
            None => tracing::error!("{}", describe(&gap)),
        }
        let is_recorded = false;
        all.insert(key, Latest { gap, is_recorded });
        self.changed.notify_one();
    }

    fn unrecorded(&self) -> Vec<SubjectGap> {
        let all = self.latest.lock();
        let unrecorded = all.values().filter(|it| !it.is_recorded);
        unrecorded.map(|it| it.gap.clone()).collect()
    }

    /// Makes one attempt to record each new gap.
    pub(super) async fn record(&self, gateway: &Gateway) {
        for gap in self.unrecorded() {
            let outcome = gateway.propose_system(SystemCommand::RecordGap(gap.clone()));
            if let Ok(SystemOutcome::Done { .. }) = outcome.await {
                let mut all = self.latest.lock();
                let same = all.values_mut().filter(|it| it.gap == gap);
                same.for_each(|it| it.is_recorded = true);
            }
        }
    }

    pub(super) async fn run(&self, gateway: &Gateway) -> std::convert::Infallible {
        loop {
            if self.unrecorded().is_empty() {
                self.changed.notified().await;
            }
            self.record(gateway).await;
            tokio::time::sleep(RECORD_EVERY).await;
        }
    }
}

/// Returns the cluster's gaps of the last day, the latest first.
pub(crate) fn recent_gaps(gateway: &Gateway) -> Vec<SubjectGap> {
    let since_ms = (gateway.groups().clock().cluster_ms()).saturating_sub(REPORTED_FOR_MS);
    let system = gateway.system();
    let recent = system.gaps.iter().rev().filter(|it| it.to_ms > since_ms);
    recent.cloned().collect()
}

/// Lists the recent gaps on the leader of the system group, so that each is shown once.
pub(crate) fn gap_problems(gateway: &Gateway) -> Vec<Problem> {
    if !gateway.groups().leads_system() {
        return Vec::new();
    }
    let mut gaps = recent_gaps(gateway);
    gaps.sort_by_key(|it| it.lost == 0);
    let listed = gaps.iter().take(LISTED_MAX).map(|gap| Problem {
        is_warning: gap.lost == 0 || gap.cause == GapCause::Removed,
        ..Problem::error("gap", describe(gap))
    });
    let others = gaps.get(LISTED_MAX..).unwrap_or_default();
    let others = (!others.is_empty()).then(|| {
        let text = format!(
            "subscriptions had {} other gaps within a day; the nodes' logs list them",
            others.len()
        );
        Problem::warning("gap", text)
    });
    listed.chain(others).collect()
}

fn describe(gap: &SubjectGap) -> String {
    let time = |ms: u64| vm::text::date::iso_time(ms as f64).unwrap_or_default();
    let loss = match gap.lost {
        0 => "may have lost messages".to_owned(),
        1 => "has lost 1 message".to_owned(),
        count => format!("has lost {count} messages"),
    };
    let cause = match gap.cause {
        GapCause::NoReader => "no node was reading the subject",
        GapCause::Interrupted => "the reading node's connection to NATS was lost or overloaded",
        GapCause::Refused => "the NATS server rejected the subscription",
        GapCause::Overflow => "they arrived faster than the cluster accepted them",
        GapCause::Removed => "the subscription was removed while they waited",
        GapCause::Invalid => "they were too large or not UTF-8",
        GapCause::Deleted => "the stream had deleted them before they were read",
        GapCause::Replaced => "the stream was recreated, or has lost its latest messages",
    };
    format!(
        "{} {loss} of `{}` between {} and {}: {cause}",
        gap.worker,
        gap.subject,
        time(gap.from_ms),
        time(gap.to_ms)
    )
}
