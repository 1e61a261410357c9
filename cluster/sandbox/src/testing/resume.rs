//! Fixes and resumes the suspended runs of a test, like `troupe deploy --migrate` followed by `troupe resume`.

use std::sync::Arc;

use cluster::record::{DisplayStatus, InstanceStatus};
use transport::Address;
use vm::Program;
use vm::migration::{AcceptedRisks, Plan};

use super::running::Running;
use super::{Script, TestError, TestWorker};

impl TestWorker {
    /// Resumes the worker and its children, if they are suspended. With `fixed`, all runs first migrate to that script.
    ///
    /// # Errors
    /// Fails without a change if no run is suspended, or a run cannot migrate.
    pub fn resume(&mut self, fixed: Option<&Script>) -> Result<(), TestError> {
        self.decide(fixed, AcceptedRisks::default(), None)
    }

    /// Like [`TestWorker::resume`], with the risks that the migration may take, and a decision such as
    /// `{ "action": "resend" }` about a request in doubt.
    ///
    /// # Errors
    /// As for [`TestWorker::resume`].
    pub fn decide(
        &mut self,
        fixed: Option<&Script>,
        accepted: AcceptedRisks,
        decision: Option<&vm::Data>,
    ) -> Result<(), TestError> {
        let none = || TestError::NotResumed("no run is suspended".to_owned());
        let running = self.running.as_mut().ok_or_else(none)?;
        let root = running.root.clone();
        if (running.view(&root)).is_some_and(|run| run.status == InstanceStatus::Failed) {
            running.sandbox.resume(&root, None)?;
        }
        let all = std::iter::once(&running.root).chain(&self.record.children);
        let mut runs: Vec<_> = all.filter_map(|address| running.view(address)).collect();
        runs.retain(|run| run.status == InstanceStatus::Running);
        if !runs
            .iter()
            .any(|run| run.display_status() == DisplayStatus::Suspended)
        {
            return Err(none());
        }
        if let Some(fixed) = fixed
            .map(Script::program)
            .filter(|fixed| fixed.hash() != self.program.hash())
        {
            let plans = runs
                .iter()
                .map(|run| running.plan(&run.address, fixed, accepted));
            let plans: Vec<Plan> = plans.collect::<Result<_, _>>()?;
            running.sandbox.deploy(fixed, &[&self.name])?;
            for (run, plan) in runs.iter().zip(&plans) {
                running.sandbox.migrate(&run.address, &self.program, plan)?;
            }
            running.program = Arc::clone(fixed);
            self.program = Arc::clone(fixed);
        }
        for run in &runs {
            if running
                .view(&run.address)
                .is_some_and(|run| run.display_status() == DisplayStatus::Suspended)
            {
                running
                    .sandbox
                    .decide(&run.address, None, decision.cloned())?;
            }
        }
        self.settle()
    }
}

impl Running {
    /// Plans the migration of a run, and tries it on a copy.
    fn plan(
        &self,
        instance: &Address,
        fixed: &Program,
        accepted: AcceptedRisks,
    ) -> Result<Plan, TestError> {
        let refused = |reason: &dyn std::fmt::Display| {
            TestError::NotResumed(format!("{instance} cannot migrate: {reason}"))
        };
        let plan = Plan::new(&self.program, fixed, instance.name(), accepted)
            .map_err(|error| refused(&error))?;
        if let Some(view) = self.view(instance)
            && let Some(checked) = self.sandbox.check_migration(&view, fixed, &plan)?
        {
            checked.outcome.map_err(|blocker| {
                let advice = blocker.accept_value().map(|values| {
                    let list: Vec<&str> = values.split(',').collect();
                    format!("; to proceed, pass {{ accept: {list:?} }} after the fixed worker")
                });
                refused(&format!("{blocker}{}", advice.unwrap_or_default()))
            })?;
        }
        Ok(plan)
    }
}
