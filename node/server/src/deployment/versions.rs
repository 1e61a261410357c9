//! Lists the programs that were deployed for a worker, and records who deployed them.

use std::collections::BTreeSet;
use std::sync::Arc;

use api::VersionView;
use cluster::message::ProgramId;
use cluster::system::{DeployedBy, SystemCommand, SystemState};
use futures::future::try_join_all;
use tokio::time::Instant;
use transport::{Address, Namespace};
use vm::Program;
use vm::Semantics;

use super::replaced::COUNT_WITHIN;
use super::{Deployed, Deployment};
use crate::gateway::GatewayError;
use crate::gateway::queries::{Deploys, ServedBefore};

/// The number of listed versions without running instances. Each must be decoded for its file name. Older
/// versions are removed once nothing refers to them.
pub(super) const VERSIONS_MAX: usize = 50;

impl Deployment {
    /// Records the client that has just deployed these workers. A failure is logged, because the deploy has succeeded.
    pub(super) async fn record_deployer(
        &self,
        namespace: &Namespace,
        workers: Vec<(String, ProgramId)>,
        client: Option<&str>,
    ) {
        let Some(client) = client else { return };
        let command = SystemCommand::RecordDeployer(DeployedBy {
            namespace: namespace.clone(),
            workers,
            client: client.to_owned(),
        });
        if let Err(error) = self.record(command).await {
            tracing::warn!(%error, client, "cannot record who deployed the scripts");
        }
    }

    /// Returns the versions of a worker, newest first.
    ///
    /// # Errors
    /// If the worker was never deployed and has no running instances, or a shard cannot be read.
    pub async fn versions(&self, name: &Address) -> Result<Vec<VersionView>, GatewayError> {
        let counted = self.count(name, Instant::now() + COUNT_WITHIN).await;
        let current = self.gateway.serving(name).await?;
        let system = self.gateway.system();
        // Semantics versions 1 and 2 did not record deploys, and child workers have none.
        let in_use = counted.by_program.keys().copied().chain(current);
        let installed = in_use.filter_map(|id| Some((id, system.programs.get(&id)?.installed_ms)));
        let installed: Vec<(ProgramId, u64)> = installed.collect();
        let mut versions = Vec::new();
        let mut seen = BTreeSet::new();
        for (id, deployed_ms) in self.deploys(name).await?.into_iter().chain(installed) {
            let running = counted.by_program.get(&id).copied().unwrap_or(0);
            let is_removed = !versions.is_empty() && !system.programs.contains_key(&id);
            if !seen.insert(id) || is_removed || (versions.len() >= VERSIONS_MAX && running == 0) {
                continue;
            }
            let version = (name.namespace().clone(), name.name().to_owned(), id);
            versions.push(VersionView {
                program: id.to_string(),
                file: self.gateway.program(id, name).await?.source().name.clone(),
                deployed_ms,
                deployed_by: system.deployers.get(&version).cloned(),
                current: current == Some(id),
                running,
                is_more: counted.is_more,
            });
        }
        if versions.is_empty() {
            self.gateway.require_worker(name).await?;
        }
        versions.sort_by_key(|version| std::cmp::Reverse(version.deployed_ms));
        Ok(versions)
    }

    /// Returns the version of a worker whose hash starts with `hash`.
    ///
    /// # Errors
    /// If no version or several match. Programs of other namespaces never match.
    pub async fn version(&self, name: &Address, hash: &str) -> Result<Arc<Program>, GatewayError> {
        let system = self.gateway.system();
        let prefix = hash.to_ascii_lowercase();
        let mut found = Vec::new();
        let is_long_enough = prefix.len() >= 6;
        for id in system
            .programs
            .keys()
            .filter(|id| is_long_enough && id.to_string().starts_with(&prefix))
        {
            let program = self.gateway.program(*id, name).await?;
            if program.worker(name.name()).is_some()
                && self.was_deployed(name, *id, &program).await?
            {
                found.push(program);
            }
        }
        match found.pop() {
            Some(program) if found.is_empty() => Ok(program),
            _ => Err(GatewayError::NotFound(format!(
                "`{hash}` does not identify a version of {name}; use at least 6 digits of a hash from \
                 `troupe versions {quoted_name}`",
                quoted_name = crate::terminal::shell_word(name.name())
            ))),
        }
    }

    async fn was_deployed(
        &self,
        name: &Address,
        id: ProgramId,
        program: &Program,
    ) -> Result<bool, GatewayError> {
        for worker in program.workers().filter(|worker| worker.exported) {
            let exported = Address::bare(name.namespace().clone(), &worker.name)?;
            if self.gateway.serving(&exported).await? == Some(id)
                || self
                    .deploys(&exported)
                    .await?
                    .iter()
                    .any(|(program, _)| *program == id)
            {
                return Ok(true);
            }
        }
        let counted = self.count(name, Instant::now() + COUNT_WITHIN).await;
        Ok(counted.by_program.contains_key(&id))
    }

