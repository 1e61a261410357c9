//! Reports a loss of acknowledged writes that no node can prove.
//!
//! A crash loses the last second of a node's flush marks. If a peer's disk then returns to a copy from before that second, the only
//! evidence is the *tail* of this node's log: the entries that it had flushed, but not applied. A leader that overwrites the tail
//! usually proves that it was never committed. It does not if a peer has restarted in the meantime, perhaps from a copy.

use std::collections::{BTreeMap, BTreeSet};

use cluster::store::GroupId;
use tokio::time::Instant;

use super::{KIND, LOG_REVERTED, REPORTED_FOR, Repairs};
use crate::errors::group_name;
use crate::types::{LogId, Problem};

#[derive(Default)]
pub(super) struct Tails {
    /// The last entry with which this process has found each log, until it is overwritten.
    ends: BTreeMap<GroupId, Option<LogId>>,
    overwritten: BTreeMap<GroupId, Instant>,
    /// The names of the peers that have restarted since the previous process last heard from them.
    restarted: BTreeSet<String>,
}

impl Tails {
    fn doubt(&self) -> Option<String> {
        let overwritten = self.overwritten.iter();
        let recent = overwritten.filter(|(_, at)| at.elapsed() < REPORTED_FOR);
        let groups = Vec::from_iter(recent.map(|(group, _)| group_name(*group)));
        let peers = Vec::from_iter(self.restarted.iter().map(String::as_str));
        (!groups.is_empty() && !peers.is_empty()).then(|| {
            format!(
                "a leader has replaced the last entries that it had flushed in {}; they were never acknowledged, unless \
                 the disk of {} has been restored from a copy",
                groups.join(", "),
                peers.join(" or ")
            )
        })
    }

    fn log_doubt(&self) {
        if let Some(doubt) = self.doubt() {
            tracing::warn!(code = LOG_REVERTED, "{doubt}");
        }
    }
}

impl Repairs {
    /// Records where a log ends, unless this process has opened it before.
    pub(crate) fn note_tail(&self, group: GroupId, last: Option<LogId>) {
        self.state.lock().tails.ends.entry(group).or_insert(last);
    }

    pub(in crate::replication) fn note_restart(&self, peer: &str) {
        let tails = &mut self.state.lock().tails;
        tails.restarted.insert(peer.to_owned());
        tails.log_doubt();
    }

    /// Records that a leader overwrites the tail, if `is_replaced` holds for its last entry.
    pub(in crate::replication) fn check_tail(
        &self,
        group: GroupId,
        applied: Option<LogId>,
        is_replaced: impl FnOnce(LogId) -> bool,
    ) {
        let tails = &mut self.state.lock().tails;
        let Some(end) = tails.ends.get_mut(&group) else {
            return;
        };
        let is_lost = |last: &mut LogId| Some(*last) > applied && is_replaced(*last);
        if end.take_if(is_lost).is_some() {
            tails.overwritten.insert(group, Instant::now());
            tails.log_doubt();
        }
    }

    pub(crate) fn tail_problem(&self) -> Option<Problem> {
        let doubt = self.state.lock().tails.doubt()?;
        Some(Problem::warning(KIND, format!("{LOG_REVERTED}: {doubt}")))
    }
}
