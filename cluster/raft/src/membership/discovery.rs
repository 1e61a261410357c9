//! Finds an existing cluster on the bus, or forms a new one with other nodes.
//!
//! One node proposes a cluster, and forms it only after every proposed member has durably promised to join. A node has
//! at most one promise at a time. A proposer that abandons its proposal records that before it releases the others.

use std::collections::BTreeMap;
use std::time::Duration;

use cluster::system::SemanticsRange;
use futures::future::join_all;
use tokio::time::Instant;
use transport::ClusterId;

use crate::errors::{ProposeError, duplicate_node_message};
use crate::heartbeat::{self, Heartbeat, HeartbeatBoard, Report, Seeking};
use crate::limits::ClusterLimits;
use crate::ports::Entropy;
use crate::progress::Progress;
use crate::records::identity::{IdentityError, IdentityStore};
use crate::rpc::{self, Endpoint, Request, Response, encoding};
use crate::types::{NodeId, NodeInfo, Proposal};

/// The condition for forming a new cluster.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Discovery {
    /// Form a single-node cluster immediately, on a private bus.
    Alone,
    /// Form a cluster once this many nodes have seen each other, unless one with that name exists.
    Expect(usize),
}

/// An error from finding or forming a cluster.
#[derive(Debug, thiserror::Error)]
pub enum BootstrapError {
    /// The node's identity cannot be saved.
    #[error(transparent)]
    Identity(#[from] IdentityError),
    /// A different cluster with the same name is on the bus.
    #[error(
        "E-other-cluster: nodes on this bus belong to the cluster {found}, but this node belongs to {own}; stop \
         the nodes of the unwanted cluster, give this cluster another name, or start this node with an empty data \
         directory to join the other"
    )]
    OtherCluster {
        /// The other cluster's id.
        found: ClusterId,
        /// The id of this node's cluster.
        own: ClusterId,
    },
    /// The data directory belongs to a cluster with a different name.
    #[error(
        "E-cluster-name: this node is configured for the cluster `{given}`, but its data directory belongs to the \
         cluster `{recorded}`; pass --cluster {recorded}, or use another data directory"
    )]
    Name {
        /// The configured name.
        given: String,
        /// The name in the data directory.
        recorded: String,
    },
    /// This build does not support the cluster's semantics version.
    #[error(
        "E-semantics: the cluster uses semantics version {cluster}, but this build supports version {own}; start \
         the Troupe version that the other nodes run"
    )]
    Semantics {
        /// The cluster's version.
        cluster: vm::Semantics,
        /// The versions that this build supports.
        own: SemanticsRange,
    },
    /// The cluster rejected this node.
    #[error("{0}; start the Troupe version that the other nodes run")]
    Refused(String),
    /// Another process runs under this node's id.
    #[error("{}", duplicate_node_message(*node, other))]
    DuplicateNode {
        /// The id.
        node: NodeId,
        /// The other process's name and address.
        other: String,
    },
    /// Other nodes use an unsupported protocol version.
    #[error(
        "E-other-version: nodes of this cluster use protocol version {found}, but this build uses version {}; \
         start the Troupe version that the other nodes run, and upgrade one release at a time",
        encoding::VERSION
    )]
    Version {
        /// The other nodes' version.
        found: u8,
    },
}

/// The result of discovery.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Discovered {
    /// This node forms the cluster.
    Form(Proposal),
    /// This node is a founding member of a cluster that another node formed.
    Promised(ClusterId),
    /// A cluster exists, and this node must join it.
    Join(ClusterId),
}

/// Handles a proposal to form a cluster: promises to join, unless this node has a cluster or another promise.
#[must_use]
pub(crate) fn promise(identity_store: &IdentityStore, proposal: &Proposal) -> Response {
    let response = identity_store.change(|identity| {
        if let Some(cluster) = identity.cluster {
            return Response::Member(cluster);
        }
        match &identity.promise {
            Some(other) if other.proposer != proposal.proposer => {
                Response::PromisedElsewhere(other.proposer)
            }
            Some(newer) if newer.round > proposal.round => {
                Response::PromisedElsewhere(newer.proposer)
            }
            _ => {
                identity.promise = Some(proposal.clone());
                Response::Promised
            }
        }
    });
    response.unwrap_or_else(|error| {
        Response::Failed(ProposeError::Unavailable {
            reason: error.to_string(),
        })
    })
}

