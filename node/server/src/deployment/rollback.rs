//! Rolls a worker back to its previous program and migrates its running instances.
//!
//! Nothing is recompiled: the stored program is reactivated.

use std::sync::Arc;

use cluster::message::ProgramId;
use transport::Address;
use vm::Program;

use super::Deployment;
use super::migrate::{Migration, MigrationOptions};
use crate::gateway::GatewayError;
use crate::gateway::queries::ServedBefore;

impl Deployment {
    /// Reverts the last deploy of a worker, or previews that if `dry_run` is set. Returns the restored program and the
    /// migration results.
    ///
    /// # Errors
    /// If no previous program is known or a shard has no leader in time.
    pub async fn rollback(
        &self,
        name: &Address,
        options: &MigrationOptions,
        dry_run: bool,
        client: Option<&str>,
    ) -> Result<(Arc<Program>, Vec<Migration>), GatewayError> {
        self.gateway.require_worker(name).await?;
        let query = ServedBefore { name: name.clone() };
        let home = self.gateway.shard_of(name)?;
        let before = self.gateway.read(home, query).await?;
        let before = before.filter(|id| self.gateway.system().programs.contains_key(id));
        let before = before.ok_or_else(|| {
            let detail = format!(
                "no previous program of {name} is known; deploy the desired script instead"
            );
            GatewayError::BadRequest(detail)
        })?;
        let program = self.gateway.program(before, name).await?;
        if !dry_run {
            self.reactivate(name, &program, client).await?;
        }
        let names = with_children(name, &program)?;
        let mut options = options.clone();
        options.accepted.back = true;
        let migrations = self
            .migrate_workers(&names, &program, &options, dry_run)
            .await?;
        Ok((program, migrations))
    }

    /// Deploys an installed program again, for one of its workers.
    pub(crate) async fn reactivate(
        &self,
        name: &Address,
        program: &Program,
        client: Option<&str>,
    ) -> Result<(), GatewayError> {
        self.gateway.await_upgrade().await?;
        let names = vec![(name.name().to_owned(), ProgramId(program.hash().0))];
        self.activate(name.namespace(), names.clone(), Vec::new())
            .await?;
        self.record_deployer(name.namespace(), names, client).await;
        Ok(())
    }
}

/// Returns a worker's name, followed by those of the program's child workers.
pub(crate) fn with_children(
    name: &Address,
    program: &Program,
) -> Result<Vec<Address>, GatewayError> {
    let children = program.workers().filter(|worker| !worker.exported);
    let children = children.map(|child| Ok(Address::bare(name.namespace().clone(), &child.name)?));
    std::iter::once(Ok(name.without_key()))
        .chain(children)
        .collect()
}
