//! Collects the problems of this node for its reports, and looks up those of the other nodes.

use cluster::store::GroupId;

use super::copies;
use super::overview::Overview;
use crate::errors::group_name;
use crate::heartbeat::Health;
use crate::types::{DIVERGED, NodeId, Problem, SYSTEM, group_of};

/// The maximum number of problems in a report, which every node receives twice a second.
const PROBLEMS_MAX: usize = 20;

impl Overview {
    pub(crate) fn groups(&self) -> Vec<GroupId> {
        let state = self.router.states.borrow();
        let groups = state.groups.keys().map(|first| group_of(*first));
        std::iter::once(SYSTEM).chain(groups).collect()
    }

    /// Returns the health of this node.
    pub(crate) fn health(&self) -> Health {
        let groups = self.groups();
        let mut damaged = self.repairs.damaged(&groups);
        let shortage = self.log.shortage();
        let mut problems = Vec::from_iter(shortage.map(|text| Problem::error("disk", text)));
        let stall = self.router.condition().problem();
        problems.extend(stall.map(|text| Problem::error("stall", text)));
        problems.extend(self.repairs.restore_problem());
        problems.extend(self.repairs.tail_problem());
        problems.extend(
            self.time
                .problem()
                .map(|text| Problem::error("clock", text)),
        );
        let downtimes = self.time.followed_downtimes().into_iter();
        problems.extend(downtimes.map(|text| Problem::warning("downtime", text)));
        problems.extend(groups.iter().filter_map(|id| self.repairs.problem(*id)));
        let shards = self.router.locals().into_iter();
        let shards = shards.map(|local| local.group.clone());
        for group in shards.chain(self.router.system().map(|system| system.group)) {
            if group.is_being_repaired() {
                damaged.insert(group.id());
            }
            if let Some(failure) = group.failure()
                && damaged.insert(group.id())
            {
                problems.push(Problem::error("replica", failure.to_string()));
            }
        }
        problems.extend(self.quarantine.shards().into_iter().map(|shard| {
            let name = group_name(group_of(shard));
            let text = format!("{DIVERGED}: its replica of {name} differs from the majority");
            Problem::error("replica", text)
        }));
        problems.extend(self.outdated_system_replica());
        problems.extend(self.wipe_failure.lock().as_ref().map(|reason| {
            let or_plain = if self.log.cipher().is_active() {
                " or data from before its encryption"
            } else {
                ""
            };
            let text = format!("its files still contain erased data{or_plain}: {reason}");
            Problem::warning("erasure", text)
        }));
        problems.extend(
            self.other_problems
                .get()
                .into_iter()
                .flat_map(|list| list()),
        );
        problems.extend(self.turns.problems());
        problems.extend(self.router.repeats.problems());
        let system = self.router.states.borrow().clone();
        problems.extend(self.network.stalled_transfers(&system));
        problems.sort_by_key(|problem| problem.is_warning);
        if problems.len() > PROBLEMS_MAX {
            let omitted = problems.split_off(PROBLEMS_MAX - 1);
            problems.push(Problem {
                message: format!("{} more problems; see the node's log", omitted.len()),
                ..omitted[0].clone()
            });
        }
        Health {
            weight: self.router.weight(),
            damaged: damaged.into_iter().map(|group| group.0).collect(),
            problems,
        }
    }

    /// Warns against recovering the system group from this node if another survivor has entries that it lacks. The
    /// recovery would discard them, and a shard map that has missed moves can make intact groups unavailable.
    fn outdated_system_replica(&self) -> Option<Problem> {
        let router = &self.router;
        if !router.system_has_no_quorum() {
            return None;
        }
        let name = copies::newer_system_copy(router)?.info.name;
        let text = format!(
            "its copy of the system group is older than that of {name}; if the quorum is permanently lost, \
             recover the system group from {name}"
        );
        Some(Problem::warning("recovery", text))
    }

    /// Returns a member's health, or `None` if it is silent or runs a release that does not report it.
    pub(super) fn health_of(&self, node: NodeId) -> Option<Health> {
        let router = &self.router;
        if node == router.endpoint.local {
            Some(self.health())
        } else {
            router
                .board
                .health(node)
                .filter(|_| router.is_reachable(node))
        }
    }
}
