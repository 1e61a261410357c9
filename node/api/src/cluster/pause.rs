//! Types for reviewing and resuming a cluster that was restored in a pause.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The body of `POST /v1/cluster/resume`.
#[derive(Clone, Debug, Default, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct ResumeCluster {
    /// How long timers remain held, so that services can answer overdue calls, in milliseconds (default 30,000, at most
    /// 600,000).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub grace_ms: Option<u64>,
}

/// The result of `POST /v1/cluster/resume`.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ResumedCluster {
    /// Whether the cluster was paused before this request.
    pub was_paused: bool,
}

/// The services that have open requests, in all namespaces.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct RequestCountPage {
    /// The services, ordered by namespace and name.
    pub services: Vec<RequestCount>,
}

/// The number of open requests to a service.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct RequestCount {
    /// The service's namespace.
    pub namespace: String,
    /// The service's name.
    pub service: String,
    /// The number of requests, including those in flight.
    pub requests: u64,
}
