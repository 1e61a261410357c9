//! The manifest's field `hosts`.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

/// What a project declares about the hosts that it writes to, by their names.
pub type Hosts = BTreeMap<String, Host>;

/// The defaults of two options of steps for the requests to one host.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(
    deny_unknown_fields,
    rename_all = "camelCase",
    expecting = "an object such as { \"idempotent\": true }"
)]
pub struct Host {
    /// Whether a write that may have been performed can be sent again.
    pub idempotent: bool,
    /// For how long the host remembers an idempotency key, as a duration such as `23h`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub key_lifetime: Option<String>,
}

/// Returns why a declaration is invalid. One that could never match would leave its host undeclared without a word.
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
