//! How a node that starts comes to be a member: it begins the cluster, is one of those that a cluster began with, or
//! asks to be taken in. The search for a cluster comes before it, the node's replicas after it. Guarantees: a node
//! that only starts refuses where its name or its id belongs to others, and where it would compute something else
//! than they do. Left to others: the system group (`replicas`).

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cluster::system::{Member, MemberState, Semantics};
use cluster::{SystemState, codes};
use tokio::time::Instant;
use transport::{ClusterId, ClusterName};

use super::discovery::{Bootstrap, BootstrapError, Discovery, Found, check_version};
use super::rivals;
use crate::errors::ProposeError;
use crate::group::Group;
use crate::progress::Progress;
use crate::records::identity::Keeper;
use crate::routing::{REMOVED, Router};
use crate::rpc::{self, Endpoint, Request, Response};
use crate::types::{NodeInfo, Proposal};

/// How this node comes to be a member.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) enum Entrance {
    /// It begins the cluster.
    Begin(Proposal),
    /// It is a member already.
    Member,
    /// It asks to be taken in.
    Join(ClusterId),
}

/// Refuses where somebody answers to this node's id already. Where the bus cannot tell, as for a connection
/// that was just lost, what others say later decides.
pub(crate) async fn refuse_twin(endpoint: &Endpoint) -> Result<(), BootstrapError> {
    let node = endpoint.local;
    for _ in 0..WHO_TRIES {
        match rpc::ask(endpoint, node, &Request::Who, WHO_DEADLINE).await {
            Ok(Response::Here(info)) => {
                let other = format!("`{}` at {}", info.name, info.http);
                return Err(BootstrapError::Twice { node, other });
            }
            Err(ProposeError::Unavailable { .. }) => return Ok(()),
            other => tracing::debug!(?other, "it is not known whether this node runs already"),
        }
    }
    Ok(())
}

const WHO_TRIES: usize = 3;
const WHO_DEADLINE: Duration = Duration::from_millis(200);

/// Finds out how this node comes to be a member, which may take for ever. It may have something of the system group
/// in its log.
pub(crate) async fn enter(
    search: &Bootstrap<'_>,
    has_system: bool,
) -> Result<Entrance, BootstrapError> {
    let keeper = search.keeper;
    let identity = keeper.get();
    if let Some(cluster) = identity.cluster {
        // It may have stopped after it found its cluster and before it was taken in.
        return Ok(match has_system {
            true => Entrance::Member,
            false => Entrance::Join(cluster),
        });
    }
    let own = identity
        .promise
        .filter(|proposal| proposal.proposer == identity.node);
    if let Some(proposal) = own
        && has_system
    {
        // It began the cluster, and crashed before it noted so.
        keeper.change(|identity| identity.cluster = Some(proposal.cluster))?;
        return Ok(Entrance::Member);
    }
    match search.find().await? {
        Found::Begin(proposal) => Ok(Entrance::Begin(proposal)),
        Found::Promised(cluster) => {
            keeper.change(|identity| identity.cluster = Some(cluster))?;
            Ok(Entrance::Member)
        }
        Found::Join(cluster) => {
            keeper.change(|identity| identity.cluster = Some(cluster))?;
            Ok(Entrance::Join(cluster))
        }
    }
}

/// A node on its way into its cluster.
pub(crate) struct Joining<'a> {
    pub(crate) router: &'a Router,
    pub(crate) keeper: &'a Keeper,
    pub(crate) entrance: &'a Entrance,
    /// The name that the cluster should have.
    pub(crate) cluster: &'a ClusterName,
    /// This node's name and address.
    pub(crate) info: &'a NodeInfo,
    pub(crate) discovery: Discovery,
    /// What this program runs.
    pub(crate) semantics: Semantics,
    /// Told what is waited for.
    pub(crate) progress: &'a Progress,
}

