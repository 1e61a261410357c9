//! Gives one run of a previewed group the operator's decision, if it is still in the previewed suspension.

use api::{ResumeDecision, UndecidedRequest};
use cluster::command::{Command, Idempotency, MigrateChecked, ResumeRequest, Suspension};
use cluster::outcome::Rejection;
use cluster::query::InstanceView;
use cluster::record::DisplayStatus;
use cluster::{Body, codes};
use serde::{Deserialize, Serialize};
use transport::Address;

use super::{ResumePlans, awaits_decision};
use crate::gateway::{Consistency, Delivery, Gateway, GatewayError};
use crate::stored::resends::{KEEP_KEY, needs_new_key};

/// The decision of a batch, as its job stores it.
#[derive(Serialize, Deserialize)]
pub(crate) struct GroupDecision {
    pub(crate) decision: ResumeDecision,
    pub(crate) renew_keys: bool,
    pub(crate) keep_program: bool,
}

impl GroupDecision {
    fn must_keep_keys(&self) -> bool {
        matches!(self.decision, ResumeDecision::Resend) && !self.renew_keys
    }
}

/// Returns the suspension of a run that waits for a decision.
pub(crate) fn undecided_suspension(view: &InstanceView) -> Option<Suspension> {
    let is_waiting = view.display_status() == DisplayStatus::Suspended
        && view.error.as_ref().is_some_and(awaits_decision);
    is_waiting.then_some(Suspension {
        run: view.run,
        step: view.step,
    })
}

impl Gateway {
    /// Describes the request of a suspension. Returns `None` if the run has changed.
    pub(crate) async fn undecided_request(
        &self,
        target: &Address,
        suspension: Suspension,
    ) -> Result<Option<UndecidedRequest>, GatewayError> {
        let Some(InstanceView {
            program,
            error: Some(error),
            ..
        }) = self.run_in(target, suspension).await?
        else {
            return Ok(None);
        };
        let program = self.program(program, target).await?;
        Ok(Some(UndecidedRequest {
            needs_new_key: needs_new_key(&program, &error),
            code: error.code,
            message: error.message,
        }))
    }

    /// Resumes a run with a decision. A repetition with the same idempotency key succeeds without an effect.
    pub(crate) async fn decide_at(
        &self,
        target: &Address,
        suspension: Suspension,
        group: &GroupDecision,
        plans: &ResumePlans,
        delivery: &Delivery,
    ) -> Result<(), GatewayError> {
        // A run that has changed gets the command too: only its shard knows whether this batch has changed it, from the
        // node that ran the job before. That node's command can even arrive while the migration is checked.
        let mut migration = None;
        if let Some(view) = self.run_in(target, suspension).await? {
            match self.check_decision(&view, group, plans).await {
                Ok(checked) => migration = checked,
                Err(_) if self.run_in(target, suspension).await?.is_none() => {}
                Err(error) => return Err(error),
            }
        }
        let body = self.group_body(group)?;
        let idempotency = delivery.idempotency_key.clone().map(|key| Idempotency {
            digest: *blake3::hash(key.as_bytes()).as_bytes(),
            key,
        });
        let request = ResumeRequest {
            gateway: self.header(delivery.trace.as_ref(), idempotency)?,
            target: target.clone(),
            migration,
        };
        let stamp = request.gateway.stamp.clone();
        let command = Command::DecideAt(request, body, suspension);
        self.admit(target, delivery, stamp, command).await.map(drop)
    }

    /// Returns the message that each step of the group receives.
    pub(crate) fn group_body(&self, group: &GroupDecision) -> Result<Body, GatewayError> {
        if group.must_keep_keys() {
            self.decision_body(&serde_json::json!({ "action": "resend", KEEP_KEY: true }))
        } else {
            self.decision_body(&group.decision)
        }
    }

    async fn run_in(
        &self,
        target: &Address,
        suspension: Suspension,
    ) -> Result<Option<InstanceView>, GatewayError> {
        let view = self.latest_run(target, Consistency::Linearisable).await?;
        Ok(view.filter(|view| undecided_suspension(view) == Some(suspension)))
    }

    /// Fails if the run cannot follow the decision. Returns the migration that it must make first.
    async fn check_decision(
        &self,
        view: &InstanceView,
        group: &GroupDecision,
        plans: &ResumePlans,
    ) -> Result<Option<MigrateChecked>, GatewayError> {
        let fix = if group.keep_program {
            None
        } else {
            self.fix_for(view, plans).await?
        };
        if let Some(error) = view.error.as_ref().filter(|_| group.must_keep_keys()) {
            let own = self.program(view.program, &view.address).await?;
            // After a rollback, the deployed program can have the older runtime.
            if needs_new_key(&own, error)
                || fix
                    .as_ref()
                    .is_some_and(|fix| needs_new_key(&fix.new, error))
            {
                let message = "a resend could use a new idempotency key; if the request has had no effect, pass `--renew-keys`";
                return Err(GatewayError::Refused(Rejection::new(
                    codes::NOT_RESUMED,
                    message,
                )));
            }
        }
        match fix {
            Some(fix) => {
                let checked = self.check_fix(&view.address, &fix).await;
                self.or_stored_program(view, checked).await
            }
            None => Ok(None),
        }
    }
}
