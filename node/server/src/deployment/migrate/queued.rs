//! Moves the runs that wait for their `limit` to a program that a deploy restores. They have run no code, so that is safe.

use vm::Program;

use super::checked::CheckedMigration;
use super::{Follower, MigrationOptions};
use crate::deployment::Deployment;
use crate::gateway::GatewayError;
use crate::gateway::queries::migration_check::MigrationTarget;

fn has_queue(program: &Program, worker: &str) -> bool {
    program.rules_of(worker).has_workflows()
        && program.worker(worker).is_some_and(|it| it.has_limit())
}

impl Deployment {
    /// Moves the queued runs of the programs that the follower's program undoes.
    pub(in crate::deployment) async fn move_queued_runs(
        &self,
        follower: &Follower,
    ) -> Result<(), GatewayError> {
        let Follower { name, program, .. } = follower;
        let options = MigrationOptions::default();
        let lineage = self.gateway.lineage(name, program).await?;
        let (_, olds) = self.older_programs(follower).await?;
        let mut by = MigrationTarget {
            program: program.cached_encoding(),
            plans: Vec::new(),
        };
        for (id, old) in olds {
            if has_queue(&old, name.name()) && !lineage.precedes_target(id) {
                let path = self.plan_path(follower, &old, &options).await?;
                let plan = path.plan.for_queued_runs();
                by.plans.push((id, plan.encode().into()));
            }
        }
        if by.plans.is_empty() {
            return Ok(());
        }
        for shard in self.gateway.shards() {
            let migration = CheckedMigration {
                gateway: &self.gateway,
                shard,
                name,
                to: follower.program_id(),
                by: &by,
                options: &options,
                dry_run: false,
            };
            // If the restored program has no limit, they have no wait to move to.
            self.restart_all(migration.run().await?.unstarted).await?;
        }
        Ok(())
    }
}