impl Joining<'_> {
    /// Waits until the system state names this node, and asks for that where it must.
    pub(crate) async fn finish(&self) -> Result<(), BootstrapError> {
        let mut states = self.router.states.clone();
        let mut asked = None;
        let began = Instant::now();
        loop {
            let state = Arc::clone(&states.borrow_and_update());
            if self.is_member(&state, began)? {
                return Ok(());
            }
            self.say_what_is_missing(&state);
            let is_due = asked.is_none_or(|at: Instant| at.elapsed() > JOIN_AGAIN);
            if let Entrance::Join(cluster) = self.entrance
                && is_due
            {
                asked = Some(Instant::now());
                self.ask(*cluster).await?;
            }
            // Elapsed time is a reason to look again.
            let _ = tokio::time::timeout(MEMBER_PAUSE, states.changed()).await;
        }
    }

    /// Whether this node takes part. Refuses to go on beside others that it does not belong to.
    fn is_member(&self, state: &SystemState, began: Instant) -> Result<bool, BootstrapError> {
        let router = self.router;
        let node = router.endpoint.local;
        let own = self.keeper.cluster();
        let mut is_member = false;
        if let Some(own) = own {
            router.board.set_cluster(own);
            let is_known = state.members.contains_key(&transport::NodeId(node));
            let is_current = is_known && self.is_at_home(began) && !router.is_removed();
            // After the look at who is there, so that nobody is counted who was not checked.
            is_member = rivals::awaited(router, own, is_current)?.is_none() && is_current;
        }
        check_version(&router.board)?;
        if let Some(other) = router.board.twin() {
            return Err(BootstrapError::Twice { node, other });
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

    /// Refuses to compute what scripts mean otherwise than the others.
    fn check_semantics(&self, state: &SystemState) -> Result<(), BootstrapError> {
        let own = self.semantics;
        match state.cluster.is_none() || own.contains(state.semantics) {
            true => Ok(()),
            false => Err(BootstrapError::Semantics {
                cluster: state.semantics,
                own,
            }),
        }
    }

    /// Refuses to take part under another name than that of the cluster whose data this is.
    fn check_cluster_name(&self, recorded: &str) -> Result<(), BootstrapError> {
        let given = self.cluster.as_str();
        match recorded.is_empty() || recorded == given {
            true => Ok(()),
            false => Err(BootstrapError::Name {
                given: given.to_owned(),
                recorded: recorded.to_owned(),
            }),
        }
    }

    /// Whether this node has met its cluster, and not only what its disk says of it: a leader that a
    /// quorum follows. One that needs nobody else listens for a while, in case it is on a wrong bus.
    fn is_at_home(&self, began: Instant) -> bool {
        let router = self.router;
        let Some(system) = router.system() else {
            return false;
        };
        // Members of a later incarnation are not those that the disk names.
        if router.board.system_incarnation() > system.incarnation {
            return false;
        }
        // The entries that it replays may name members of long ago.
        if system.group.is_being_repaired() {
            return false;
        }
        let (voters, _) = system.group.members();
        let needs_nobody = voters.len() == 1 && voters.contains(&router.endpoint.local);
        let listened = began.elapsed() >= Duration::from_millis(router.limits.discovery_ms);
        match self.discovery {
            Discovery::Alone => true,
            Discovery::Expect(_) if needs_nobody => listened,
            // What raft remembers of a leader is from before the stop; a report is from now.
            // And what it says of shards must be as new as that leader's.
            Discovery::Expect(_) if system.group.leads() => true,
            Discovery::Expect(_) => {
                let leaders = router.board.system_applied();
                leaders.is_some_and(|applied| system.group.applied() >= applied)
            }
        }
    }

    fn say_what_is_missing(&self, state: &SystemState) {
        let local = transport::NodeId(self.router.endpoint.local);
        let own = self.keeper.cluster();
        if let Some(Ok(Some(other))) = own.map(|own| rivals::awaited(self.router, own, false)) {
            let what = format!("the empty cluster {other} has the same name, and has to give way");
            return self.progress.wait_for(what);
        }
        let what = match (self.entrance, self.router.system()) {
            (Entrance::Join(cluster), _) => {
                format!("it has asked the cluster {cluster} to take it in")
            }
            _ if self.router.is_removed() => REMOVED.to_owned(),
            (_, Some(system)) if !system.group.is_initialised() => {
                "it has not heard from its cluster yet".to_owned()
            }
            (_, Some(_)) if state.cluster.is_some() && !state.members.contains_key(&local) => {
                REMOVED.to_owned()
            }
            (_, Some(system)) => missing_voters(self.router, &system.group, state),
            (_, None) => "its system group is opened".to_owned(),
        };
        self.progress.wait_for(what);
    }

    /// Asks any member to have this node taken in. Silence is no refusal.
    async fn ask(&self, cluster: ClusterId) -> Result<(), BootstrapError> {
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
            match rpc::ask(&router.endpoint, report.node, &request, deadline).await {
                Ok(Response::Joined) => return Ok(()),
                Ok(Response::Failed(ProposeError::Unavailable { reason }))
                    if reason.starts_with(codes::SEMANTICS) =>
                {
                    return Err(BootstrapError::Refused(reason));
                }
                Ok(Response::Failed(refusal @ ProposeError::Unavailable { .. })) => {
                    tracing::warn!(%refusal, "the cluster does not take this node in yet");
                }
                Ok(Response::Member(found)) => {
                    let own = cluster;
                    return Err(BootstrapError::OtherCluster { found, own });
                }
                other => tracing::debug!(?other, "a member did not answer"),
            }
        }
        Ok(())
    }
}

const JOIN_AGAIN: Duration = Duration::from_secs(2);
const MEMBER_PAUSE: Duration = Duration::from_millis(20);

/// Which voters of the system group are missing for a quorum, in words.
fn missing_voters(router: &Router, group: &Group, state: &SystemState) -> String {
    let (voters, _) = group.members();
    let (heard, silent): (BTreeSet<u64>, BTreeSet<u64>) =
        voters.iter().partition(|node| router.is_heard(**node));
    let needed = voters.len() / 2 + 1;
    if heard.len() >= needed {
        return "its system group is electing, or is behind its leader".to_owned();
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
        "the system group has no quorum: {} of {needed} voters that it needs are there; not heard: {}",
        heard.len(),
        silent.join(", ")
    )
}
