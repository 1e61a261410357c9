//! Makes a starting node a member: it forms the cluster, is a founding member, or asks to join.
//!
//! Startup fails if the node's id or cluster name conflicts with other nodes, or if it does not support their semantics
//! version.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cluster::system::{Member, MemberState, SemanticsRange};
use cluster::{SystemState, codes};
use tokio::time::Instant;
use transport::{ClusterId, ClusterName};

use super::discovery::{Bootstrap, BootstrapError, Discovered, Discovery, check_version};
use super::rivals;
use crate::errors::ProposeError;
use crate::group::Group;
use crate::progress::Progress;
use crate::records::identity::IdentityStore;
use crate::routing::{REMOVED, Router};
use crate::rpc::{self, Endpoint, Request, Response};
use crate::types::{NodeInfo, Proposal};

/// The way in which this node becomes a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum JoinMode {
    /// This node forms a new cluster.
    Form(Proposal),
    /// This node is already a member.
    Member,
    /// This node must ask an existing cluster to admit it.
    Join(ClusterId),
}

/// Fails if another process already responds under this node's id. If the check is inconclusive, for example after a
/// lost connection, heartbeats detect the duplicate later.
pub(crate) async fn check_no_duplicate(endpoint: &Endpoint) -> Result<(), BootstrapError> {
    let node = endpoint.local;
    for _ in 0..WHO_TRIES {
        match rpc::call(endpoint, node, &Request::Identify, WHO_DEADLINE).await {
            Ok(Response::Identity(info)) => {
                let other = format!("`{}` at {}", info.name, info.http);
                return Err(BootstrapError::DuplicateNode { node, other });
            }
            Err(ProposeError::Unavailable { .. }) => return Ok(()),
            other => tracing::debug!(
                ?other,
                "could not determine whether this node is already running"
            ),
        }
    }
    Ok(())
}

const WHO_TRIES: usize = 3;
const WHO_DEADLINE: Duration = Duration::from_millis(200);

/// Determines how this node becomes a member, waiting indefinitely for a cluster. `has_system` is whether its log has
/// data of the system group.
pub(crate) async fn enter(
    search: &Bootstrap<'_>,
    has_system: bool,
) -> Result<JoinMode, BootstrapError> {
    let identity_store = search.identity_store;
    let identity = identity_store.get();
    if let Some(cluster) = identity.cluster {
        // The node may have stopped after it found its cluster but before it was admitted.
        return Ok(if has_system {
            JoinMode::Member
        } else {
            JoinMode::Join(cluster)
        });
    }
    let own = identity
        .promise
        .filter(|proposal| proposal.proposer == identity.node);
    if let Some(proposal) = own
        && has_system
    {
        // The node formed the cluster and crashed before recording that.
        identity_store.change(|identity| identity.cluster = Some(proposal.cluster))?;
        return Ok(JoinMode::Member);
    }
    match search.find().await? {
        Discovered::Form(proposal) => Ok(JoinMode::Form(proposal)),
        Discovered::Promised(cluster) => {
            identity_store.change(|identity| identity.cluster = Some(cluster))?;
            Ok(JoinMode::Member)
        }
        Discovered::Join(cluster) => {
            identity_store.change(|identity| identity.cluster = Some(cluster))?;
            Ok(JoinMode::Join(cluster))
        }
    }
}

/// The state of a node that is entering its cluster.
pub(crate) struct Joining<'a> {
    pub(crate) router: &'a Router,
    pub(crate) identity_store: &'a IdentityStore,
    pub(crate) join_mode: &'a JoinMode,
    pub(crate) cluster: &'a ClusterName,
    /// This node's name and address.
    pub(crate) info: &'a NodeInfo,
    pub(crate) discovery: Discovery,
    /// The semantics versions that this build supports.
    pub(crate) semantics: SemanticsRange,
    /// Receives descriptions of the startup progress.
    pub(crate) progress: &'a Progress,
}

