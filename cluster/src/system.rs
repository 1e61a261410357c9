//! The state machine of the system group: members, shard map, programs, names, jobs and settings.
//!
//! Only `apply` changes the state, and it is deterministic. Node liveness is not part of it.

mod command;
mod invariants;
mod job;
mod jobs;
mod members;
mod pause;
mod programs;
mod replicas;
mod restored;
mod shards;
mod state;

#[cfg(test)]
mod tests;

pub use command::{
    ActivateNames, Adoption, DeployedBy, Initialise, NewGroup, SystemCommand, SystemEntry,
    SystemOutcome,
};
pub use job::{Job, JobRedaction, JobStatus, JobUpdate, NewJob};
pub use pause::Pause;
pub use restored::Restored;
pub use state::{
    ActiveName, Member, MemberState, ProgramInfo, Semantics, ShardAssignment, SystemError,
    SystemSettings, SystemState, WorkerOrigin,
};

use crate::entries::outcome::{Rejection, StateHash};
use crate::message::ProgramId;
use crate::store::StateStore;

/// The state of the system group, backed by its store.
pub struct System {
    state: SystemState,
    store: Box<dyn StateStore>,
}

impl System {
    /// Opens the system group. An empty store gives an empty state.
    pub fn open(store: Box<dyn StateStore>) -> Result<System, SystemError> {
        let state = state::load(&*store)?;
        Ok(System { state, store })
    }

    /// Applies one log entry. The caller then writes its own keys (under [`crate::keys::ADAPTER_PREFIX`]) and commits
    /// the store with the entry's index.
    ///
    /// # Errors
    ///
    /// Fails if the store fails. An invalid command is rejected in its outcome instead.
    pub fn apply(&mut self, entry: &SystemEntry) -> Result<Vec<SystemOutcome>, SystemError> {
        let now_ms = entry.stamp.time_ms.max(self.state.time_ms);
        self.state.time_ms = now_ms;
        let mut outcomes = Vec::with_capacity(entry.commands.len());
        for command in &entry.commands {
            let outcome = match self.apply_command(command) {
                Ok(()) => {
                    self.update_program_store(command)?;
                    self.state.version += 1;
                    SystemOutcome::Done {
                        version: self.state.version,
                    }
                }
                Err(rejection) => SystemOutcome::Rejected(rejection),
            };
            outcomes.push(outcome);
        }
        state::save_meta(&self.state, &mut *self.store)?;
        Ok(outcomes)
    }

    /// Completes an accepted command. Unlike the rest, this reads the store, and so can fail.
    fn update_program_store(&mut self, command: &SystemCommand) -> Result<(), SystemError> {
        let store = &mut *self.store;
        match command {
            SystemCommand::InstallProgram { program } => {
                programs::write(&self.state, store, program)
            }
            SystemCommand::RemovePrograms(ids) => Ok(crate::program_store::remove(store, ids, 0)?),
            _ => Ok(()),
        }
    }

    fn apply_command(&mut self, command: &SystemCommand) -> Result<(), Rejection> {
        let store = &mut *self.store;
        match command {
            SystemCommand::Initialise(first) => {
                members::initialise(&mut self.state, store, first, None)
            }
            SystemCommand::InitialiseGroups(first, groups) => {
                members::initialise(&mut self.state, store, first, Some(*groups))
            }
            SystemCommand::AdoptVoters(real) => shards::adopt_voters(&mut self.state, store, real),
            SystemCommand::RecordSplit(group) => shards::add_group(&mut self.state, store, group),
            SystemCommand::Join(member) => members::join(&mut self.state, store, member),
            SystemCommand::SetMemberState { node, state } => {
                members::set_state(&mut self.state, store, *node, *state)
            }
            SystemCommand::SetZone { node, zone } => {
                members::set_zone(&mut self.state, store, *node, zone.as_ref())
            }
            SystemCommand::Remove { node } => members::remove(&mut self.state, store, *node),
            SystemCommand::Configure(settings) => members::configure(&mut self.state, settings),
            SystemCommand::Assign { shard, replicas } => {
                shards::assign(&mut self.state, store, *shard, replicas)
            }
            SystemCommand::ShardCreated { shard } => {
                shards::created(&mut self.state, store, *shard)
            }
            SystemCommand::BeginMove { step, reason } => {
                shards::begin_move(&mut self.state, store, *step, *reason)
            }
            SystemCommand::EndMove { step, done } => {
                shards::end_move(&mut self.state, store, *step, *done)
            }
            SystemCommand::InstallProgram { program } => {
                programs::install(&mut self.state, store, program)
            }
            SystemCommand::ActivateNames(change) => {
                programs::activate(&mut self.state, store, change)
            }
            SystemCommand::Recover {
                shard,
                incarnation,
                from,
            } => shards::recover(&mut self.state, store, (*shard, *incarnation), *from),
            SystemCommand::RaiseSemantics { to } => members::raise_semantics(&mut self.state, *to),
            SystemCommand::SetPlacements(placements) => {
                shards::set_placements(&mut self.state, store, placements)
            }
            SystemCommand::RecordReplica {
                shard,
                node,
                number,
            } => {
                replicas::record(&mut self.state, store, (*shard, *node), *number);
                Ok(())
            }
            SystemCommand::RecordDeployer(deploy) => {
                programs::record_deployer(&mut self.state, store, deploy);
                Ok(())
            }
            SystemCommand::SetOrigins(namespace, origins) => {
                programs::set_origins(&mut self.state, store, namespace, origins)
            }
            SystemCommand::RemovePrograms(ids) => programs::remove(&mut self.state, store, ids),
            SystemCommand::EndPause { grace_ms } => {
                let timers_from_ms = self.state.time_ms.saturating_add(*grace_ms);
                pause::end(&mut self.state.pause, store, timers_from_ms);
                Ok(())
            }
            SystemCommand::StartJob(job) => jobs::start(&mut self.state, store, job),
            SystemCommand::UpdateJob(update) => jobs::update(&mut self.state, store, update),
            SystemCommand::RedactJob(job) => jobs::redact(&mut self.state, store, job),
            SystemCommand::CancelJob(id) => {
                jobs::cancel(&mut self.state, store, *id);
                Ok(())
            }
        }
    }

    /// Converts the state to that of a restored cluster with one node. The caller must commit the store.
    pub fn restore(&mut self, restored: &Restored) -> Result<(), SystemError> {
        restored::apply(&mut self.state, &mut *self.store, restored);
        state::save_meta(&self.state, &mut *self.store)
    }

    /// Returns the current state.
    #[must_use]
    pub fn state(&self) -> &SystemState {
        &self.state
    }

    /// Returns an encoded program.
    pub fn program(&self, program: ProgramId) -> Result<Option<bytes::Bytes>, SystemError> {
        programs::read(&*self.store, program)
    }

    /// Returns the state hash, which is equal on all replicas that applied the same entries.
    #[must_use]
    pub fn state_hash(&self) -> StateHash {
        self.state.hash()
    }

    /// Returns the store, so that the raft adapter can write its own keys and commit changes.
    pub fn store_mut(&mut self) -> &mut dyn StateStore {
        &mut *self.store
    }

    /// Returns the store for reading.
    #[must_use]
    pub fn store(&self) -> &dyn StateStore {
        &*self.store
    }

    /// Releases the store, so that a snapshot can be installed before the group is reopened.
    #[must_use]
    pub fn into_store(self) -> Box<dyn StateStore> {
        self.store
    }
}
