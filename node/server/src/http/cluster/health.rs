//! The liveness (`/healthz`) and readiness (`/readyz`) probes.
//!
//! A node is ready if it has joined a cluster, reaches a majority of the nodes, makes progress, has free disk space, is
//! not shutting down or removed, and every shard has a leader. Failing subscriptions are listed but do not affect readiness.
//!
//! With `?scope=node`, full disks, leaderless shards and a stall that no other node can make up for are ignored. They can
//! affect all nodes at once, and a load balancer would then also cut off the remaining shards and the operator.
//!
//! With `?redundant=true`, the node must also have added its share of redundancy once since it started, so that a
//! rolling restart or replacement does not stop the next node too early.

mod problems;

use std::collections::BTreeSet;
use std::sync::atomic::Ordering;

use api::{FailingSubscription, Readiness};
use axum::Json;
use axum::extract::State;
use axum::http::StatusCode;
use cluster_raft::routing::REMOVED;
use cluster_raft::types::Condition;
use serde::Deserialize;
use transport::{NodeId, ShardId};

use crate::gateway::{Gateway, GatewayError};
use crate::http::Context;
use crate::http::request::Parameters;

/// `GET /healthz`
pub(in crate::http) async fn live() -> &'static str {
    "ok\n"
}

/// The conditions that a readiness probe checks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Deserialize, utoipa::ToSchema)]
#[serde(rename_all = "lowercase")]
enum Scope {
    #[default]
    Cluster,
    Node,
}

/// `?redundant=true&scope=node`. Probes may add other parameters, which are ignored.
#[derive(Debug, Deserialize, utoipa::IntoParams)]
pub(in crate::http) struct ReadyParameters {
    /// Also wait until this node's replicas have caught up and those of the node that it replaces have moved.
    #[serde(default)]
    redundant: bool,
    /// With `node`, full disks and shards without a leader do not make the node unready (default `cluster`).
    #[serde(default)]
    #[param(inline)]
    scope: Scope,
}

/// `GET /readyz`
pub(in crate::http) async fn ready(
    State(context): State<Context>,
    Parameters(parameters): Parameters<ReadyParameters>,
) -> (StatusCode, Json<Readiness>) {
    let mut body = readiness_in(&context, parameters.scope);
    // The result is latched: otherwise the loss of one node could make all the others unready.
    if let Ok(gateway) = context.gateway()
        && body.ready
        && parameters.redundant
        && !context.was_redundant.load(Ordering::Relaxed)
    {
        body.reason = gateway.groups().missing_redundancy();
        body.ready = body.reason.is_none();
        context
            .was_redundant
            .fetch_or(body.ready, Ordering::Relaxed);
    }
    let status = if body.ready {
        StatusCode::OK
    } else {
        StatusCode::SERVICE_UNAVAILABLE
    };
    (status, Json(body))
}

pub(super) fn readiness(context: &Context) -> Readiness {
    readiness_in(context, Scope::Cluster)
}

fn readiness_in(context: &Context, scope: Scope) -> Readiness {
    let leaving = *context.leaving.borrow();
    let (mut shards, mut led, mut serves, mut obstacle) = (0, 0, false, None);
    let mut failing = Vec::new();
    let gateway = context.gateway();
    if let Ok(gateway) = &gateway {
        let leaderless = leaderless(gateway);
        shards = gateway.shards().len();
        led = shards - leaderless.len();
        serves = scope == Scope::Node || gateway.groups().is_ready();
        let removed = gateway.groups().is_removed();
        obstacle = removed
            .then(|| REMOVED.to_owned())
            .or_else(|| cut_off(gateway))
            .or_else(|| stall(gateway, scope));
        if scope == Scope::Cluster {
            obstacle = obstacle
                .or_else(|| gateway.groups().shortage())
                .or_else(|| without_quorum(gateway, &leaderless));
        }
        failing = of_subscriptions(context);
    }
    let reason = match (leaving, serves, obstacle) {
        (true, ..) => Some("the node is leaving".to_owned()),
        (_, _, Some(obstacle)) => Some(obstacle),
        (_, false, _) => Some(gateway.err().unwrap_or(GatewayError::NotReady).to_string()),
        _ => None,
    };
    Readiness {
        ready: reason.is_none(),
        leaving,
        shards,
        led,
        reason,
        failing_subscriptions: failing,
    }
}

/// Returns the reason if this node makes no progress. One that is only as slow as the others stays ready.
fn stall(gateway: &Gateway, scope: Scope) -> Option<String> {
    let condition = gateway.groups().condition();
    let is_stuck = scope == Scope::Cluster && matches!(condition, Condition::Stuck(_));
    condition
        .problem()
        .filter(|_| condition.is_withdrawn() || is_stuck)
}

/// Returns the reason if this node cannot reach a majority of the nodes.
fn cut_off(gateway: &Gateway) -> Option<String> {
    let (system, own) = (gateway.system(), NodeId(gateway.groups().local()));
    let members = system.members.len();
    let others = system.members.keys().filter(|node| **node != own);
    let reached = 1 + others.filter(|node| gateway.bus().reaches(**node)).count();
    (2 * reached <= members).then(|| {
        format!(
            "the node is disconnected from the bus and reaches only {reached} of {members} nodes, including \
             itself, so nothing can be committed; it will reconnect automatically"
        )
    })
}

/// Returns the shards for which this node knows no leader.
fn leaderless(gateway: &Gateway) -> Vec<ShardId> {
    let mut shards = gateway.shards();
    shards.retain(|shard| gateway.groups().leader_of(*shard).is_none());
    shards
}

/// Describes the leaderless shards and the unreachable nodes that hold their replicas.
fn without_quorum(gateway: &Gateway, leaderless: &[ShardId]) -> Option<String> {
    let count = match leaderless.len() {
        0 => return None,
        1 => "1 shard has".to_owned(),
        count => format!("{count} shards have"),
    };
    let replicas = leaderless
        .iter()
        .flat_map(|shard| gateway.groups().replicas(*shard));
    let silent: BTreeSet<NodeId> = replicas
        .filter(|replica| replica.is_silent)
        .map(|replica| NodeId(replica.node))
        .collect();
    if silent.is_empty() {
        return Some(format!("{count} no leader yet"));
    }
    let system = gateway.system();
    let name = |node: &NodeId| {
        let member = system.members.get(node);
        member.map_or_else(|| node.0.to_string(), |member| member.name.clone())
    };
    let silent: Vec<String> = silent.iter().map(name).collect();
    Some(format!(
        "{count} no leader with a quorum and cannot accept requests; unreachable: {}",
        silent.join(", ")
    ))
}

fn of_subscriptions(context: &Context) -> Vec<FailingSubscription> {
    let failing = context.subscriptions.failing().into_iter();
    let shown = failing.map(|one| FailingSubscription {
        worker: one.worker.to_string(),
        subscribe: one.source,
        reason: one.reason,
    });
    shown.collect()
}
