//! Types for the time zone rules of a cluster.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use utoipa::ToSchema;

/// The active time zone rules.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
pub struct TimeZonesView {
    /// The release of the IANA time zone database, such as `2026f`.
    pub version: String,
}

/// A release of the IANA time zone database.
#[derive(Clone, Debug, Serialize, Deserialize, ToSchema)]
#[serde(deny_unknown_fields)]
pub struct TimeZonesRequest {
    /// Its name, such as `2027a`.
    pub version: String,
    /// The TZif file of each zone and of each alias, in Base64.
    pub zones: BTreeMap<String, String>,
}