/// The dependencies of cluster discovery.
pub struct Bootstrap<'a> {
    /// This node's end of the bus.
    pub endpoint: &'a Endpoint,
    /// The heartbeats of other nodes.
    pub board: &'a HeartbeatBoard,
    /// This node's identity.
    pub identity_store: &'a IdentityStore,
    /// This node's name and address.
    pub info: &'a NodeInfo,
    /// The condition for forming a new cluster.
    pub discovery: Discovery,
    /// The intervals and timeouts.
    pub limits: &'a ClusterLimits,
    /// The source of the cluster id.
    pub entropy: &'a dyn Entropy,
    /// Receives descriptions of the startup progress.
    pub progress: &'a Progress,
}

/// How long a node that proposed a new cluster waits for the other members to accept.
const PROMISE_TIMEOUT: Duration = Duration::from_secs(5);

impl Bootstrap<'_> {
    /// Runs until a cluster is found or formed.
    pub async fn find(&self) -> Result<Discovered, BootstrapError> {
        if self.discovery == Discovery::Alone {
            return Ok(Discovered::Form(self.propose(&BTreeMap::new())?));
        }
        self.abandon_own_proposal()?;
        let started_at = Instant::now();
        loop {
            self.broadcast_seeking().await;
            self.report_progress();
            if let Some(found) = self.find_existing()? {
                return Ok(found);
            }
            check_version(self.board)?;
            self.check_released()?;
            if let Some(others) = self.partners(started_at.elapsed())
                && let Some(found) = self.try_to_form(&others).await?
            {
                return Ok(found);
            }
            let pause = Duration::from_millis(self.limits.hello_ms);
            self.board.changed(pause).await;
        }
    }

    fn report_progress(&self) {
        if let Some(member) = self.board.recent_reports().first() {
            self.progress.wait_for(format!(
                "waiting to join the cluster {}, whose node `{}` is starting",
                member.cluster, member.info.name
            ));
        } else if let Discovery::Expect(expected) = self.discovery {
            let seen = self.board.seeking(RECENT).len();
            self.progress.wait_for(format!(
                "looking for a cluster on the bus; found {} of the {expected} nodes needed to form one",
                seen + 1
            ));
        }
    }

    async fn broadcast_seeking(&self) {
        let identity = self.identity_store.get();
        let promise = identity.promise.as_ref();
        let seeking = Seeking {
            node: identity.node,
            info: self.info.clone(),
            rounds: identity.rounds,
            promise: promise.map(|one| (one.proposer, one.round, one.cluster)),
            clock: self.board.time().wall(),
        };
        heartbeat::broadcast(self.endpoint, &Heartbeat::Seeking(seeking)).await;
    }

    /// Withdraws this node's proposal for a new cluster. It cannot have succeeded, or this node would be a member.
    fn abandon_own_proposal(&self) -> Result<(), BootstrapError> {
        self.identity_store.change(|identity| {
            let node = identity.node;
            let own = |proposal: &Proposal| proposal.proposer == node;
            if identity.promise.as_ref().is_some_and(own) {
                identity.promise = None;
            }
        })?;
        Ok(())
    }

    /// Checks the heartbeats for a cluster that this node can enter.
    fn find_existing(&self) -> Result<Option<Discovered>, BootstrapError> {
        let reports = self.board.reports();
        let promise = self.identity_store.get().promise;
        let begun = |report: &&Report| {
            promise
                .as_ref()
                .is_some_and(|promise| promise.cluster == report.cluster)
        };
        if let Some(report) = reports.iter().find(begun) {
            return Ok(Some(Discovered::Promised(report.cluster)));
        }
        let recent = self.board.recent_reports();
        let Some(report) = recent.iter().find(|report| report.serving) else {
            return Ok(None);
        };
        // This node promised to join a proposed cluster, so it waits until that cluster is formed or abandoned.
        if promise.is_some_and(|promise| !is_void(&promise, &reports)) {
            return Ok(None);
        }
        self.identity_store
            .change(|identity| identity.promise = None)?;
        Ok(Some(Discovered::Join(report.cluster)))
    }

    /// Drops this node's promise to join a proposed cluster if the proposer has abandoned it.
    fn check_released(&self) -> Result<(), BootstrapError> {
        let Some(promise) = self.identity_store.get().promise else {
            return Ok(());
        };
        let seeking = self.board.seeking(RECENT);
        let released = seeking.iter().any(|other| {
            let holds = other.promise.map(|(proposer, round, _)| (proposer, round));
            other.node == promise.proposer
                && other.rounds >= promise.round
                && holds != Some((promise.proposer, promise.round))
        });
        if released {
            self.identity_store
                .change(|identity| identity.promise = None)?;
        }
        Ok(())
    }

    /// Returns the other founding members, if this node should propose a cluster now.
    fn partners(&self, searched: Duration) -> Option<BTreeMap<NodeId, NodeInfo>> {
        let identity = self.identity_store.get();
        let Discovery::Expect(expected) = self.discovery else {
            return None;
        };
        let is_bound = identity.only_joins || identity.promise.is_some();
        if is_bound || searched < Duration::from_millis(self.limits.discovery_ms) {
            return None;
        }
        // Any status report proves that a cluster exists, even if its members are still waiting for a quorum.
        if !self.board.recent_reports().is_empty() {
            return None;
        }
        let seeking = self.board.seeking(RECENT);
        let lowest = seeking.iter().all(|other| other.node > identity.node);
        if !lowest || seeking.len() + 1 < expected {
            return None;
        }
        let all = seeking.into_iter().map(|other| (other.node, other.info));
        // Start with an odd number of voters. The remaining nodes join later.
        let count = largest_odd(all.len() + 1) - 1;
        Some(all.take(count).collect())
    }

    /// Proposes a cluster with `others` and waits until all accept. Returns `None` if the proposal is abandoned.
    async fn try_to_form(
        &self,
        others: &BTreeMap<NodeId, NodeInfo>,
    ) -> Result<Option<Discovered>, BootstrapError> {
        let proposal = self.propose(others)?;
        tracing::info!(cluster = %proposal.cluster, members = proposal.members.len(), "proposing to form a cluster");
        let expires_at = Instant::now() + PROMISE_TIMEOUT;
        let mut missing: Vec<NodeId> = others.keys().copied().collect();
        while !missing.is_empty() {
            let responses = join_all(
                missing
                    .iter()
                    .map(|node| self.request_promise(*node, &proposal)),
            )
            .await;
            let mut refused = false;
            let mut still_missing = Vec::new();
            for (node, response) in missing.iter().zip(responses) {
                match response {
                    Some(Response::Promised) => {}
                    Some(Response::PromisedElsewhere(other)) => {
                        refused |= other < proposal.proposer;
                        still_missing.push(*node);
                    }
                    Some(Response::Member(_)) => refused = true,
                    _ => still_missing.push(*node),
                }
            }
            missing = still_missing;
            if refused || Instant::now() > expires_at {
                self.abandon_own_proposal()?;
                return Ok(None);
            }
            if !missing.is_empty() {
                self.broadcast_seeking().await;
                tokio::time::sleep(Duration::from_millis(self.limits.hello_ms)).await;
            }
        }
        Ok(Some(Discovered::Form(proposal)))
    }

    async fn request_promise(&self, node: NodeId, proposal: &Proposal) -> Option<Response> {
        let request = Request::Promise(proposal.clone());
        let deadline = Duration::from_millis(self.limits.request_ms);
        rpc::call(self.endpoint, node, &request, deadline)
            .await
            .ok()
    }

    /// Creates a proposal for a new cluster, and durably records that this node accepts it.
    fn propose(&self, others: &BTreeMap<NodeId, NodeInfo>) -> Result<Proposal, BootstrapError> {
        let mut cluster = [0; 16];
        self.entropy.fill(&mut cluster);
        let info = self.info.clone();
        Ok(self.identity_store.change(|identity| {
            identity.rounds += 1;
            let mut members = others.clone();
            members.insert(identity.node, info);
            let proposal = Proposal {
                proposer: identity.node,
                round: identity.rounds,
                cluster: ClusterId(cluster),
                members,
            };
            identity.promise = Some(proposal.clone());
            proposal
        })?)
    }
}

/// The maximum age of a heartbeat that counts during discovery.
const RECENT: Duration = Duration::from_secs(1);

/// Returns whether the node that proposed a new cluster has joined another one, which voids its proposal.
fn is_void(promise: &Proposal, reports: &[Report]) -> bool {
    let own = |report: &&Report| report.node == promise.proposer;
    reports
        .iter()
        .find(own)
        .is_some_and(|report| report.cluster != promise.cluster)
}

/// Returns the number of founding voters for this many nodes.
fn largest_odd(nodes: usize) -> usize {
    match nodes {
        0..=2 => 1,
        3..=4 => 3,
        _ => 5,
    }
}

/// Checks that no node on the bus uses an unsupported protocol version.
///
/// # Errors
/// `Version`.
pub fn check_version(board: &HeartbeatBoard) -> Result<(), BootstrapError> {
    match board.unsupported_version() {
        Some(found) => Err(BootstrapError::Version { found }),
        None => Ok(()),
    }
}
