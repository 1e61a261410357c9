//! Exports the erasures of all shards.

use api::{ErasureList, ListedErasure};
use cluster::record::ErasureScope;
use vm::Semantics;

use crate::administration::Administration;
use crate::gateway::GatewayError;
use crate::gateway::queries::Erasures;

impl Administration {
    /// Returns all erasures, oldest first.
    ///
    /// # Errors
    /// If a shard is unavailable, or an upgrade is in progress.
    pub async fn erasures(&self) -> Result<ErasureList, GatewayError> {
        let gateway = &self.gateway;
        if !gateway.supports(Semantics::erases_everywhere) {
            return Err(gateway.upgrade_in_progress());
        }
        let mut erasures = Vec::new();
        for shard in gateway.shards() {
            let mut after = None;
            loop {
                let page = gateway.read(shard, Erasures(after)).await?;
                let Some(last) = page.last() else { break };
                after = Some(*last);
                erasures.extend(page.iter().map(|erasure| ListedErasure {
                    shard: shard.0,
                    hash: transport::hex(&erasure.instance.0),
                    at_ms: erasure.at_ms,
                    history_only: erasure.scope == ErasureScope::History,
                }));
            }
        }
        erasures.sort_by_key(|erasure| erasure.at_ms);
        Ok(ErasureList {
            cluster: gateway.system().name.clone(),
            erasures,
        })
    }
}
