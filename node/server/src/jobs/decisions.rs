//! Validates the decision of a batch, and lists the requests that it is about.
//!
//! A job stores only the identity of each suspension. The requests are read from the runs, so that no copy of their
//! contents outlives an erasure.

use api::{BatchAction, ResumeDecision, SelectedRun, SelectedRunPage, StartBatch};
use futures::{StreamExt, TryStreamExt, stream};
use transport::{Address, Namespace};
use vm::Semantics;

use super::checkpoint::encode;
use super::selection::{self, Selected};
use super::{CONCURRENT, Jobs};
use crate::gateway::{GatewayError, GroupDecision};

/// Every node holds the decision in memory, and the log gets a copy for each run.
const DECISION_BYTES_MAX: usize = 64 << 10;

impl Jobs {
    pub(super) fn decision_of(
        &self,
        start: &StartBatch,
    ) -> Result<Option<GroupDecision>, GatewayError> {
        let invalid = |detail: &str| Err(GatewayError::BadRequest(detail.to_owned()));
        if start.renew_keys && !matches!(start.decision, Some(ResumeDecision::Resend)) {
            return invalid("`renew_keys` requires the decision `resend`");
        }
        let decision = match &start.decision {
            Some(decision) => decision.clone(),
            None if start.keep_program => return invalid("`keep_program` requires a `decision`"),
            None => return Ok(None),
        };
        if start.action != BatchAction::Resume {
            return invalid("a `decision` requires the action `resume`");
        }
        if !start.dry_run && start.selection.is_none() {
            return invalid(
                "a `decision` needs a preview; start the batch with `dry_run`, and then pass its id as `selection`",
            );
        }
        if encode(&decision).len() > DECISION_BYTES_MAX {
            return invalid(&format!(
                "the decision of a batch is limited to {DECISION_BYTES_MAX} bytes; resume the runs one by one"
            ));
        }
        if !self.gateway.supports(Semantics::decides_for_groups) {
            return Err(self.gateway.upgrade_in_progress());
        }
        let group = GroupDecision {
            decision,
            renew_keys: start.renew_keys,
            keep_program: start.keep_program,
        };
        // Reject an invalid answer now, rather than once for each run.
        self.gateway.group_body(&group)?;
        Ok(Some(group))
    }

    /// Returns up to `limit` of the runs that a batch with a decision has selected, after the instance `cursor`.
    ///
    /// # Errors
    /// If the namespace has no such batch, or a shard cannot be read.
    pub async fn selected_runs(
        &self,
        namespace: &Namespace,
        id: &str,
        cursor: Option<&str>,
        limit: usize,
    ) -> Result<SelectedRunPage, GatewayError> {
        let unfit =
            || GatewayError::BadRequest(format!("job `{id}` has not selected runs for a decision"));
        let job = self.find_selected(namespace, id).await?;
        let mut selected = selection::decode(&job.definition.selection.ok_or_else(unfit)?)?;
        selected.retain(|item| Some(item.instance()) > cursor);
        let has_more = selected.len() > limit;
        selected.truncate(limit);
        let reads = stream::iter(selected).map(|item| async move {
            let Selected::Suspended(instance, suspension) = item else {
                return Err(unfit());
            };
            let target = Address::parse(namespace.clone(), &instance)?;
            Ok(SelectedRun {
                instance,
                run: suspension.run.to_string(),
                request: self.gateway.undecided_request(&target, suspension).await?,
            })
        });
        let runs: Vec<SelectedRun> = reads.buffered(CONCURRENT).try_collect().await?;
        let next = runs
            .last()
            .filter(|_| has_more)
            .map(|last| last.instance.clone());
        Ok(SelectedRunPage { runs, next })
    }
}
