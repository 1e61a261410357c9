//! The response of `GET /v1/whoami`.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The identity and permissions of the calling client.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct IdentityView {
    /// The client's name. Absent on an unsecured node, which allows every request.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub name: Option<String>,
    /// The client's permissions, as written in `access.toml`.
    pub may: Vec<String>,
}
