//! What the cluster must know about secrets. The values of secrets that stay on the nodes are never stored.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use transport::Namespace;

use crate::keys;
use crate::store::StateStore;

/// The number of readable values that stay hidden. Every response is searched for them.
const READABLE_MAX: usize = 1_000;

/// The record of a cluster's secrets.
#[derive(Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Secrets {
    /// The random part of placeholders. It never changes, so that a deploy of the same scripts gives the same program.
    pub salt: [u8; 16],
    /// The values of readable secrets, oldest first. Replaced ones remain, because history contains them.
    pub readable: Vec<String>,
}

impl std::fmt::Debug for Secrets {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        out.debug_struct("Secrets").finish_non_exhaustive()
    }
}

/// Adds readable values, and takes the salt if there is none yet.
pub(super) fn record(known: &mut Option<Secrets>, store: &mut dyn StateStore, new: &Secrets) {
    let known = known.get_or_insert_with(|| new.clone());
    known.readable.retain(|value| !new.readable.contains(value));
    known.readable.extend(new.readable.iter().cloned());
    known
        .readable
        .drain(..known.readable.len().saturating_sub(READABLE_MAX));
    store.put(&[keys::SYSTEM_SECRETS], keys::encode_record(known));
}

/// The names of the secrets that scripts pass to `matchesSecret`, each with the namespace of those scripts.
pub type ComparedSecrets = BTreeSet<(Namespace, String)>;

/// Adds compared secrets. None is ever removed, because the runs of a replaced program can still compare it.
pub(super) fn record_compared(
    known: &mut ComparedSecrets,
    store: &mut dyn StateStore,
    new: &ComparedSecrets,
) {
    known.extend(new.iter().cloned());
    store.put(&[keys::SYSTEM_COMPARED_SECRETS], keys::encode_record(known));
}

/// Returns whether a key of the system group's store exists only if the cluster holds credentials.
#[must_use]
pub fn is_credentials_key(key: &[u8]) -> bool {
    key == [keys::SYSTEM_CREDENTIALS]
}
