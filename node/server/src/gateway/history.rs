//! Reads history steps with their semantics versions and facts.

use cluster::record::HistoryRecord;
use transport::ShardId;
use vm::Semantics;

use super::queries::{DetailedHistory, History};
use super::{Consistency, Gateway, GatewayError};

impl Gateway {
    /// Reads a page of history. Unlike the plain query, it keeps the details of steps that another node reads.
    pub(crate) async fn history(
        &self,
        shard: ShardId,
        page: History,
        consistency: Consistency,
    ) -> Result<Vec<(u64, HistoryRecord)>, GatewayError> {
        if !self.supports(Semantics::records_semantics) {
            return self.query_shard(shard, page, consistency).await;
        }
        let steps = self
            .query_shard(shard, DetailedHistory(page), consistency)
            .await?;
        Ok(steps
            .into_iter()
            .map(|(details, number, step)| (number, HistoryRecord { details, ..step }))
            .collect())
    }
}
