//! A worker's subject, and the addresses under which the nodes that can read it reach each other.

use std::sync::Arc;

use cluster::system::{GapCause, SubjectGap};
use transport::{
    Address, BusError, NodeId, Pattern, ShardId, Subject, SubscribeOptions, Subscription,
};

use super::timing::ReaderTiming;
use crate::gateway::{Gateway, GatewayError};
use crate::subscriptions::gaps::GapRecorder;
use crate::subscriptions::status::Subscriptions;

/// Why a node cannot begin or continue to read.
#[derive(Debug, thiserror::Error)]
pub(super) enum SubjectError {
    #[error(transparent)]
    Bus(#[from] BusError),
    #[error(transparent)]
    Gateway(#[from] GatewayError),
    #[error("another node has begun to read it")]
    Replaced,
    #[error("the worker's shard has not accepted the reader: {0}")]
    Refused(String),
    #[error("the handover failed: {0}")]
    Handover(&'static str),
}

/// Why a node ends its part in a subscription.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(in crate::subscriptions) enum Ending {
    /// The node stops, or has stalled.
    Stop,
    /// The worker still subscribes to a subject, but to another one, or this node may no longer read it.
    Change,
    /// The worker no longer subscribes to a subject.
    Removal,
}

/// The recipient of a request.
#[derive(Clone, Copy)]
pub(super) enum Role {
    Reader,
    /// Any node that does not read.
    Standby,
    /// The node to which the reader is handing over.
    Successor(NodeId),
}

impl Role {
    pub(super) fn address(self, gateway: &Gateway, home: ShardId, name: &Address) -> Subject {
        let role = match self {
            Role::Reader => "current".to_owned(),
            Role::Standby => "standby".to_owned(),
            Role::Successor(node) => node.0.to_string(),
        };
        gateway
            .groups()
            .subjects()
            .subject_reader(home, name, &role)
    }
}

pub(in crate::subscriptions) struct Source {
    pub(in crate::subscriptions) gateway: Arc<Gateway>,
    pub(in crate::subscriptions) statuses: Arc<Subscriptions>,
    pub(in crate::subscriptions) gaps: Arc<GapRecorder>,
    pub(in crate::subscriptions) name: Address,
    /// The shard of the name, which receives the messages and stores the reader's epoch.
    pub(in crate::subscriptions) home: ShardId,
    pub(in crate::subscriptions) subject: String,
    pub(in crate::subscriptions) timing: ReaderTiming,
}

impl Source {
    pub(super) fn local(&self) -> NodeId {
        NodeId(self.gateway.groups().local())
    }

    pub(super) fn now_ms(&self) -> u64 {
        self.gateway.groups().clock().cluster_ms()
    }

    pub(super) fn address(&self, role: Role) -> Subject {
        role.address(&self.gateway, self.home, &self.name)
    }

    pub(super) async fn listen(
        &self,
        role: Role,
        options: SubscribeOptions,
    ) -> Result<Subscription, BusError> {
        let pattern = self.address(role).pattern();
        self.gateway.bus().subscribe(pattern, options).await
    }

    /// Subscribes without a queue group, in which a reader that hangs would keep receiving a share of the messages.
    pub(super) async fn subscribe(&self) -> Result<Subscription, BusError> {
        let pattern = Pattern::new(&self.subject).map_err(|error| BusError::Refused {
            reason: error.to_string(),
        })?;
        let options = SubscribeOptions::default();
        self.gateway.bus().subscribe(pattern, options).await
    }

    /// Tries to store the worker's new gaps, and returns whether all are stored.
    pub(super) async fn store_gaps(&self) -> bool {
        self.gaps.store_new(&self.gateway, &self.name).await
    }

    /// Reports a gap that ends now.
    pub(super) fn report(&self, cause: GapCause, from_ms: u64, lost: u64) {
        self.gaps.add(SubjectGap {
            worker: self.name.clone(),
            subject: self.subject.clone(),
            cause,
            from_ms,
            to_ms: self.now_ms().max(from_ms),
            lost,
        });
    }
}
