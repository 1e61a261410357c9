//! Determines whether the output of a run is still complete.
//!
//! Output is numbered per instance, so a missing start may just be the expired output of an earlier run. A run loses
//! output only to the limits on the number and the age of values, and both leave evidence.

use cluster::limits::ShardLimits;
use cluster::query::OutputPage;
use transport::{Address, RunId};

use super::Inspection;
use crate::gateway::GatewayError;
use crate::gateway::queries::Output;

impl Inspection {
    /// Returns whether a run (by default the latest) may have emitted values before `page`, the oldest retained ones.
    pub(crate) async fn has_pruned_output(
        &self,
        address: &Address,
        run: Option<RunId>,
        page: &OutputPage,
    ) -> Result<bool, GatewayError> {
        if page.first == 1 {
            return Ok(false);
        }
        let view = self.latest_run(address).await?;
        let Some(oldest) = page.items.first() else {
            // The run has emitted nothing, unless its retention has ended too.
            return Ok(view.ended_ms.is_some() && view.history_first > view.step);
        };
        let run = run.unwrap_or(view.run);
        let started_ms = if run == view.run {
            view.started_ms
        } else {
            match self.last_step_of(&view, run).await? {
                Some(last) => self.start_of_run(&view, &last).await?.1.time_ms,
                None => return Ok(true),
            }
        };
        if oldest.record.run != run {
            return Ok(run != view.run && oldest.record.time_ms > started_ms);
        }
        let limits = ShardLimits::default();
        if page.next - page.first >= limits.output_count {
            return Ok(true);
        }
        // Only the emission of a value removes old ones.
        let query = Output {
            address: address.clone(),
            from: page.next - 1,
            limit: 1,
        };
        let shard = self.gateway.shard_of(address)?;
        let newest = self.gateway.read(shard, query).await?;
        let newest = newest.and_then(|mut page| page.items.pop());
        let expiry_ms = started_ms.saturating_add(limits.output_age_ms);
        Ok(newest.is_none_or(|item| item.record.time_ms >= expiry_ms))
    }
}