impl Joining<'_> {
    /// Waits until the system state lists this node, sending join requests if necessary.
    pub(crate) async fn finish(&self) -> Result<(), BootstrapError> {
        let mut states = self.router.states.clone();
        let mut requested_at = None;
        let started_at = Instant::now();
        loop {
            let state = Arc::clone(&states.borrow_and_update());
            if self.is_member(&state, started_at)? {
                return Ok(());
            }
            self.report_progress(&state);
            let is_due = requested_at.is_none_or(|at: Instant| at.elapsed() > JOIN_RETRY);
            if let JoinMode::Join(cluster) = self.join_mode
                && is_due
            {
                requested_at = Some(Instant::now());
                self.request_join(*cluster).await?;
            }
            // Check again after a timeout too.
            let _ = tokio::time::timeout(MEMBER_PAUSE, states.changed()).await;
        }
    }

    /// Returns whether this node is a current member. Fails if it conflicts with other nodes on the bus.
    fn is_member(&self, state: &SystemState, started_at: Instant) -> Result<bool, BootstrapError> {
        let router = self.router;
        let node = router.endpoint.local;
        let own = self.identity_store.cluster();
        let mut is_member = false;
        if let Some(own) = own {
            router.board.set_cluster(own);
            let is_known = state.members.contains_key(&transport::NodeId(node));
            let is_current = is_known && self.is_caught_up(started_at) && !router.is_removed();
            // Check for another cluster of the same name last, so that the check covers every report used above.
            is_member = rivals::awaited(router, own, is_current)?.is_none() && is_current;
        }
        check_version(&router.board)?;
        if let Some(other) = router.board.duplicate() {
            return Err(BootstrapError::DuplicateNode { node, other });
        }
        self.check_cluster_name(&state.name)?;
        self.check_semantics(state)?;
        match (state.cluster, own) {
            (Some(found), Some(own)) if found != own => {
                Err(BootstrapError::OtherCluster { found, own })
            }
            _ => Ok(is_member),
        }
    }

    /// Fails if this build does not support the cluster's semantics version.
    fn check_semantics(&self, state: &SystemState) -> Result<(), BootstrapError> {
        let own = self.semantics;
        if state.cluster.is_none() || own.contains(state.semantics) {
            Ok(())
        } else {
            Err(BootstrapError::Semantics {
                cluster: state.semantics,
                own,
            })
        }
    }

    /// Fails if the configured cluster name differs from the recorded one.
    fn check_cluster_name(&self, recorded: &str) -> Result<(), BootstrapError> {
        let given = self.cluster.as_str();
        if recorded.is_empty() || recorded == given {
            Ok(())
        } else {
            Err(BootstrapError::Name {
                given: given.to_owned(),
                recorded: recorded.to_owned(),
            })
        }
    }

    /// Returns whether this node's system state is confirmed by a live leader rather than only by its disk. A sole
    /// voter listens for a while first, in case it is on the wrong bus.
    fn is_caught_up(&self, started_at: Instant) -> bool {
        let router = self.router;
        let Some(system) = router.system() else {
            return false;
        };
        // The system group was recovered since, so the local member list may be obsolete.
        if router.board.system_incarnation() > system.incarnation {
            return false;
        }
        // A replica under repair replays old entries, which may contain outdated memberships.
        if system.group.is_being_repaired() {
            return false;
        }
        let (voters, _) = system.group.members();
        let is_sole_voter = voters.len() == 1 && voters.contains(&router.endpoint.local);
        let listened = started_at.elapsed() >= Duration::from_millis(router.limits.discovery_ms);
        match self.discovery {
            Discovery::Alone => true,
            // After a recovery, the log may end with changes to the shard map that were never applied here.
            Discovery::Expect(_) if is_sole_voter => {
                let is_applied = system.group.applied() >= system.group.log_length();
                listened && (is_applied || !system.group.is_recovered())
            }
            // The leader that raft stored may be outdated after a restart, so rely on current heartbeats. This node
            // must have applied as many entries as the leader reports.
            Discovery::Expect(_) if system.group.leads() => true,
            Discovery::Expect(_) => {
                let leaders = router.board.system_applied();
                leaders.is_some_and(|applied| system.group.applied() >= applied)
            }
        }
    }

    fn report_progress(&self, state: &SystemState) {
        let local = transport::NodeId(self.router.endpoint.local);
        let own = self.identity_store.cluster();
        if let Some(Ok(Some(other))) = own.map(|own| rivals::awaited(self.router, own, false)) {
            let description = format!(
                "waiting for the empty cluster {other}, which has the same name, to dissolve"
            );
            return self.progress.wait_for(description);
        }
        let description = match (self.join_mode, self.router.system()) {
            (JoinMode::Join(cluster), _) => {
                format!("waiting to be admitted to the cluster {cluster}")
            }
            _ if self.router.is_removed() => REMOVED.to_owned(),
            (_, Some(system)) if !system.group.is_initialised() => {
                "waiting for the first message from the cluster".to_owned()
            }
            (_, Some(_)) if state.cluster.is_some() && !state.members.contains_key(&local) => {
                REMOVED.to_owned()
            }
            (_, Some(system)) => missing_voters(self.router, &system.group, state),
            (_, None) => "opening the system group".to_owned(),
        };
        self.progress.wait_for(description);
    }

    /// Asks the serving members to admit this node. A missing response is not an error.
    async fn request_join(&self, cluster: ClusterId) -> Result<(), BootstrapError> {
        let router = self.router;
        let member = Member {
            id: transport::NodeId(router.endpoint.local),
            name: self.info.name.clone(),
            http: self.info.http.clone(),
            state: MemberState::Active,
            semantics: self.semantics,
        };
        let request = Request::Join { member, cluster };
        let deadline = Duration::from_millis(router.limits.request_ms);
        let mut members = router.board.reports();
        members.retain(|one| one.serving && one.cluster == cluster);
        for report in members {
            match rpc::call(&router.endpoint, report.node, &request, deadline).await {
                Ok(Response::Joined) => return Ok(()),
                Ok(Response::Failed(ProposeError::Unavailable { reason }))
                    if reason.starts_with(codes::SEMANTICS) =>
                {
                    return Err(BootstrapError::Refused(reason));
                }
                Ok(Response::Failed(refusal @ ProposeError::Unavailable { .. })) => {
                    tracing::warn!(%refusal, "the cluster has not admitted this node yet");
                }
                Ok(Response::Member(found)) => {
                    let own = cluster;
                    return Err(BootstrapError::OtherCluster { found, own });
                }
                other => tracing::debug!(?other, "a member did not respond to the join request"),
            }
        }
        Ok(())
    }
}

const JOIN_RETRY: Duration = Duration::from_secs(2);
const MEMBER_PAUSE: Duration = Duration::from_millis(20);

/// Describes which voters the system group lacks for a quorum.
fn missing_voters(router: &Router, group: &Group, state: &SystemState) -> String {
    let (voters, _) = group.members();
    let (reachable, silent): (BTreeSet<u64>, BTreeSet<u64>) =
        voters.iter().partition(|node| router.is_reachable(**node));
    let needed = voters.len() / 2 + 1;
    if reachable.len() >= needed {
        return "the system group is electing a leader, or this node is catching up with it"
            .to_owned();
    }
    let name = |node: &u64| {
        let member = state.members.get(&transport::NodeId(*node));
        member.map_or_else(
            || node.to_string(),
            |member| format!("{} ({node})", member.name),
        )
    };
    let silent: Vec<String> = silent.iter().map(name).collect();
    format!(
        "the system group has no quorum: {} of the {needed} required voters are reachable; unreachable: {}",
        reachable.len(),
        silent.join(", ")
    )
}
