//! Resolves names and keys that differ only in Unicode normalization, such as `é` typed as one code point or as two.
//!
//! An exact match always wins, and ASCII input needs no lookup. Comparisons in scripts remain exact.

use transport::{Address, Namespace};
use vm::data::spellings;

use super::queries::Output;
use super::{Consistency, Gateway, GatewayError};

impl Gateway {
    /// Returns the deployed name that is a Unicode variant of `typed`, unless `typed` itself is deployed.
    pub(super) fn resolve_name(&self, namespace: &Namespace, typed: &str) -> Option<String> {
        let system = self.system();
        let has = |name: &str| {
            let served = (namespace.clone(), name.to_owned());
            system.names.contains_key(&served)
                || system.renames.aliases.get(namespace, name).is_some()
        };
        let mut others = spellings(typed).into_iter();
        others.find(|other| has(other) && !has(typed))
    }

    /// Returns the existing instance whose key is a Unicode variant of the typed one, or else `typed`.
    pub async fn resolve_key(&self, typed: Address) -> Result<Address, GatewayError> {
        let others = spellings(typed.key().unwrap_or_default());
        if others.is_empty() || self.is_known(&typed, Consistency::Local).await? {
            return Ok(typed);
        }
        for key in others {
            // Skip a variant that exceeds the length limit for keys.
            let Ok(other) = typed.with_key(key) else {
                continue;
            };
            if self.is_known(&other, Consistency::Linearisable).await? {
                // Check the exact key again, because the first check used a local read, which may be stale.
                let was_there = self.is_known(&typed, Consistency::Linearisable).await?;
                return Ok(if was_there { typed } else { other });
            }
        }
        Ok(typed)
    }

    async fn is_known(
        &self,
        address: &Address,
        consistency: Consistency,
    ) -> Result<bool, GatewayError> {
        // Test for existence with an empty outbox page, because reading the instance would transfer its whole state.
        let nothing = Output {
            address: address.clone(),
            from: u64::MAX,
            limit: 1,
        };
        let found = self
            .query_shard(self.shard_of(address)?, nothing, consistency)
            .await?;
        Ok(found.is_some())
    }
}
