//! The manifest's `hosts` field.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// A project's declarations for the hosts that it writes to, keyed by host name.
pub type Hosts = BTreeMap<String, Host>;

/// The defaults of two step options for requests to one host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    rename_all = "camelCase",
    expecting = "an object such as { \"idempotent\": true }"
)]
pub struct Host {
    /// Whether a write that may have been performed can be sent again.
    pub idempotent: bool,
    /// How long the host retains an idempotency key, as a duration such as `23h`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_lifetime: Option<String>,
}

/// Validates a declaration. One that could never match would silently leave its host undeclared.
pub(super) fn check(name: &str, host: &Host) -> Result<(), String> {
    let is_name = |it: char| it.is_ascii_lowercase() || it.is_ascii_digit() || "-._".contains(it);
    let is_ipv6 = name.strip_prefix('[').and_then(|it| it.strip_suffix(']'));
    let is_ipv6 = is_ipv6.is_some_and(|it| it.parse::<std::net::Ipv6Addr>().is_ok());
    if !is_ipv6 && (name.is_empty() || !name.chars().all(is_name)) {
        return Err(format!(
            "invalid host `{name}`; expected a name in lower case without a scheme, a port or `*`, such as `api.stripe.com`"
        ));
    }
    match &host.key_lifetime {
        Some(text) if vm::duration_ms(text).is_none() => Err(format!(
            "invalid `keyLifetime` of `{name}`; expected a duration such as \"23h\""
        )),
        _ => Ok(()),
    }
}
