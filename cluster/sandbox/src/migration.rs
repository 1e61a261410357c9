//! Migrates the runs of a sandbox with the checks and the commands that a node uses.

use std::sync::Arc;

use cluster::ProgramId;
use cluster::command::{CheckedRun, Command, Migrate, MigrateChecked, Prune, Work};
use cluster::outcome::{Migrated, Outcome};
use cluster::query::{self, InstanceView, MigrationCheck};
use cluster::record::InstanceStatus;
use transport::Address;
use vm::Program;
use vm::migration::{Checked, Checker, Plan};

use crate::{ExternalServices, Sandbox, SandboxError};

impl<O: ExternalServices> Sandbox<O> {
    fn decoded(&self, id: ProgramId) -> Result<Option<Arc<Program>>, query::QueryError> {
        Ok(query::decoded_program(self.state(), id)?.map(|(program, _)| Arc::new(program)))
    }

    /// Checks the migration of a running instance to `new`, like a dry run. Returns `None` if it does not run a script.
    pub fn check_migration(
        &self,
        view: &InstanceView,
        new: &Program,
        plan: &Plan,
    ) -> Result<Option<Checked>, SandboxError> {
        let old = self.decoded(view.program).ok().flatten();
        let Some((worker, old)) = old.and_then(|old| Some((query::run(&old, view).ok()??, old)))
        else {
            return Ok(None);
        };
        let check = MigrationCheck {
            reader: self.state(),
            programs: &|id| {
                if id == view.program {
                    Ok(Some(Arc::clone(&old)))
                } else {
                    self.decoded(id)
                }
            },
            new,
            now_ms: self.shard_ms(),
            limits: &self.settings.limits,
            is_busy: false,
        };
        Ok(Some(
            check
                .check(&mut Checker::new((&old, new), plan), view, &worker)
                .map_err(cluster::ShardError::from)?,
        ))
    }

    /// Returns the command that migrates an instance. It has no run if the check has refused that.
    pub(crate) fn checked_migration(
        &self,
        target: &Address,
        plan: &Plan,
    ) -> Result<MigrateChecked, SandboxError> {
        let view = query::instance(self.state(), target).map_err(cluster::ShardError::from)?;
        let new = self
            .decoded(ProgramId(plan.to().0))
            .map_err(cluster::ShardError::from)?;
        let checked = view
            .as_ref()
            .zip(new)
            .map(|(view, new)| self.check_migration(view, &new, plan));
        Ok(command(
            target,
            plan,
            view.as_ref().zip(checked.transpose()?.flatten().as_ref()),
        ))
    }

    /// Applies the result of [`Sandbox::check_migration`], and returns whether the run has migrated.
    pub fn apply_migration(
        &mut self,
        view: &InstanceView,
        plan: &Plan,
        checked: &Checked,
    ) -> Result<bool, SandboxError> {
        self.apply_checked(command(&view.address, plan, Some((view, checked))))
    }

    pub(crate) fn apply_checked(&mut self, runs: MigrateChecked) -> Result<bool, SandboxError> {
        let outcomes = self.apply_entry(vec![Command::slice(Work::MigrateChecked(runs))])?;
        self.settle()
            .map(|()| outcomes == [Outcome::MigratedRuns(vec![true])])
    }

    /// Migrates the instances of `name` that run `old` to the plan's target program. Returns the number migrated.
    ///
    /// # Errors
    /// Fails if the target program is not deployed.
    pub fn migrate(
        &mut self,
        name: &Address,
        old: &Program,
        plan: &Plan,
    ) -> Result<u64, SandboxError> {
        let (mut total, mut after, from) = (0, None, ProgramId(old.hash().0));
        loop {
            let outcomes = self.apply_entry(vec![Command::Migrate(Migrate {
                name: name.without_key(),
                to: ProgramId(plan.to().0),
                plans: vec![(from, plan.encode().into())],
                after: after.take(),
            })])?;
            if let Some(Outcome::Migrated(Migrated { moved, next })) = outcomes.into_iter().next() {
                (total, after) = (total + moved, next);
            }
            if after.is_none() {
                break;
            }
        }
        self.settle()?;
        while plan.has_checks()
            && let Some(view) = query::instances(
                self.state(),
                name.namespace(),
                Some(name),
                after.as_ref(),
                1,
            )
            .map_err(cluster::ShardError::from)?
            .pop()
        {
            if (view.program, view.status) == (from, InstanceStatus::Running) {
                total +=
                    u64::from(self.apply_checked(self.checked_migration(&view.address, plan)?)?);
            }
            after = Some(view.address);
        }
        Ok(total)
    }

    /// Removes the older half of the history of the running instances, as a shard does that is short of space.
    pub fn prune_history(&mut self) -> Result<(), SandboxError> {
        let mut from = None;
        loop {
            let outcomes = self.apply_entry(vec![Command::Prune(Prune {
                keep_bytes: 0,
                floor_steps: 0,
                from,
            })])?;
            match outcomes.into_iter().next() {
                Some(Outcome::Pruned(pruned)) if pruned.next.is_some() => from = pruned.next,
                _ => return Ok(()),
            }
        }
    }
}

fn command(
    name: &Address,
    plan: &Plan,
    checked: Option<(&InstanceView, &Checked)>,
) -> MigrateChecked {
    let run = checked.and_then(|(view, checked)| {
        let verdict = checked.outcome.as_ref().ok()?.1.encode().into();
        Some(CheckedRun {
            address: view.address.clone(),
            run: view.run,
            program: view.program,
            verdict,
        })
    });
    MigrateChecked {
        name: name.without_key(),
        to: ProgramId(plan.to().0),
        plans: run
            .iter()
            .map(|run| (run.program, plan.encode().into()))
            .collect(),
        runs: Vec::from_iter(run),
    }
}
