//! Resumes a paused run, or a suspended one on the deployed version of its script.

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster::codes;
use cluster::command::{Command, ResumeRequest};
use cluster::engine::script;
use cluster::message::ProgramId;
use cluster::outcome::Rejection;
use cluster::query::InstanceView;
use cluster::record::DisplayStatus;
use tokio::sync::Mutex;
use transport::Address;
use vm::Program;
use vm::migration::{AcceptedRisks, Blocker, Plan, migrate, waits_at};

use super::{Consistency, Delivery, Gateway, GatewayError};

/// A migration to the deployed program.
struct Fix {
    old: Arc<Program>,
    new: Arc<Program>,
    plan: Plan,
}

/// The migrations planned so far, by old program, new program and worker, so that a batch plans each once.
#[derive(Default)]
pub struct ResumePlans(Mutex<BTreeMap<(ProgramId, ProgramId, String), Arc<Fix>>>);

impl Gateway {
    /// Resumes a run and waits for the commit. With `plans`, a suspended run first migrates to the deployed program.
    ///
    /// # Errors
    /// As for [`Gateway::pause`]; `E-not-resumed` if the migration is refused.
    pub async fn resume(
        &self,
        target: &Address,
        plans: Option<&ResumePlans>,
        delivery: &Delivery,
    ) -> Result<(), GatewayError> {
        let view = self.latest_run(target, Consistency::Linearisable).await?;
        let Some(view) = view.filter(|view| view.display_status() == DisplayStatus::Suspended)
        else {
            return self.pause(target, false, delivery).await;
        };
        let fix = match plans {
            Some(plans) => self.fix_for(&view, plans).await?,
            None => None,
        };
        let gateway = self.header(delivery.trace.as_ref(), None)?;
        let stamp = gateway.stamp.clone();
        let command = Command::Resume(ResumeRequest {
            gateway,
            target: target.clone(),
            migration: fix
                .as_ref()
                .map(|fix| (ProgramId(fix.plan.to().0), fix.plan.encode().into())),
        });
        match (self.admit(target, delivery, stamp, command).await, fix) {
            (Err(GatewayError::Refused(mut refusal)), Some(fix))
                if refusal.code == codes::NOT_RESUMED =>
            {
                refusal
                    .message
                    .extend(self.explain_refusal(target, &fix).await);
                Err(GatewayError::Refused(refusal))
            }
            (other, _) => other.map(drop),
        }
    }

    async fn fix_for(
        &self,
        view: &InstanceView,
        plans: &ResumePlans,
    ) -> Result<Option<Arc<Fix>>, GatewayError> {
        let old = self.program(view.program, &view.address).await?;
        let Some(new) = self.successor(view, &old).await? else {
            return Ok(None);
        };
        let key = (view.program, ProgramId(new.hash().0), view.worker.clone());
        let mut plans = plans.0.lock().await;
        if let Some(fix) = plans.get(&key) {
            return Ok(Some(Arc::clone(fix)));
        }
        let plan =
            Plan::new(&old, &new, &view.worker, AcceptedRisks::default()).map_err(|error| {
                let message = format!("{} stays suspended: {error}", view.address);
                GatewayError::Refused(Rejection::new(codes::NOT_RESUMED, message))
            })?;
        Ok(Some(Arc::clone(
            plans.entry(key).or_insert(Arc::new(Fix { old, new, plan })),
        )))
    }

    /// Returns the program that has replaced that of a run. An unexported worker follows those that its script exports.
    async fn successor(
        &self,
        view: &InstanceView,
        old: &Program,
    ) -> Result<Option<Arc<Program>>, GatewayError> {
        let exported = old.workers().filter(|worker| worker.exported);
        let mut names: Vec<&String> = exported.map(|worker| &worker.name).collect();
        if names.contains(&&view.worker) {
            names = vec![&view.worker];
        }
        let shard = self.shard_of(&view.address)?;
        for name in names {
            // The run's own shard knows of a deploy that this node's system state may still lack.
            let name =
                super::queries::Serving(Address::bare(view.address.namespace().clone(), name)?);
            if let Some(id) = self
                .query_shard(shard, name, Consistency::Linearisable)
                .await?
                && id != view.program
            {
                let new = self.program(id, &view.address).await?;
                if new.worker(&view.worker).is_some() {
                    return Ok(Some(new));
                }
            }
        }
        Ok(None)
    }

    /// Repeats a refused migration to find the reason. The shard omits it, because its rejections are replicated state.
    async fn explain_refusal(
        &self,
        target: &Address,
        Fix { old, new, plan }: &Fix,
    ) -> Option<String> {
        let view = self.instance(target, Consistency::Local).await.ok()??.view;
        let worker = script::run(old, view.snapshot.as_ref()?).ok()?;
        let context = vm::TurnContext {
            now_ms: self.groups.wall_ms(),
            seed: [0; 16],
            limits: &self.limits,
            input: Some([0; 16]),
            cause: None,
            semantics: self.system().semantics,
        };
        let blocker: Blocker = migrate((old, new), plan, &worker, None, &context).err()?;
        let at = waits_at(old, &worker);
        let remedy = plan
            .remedy(old, new, &at, &blocker)
            .map(|remedy| format!("; {remedy}"));
        Some(format!(" at {at}: {blocker}{}", remedy.unwrap_or_default()))
    }
}
