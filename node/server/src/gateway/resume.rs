//! Resumes a paused run, or a suspended one on the deployed version of its script.

pub(crate) mod group;

use std::collections::BTreeMap;
use std::sync::Arc;

use api::WorkerModel;
use cluster::codes;
use cluster::command::{Command, MigrateChecked, ResumeRequest};
use cluster::message::ProgramId;
use cluster::outcome::Rejection;
use cluster::query::InstanceView;
use cluster::record::DisplayStatus;
use tokio::sync::Mutex;
use transport::Address;
use vm::Program;
use vm::migration::{AcceptedRisks, Plan};

use super::queries::migration_check::{CheckMigration, MigrationTarget};
use super::{Consistency, Delivery, Gateway, GatewayError};
use crate::stored::workers;
use crate::terminal::shell_word;

/// A migration to the deployed program.
struct Fix {
    old: Arc<Program>,
    new: Arc<Program>,
    plan: Plan,
    by: MigrationTarget,
}

/// The migrations planned so far, by old program, new program and worker, so that a batch plans each once.
#[derive(Default)]
pub struct ResumePlans(Mutex<BTreeMap<(ProgramId, ProgramId, String), Arc<Fix>>>);

/// Returns whether a step has suspended its run with this error.
fn awaits_decision(error: &cluster::record::Failure) -> bool {
    let waiting = [
        vm::codes::RETRIES_EXHAUSTED,
        vm::codes::IN_DOUBT,
        vm::codes::NO_HANDLER,
        vm::codes::CHANGED_RETRY,
    ];
    waiting.iter().any(|it| it.code == error.code)
}

impl Gateway {
    /// Resumes a run and waits for the commit. With `plans`, a suspended run first migrates to the deployed program.
    ///
    /// # Errors
    /// As for [`Gateway::pause`]; `E-not-resumed` if the migration is refused.
    pub async fn resume(
        &self,
        target: &Address,
        (plans, decision): (Option<&ResumePlans>, Option<&api::ResumeDecision>),
        delivery: &Delivery,
    ) -> Result<(), GatewayError> {
        let view = self.latest_run(target, Consistency::Linearisable).await?;
        let error = view.as_ref().and_then(|view| view.error.as_ref());
        let decision = decision
            .map(|it| self.decision_for(target, error, it))
            .transpose()?;
        let Some(view) = view.filter(|view| view.display_status() == DisplayStatus::Suspended)
        else {
            return self.pause(target, false, delivery).await;
        };
        let migration = match plans {
            Some(plans) => {
                let checked = self.migration_for(&view, plans).await;
                self.or_stored_program(&view, checked).await?
            }
            None => None,
        };
        let gateway = self.header(delivery.trace.as_ref(), None)?;
        let stamp = gateway.stamp.clone();
        let request = ResumeRequest {
            gateway,
            target: target.clone(),
            migration,
        };
        let command = match decision {
            // If another operator has been faster, this decision must be refused, not dropped.
            Some(decision) if self.supports(vm::Semantics::decides_for_groups) => {
                let suspension = cluster::command::Suspension {
                    run: view.run,
                    step: view.step,
                };
                Command::DecideAt(request, decision, suspension)
            }
            Some(decision) => Command::Decide(request, decision),
            None => Command::Resume(request),
        };
        self.admit(target, delivery, stamp, command).await.map(drop)
    }

    /// Resumes a run on its own program with a decision, unless it has changed since `view`.
    pub(crate) async fn decide(
        &self,
        view: &InstanceView,
        decision: &serde_json::Value,
    ) -> Result<(), GatewayError> {
        let Some(suspension) = group::undecided_suspension(view) else {
            return Ok(());
        };
        let request = ResumeRequest {
            gateway: self.header(None, None)?,
            target: view.address.clone(),
            migration: None,
        };
        let stamp = request.gateway.stamp.clone();
        let command = Command::DecideAt(request, self.decision_body(decision)?, suspension);
        match self
            .admit(&view.address, &Delivery::default(), stamp, command)
            .await
        {
            Ok(_) | Err(GatewayError::Refused(_)) => Ok(()),
            Err(error) => Err(error),
        }
    }

    /// Turns a failed workflow into a suspended one, and does nothing to other runs.
    ///
    /// # Errors
    /// As for [`Gateway::pause`]; `E-not-resumed` if the run cannot continue.
    pub async fn revive(&self, target: &Address, delivery: &Delivery) -> Result<(), GatewayError> {
        let view = self.latest_run(target, Consistency::Linearisable).await?;
        if view.is_none_or(|view| view.display_status() != DisplayStatus::Failed) {
            return Ok(());
        }
        let request = ResumeRequest {
            gateway: self.header(delivery.trace.as_ref(), None)?,
            target: target.clone(),
            migration: None,
        };
        let (stamp, command) = (request.gateway.stamp.clone(), Command::Resume(request));
        self.admit(target, delivery, stamp, command).await.map(drop)
    }

    /// Converts a decision to the message that a step receives. `error` is that of the run.
    fn decision_for(
        &self,
        target: &Address,
        error: Option<&cluster::record::Failure>,
        decision: &api::ResumeDecision,
    ) -> Result<cluster::Body, GatewayError> {
        if !error.is_some_and(awaits_decision) {
            let message =
                format!("no step of {target} waits for a decision; resume it without one");
            return Err(GatewayError::Refused(Rejection::new(
                codes::NOT_RESUMED,
                message,
            )));
        }
        self.decision_body(decision)
    }

