//! The filter that selects instances for lists and bulk actions.

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// Selects the instances that match all given fields.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct InstanceFilter {
    /// The worker's name.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub worker: Option<String>,
    /// The status: `waiting`, `paused`, `backing-off`, `suspended`, `completed`, `failed`, `killed` or `cancelled`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub status: Option<String>,
    /// The labels, in query string syntax: `status=paid&city=Bern`.
    #[serde(default, rename = "where", skip_serializing_if = "Option::is_none")]
    pub labels: Option<String>,
    /// Selects only runs that started at or after this time, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub since_ms: Option<u64>,
    /// Selects only runs that started before this time, in Unix milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub before_ms: Option<u64>,
    /// The start of the key.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_prefix: Option<String>,
    /// The hash of the program, or a prefix of it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<String>,
    /// The code of the instance's last error.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub code: Option<String>,
    /// The id of a group in `/v1/problems`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub problem: Option<String>,
}

/// The order of a list of instances.
#[derive(
    Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize, clap::ValueEnum, ToSchema,
)]
#[serde(rename_all = "lowercase")]
pub enum InstanceOrder {
    /// By shard, worker name and key
    #[default]
    Address,
    /// By start time, newest first
    Newest,
    /// By start time, oldest first
    Oldest,
}

impl InstanceOrder {
    /// Returns the value of the `order` query parameter.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            InstanceOrder::Address => "address",
            InstanceOrder::Newest => "newest",
            InstanceOrder::Oldest => "oldest",
        }
    }
}
