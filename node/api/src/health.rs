//! The body of the readiness probe.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Whether a node can serve requests.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct Readiness {
    /// Whether the node is ready. The status is 200 if it is, and 503 otherwise.
    pub ready: bool,
    /// Whether the node is shutting down.
    pub leaving: bool,
    /// The number of shards.
    pub shards: usize,
    /// The number of shards whose leader is known.
    pub led: usize,
    /// The reason why the node is not ready.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub reason: Option<String>,
    /// The failing `subscribe` options of workers on this node. They do not affect readiness.
    #[serde(default, rename = "unheard", skip_serializing_if = "Vec::is_empty")]
    pub failing_subscriptions: Vec<FailingSubscription>,
}

/// A worker's subscription that receives no messages.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct FailingSubscription {
    /// The worker's address.
    pub worker: String,
    /// The subject or stream.
    pub subscribe: String,
    /// The cause of the failure.
    pub reason: String,
}
