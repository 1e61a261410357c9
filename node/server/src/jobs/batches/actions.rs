//! Applies the action of a batch to one instance, and finds out whether it has had an effect.

use std::sync::Arc;

use api::BatchAction;
use cluster::codes;
use cluster::outcome::Rejection;
use cluster::record::DisplayStatus;
use cluster::system::Job;
use transport::Address;

use super::Request;
use crate::administration::Administration;
use crate::gateway::{Consistency, Delivery, GatewayError, KillCall, ResumePlans};
use crate::inspection::Inspection;
use crate::jobs::Jobs;
use crate::jobs::copies::CopiesRule;
use crate::jobs::selection::Selected;

/// The result of an action that has not failed.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Effect {
    Changed,
    Skipped,
}

/// A resume of a whole worker must not also repeat the requests on which its runs have failed.
fn asks_for_failed_runs(request: &Request) -> bool {
    let status = request.filter.as_ref().and_then(|it| it.status.as_deref());
    status == Some("failed")
}

impl Jobs {
    /// Returns whether there was something to erase.
    async fn erase_selected(
        &self,
        target: &Address,
        selected: &Selected,
        copies: CopiesRule,
    ) -> Result<bool, GatewayError> {
        let latest = self.gateway.latest_run(target, Consistency::Linearisable);
        let is_selected = |latest| !matches!(selected, Selected::Run { run, .. } if *run != latest);
        if latest.await?.is_some_and(|view| is_selected(view.run)) {
            self.apply_to_copies(target, copies).await?;
        }
        let administration = Administration::new(Arc::clone(&self.gateway));
        if let Selected::Run { run, .. } = selected {
            if administration.erase_run(target, *run).await? {
                return Ok(true);
            }
            // The selected run has existed. Unless a later run has replaced it, an interrupted attempt has erased it.
            let latest = self.gateway.latest_run(target, Consistency::Linearisable);
            return Ok(latest.await?.is_none());
        }
        match administration.erase(target, false).await {
            Err(unknown) if unknown.problem().status == 404 => Ok(false),
            result => result.map(|_| true),
        }
    }

    pub(super) async fn act(
        &self,
        job: &Job,
        request: &Request,
        plans: &ResumePlans,
        selected: &Selected,
    ) -> Result<Effect, GatewayError> {
        let instance = selected.instance();
        let target = Address::parse(job.definition.namespace.clone(), instance)?;
        let digest = blake3::hash(instance.as_bytes()).to_hex();
        let delivery = Delivery {
            idempotency_key: Some(format!("batch-{}-{digest}", job.definition.id)),
            ..Delivery::default()
        };
        if let Selected::Suspended(_, suspension) = selected
            && let Some(decision) = &request.decision
        {
            return self
                .gateway
                .decide_at(&target, *suspension, decision, plans, &delivery)
                .await
                .map(|()| Effect::Changed);
        }
        let has_changed = match request.action {
            BatchAction::Pause => self.pause_run(&target, &delivery).await?,
            BatchAction::Resume => {
                if asks_for_failed_runs(request) {
                    self.gateway.revive(&target, &delivery).await?;
                }
                self.resume_run(&target, plans, &delivery).await?
            }
            BatchAction::Dismiss => {
                let problem = request.filter.as_ref().and_then(|it| it.problem.clone());
                match self.gateway.dismiss(&target, problem, &delivery).await {
                    Err(GatewayError::Refused(refusal)) if refusal.code == "E-not-found" => false,
                    result => result.map(|()| true)?,
                }
            }
            BatchAction::Retry => {
                let inspection = Inspection::new(Arc::clone(&self.gateway));
                inspection.end_backoffs(&target).await?
            }
            BatchAction::Erase => {
                self.erase_selected(&target, selected, request.copies)
                    .await?
            }
            BatchAction::Restart => {
                let inspection = Inspection::new(Arc::clone(&self.gateway));
                inspection.check_restart(&target).await?;
                self.gateway.restart(&target, &delivery).await?;
                true
            }
            BatchAction::Cancel | BatchAction::Kill => {
                let undo = request.action == BatchAction::Cancel;
                let call = KillCall {
                    target,
                    undo,
                    delivery,
                };
                self.end_run(&call).await?
            }
        };
        Ok(if has_changed {
            Effect::Changed
        } else {
            Effect::Skipped
        })
    }

    /// Pauses an instance, and returns whether that has changed it.
    async fn pause_run(&self, target: &Address, delivery: &Delivery) -> Result<bool, GatewayError> {
        let before = self
            .gateway
            .latest_run(target, Consistency::Linearisable)
            .await?;
        self.gateway.pause(target, true, delivery).await?;
        Ok(before.is_none_or(|view| !view.is_paused))
    }

    /// Applies the action if the run waits for its worker's `limit`.
    pub(super) async fn act_if_queued(
        &self,
        job: &Job,
        request: &Request,
        selected: &Selected,
    ) -> Result<Effect, GatewayError> {
        let target = Address::parse(job.definition.namespace.clone(), selected.instance())?;
        let inspection = Inspection::new(Arc::clone(&self.gateway));
        if !inspection.starts_with_free_slot(&target).await? {
            return Ok(Effect::Skipped);
        }
        self.act(job, request, &ResumePlans::default(), selected)
            .await
    }

    /// Returns whether there was anything to cancel or kill.
    async fn end_run(&self, call: &KillCall) -> Result<bool, GatewayError> {
        let inspection = Inspection::new(Arc::clone(&self.gateway));
        let is_idle = call.undo && matches!(inspection.is_idle_actor(&call.target).await, Ok(true));
        match self.gateway.kill(call).await {
            Err(GatewayError::Refused(refusal)) if refusal.code == codes::ENDED => Ok(false),
            result => result.map(|_| !is_idle),
        }
    }

    /// Returns whether the run was paused or suspended.
    async fn resume_run(
        &self,
        target: &Address,
        plans: &ResumePlans,
        delivery: &Delivery,
    ) -> Result<bool, GatewayError> {
        let before = self
            .gateway
            .latest_run(target, Consistency::Linearisable)
            .await?;
        if before
            .as_ref()
            .is_some_and(|view| view.display_status() == DisplayStatus::Failed)
        {
            let message = format!(
                "{target} has failed; a batch continues such runs only with `--status failed`"
            );
            return Err(GatewayError::Refused(Rejection::new(codes::ENDED, message)));
        }
        self.gateway
            .resume(target, (Some(plans), None), delivery)
            .await?;
        self.require_unsuspended(target).await?;
        Ok(before.is_some_and(|view| {
            view.is_paused || view.display_status() == DisplayStatus::Suspended
        }))
    }

    /// Fails if a resumed run has hit a bug again.
    async fn require_unsuspended(&self, target: &Address) -> Result<(), GatewayError> {
        let view = self
            .gateway
            .latest_run(target, Consistency::Linearisable)
            .await?;
        let view = view.filter(|view| view.display_status() == DisplayStatus::Suspended);
        let Some(error) = view.and_then(|view| view.error) else {
            return Ok(());
        };
        let message = format!("suspended again: [{}] {:.200}", error.code, error.message);
        Err(GatewayError::Refused(Rejection::new(
            codes::NOT_RESUMED,
            message,
        )))
    }
}
