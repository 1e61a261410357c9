//! Reconciles this node's replicas with the shard map by opening, initialising and closing groups.
//!
//! Only a shard's preferred leader initialises it.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::placement::Move;
use cluster::store::StoreError;
use cluster::system::ShardAssignment;
use cluster::{ShardIdentity, SystemCommand, SystemState};
use futures::future::join_all;
use transport::{NodeId as MemberId, ShardId};

use super::{ReplicaError, Replicas};
use crate::group::replica::LocalGroup;
use crate::types::{NodeId, NodeInfo, ReplicaId, group_of, info_of};

impl Replicas {
    pub(super) fn local(&self) -> MemberId {
        MemberId(self.router.endpoint.local)
    }

    /// Opens the missing replicas concurrently, so that they share flushes, and closes the unassigned ones.
    pub(crate) async fn reconcile(&self) {
        let state = Arc::clone(&self.router.states.borrow());
        for local in self.open.groups() {
            let is_here = |assignment| self.belongs_here(assignment);
            let is_assigned = state.groups.get(&local.id).is_none_or(is_here);
            local.follow_map(state.shards_of(local.id).end, is_assigned);
        }
        let wanted: Vec<(ShardId, &ShardAssignment)> = state
            .groups
            .iter()
            .filter(|(_, assignment)| self.belongs_here(assignment))
            .map(|(shard, assignment)| (*shard, assignment))
            .collect();
        self.release(|shard| {
            let assignment = state.groups.get(&shard);
            assignment.is_some_and(|assignment| !self.belongs_here(assignment))
        })
        .await;
        for (shard, assignment) in &state.groups {
            if self.belongs_here(assignment) {
                self.close_if_damaged(*shard, assignment).await;
            } else if self.open.group(*shard).is_none() {
                self.groups.network.repairs.clear(group_of(*shard), None);
            }
        }
        for (shard, assignment) in &wanted {
            let Some(local) = self.open.group(*shard) else {
                continue;
            };
            let number = state.replica_number(*shard, self.local());
            if local.incarnation < assignment.incarnation {
                tracing::warn!(%shard, incarnation = %assignment.incarnation, "the shard continues in a new incarnation");
            } else if local.group.address().number() < number {
                tracing::info!(%shard, number, "the shard was assigned to this node again");
            } else {
                continue;
            }
            self.open.remove(*shard);
            local.group.close().await;
        }
        self.open_missing(&state, wanted).await;
        self.open_unlisted(&state).await;
        self.update_map(&state).await;
        self.remove_unassigned(&state).await;
    }

    async fn open_missing(&self, state: &SystemState, wanted: Vec<(ShardId, &ShardAssignment)>) {
        let missing = wanted.into_iter().filter(|(shard, _)| {
            self.open.group(*shard).is_none() && !self.quarantine.holds(*shard)
        });
        let (children, others): (Vec<_>, Vec<_>) =
            missing.partition(|(shard, _)| self.is_new_child(state, *shard));
        let others = others.into_iter();
        join_all(others.map(|(shard, assignment)| self.open_shard(state, shard, assignment))).await;
        // In ascending order, because a child may be the parent of the next.
        for (shard, assignment) in children {
            match self.prepare_child(state, shard, assignment).await {
                Ok(true) => self.open_shard(state, shard, assignment).await,
                Ok(false) => {}
                Err(error) => {
                    tracing::error!(%shard, %error, "failed to prepare a replica's data; will retry");
                }
            }
        }
    }

    /// Returns whether the shard is assigned to this node or is being moved to it.
    pub(super) fn belongs_here(&self, assignment: &ShardAssignment) -> bool {
        let is_incoming = matches!(
            assignment.step,
            Some(Move::AddReplica { node, .. }) if node == self.local()
        );
        is_incoming || assignment.replicas.contains(&self.local())
    }

    async fn open_shard(&self, state: &SystemState, shard: ShardId, assignment: &ShardAssignment) {
        let Some(cluster) = state.cluster else { return };
        let mut incarnation = assignment.incarnation;
        if self.router.may_have_outdated_map(state) && self.groups.has_vote(group_of(shard)) {
            // The map may have missed a recovery of the group.
            incarnation = incarnation.max(self.incarnations.of(group_of(shard)));
        }
        let identity = ShardIdentity {
            cluster,
            shard,
            incarnation,
            shard_count: state.shard_count,
        };
        let number = state.replica_number(shard, self.local());
        let held = self.incarnations.number(group_of(shard));
        if number < held {
            tracing::info!(%shard, number, held, "the shard map has an outdated number for this replica");
            self.report_number(shard, held).await;
            return;
        }
        if self.incarnations.is_deleted(group_of(shard), number)
            && let Some(next) = number.checked_add(1)
        {
            tracing::warn!(%shard, number, "the shard map lists a replica that this node has deleted; replacing it");
            self.report_number(shard, next).await;
            return;
        }
        if let Err(error) = self.prepare_data(shard, assignment, number).await {
            tracing::error!(%shard, %error, "failed to prepare a replica's data; will retry");
            return;
        }
        let local = match self.opener.open(identity, state.layout(), number).await {
            Ok(local) => local,
            Err(error) => {
                tracing::error!(%shard, %error, "failed to open a shard on this node");
                let repairs = &self.groups.network.repairs;
                repairs.note_open_error(group_of(shard), error.to_string());
                return;
            }
        };
        if !assignment.created && assignment.preferred_leader == self.local() {
            let voters = members_of(state, assignment);
            if let Err(error) = local.group.initialise(voters).await {
                tracing::error!(%shard, %error, "failed to initialise a shard");
            }
        }
        let is_founder = !assignment.created && assignment.preferred_leader == self.local();
        if is_founder || self.leads_parent_of(&local) {
            let group = local.group.clone();
            drop(tokio::spawn(async move { group.elect_soon().await }));
        }
        if !is_founder {
            self.elect_if_sole_voter(&local).await;
        }
        local.follow_map(state.shards_of(shard).end, true);
        self.open.add(local);
        self.report.trigger();
    }

