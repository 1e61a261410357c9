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

/// This node's latest gap of each worker, subject and cause.
#[derive(Default)]
pub(super) struct GapRecorder {
    latest: Mutex<BTreeMap<GapKey, Latest>>,
    changed: Notify,
}

type GapKey = (Address, String, GapCause);

fn key(gap: &SubjectGap) -> GapKey {
    (gap.worker.clone(), gap.subject.clone(), gap.cause)
}

struct Latest {
    gap: SubjectGap,
    progress: Progress,
}

/// How much of a gap the system group has stored.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Progress {
    Nothing,
    /// The gap has grown since.
    Start,
    All,
}

impl GapRecorder {
    pub(super) fn add(&self, mut gap: SubjectGap) {
        let mut all = self.latest.lock();
        let continues = |it: &&Latest| {
            it.progress != Progress::All || gap.from_ms <= it.gap.to_ms + MERGED_WITHIN_MS
        };
        let mut progress = Progress::Nothing;
        match all.get(&key(&gap)).filter(continues) {
            Some(earlier) => {
                if earlier.progress != Progress::Nothing && earlier.gap.from_ms <= gap.from_ms {
                    progress = Progress::Start;
                }
                gap.from_ms = gap.from_ms.min(earlier.gap.from_ms);
                gap.lost += earlier.gap.lost;
            }
            None if gap.cause == GapCause::Handover => tracing::info!("{}", describe(&gap)),
            None => tracing::error!("{}", describe(&gap)),
        }
        all.insert(key(&gap), Latest { gap, progress });
        self.changed.notify_one();
    }

    fn select(&self, is_wanted: impl Fn(&Latest) -> bool) -> Vec<SubjectGap> {
        let all = self.latest.lock();
        let wanted = all.values().filter(|it| is_wanted(it));
        wanted.map(|it| it.gap.clone()).collect()
    }

    fn unrecorded(&self) -> Vec<SubjectGap> {
        self.select(|it| it.progress != Progress::All)
    }

    fn new_gaps(&self, worker: &Address) -> Vec<SubjectGap> {
        self.select(|it| it.progress == Progress::Nothing && it.gap.worker == *worker)
    }

    fn note_stored(&self, gap: &SubjectGap) {
        let mut all = self.latest.lock();
        let same = all.get_mut(&key(gap));
        if let Some(latest) = same.filter(|it| it.gap.from_ms == gap.from_ms) {
            latest.progress = if latest.gap == *gap {
                Progress::All
            } else {
                Progress::Start
            };
        }
    }

    async fn store(&self, gateway: &Gateway, gaps: Vec<SubjectGap>) {
        for gap in gaps {
            let outcome = gateway.propose_system(SystemCommand::RecordGap(gap.clone()));
            if let Ok(SystemOutcome::Done { .. }) = outcome.await {
                self.note_stored(&gap);
            }
        }
    }

    /// Makes one attempt to store the gaps of `worker` that a crash would erase, and returns whether none is left. It does not wait
    /// for the growth of a gap, which would cost a proposal for each batch of a subject that keeps losing messages.
    pub(super) async fn store_new(&self, gateway: &Gateway, worker: &Address) -> bool {
        self.store(gateway, self.new_gaps(worker)).await;
        self.new_gaps(worker).is_empty()
    }

    /// Repeats [`GapRecorder::store_new`] until it succeeds.
    pub(super) async fn await_stored(&self, gateway: &Gateway, worker: &Address) {
        while !self.store_new(gateway, worker).await {
            tokio::time::sleep(RECORD_EVERY).await;
        }
    }

    /// Makes one attempt to record each gap that is new or has grown.
    pub(super) async fn record(&self, gateway: &Gateway) {
        self.store(gateway, self.unrecorded()).await;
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
fn recent_gaps(gateway: &Gateway) -> Vec<SubjectGap> {
    let since_ms = (gateway.groups().clock().cluster_ms()).saturating_sub(REPORTED_FOR_MS);
    let system = gateway.system();
    let recent = system.gaps.iter().rev().filter(|it| it.to_ms > since_ms);
    recent.cloned().collect()
}

/// Counts the recent gaps that deserve an alert. Every rolling restart has handovers.
pub(crate) fn alarming_gaps(gateway: &Gateway) -> usize {
    let gaps = recent_gaps(gateway).into_iter();
    gaps.filter(|it| it.cause != GapCause::Handover).count()
}

/// Lists the recent gaps on the leader of the system group, so that each is shown once.
pub(crate) fn gap_problems(gateway: &Gateway) -> Vec<Problem> {
    if !gateway.groups().leads_system() {
        return Vec::new();
    }
    let mut gaps = recent_gaps(gateway);
    gaps.sort_by_key(|it| (it.lost == 0, it.cause == GapCause::Handover));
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
        GapCause::Ended => "they were still waiting when their node had to stop reading",
        GapCause::Deleted => "the stream had deleted them before they were read",
        GapCause::Replaced => "the stream was recreated, or has lost its latest messages",
        GapCause::Handover => {
            "another node took over, which loses or repeats one only if a route between NATS servers has stalled"
        }
        GapCause::EqualMessages => {
            "equal messages arrived while another node took over, so one may also have been repeated"
        }
    };
    format!(
        "{} {loss} of `{}` between {} and {}: {cause}",
        gap.worker,
        gap.subject,
        time(gap.from_ms),
        time(gap.to_ms)
    )
}

#[cfg(test)]
mod tests {
    use transport::Namespace;

    use super::*;

    #[test]
    fn a_gap_is_new_until_its_start_is_stored_and_belongs_to_one_subject() {
        let worker = Address::bare(Namespace::default(), "Tally").unwrap();
        let gap = |subject: &str| SubjectGap {
            worker: worker.clone(),
            subject: subject.to_owned(),
            cause: GapCause::Invalid,
            from_ms: 7,
            to_ms: 8,
            lost: 1,
        };
        let recorder = GapRecorder::default();
        recorder.add(gap("orders"));
        recorder.add(gap("others"));
        assert_eq!(recorder.new_gaps(&worker), [gap("orders"), gap("others")]);
        recorder.note_stored(&gap("orders"));
        recorder.add(gap("orders"));
        assert_eq!(recorder.new_gaps(&worker), [gap("others")]);
        assert_eq!(recorder.unrecorded()[0].lost, 2);
    }
}
