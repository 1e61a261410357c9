//! Determines which deployed program an instance follows, and how its program relates to that one.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster::message::ProgramId;
use transport::Address;
use vm::Program;
use vm::source::Lookup;

use super::queries::{Deploys, Serving};
use super::{Gateway, GatewayError};

/// The names that a deploy activates, with their programs.
pub(crate) type Activations = BTreeMap<String, Arc<Program>>;

/// The programs that have served a name, oldest first. The last is the target of a migration.
pub(crate) struct Lineage(Vec<ProgramId>);

impl Lineage {
    /// If a rollback has undone `old`, returns the programs on the way from it to the target.
    pub(crate) fn way_back(&self, old: ProgramId) -> Option<Vec<ProgramId>> {
        let mut standing: Vec<ProgramId> = Vec::new();
        let mut undone: Option<Vec<ProgramId>> = None;
        for program in &self.0 {
            match standing.iter().position(|known| known == program) {
                Some(at) => standing.truncate(at + 1),
                None => standing.push(*program),
            }
            if *program == old {
                undone = Some(standing.clone());
            }
        }
        let undone = undone.filter(|_| !standing.contains(&old))?;
        let common = undone
            .iter()
            .zip(&standing)
            .take_while(|(one, other)| one == other)
            .count();
        let mut way: Vec<ProgramId> = undone[common..].iter().rev().skip(1).copied().collect();
        way.extend_from_slice(&standing[common.saturating_sub(1)..]);
        way.pop();
        Some(way)
    }

    /// Returns the distinct programs from the first deploy of `old` on.
    pub(crate) fn since(&self, old: ProgramId) -> Vec<ProgramId> {
        let later = self.0.iter().copied().skip_while(|it| *it != old);
        let mut seen = BTreeSet::new();
        later.filter(|it| seen.insert(*it)).collect()
    }

    /// Returns whether the name has ever returned to an earlier program.
    pub(crate) fn has_return(&self) -> bool {
        BTreeSet::from_iter(&self.0).len() < self.0.len()
    }

    /// Returns whether `old` has not served the name since the target last did, so that a rollback does not concern it.
    pub(crate) fn precedes_target(&self, old: ProgramId) -> bool {
        let Some((target, earlier)) = self.0.split_last() else {
            return false;
        };
        let last = |program: ProgramId| earlier.iter().rposition(|it| *it == program);
        // The rollback of a project also has the programs that it leaves unchanged, which may occur only at the end.
        last(old).is_some_and(|old| old < last(*target).unwrap_or(earlier.len()))
    }
}

/// Returns the file that defines a worker.
fn file_of<'a>(program: &'a Program, worker: &str) -> Option<&'a str> {
    let (source, _) = program
        .sources()
        .file_at(program.worker(worker)?.span.start)?;
    Some(source.name.as_str())
}

/// Each program names its files from another directory, so only the ends of the paths are compared.
fn share_definition(one: &Program, other: &Program, worker: &str) -> bool {
    let files = file_of(one, worker).zip(file_of(other, worker));
    files.is_some_and(|(one, other)| {
        one.rsplit('/')
            .zip(other.rsplit('/'))
            .all(|(one, other)| one == other)
    })
}

/// Returns whether a program has its worker from the same file as the program that deploys it.
fn is_imported_copy(program: &Program, deployed: &Program, worker: &str) -> bool {
    file_of(program, worker) != Some(program.source().name.as_str())
        && share_definition(program, deployed, worker)
}

impl Gateway {
    /// Returns the deploys of a worker, up to that of `new`, which may be still to come.
    pub(crate) async fn lineage(
        &self,
        name: &Address,
        new: &Program,
    ) -> Result<Lineage, GatewayError> {
        let mut programs = Vec::new();
        let exported = new
            .worker(name.name())
            .into_iter()
            .chain(new.workers())
            .find(|it| it.exported);
        if let Some(worker) = exported.filter(|_| self.supports(vm::Semantics::routes_actors)) {
            let name = Address::bare(name.namespace().clone(), &worker.name)?;
            let shard = self.shard_of(&name)?;
            let deploys = self.read(shard, Deploys(name)).await?;
            programs.extend(deploys.iter().rev().map(|deploy| deploy.0));
        }
        programs.push(ProgramId(new.hash().0));
        programs.dedup();
        Ok(Lineage(programs))
    }

