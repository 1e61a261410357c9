//! Checks that each shard has one writer: across all machines, a parent changes it only before its child does.
//!
//! A child's log continues from the index of the split, so the writes to a shard form one sequence of indexes.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex};

use cluster::store::GroupId;
use transport::ShardId;

/// For each shard and group: an index by which the group had written to the shard, and one at or after which it did.
type Writes = BTreeMap<ShardId, BTreeMap<GroupId, (u64, u64)>>;

/// The writes of all machines of a run. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct Writers(Arc<Mutex<Writes>>);

impl Writers {
    /// Records that `group` has changed `shard` in one of the entries from `start` to `end`, which form one unit.
    pub(crate) fn record(&self, shard: ShardId, group: GroupId, (start, end): (u64, u64)) {
        let mut writes = self.0.lock().unwrap();
        let groups = writes.entry(shard).or_default();
        let (first, last) = groups.entry(group).or_insert((end, start));
        (*first, *last) = (end.min(*first), start.max(*last));
    }

    pub(crate) fn check(&self) {
        for (shard, groups) in self.0.lock().unwrap().iter() {
            let mut pairs = groups.values().zip(groups.values().skip(1));
            let is_ordered =
                pairs.all(|((_, parent_last), (child_first, _))| parent_last < child_first);
            assert!(is_ordered, "shard {shard} has two writers: {groups:?}");
        }
    }

    /// Checks and forgets all writes. After a forced recovery, a log can repeat indexes.
    pub(crate) fn restart(&self) {
        self.check();
        self.0.lock().unwrap().clear();
    }
}
