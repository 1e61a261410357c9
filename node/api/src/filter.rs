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
    /// `idle`, `sleeping`, `calling`, `queued`, `retrying` and `deadlocked` each select a part of `waiting`.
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

impl InstanceFilter {
    /// Checks that the filter is fit for a bulk change.
    ///
    /// # Errors
    /// If it has no condition, or an empty one.
    pub fn require_conditions(&self) -> Result<(), String> {
        require_conditions(self)?;
        let is_blank = |text: &str| text.replace("%20", " ").replace('+', " ").trim().is_empty();
        let labels = self.labels.iter().flat_map(|all| all.split('&'));
        for (name, value) in labels.filter_map(|label| label.split_once('=')) {
            if is_blank(name) || is_blank(value) {
                return Err(empty_condition(&format!("{name}={value}")));
            }
        }
        Ok(())
    }
}

/// Fails if a filter has no condition or an empty one, which is usually an unset variable. It examines the JSON, so
/// that no field can be forgotten.
pub(crate) fn require_conditions(filter: &impl Serialize) -> Result<(), String> {
    let json = serde_json::to_value(filter).map_err(|error| error.to_string())?;
    let Some(fields) = json.as_object().filter(|fields| !fields.is_empty()) else {
        return Err(
            "the filter is empty; add a condition, or `\"since_ms\": 0` to select everything"
                .to_owned(),
        );
    };
    for (name, value) in fields {
        if value.as_str().is_some_and(|text| text.trim().is_empty()) {
            return Err(empty_condition(name));
        }
    }
    Ok(())
}

fn empty_condition(name: &str) -> String {
    format!("the filter `{name}` is empty; give it a value")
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