    fn decision_body(
        &self,
        decision: &impl serde::Serialize,
    ) -> Result<cluster::Body, GatewayError> {
        let invalid = |error: &dyn std::fmt::Display| {
            GatewayError::BadRequest(format!("invalid decision: {error}"))
        };
        let json = serde_json::to_string(decision).map_err(|error| invalid(&error))?;
        let data = vm::data::parse_foreign_json(&json, &vm::Limits::default(), false);
        self.body(data.map_err(|error| invalid(&error))?)
    }

    async fn migration_for(
        &self,
        view: &InstanceView,
        plans: &ResumePlans,
    ) -> Result<Option<MigrateChecked>, GatewayError> {
        match self.fix_for(view, plans).await? {
            Some(fix) => self.check_fix(&view.address, &fix).await,
            None => Ok(None),
        }
    }

    /// Handles the refused migration of a run with unsafe rules, whose source may no longer compile. An actor that only
    /// waits for a decision finishes its method on its stored program, and moves afterwards.
    async fn or_stored_program(
        &self,
        view: &InstanceView,
        checked: Result<Option<MigrateChecked>, GatewayError>,
    ) -> Result<Option<MigrateChecked>, GatewayError> {
        let mut refusal = match checked {
            Err(GatewayError::Refused(refusal)) if refusal.code == codes::NOT_RESUMED => refusal,
            other => return other,
        };
        let own = self.program(view.program, &view.address).await?;
        if own.has_unsafe_rules(&view.worker) {
            let model = own.worker(&view.worker).map(|it| workers::model(&own, it));
            if model == Some(WorkerModel::Actor) && view.error.as_ref().is_some_and(awaits_decision)
            {
                return Ok(None);
            }
            let address = view.address.to_string();
            refusal.message += &format!(
                "; `troupe resume {word} --keep-program` continues it on its stored program, and `troupe cancel {word}` \
                 runs its undos",
                word = shell_word(&address)
            );
        }
        Err(GatewayError::Refused(refusal))
    }

    async fn fix_for(
        &self,
        view: &InstanceView,
        plans: &ResumePlans,
    ) -> Result<Option<Arc<Fix>>, GatewayError> {
        let old = self.program(view.program, &view.address).await?;
        let successor = self
            .successor(&view.address, &old, &BTreeMap::new())
            .await?;
        let Some(new) = successor.filter(|new| new.hash() != old.hash()) else {
            return Ok(None);
        };
        let key = (view.program, ProgramId(new.hash().0), view.worker.clone());
        let mut plans = plans.0.lock().await;
        if let Some(fix) = plans.get(&key) {
            return Ok(Some(Arc::clone(fix)));
        }
        // A suspended method cannot finish in the old code. A step that records its requests stops before a changed resend.
        let accepted = AcceptedRisks {
            keys: workers::records_steps(&old, &view.worker),
            ..AcceptedRisks::default()
        };
        let planned = self
            .plan_migration(&view.address, &old, &new, accepted, &[])
            .await;
        let plan = match planned {
            Err(GatewayError::BadRequest(error)) => {
                let message = format!("{} stays suspended: {error}", view.address);
                return Err(GatewayError::Refused(Rejection::new(
                    codes::NOT_RESUMED,
                    message,
                )));
            }
            planned => planned?.plan,
        };
        let by = MigrationTarget {
            program: new.encode().into(),
            plans: vec![(view.program, plan.encode().into())],
        };
        Ok(Some(Arc::clone(
            plans
                .entry(key)
                .or_insert(Arc::new(Fix { old, new, plan, by })),
        )))
    }

    /// Checks the migration of a run. Returns `None` if it has left its old program in the meantime.
    async fn check_fix(
        &self,
        target: &Address,
        fix: &Fix,
    ) -> Result<Option<MigrateChecked>, GatewayError> {
        let (name, by) = (target.without_key(), fix.by.clone());
        let query = CheckMigration {
            name: name.clone(),
            after: None,
            only: Some(target.clone()),
            by,
            is_busy: false,
        };
        let page = self.read(self.shard_of(target)?, query).await?;
        let Some(checked) = page.instances.into_iter().next() else {
            return Ok(None);
        };
        let Err(blocker) = &checked.to else {
            let (to, plans) = (ProgramId(fix.plan.to().0), fix.by.plans.clone());
            return Ok(Some(MigrateChecked {
                name,
                to,
                plans,
                runs: vec![checked.run],
            }));
        };
        let mut message = format!(
            "{target} cannot migrate to the deployed program, and stays suspended at {}: {blocker}",
            checked.at
        );
        message.extend(
            checked
                .differences
                .first()
                .map(|first| format!(" (the run {}; the new code {})", first.did, first.would)),
        );
        message.extend(match blocker.accept_value() {
            Some(values) => Some(format!(
                "; to proceed, run `troupe migrate {} --accept {values}`, and resume again",
                target.name()
            )),
            None => fix
                .plan
                .remedy(&fix.old, &fix.new, &checked.at, blocker)
                .map(|remedy| format!("; {remedy}")),
        });
        Err(GatewayError::Refused(Rejection::new(
            codes::NOT_RESUMED,
            message,
        )))
    }
}