    /// Returns the program that the instances of a worker follow if they run `old`.
    ///
    /// They follow their name, also if `old` has only imported the worker. Unrelated scripts may use one name for their
    /// children, so a worker that no script deploys follows the workers that `old` exports.
    pub(crate) async fn successor(
        &self,
        instance: &Address,
        old: &Program,
        activations: &Activations,
    ) -> Result<Option<Arc<Program>>, GatewayError> {
        let worker = instance.name();
        let deployed = self.deployed_program(instance, worker, activations).await?;
        let is_exported = old.worker(worker).is_some_and(|it| it.exported);
        if deployed
            .as_ref()
            .is_some_and(|it| is_exported || is_imported_copy(old, it, worker))
        {
            return Ok(deployed);
        }
        let mut exports: Vec<&str> = old
            .workers()
            .filter(|it| it.exported)
            .map(|it| it.name.as_str())
            .collect();
        exports.sort_by_key(|name| !activations.contains_key(*name));
        let mut heirs = Vec::new();
        for name in exports {
            let heir = self.deployed_program(instance, name, activations).await?;
            heirs.extend(heir.filter(|it| it.hash() != old.hash() && it.worker(worker).is_some()));
        }
        heirs.sort_by_key(|heir| !share_definition(old, heir, worker));
        let Some(heir) = heirs.into_iter().next() else {
            return Ok(None);
        };
        // The child may have moved into a file that deploys it.
        let deployed = deployed.filter(|it| is_imported_copy(&heir, it, worker));
        Ok(deployed.or(Some(heir)))
    }

    /// Returns whether a program has only imported a worker that another program deploys.
    pub(crate) async fn is_copy(
        &self,
        name: &Address,
        program: &Program,
        activations: &Activations,
    ) -> Result<bool, GatewayError> {
        let deployed = self
            .deployed_program(name, name.name(), activations)
            .await?;
        Ok(deployed.is_some_and(|it| is_imported_copy(program, &it, name.name())))
    }

    /// Returns the program to which a worker's name currently resolves.
    pub(crate) async fn deployed_program_of(
        &self,
        worker: &Address,
    ) -> Result<Option<Arc<Program>>, GatewayError> {
        self.deployed_program(worker, worker.name(), &Activations::new())
            .await
    }

    async fn deployed_program(
        &self,
        instance: &Address,
        name: &str,
        activations: &Activations,
    ) -> Result<Option<Arc<Program>>, GatewayError> {
        if let Some(program) = activations.get(name) {
            return Ok(Some(Arc::clone(program)));
        }
        // The instance's own shard knows of a deploy that this node's system state may still lack.
        let serving = Serving(Address::bare(instance.namespace().clone(), name)?);
        let shard = self.shard_of(instance)?;
        match self.read(shard, serving).await? {
            Some(id) => self.program(id, instance).await.map(Some),
            None => Ok(None),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn ids(numbers: &[u8]) -> Vec<ProgramId> {
        numbers.iter().map(|it| ProgramId([*it; 32])).collect()
    }

    #[test]
    fn only_an_undone_program_has_a_way_back() {
        let way = |deploys: &[u8], old: u8| Lineage(ids(deploys)).way_back(ProgramId([old; 32]));
        assert_eq!(way(&[1, 2, 3], 1), None);
        assert_eq!(way(&[1, 2, 1], 2), Some(ids(&[])));
        assert_eq!(way(&[1, 2, 3, 4, 1], 4), Some(ids(&[3, 2])));
        assert_eq!(way(&[1, 2, 3, 1, 4, 5], 3), Some(ids(&[2, 1, 4])));
        assert_eq!(way(&[1, 2, 1, 2, 3], 2), None);
    }

    #[test]
    fn a_rollback_concerns_the_programs_since_its_target() {
        let lineage = Lineage(ids(&[1, 2, 3, 2]));
        let precedes = [1, 3, 9].map(|old| lineage.precedes_target(ProgramId([old; 32])));
        assert_eq!(precedes, [true, false, false]);
    }
}