    /// Prepares the local data for the incarnation and replica number in the shard map.
    ///
    /// If the shard was recovered, the node chosen as the source becomes the group's only member, and other nodes set
    /// their state aside. If the shard was assigned to this node again, the data of the previous replica is removed.
    /// Progress is recorded last, so every step can be repeated after a crash.
    async fn prepare_data(
        &self,
        shard: ShardId,
        assignment: &ShardAssignment,
        number: u16,
    ) -> Result<(), ReplicaError> {
        let group = group_of(shard);
        let failed = |error: StoreError| ReplicaError::State(error.to_string());
        if self.incarnations.of(group) < assignment.incarnation {
            if assignment.recovered_from == Some(self.local()) {
                let own = ReplicaId::new(self.router.endpoint.local, number);
                self.groups.claim(group, own, self.info.clone()).await?;
            } else {
                // This replica may have entries that the source lacks, so an operator must still be able to read it.
                self.release_children(shard).await?;
                self.stores.set_aside(group).map_err(failed)?;
                self.groups.remove(group).await?;
            }
            self.incarnations.record(group, assignment.incarnation)?;
        }
        if self.incarnations.number(group) < number {
            self.stores.remove(group).map_err(failed)?;
            self.groups.remove(group).await?;
            self.incarnations.record_number(group, number)?;
        }
        Ok(())
    }

    /// Returns whether the replica is as a split left it, and this node leads the group that split.
    fn leads_parent_of(&self, local: &LocalGroup) -> bool {
        let parents = self.open.groups().into_iter();
        let led = parents.filter(|parent| parent.group.leads());
        led.flat_map(|parent| parent.splits.children())
            .any(|child| child.split.at == local.id && child.unit == local.group.applied())
    }

    /// Starts an election immediately if this node is the only voter.
    async fn elect_if_sole_voter(&self, local: &LocalGroup) {
        let (voters, _) = local.group.members();
        if voters.len() == 1 && voters.contains(&self.local().0) {
            // This only fails if the group has stopped, which is reported when the group is used.
            let _ = local.group.elect().await;
        }
    }

    /// Adds new children to the shard map, and sets the `created` flag of each group led by this node.
    async fn update_map(&self, state: &SystemState) {
        let made = state
            .groups
            .iter()
            .filter(|(_, assignment)| !assignment.created)
            .filter(|(shard, _)| {
                let local = self.open.group(**shard);
                local.is_some_and(|local| local.group.leads())
            });
        let commands: Vec<SystemCommand> = made
            .map(|(shard, _)| SystemCommand::ShardCreated { shard: *shard })
            .chain(self.unmapped_children(state))
            .collect();
        if !commands.is_empty() {
            self.record(commands).await;
        }
    }

    /// Sends the local replica's number to the system group, whose state has an older one because it is lagging or was
    /// recovered from a lagging node. The replica cannot open until the numbers match.
    async fn report_number(&self, shard: ShardId, number: u16) {
        let node = self.local();
        let known = SystemCommand::RecordReplica {
            shard,
            node,
            number,
        };
        self.record(vec![known]).await;
    }

    async fn record(&self, commands: Vec<SystemCommand>) {
        let router = &self.router;
        let deadline = Duration::from_millis(router.limits.request_ms);
        if let Err(error) = router.submit_system(commands, deadline).await {
            tracing::debug!(%error, "failed to update the shard map with this node's replicas; will retry");
        }
    }
}

/// Returns the nodes of a shard's replicas, with their names and addresses.
fn members_of(state: &SystemState, assignment: &ShardAssignment) -> BTreeMap<NodeId, NodeInfo> {
    let members = assignment.replicas.iter();
    let members = members.map(|node| (node.0, info_of(state, node.0)));
    members.collect()
}

/// Reconciles periodically and whenever the system state or the range of a replica changes.
pub(crate) async fn run(replicas: Arc<Replicas>) {
    let mut states = replicas.router.states.clone();
    loop {
        let unfinished = {
            let state = states.borrow_and_update();
            state.groups.values().any(|assignment| !assignment.created)
        };
        replicas.reconcile().await;
        let pause = if unfinished { SOON } else { LATER };
        tokio::select! {
            biased;
            changed = states.changed() => if changed.is_err() {
                return;
            },
            () = replicas.opener.shrunk.notified() => {}
            () = tokio::time::sleep(pause) => {}
        }
    }
}

const SOON: Duration = Duration::from_millis(5);
const LATER: Duration = Duration::from_secs(2);
