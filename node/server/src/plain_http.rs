//! Keeps a node from accepting tokens from other machines without encryption, unless its operator has agreed.
//!
//! A node that has done so before the rule existed continues, because an upgrade must not stop its clients.

use std::net::SocketAddr;
use std::path::PathBuf;

use anyhow::{Context, bail};

use crate::config::Config;
use crate::http::Encryption;

const IDENTITY: &str = "identity";
/// Records that the node has run under this rule.
const MARKER: &str = "needs-consent-for-plain-http";

fn marker(config: &Config) -> PathBuf {
    config.data.join(IDENTITY).join(MARKER)
}

/// Returns whether the node continues to accept such tokens without consent.
pub(crate) fn check(config: &Config, http: SocketAddr) -> anyhow::Result<bool> {
    let is_plain = (config.secrets.as_deref()).is_some_and(|it| !Encryption::is_in(it));
    if !is_plain || http.ip().is_loopback() || config.plain_http {
        return Ok(false);
    }
    if config.data.join(IDENTITY).exists() && !marker(config).exists() {
        return Ok(true);
    }
    bail!(
        "E-open: other machines would send their tokens to {http} unencrypted; put tls.crt and tls.key in the \
         secrets directory, or pass --plain-http if the network or a proxy encrypts"
    )
}

/// Makes the rule apply to all later starts, unless the node still runs without consent.
pub(crate) fn note_compliance(config: &Config, lacks_consent: bool) -> anyhow::Result<()> {
    let path = marker(config);
    if lacks_consent || path.exists() {
        return Ok(());
    }
    std::fs::write(&path, "").with_context(|| format!("cannot write `{}`", path.display()))
}
