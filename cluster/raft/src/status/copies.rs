//! Finds the reachable copies of a group, whether or not the shard map lists them, and orders them by age.

use cluster::store::GroupId;
use transport::{Incarnation, ShardId};

use crate::group::Group;
use crate::heartbeat::LogEnd;
use crate::routing::Router;
use crate::types::{NodeId, NodeInfo, SYSTEM, group_of, info_of};

/// An open replica on a reachable node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct GroupCopy {
    /// The node.
    pub node: NodeId,
    /// Its name and address.
    pub info: NodeInfo,
    /// The incarnation to which the replica belongs.
    pub incarnation: Incarnation,
    /// The number of applied entries.
    pub applied: u64,
    /// The known length of the log, including uncommitted entries.
    pub held: u64,
    /// The last entry. It is unknown while the group has a leader, and before semantics version 5.
    pub end: Option<LogEnd>,
}

impl GroupCopy {
    /// Returns whether a recovery from `other` could discard acknowledged entries that this copy has.
    #[must_use]
    pub fn is_newer_than(&self, other: &Self) -> bool {
        if self.held == 0 || other.held == 0 {
            return self.held > 0;
        }
        if self.incarnation != other.incarnation {
            return self.incarnation > other.incarnation;
        }
        match (self.end, other.end) {
            // The length alone misleads: a deposed leader may have many entries that were never committed.
            (Some(own), Some(others)) => own.last > others.last,
            _ => self.applied > other.held,
        }
    }

    /// Returns the newest of `copies`.
    #[must_use]
    pub fn newest(copies: &[Self]) -> Option<&Self> {
        let mut newest = copies.iter().max_by_key(|copy| copy.held)?;
        for copy in copies {
            if copy.is_newer_than(newest) {
                newest = copy;
            }
        }
        Some(newest)
    }
}

/// Returns the copies of the group that starts at `first`.
pub(crate) fn of_group(router: &Router, first: ShardId) -> Vec<GroupCopy> {
    let reports = router.board.cluster_reports().into_iter();
    let others = reports.filter_map(|report| {
        let shard = report.shards.iter().find(|one| one.shard == first)?;
        Some(GroupCopy {
            node: report.node,
            info: report.info.clone(),
            incarnation: shard.incarnation,
            applied: shard.applied,
            held: shard.held,
            end: end_of(router, report.node, group_of(first), shard.incarnation),
        })
    });
    let local = router.open.group(first);
    let own = local.map(|local| own_copy(router, &local.group, local.incarnation));
    others.chain(own).collect()
}

/// Returns the newest copy of the system group, if it is newer than this node's.
pub(crate) fn newer_system_copy(router: &Router) -> Option<GroupCopy> {
    let system = router.system()?;
    let own = own_copy(router, &system.group, system.incarnation);
    let reports = router.board.cluster_reports().into_iter();
    let others = reports.map(|report| {
        let (incarnation, applied) = (report.system.incarnation, report.system.applied);
        let end = end_of(router, report.node, SYSTEM, incarnation);
        GroupCopy {
            node: report.node,
            info: report.info,
            incarnation,
            applied,
            held: end.map_or(applied, |end| end.last.2 + 1),
            end,
        }
    });
    let newer: Vec<GroupCopy> = others.filter(|copy| copy.is_newer_than(&own)).collect();
    GroupCopy::newest(&newer).cloned()
}

fn own_copy(router: &Router, group: &Group, incarnation: Incarnation) -> GroupCopy {
    let node = router.endpoint.local;
    let info = info_of(&router.states.borrow(), node);
    GroupCopy {
        node,
        info,
        incarnation,
        applied: group.applied(),
        held: group.log_length(),
        end: end_of(router, node, group.id(), incarnation),
    }
}

fn end_of(
    router: &Router,
    node: NodeId,
    group: GroupId,
    incarnation: Incarnation,
) -> Option<LogEnd> {
    let end = router.board.log_end(node, group);
    end.filter(|end| end.incarnation == incarnation)
}

#[cfg(test)]
mod tests {
    use super::*;

    fn copy(node: NodeId, (applied, held): (u64, u64), term: Option<u64>) -> GroupCopy {
        let incarnation = Incarnation(1);
        GroupCopy {
            node,
            info: NodeInfo::default(),
            incarnation,
            applied,
            held,
            end: term.map(|term| LogEnd {
                group: 1,
                incarnation,
                number: 0,
                last: (term, 1.into(), held - 1),
            }),
        }
    }

    fn newest(copies: &[GroupCopy]) -> NodeId {
        GroupCopy::newest(copies).unwrap().node
    }

    #[test]
    fn the_last_entry_decides_before_any_count() {
        let deposed = copy(1, (10, 90), Some(1));
        let restarted = copy(2, (0, 20), Some(2));
        assert_eq!(newest(&[deposed, restarted.clone()]), 2);
        assert_eq!(newest(&[restarted, copy(3, (19, 19), Some(2))]), 2);
    }

    #[test]
    fn without_log_ends_only_missing_committed_entries_count() {
        assert!(copy(1, (11, 11), None).is_newer_than(&copy(2, (5, 10), None)));
        assert!(!copy(1, (10, 12), None).is_newer_than(&copy(2, (5, 10), None)));
    }

    #[test]
    fn a_later_incarnation_wins_unless_it_is_empty() {
        let later = |held| GroupCopy {
            incarnation: Incarnation(2),
            ..copy(2, (held, held), None)
        };
        assert_eq!(newest(&[copy(1, (9, 9), None), later(3)]), 2);
        assert_eq!(newest(&[copy(1, (9, 9), None), later(0)]), 1);
    }
}
