//! Records why a replica does not catch up through the snapshots that this node sends, for the node's health report.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::store::GroupId;
use cluster::system::SystemState;
use parking_lot::Mutex;
use tokio::time::Instant;

use crate::errors::group_name;
use crate::types::{NodeId, Problem, info_of};

/// Raft retries much sooner, so after this long without a transfer the replica no longer needs one.
const FORGET_AFTER: Duration = Duration::from_secs(20);
/// The number of complete snapshots in a row that shows that the log does not bridge a transfer.
const REPEATS_MIN: u32 = 2;

#[derive(Default)]
pub(super) struct Stalls(Mutex<BTreeMap<(GroupId, NodeId), Transfers>>);

/// The consecutive transfers to one replica.
struct Transfers {
    active_at: Instant,
    /// When the replica last answered a request of a transfer.
    answered_at: Option<Instant>,
    completed: u32,
    /// The last error, until a chunk has been accepted beyond the one that failed.
    error: Option<String>,
}

impl Stalls {
    fn update(&self, replica: (GroupId, NodeId), change: impl FnOnce(&mut Transfers)) {
        let mut all = self.0.lock();
        all.retain(|_, transfers| transfers.active_at.elapsed() < FORGET_AFTER);
        let transfers = all.entry(replica).or_insert(Transfers {
            active_at: Instant::now(),
            answered_at: None,
            completed: 0,
            error: None,
        });
        transfers.active_at = Instant::now();
        change(transfers);
    }

    pub(super) fn answered(&self, replica: (GroupId, NodeId)) {
        self.update(replica, |transfers| {
            transfers.answered_at = Some(Instant::now());
        });
    }

    /// Returns whether the replica is receiving or installing a snapshot from this node.
    pub(super) fn is_receiving(&self, replica: (GroupId, NodeId)) -> bool {
        let answered_at = self.0.lock().get(&replica).and_then(|it| it.answered_at);
        answered_at.is_some_and(|at| at.elapsed() < FORGET_AFTER)
    }

    /// Records that the replica has stored new pairs.
    pub(super) fn progressed(&self, replica: (GroupId, NodeId)) {
        self.update(replica, |transfers| transfers.error = None);
    }

    pub(super) fn failed(&self, replica: (GroupId, NodeId), error: String) {
        self.update(replica, |transfers| transfers.error = Some(error));
    }

    pub(super) fn completed(&self, replica: (GroupId, NodeId)) {
        self.update(replica, |transfers| {
            transfers.completed += 1;
            transfers.error = None;
        });
    }

    pub(super) fn problems(&self, state: &SystemState) -> Vec<Problem> {
        let all = self.0.lock();
        let recent = all
            .iter()
            .filter(|(_, it)| it.active_at.elapsed() < FORGET_AFTER);
        let problems = recent.filter_map(|((group, node), transfers)| {
            state.members.get(&transport::NodeId(*node))?;
            let (group, node) = (group_name(*group), info_of(state, *node).name);
            let text = match (&transfers.error, transfers.completed) {
                (Some(error), _) => format!("it cannot send a snapshot of {group} to {node}, and keeps trying: {error}"),
                (None, count) if count > REPEATS_MIN => format!(
                    "{node} has needed {count} snapshots of {group} in a row, because this node could not keep its log \
                     during a transfer; free disk space, or raise `snapshot_mib_per_second`"
                ),
                (None, _) => return None,
            };
            Some(Problem::warning("replica", text))
        });
        problems.collect()
    }
}
