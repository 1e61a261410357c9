//! Reconstructs a shard's state at a backup's cut (its consistent point in the log) from an earlier state and entries.
//!
//! The result is byte for byte the state that every replica had before the command that made the cut.

use transport::ClusterId;

use crate::entries::command::{Activate, Command, Install};
use crate::entries::entry::Entry;
use crate::keys;
use crate::query;
use crate::shard::{Shard, ShardError};
use crate::system::{System, SystemError};

/// An error from [`Shard::missing_deploys`].
#[derive(Debug, thiserror::Error)]
pub enum CatchUpError {
    /// The shard's state cannot be read.
    #[error(transparent)]
    Shard(#[from] ShardError),
    /// The system group's state cannot be read.
    #[error(transparent)]
    System(#[from] SystemError),
}

impl Shard {
    pub(crate) fn cut(&mut self, number: u64) {
        if number > self.last_cut {
            self.last_cut = number;
            self.workers
                .routing
                .records
                .store
                .put(&[keys::CUT], keys::encode_record(&number));
        }
    }

    /// Returns the number of the shard's last backup cut; 0 before the first.
    #[must_use]
    pub fn last_cut(&self) -> u64 {
        self.last_cut
    }

    /// Like [`Shard::apply`], but stops before the backup cut `number`, and returns whether the entry contains that
    /// cut. Actions are discarded: they were already performed, or can be rebuilt from the state.
    pub fn apply_until_cut(
        &mut self,
        index: u64,
        entry: &Entry,
        number: u64,
    ) -> Result<bool, ShardError> {
        let (before, is_cut) = self.before_cut(entry, number);
        self.apply(index, &before)?;
        Ok(is_cut)
    }

    /// Returns the part of an entry before the backup cut `number`, and whether the entry contains that cut.
    pub(super) fn before_cut(&self, entry: &Entry, number: u64) -> (Entry, bool) {
        let makes = |command: &Command| matches!(command, Command::Cut(cut) if *cut >= number);
        let at = entry.commands.iter().position(makes);
        let end = at.unwrap_or(entry.commands.len());
        #[cfg(debug_assertions)]
        let end = match self.workers.routing.records.mutant {
            Some(crate::shard::Mutant::DropTail) => 0,
            _ => end,
        };
        let before = Entry {
            stamp: entry.stamp,
            commands: entry.commands[..end].to_vec(),
        };
        (before, at.is_some())
    }

    /// Changes the state's cluster id to that of a restored cluster. The shard must still start a new incarnation.
    pub fn adopt(&mut self, cluster: ClusterId) {
        let records = &mut self.workers.routing.records;
        records.identity.cluster = cluster;
        records.meta.identity = records.identity;
        let meta = keys::encode_record(&records.meta);
        records.store.put(&[keys::META], meta);
    }

    /// Returns the commands that make this shard's deployed workers match those in `system`. The two differ if a deploy
    /// was in progress when the backup was taken.
    pub fn missing_deploys(&self, system: &System) -> Result<Vec<Command>, CatchUpError> {
        let (state, store) = (system.state(), self.store());
        let mut missing = Vec::new();
        for id in state.programs.keys() {
            let held = query::installed_program(store, *id).map_err(ShardError::from)?;
            if held.is_none()
                && let Some(program) = system.program(*id)?
            {
                if program.first() >= Some(&vm::program::STANDARD_PROGRAM_VERSION) {
                    missing.push(Command::SetSemantics(state.semantics));
                }
                missing.push(Command::Install(Install { program }));
            }
        }
        for ((namespace, name), active) in &state.names {
            let own = query::active_program(store, namespace, name);
            if own.map_err(ShardError::from)? != Some(active.program) {
                missing.push(Command::Activate(Activate {
                    namespace: namespace.clone(),
                    version: active.version,
                    names: vec![(name.clone(), active.program)],
                    removed: Vec::new(),
                }));
            }
        }
        for (namespace, name) in self.workers.routing.programs.active_names() {
            if state.names.contains_key(&(namespace.clone(), name.clone())) {
                continue;
            }
            missing.push(Command::Activate(Activate {
                namespace: namespace.clone(),
                version: state.version,
                names: Vec::new(),
                removed: vec![name.clone()],
            }));
        }
        Ok(missing)
    }
}
