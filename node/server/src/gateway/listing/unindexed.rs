//! Lists instances in address order during a rolling upgrade, with the queries that earlier releases support.

use cluster::limits::PAGE_ROWS_MAX;
use cluster::query::InstanceView;
use cluster::query::listing::Filter;
use transport::{Address, ShardId};
use vm::Semantics;

use crate::gateway::queries::{Instances, InstancesByStatus, Labelled};
use crate::gateway::{Consistency, Gateway, GatewayError};

impl Gateway {
    /// Reads the next instances of a shard. Returns those that match, and the last one if more may follow.
    pub(super) async fn scan_instances(
        &self,
        shard: ShardId,
        filter: &Filter,
        after: Option<Address>,
    ) -> Result<(Vec<InstanceView>, Option<Address>), GatewayError> {
        let name = filter
            .worker
            .as_ref()
            .map(|name| Address::bare(filter.namespace.clone(), name));
        let of = Instances {
            namespace: filter.namespace.clone(),
            name: name.transpose()?,
            after,
            limit: PAGE_ROWS_MAX,
        };
        let (mut found, next) = if filter.labels.is_empty() {
            let found = self.scan_by_status(shard, filter, of).await?;
            let last = found.last().filter(|_| found.len() == PAGE_ROWS_MAX);
            let next = last.map(|instance| instance.address.clone());
            (found, next)
        } else {
            let labels = filter.labels.clone();
            self.read(shard, Labelled { labels, of }).await?
        };
        found.retain(|instance| filter.matches(instance));
        Ok((found, next))
    }

    /// Returns a page of a shard's instances, from the status index if there is one.
    async fn scan_by_status(
        &self,
        shard: ShardId,
        filter: &Filter,
        of: Instances,
    ) -> Result<Vec<InstanceView>, GatewayError> {
        let consistency = Consistency::Linearisable;
        let status = filter.status.filter(|status| status.is_indexed());
        if let Some(status) = status.filter(|_| self.supports(Semantics::counts_instances)) {
            let query = InstancesByStatus {
                status,
                of: of.clone(),
            };
            if let Some(found) = self.query_shard(shard, query, consistency).await? {
                return Ok(found);
            }
        }
        self.query_shard(shard, of, consistency).await
    }
}
