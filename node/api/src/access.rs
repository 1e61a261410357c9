//! The responses of `GET /v1/whoami`, `/v1/namespaces` and `/v1/info`.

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

/// The namespaces in which the calling client has a permission.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct NamespacePage {
    /// The names, in order. A permission for all namespaces lists `default` and those with deployed workers.
    pub namespaces: Vec<String>,
}

/// A description of the responding node.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct InfoView {
    /// The version of Troupe.
    pub version: String,
    /// The cluster's name.
    pub cluster: String,
    /// The node's name.
    pub node: String,
    /// The URL of a trace in the trace viewer, with `{trace}` in place of the trace id.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub trace_url: Option<String>,
}
