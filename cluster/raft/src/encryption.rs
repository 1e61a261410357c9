//! Starts to encrypt a node's files as soon as the system group's record of credentials arrives.
//!
//! Waiting until the record is applied would be too late: a node that catches up stores the credentials that follow it
//! first. The record is proposed only under semantics version 8, so even an uncommitted one rules out a downgrade.

use std::io;

use cluster::store::{Cipher, Pair};
use cluster::system::{SystemCommand, SystemEntry, is_credentials_key};

use crate::types::{Entry, Payload};

/// Call it before an entry of the system group is stored.
pub(crate) fn notice_entry(cipher: &Cipher, entry: &Entry) {
    if let Payload::Normal(data) = &entry.payload
        && !cipher.is_active()
        && let Ok(entry) = SystemEntry::decode(&data.0)
        && entry.commands.contains(&SystemCommand::RecordCredentials)
    {
        // A failed append would stop the group. The node tries again once it has applied the entry.
        activate_or_log(cipher);
    }
}

/// Call it before pairs from a snapshot or a backup of the system group are stored.
pub(crate) fn notice_pairs(cipher: &Cipher, pairs: &[Pair]) -> io::Result<()> {
    if pairs.iter().any(|(key, _)| is_credentials_key(key)) {
        cipher.activate()?;
    }
    Ok(())
}

/// Returns whether the cipher was activated.
pub(crate) fn activate_or_log(cipher: &Cipher) -> bool {
    let log = |error: &io::Error| tracing::error!(%error, "cannot start to encrypt this node's files; retrying");
    cipher.activate().inspect_err(log).is_ok()
}
