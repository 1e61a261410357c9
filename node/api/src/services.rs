//! Types for listing the external services that scripts use.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The services that deployed scripts use.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ServicePage {
    /// The services, ordered by name.
    pub services: Vec<ServiceView>,
}

/// An external service: a name that scripts send to and that is not a worker.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct ServiceView {
    /// The service's name.
    pub name: String,
    /// The bus subject to which requests are sent.
    pub subject: String,
    /// Whether the subject has a subscriber; absent if the bus cannot report this.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub served: Option<bool>,
    /// The subscribers: `nobody`, `unknown`, or a count and the NATS queue groups, such as `2, group prices`.
    pub listening: String,
}
