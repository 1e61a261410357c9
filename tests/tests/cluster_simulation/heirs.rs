//! Checks which machines get the store of a new group from its split: only the replicas with which the shard map first
//! lists the group, and each of them once. Any other store is a replica that no Raft group knows of.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use cluster::store::GroupId;
use cluster_raft::types::group_of;
use transport::NodeId;

use crate::machine::Machine;

/// The stores that splits have created and that are not checked yet, each with its machine. Clones share them.
#[derive(Clone, Default)]
pub(crate) struct NewStores(Arc<Mutex<Vec<(usize, GroupId)>>>);

impl NewStores {
    pub(crate) fn record(&self, machine: usize, group: GroupId) {
        self.0.lock().unwrap().push((machine, group));
    }
}

#[derive(Default)]
pub(crate) struct Heirs {
    pub(crate) new_stores: NewStores,
    nodes: BTreeMap<usize, NodeId>,
    first_replicas: BTreeMap<GroupId, Vec<NodeId>>,
    checked: BTreeSet<(usize, GroupId)>,
}

impl Heirs {
    /// Checks the new stores of the groups that are in the shard map. Must be called every millisecond, so that it sees
    /// each group before a move changes it.
    pub(crate) fn step(&mut self, machines: &[Machine]) {
        for machine in machines {
            let Some(groups) = machine.groups() else {
                continue;
            };
            self.nodes.insert(machine.number, NodeId(groups.local()));
            for (first, assignment) in &groups.system().borrow().groups {
                let replicas = self.first_replicas.entry(group_of(*first));
                replicas.or_insert_with(|| assignment.replicas.clone());
            }
        }
        let mut new_stores = self.new_stores.0.lock().unwrap();
        new_stores.retain(|(machine, group)| {
            let (Some(replicas), Some(node)) =
                (self.first_replicas.get(group), self.nodes.get(machine))
            else {
                return true;
            };
            assert!(
                replicas.contains(node),
                "a split created group {group} on machine {machine}, which is none of its first replicas"
            );
            assert!(
                self.checked.insert((*machine, *group)) || machines[*machine].has_lost_files,
                "a split created group {group} on machine {machine} again"
            );
            false
        });
    }
}
