//! `InstallShared` and `RemovePrograms`: the programs that the shards of a group share, in its first shard's keys.

use transport::ShardId;

use super::ShardGroup;
use crate::entries::command::{InstallShared, RemovePrograms};
use crate::entries::outcome::Outcome;
use crate::keys;
use crate::message::ProgramId;
use crate::program::storage;
use crate::shard::ShardError;
use crate::store::{SharedStore, StateRead, StateStore};

impl ShardGroup {
    fn store_of(&self, shard: ShardId) -> SharedStore {
        self.store.at(self.layout.prefix(shard))
    }

    pub(super) fn install(&mut self, install: &InstallShared) -> Result<Outcome, ShardError> {
        let routing = &mut self.members[0].shard.workers.routing;
        let id = match routing
            .programs
            .verify(&install.program, routing.records.semantics)
        {
            Ok(id) => id,
            Err(rejection) => return Ok(Outcome::Rejected(rejection)),
        };
        storage::write(
            &mut self.store_of(self.first),
            id,
            &install.program,
            install.version,
        )?;
        self.remove_copies(id)?;
        Ok(Outcome::Done)
    }

    pub(super) fn remove_programs(
        &mut self,
        removal: &RemovePrograms,
    ) -> Result<Outcome, ShardError> {
        let mut programs = removal.programs.clone();
        programs.retain(|id| {
            self.each()
                .all(|shard| !shard.workers.routing.programs.is_active(*id))
        });
        storage::remove(&mut self.store_of(self.first), &programs, removal.version)?;
        for id in programs {
            self.remove_copies(id)?;
            // A cached program would hide its absence on some replicas.
            self.each_mut()
                .for_each(|shard| shard.workers.routing.programs.forget(id));
        }
        Ok(Outcome::Done)
    }

    /// Removes the copies that `Install` has stored in each shard.
    fn remove_copies(&mut self, id: ProgramId) -> Result<(), ShardError> {
        let key = keys::program(id);
        for shard in self.shards() {
            let mut store = self.store_of(ShardId(shard));
            if store.get(&key)?.is_some() {
                store.delete(&key);
            }
        }
        Ok(())
    }

    /// Gives the programs to the group that a split creates.
    pub(super) fn share_programs_with(&mut self, first: ShardId) -> Result<(), ShardError> {
        Ok(storage::copy(
            &mut self.store_of(self.first),
            &mut self.store_of(first),
        )?)
    }

    /// Takes over the programs of the groups that a restore has merged into this one.
    ///
    /// # Errors
    ///
    /// Fails if the store fails.
    pub fn merge_programs(&mut self) -> Result<(), ShardError> {
        for shard in self.shards().skip(1) {
            storage::transfer(
                &mut self.store_of(ShardId(shard)),
                &mut self.store_of(self.first),
            )?;
        }
        Ok(())
    }
}