    /// Returns whether deploying a program with workflows or actors takes its workers back to an earlier version.
    pub(super) async fn is_return(
        &self,
        namespace: &Namespace,
        new: &Deployed,
    ) -> Result<bool, GatewayError> {
        if !new.program.has_workflows() || !self.gateway.supports(Semantics::numbers_releases) {
            return Ok(false);
        }
        let reads = new.names().into_iter().map(|name| async move {
            let name = Address::bare(namespace.clone(), name.as_str())?;
            let deploys = self.deploys(&name).await?;
            let history = Vec::from_iter(deploys.into_iter().rev().map(|(id, _)| id));
            Ok::<_, GatewayError>(goes_back(&history, new.id()))
        });
        Ok(try_join_all(reads).await?.contains(&true))
    }

    /// Returns the program to which the rollback of one worker leads.
    pub(super) async fn previous_program(
        &self,
        name: &Address,
    ) -> Result<Option<ProgramId>, GatewayError> {
        let released = released_programs(&self.gateway.system(), name);
        if released.iter().any(|it| it.is_restored) {
            let deploys = self.deploys(name).await?;
            let history = Vec::from_iter(deploys.into_iter().rev().map(|(id, _)| id));
            return Ok(previous_in(history, &released));
        }
        let home = self.gateway.shard_of(name)?;
        self.gateway
            .read(home, ServedBefore { name: name.clone() })
            .await
    }

    async fn deploys(&self, name: &Address) -> Result<Vec<(ProgramId, u64)>, GatewayError> {
        if !self.gateway.supports(Semantics::exposes_details) {
            return Ok(Vec::new());
        }
        let home = self.gateway.shard_of(name)?;
        self.gateway.read(home, Deploys(name.clone())).await
    }
}

/// Returns whether `new` was first deployed before the program that it replaces, or has replaced. A program that comes
/// again after its own rollback therefore goes forward. `history` has the oldest deploy first.
fn goes_back(history: &[ProgramId], new: ProgramId) -> bool {
    let Some(replaced) = history.iter().rfind(|id| **id != new) else {
        return false;
    };
    history.iter().find(|id| **id == new || *id == replaced) == Some(&new)
}

/// A change of a worker's program that a release has recorded.
struct ReleasedProgram {
    program: ProgramId,
    /// Whether the rollback of its project made the change.
    is_restored: bool,
}

/// Returns the changes of a worker in the retained releases of its project, oldest first.
fn released_programs(system: &SystemState, name: &Address) -> Vec<ReleasedProgram> {
    let project = system.project_of(name.namespace(), name.name());
    let releases = project
        .into_iter()
        .flat_map(|it| system.releases_of(name.namespace(), it));
    let mut changes = Vec::from_iter(releases.filter_map(|(_, release)| {
        Some(ReleasedProgram {
            program: release.content.program_of(name.name())?,
            is_restored: release.restores.is_some(),
        })
    }));
    changes.reverse();
    changes.dedup_by_key(|it| it.program);
    changes
}

/// Returns the program before the current one, without those that were rolled back. `history` has the oldest deploy
/// first. It does not show whether a return across several programs was a rollback, which only `released` records.
fn previous_in(mut history: Vec<ProgramId>, released: &[ReleasedProgram]) -> Option<ProgramId> {
    history.dedup();
    let pairs = history.iter().enumerate().rev().zip(released.iter().rev());
    let recorded = pairs.take_while(|((_, id), change)| **id == change.program);
    let restored: BTreeSet<usize> = recorded
        .filter_map(|((at, _), change)| change.is_restored.then_some(at))
        .collect();
    let mut standing: Vec<ProgramId> = Vec::new();
    for (at, id) in history.into_iter().enumerate() {
        match standing.iter().position(|it| *it == id) {
            Some(first) if restored.contains(&at) => standing.truncate(first + 1),
            _ if standing.iter().nth_back(1) == Some(&id) => drop(standing.pop()),
            _ => standing.push(id),
        }
    }
    standing.into_iter().nth_back(1)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_rollback_of_a_worker_skips_what_that_of_its_project_has_left() {
        // A capital letter is a rollback of the project. The first deploy precedes the releases.
        let previous = |deploys: &str| {
            let id = |letter: u8| ProgramId([letter.to_ascii_lowercase(); 32]);
            let released = Vec::from_iter(deploys.bytes().skip(1).map(|letter| ReleasedProgram {
                program: id(letter),
                is_restored: letter.is_ascii_uppercase(),
            }));
            let found = previous_in(deploys.bytes().map(id).collect(), &released);
            found.map_or('-', |id| char::from(id.0[0]))
        };
        let cases = ["abcdB", "abcdBe", "abcdBeb", "abcA", "abcdBD", "abcdb"];
        assert_eq!(cases.map(previous), ['a', 'b', 'a', '-', 'b', 'd']);
    }

    #[test]
    fn only_a_deploy_of_an_earlier_program_goes_back() {
        let last_goes_back = |deploys: &str| {
            let mut history = Vec::from_iter(deploys.bytes().map(|it| ProgramId([it; 32])));
            let new = history.pop().unwrap();
            goes_back(&history, new)
        };
        assert_eq!(
            ["aba", "abaa", "abca", "abacb"].map(last_goes_back),
            [true; 4]
        );
        assert_eq!(
            ["a", "aa", "abb", "abab", "abac"].map(last_goes_back),
            [false; 5]
        );
    }
}
