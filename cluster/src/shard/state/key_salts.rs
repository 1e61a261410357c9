//! The identity that keeps the idempotency keys of clusters and namespaces apart.

use std::collections::BTreeSet;

use serde::{Deserialize, Serialize};
use transport::{ClusterId, Namespace};
use vm::KeySalt;

use crate::keys::{self, decode};
use crate::shard::{Records, ShardError};
use crate::store::StateRead;

/// Written once, when the shard reaches semantics version 7.
#[derive(Serialize, Deserialize)]
pub(crate) struct KeySalts {
    /// The cluster's id at that time. A restored cluster has a new id, but keeps this one.
    cluster: ClusterId,
    /// The namespaces that had been deployed to. Receivers may know their keys, so those must not change.
    unsalted: BTreeSet<Namespace>,
}

impl KeySalts {
    pub(crate) fn load(store: &dyn StateRead) -> Result<Option<KeySalts>, ShardError> {
        let bytes = store.get(&keys::KEY_SALTS)?;
        let salts = bytes.map(|bytes| decode(&keys::KEY_SALTS, &bytes));
        Ok(salts.transpose()?)
    }
}

impl Records {
    pub(in crate::shard) fn begin_salting(&mut self, unsalted: BTreeSet<Namespace>) {
        // A seeded test has the same keys under all semantics versions.
        if self.has_test_seeds {
            return;
        }
        let cluster = self.identity.cluster;
        let salts = KeySalts { cluster, unsalted };
        let bytes = keys::encode_record(&salts);
        self.meta.link(keys::SEMANTICS, &bytes);
        self.store.put(&keys::KEY_SALTS, bytes);
        self.key_salts = Some(salts);
    }

    /// Receivers remember the keys that derive from the result, so this function must never change.
    pub(in crate::shard) fn key_salt(&self, namespace: &Namespace) -> Option<KeySalt> {
        let salts = self.key_salts.as_ref()?;
        if salts.unsalted.contains(namespace) {
            return None;
        }
        let mut hasher = blake3::Hasher::new();
        hasher.update(&salts.cluster.0);
        hasher.update(namespace.as_str().as_bytes());
        let hash = hasher.finalize();
        hash.as_bytes().first_chunk().copied().map(KeySalt)
    }
}
