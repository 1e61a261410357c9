//! The periods in which workers may have lost messages of their subjects or streams.
//!
//! They are replicated, because the node that notices one may well be the next to restart.

use serde::{Deserialize, Serialize};
use transport::Address;

use crate::invariants::{Violation, require};
use crate::keys;
use crate::limits::SUBJECT_GAPS_MAX;
use crate::store::StateStore;

/// Why messages of a subject were lost.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum GapCause {
    /// The reader ended, or stopped responding, without a successor.
    NoReader,
    /// The reader's connection to the bus was interrupted.
    Interrupted,
    /// The NATS server rejected the subscription.
    Refused,
    /// The reader's queue was full.
    Overflow,
    /// The reader had received messages that it could not commit before the subscription was removed.
    Removed,
    /// No worker can accept the messages.
    Invalid,
    /// The reader had received messages that it could not commit before its node stopped, or its subject changed.
    Ended,
    /// A stream had deleted the messages before they were read.
    Deleted,
    /// A stream was recreated, or has lost its end.
    Replaced,
    /// Equal messages arrived during a handover, so the two readers may have mistaken one for another.
    EqualMessages,
    /// The readers have agreed on a handover, which NATS can still have spoilt unnoticed.
    Handover,
}

/// A period in which a worker may have lost messages. The worker, the subject, the cause and the start identify it.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct SubjectGap {
    /// The worker, without a key.
    pub worker: Address,
    /// The value of its `subscribe` option.
    pub subject: String,
    /// The cause.
    pub cause: GapCause,
    /// The start, in Unix milliseconds.
    pub from_ms: u64,
    /// The end, in Unix milliseconds.
    pub to_ms: u64,
    /// The number of messages that are known to be lost.
    pub lost: u64,
}

impl SubjectGap {
    fn is_same(&self, other: &SubjectGap) -> bool {
        self.worker == other.worker
            && self.subject == other.subject
            && self.cause == other.cause
            && self.from_ms == other.from_ms
    }
}

pub(super) fn record(gaps: &mut Vec<SubjectGap>, store: &mut dyn StateStore, gap: &SubjectGap) {
    insert(gaps, gap.clone());
    store.put(&[keys::SYSTEM_GAPS], keys::encode_record(gaps));
}

/// A gap only grows, so a repeated or late command is harmless.
fn insert(gaps: &mut Vec<SubjectGap>, mut gap: SubjectGap) {
    if let Some(at) = gaps.iter().position(|it| it.is_same(&gap)) {
        let earlier = gaps.remove(at);
        gap.to_ms = gap.to_ms.max(earlier.to_ms);
        gap.lost = gap.lost.max(earlier.lost);
    }
    gaps.push(gap);
    if gaps.len() > SUBJECT_GAPS_MAX {
        // One worker with many gaps must not displace the only gap of another.
        let has_later = |at: &usize| {
            gaps[at + 1..]
                .iter()
                .any(|it| it.worker == gaps[*at].worker)
        };
        let displaced = (0..gaps.len()).find(has_later).unwrap_or(0);
        gaps.remove(displaced);
    }
}

pub(super) fn validate(gaps: &[SubjectGap]) -> Result<(), Violation> {
    require!(
        gaps.len() <= SUBJECT_GAPS_MAX,
        "the number of recorded gaps must be bounded"
    );
    for (at, gap) in gaps.iter().enumerate() {
        require!(
            !gaps[..at].iter().any(|it| it.is_same(gap)),
            "a gap must be recorded once"
        );
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use transport::Namespace;

    use super::*;

    fn gap(worker: &str, from_ms: u64, lost: u64) -> SubjectGap {
        SubjectGap {
            worker: Address::bare(Namespace::default(), worker).unwrap(),
            subject: "orders".to_owned(),
            cause: GapCause::Overflow,
            from_ms,
            to_ms: from_ms + lost,
            lost,
        }
    }

    #[test]
    fn the_gap_of_another_subject_replaces_none() {
        let mut gaps = vec![gap("Tally", 7, 1)];
        let mut other = gap("Tally", 7, 1);
        other.subject = "others".to_owned();
        insert(&mut gaps, other.clone());
        assert_eq!(gaps, [gap("Tally", 7, 1), other]);
    }

    #[test]
    fn a_gap_only_grows_and_outlasts_the_gaps_of_a_noisier_worker() {
        let mut gaps = Vec::new();
        for lost in [1, 5, 3] {
            insert(&mut gaps, gap("Quiet", 7, lost));
        }
        for from_ms in 0..2 * SUBJECT_GAPS_MAX as u64 {
            insert(&mut gaps, gap("Noisy", from_ms, 1));
        }
        validate(&gaps).unwrap();
        assert_eq!(gaps[0], gap("Quiet", 7, 5));
        assert_eq!(gaps[1], gap("Noisy", SUBJECT_GAPS_MAX as u64 + 1, 1));
    }
}
