//! The state machine of the system group: members, shard map, programs, names, releases, jobs and settings.
//!
//! Only `apply` changes the state, and it is deterministic. Node liveness is not part of it.

mod command;
mod gaps;
mod invariants;
mod job;
mod jobs;
mod members;
mod pause;
mod programs;
mod release;
mod releases;
mod renames;
mod replicas;
mod restored;
mod secrets;
mod shards;
mod state;
mod webhooks;

#[cfg(test)]
mod tests;

pub use command::{
    ActivateNames, Adoption, DeployedBy, Initialise, NewGroup, NewRollout, SystemCommand,
    SystemEntry, SystemOutcome,
};
pub use gaps::{GapCause, SubjectGap};
pub use job::{Job, JobRedaction, JobStatus, JobUpdate, NewJob};
pub use pause::Pause;
pub use release::{Release, ReleaseContent, ReleasedWorker, Rollout, RolloutKind, RolloutRecord};
pub use renames::Renames;
pub use restored::Restored;
pub use secrets::{ComparedSecrets, Secrets, is_credentials_key};
pub use state::{
    ActiveName, DeployedWebhook, Member, MemberState, NodeStart, ProgramInfo, SemanticsRange,
    ShardAssignment, SystemError, SystemSettings, SystemState, WorkerOrigin,
};
pub use webhooks::ProjectWebhooks;

use transport::MessageId;

use crate::entries::outcome::{Rejection, StateHash};
use crate::keys;
use crate::message::ProgramId;
use crate::record::ErasureMark;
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
            SystemCommand::RemovePrograms(ids) => {
                Ok(crate::program::storage::remove(store, ids, 0)?)
            }
            _ => Ok(()),
        }
    }

    fn apply_command(&mut self, command: &SystemCommand) -> Result<(), Rejection> {
        use SystemCommand as Command;
        let (current, store) = (&mut self.state, &mut *self.store);
        match command {
            Command::Initialise(first) => members::initialise(current, store, first, None),
            Command::InitialiseGroups(first, groups) => {
                members::initialise(current, store, first, Some(*groups))
            }
            Command::AdoptVoters(real) => shards::adopt_voters(current, store, real),
            Command::RecordSplit(group) => shards::add_group(current, store, group),
            Command::Join(member) => members::join(current, store, member),
            Command::SetMemberState { node, state } => {
                members::set_state(current, store, *node, *state)
            }
            Command::SetZone { node, zone } => {
                members::set_zone(current, store, *node, zone.as_ref())
            }
            Command::RecordStart { node, start } => {
                members::record_start(current, store, *node, *start)
            }
            Command::ConfirmClocks { after } => self.confirm_clocks(*after),
            Command::Remove { node } => members::remove(current, store, *node),
            Command::Configure(settings) => members::configure(current, settings),
            Command::Assign { shard, replicas } => shards::assign(current, store, *shard, replicas),
            Command::ShardCreated { shard } => shards::created(current, store, *shard),
            Command::BeginMove { step, reason } => {
                shards::begin_move(current, store, *step, *reason)
            }
            Command::EndMove { step, done } => shards::end_move(current, store, *step, *done),
            Command::InstallProgram { program } => programs::install(current, store, program),
            Command::ActivateNames(change) => programs::activate(current, store, change),
            Command::Recover {
                shard,
                incarnation,
                from,
            } => shards::recover(current, store, (*shard, *incarnation), *from),
            Command::RaiseSemantics { to } => members::raise_semantics(current, *to),
            Command::SetPlacements(all) => shards::set_placements(current, store, all),
            Command::RecordReplica {
                shard,
                node,
                number,
            } => {
                replicas::record(current, store, (*shard, *node), *number);
                Ok(())
            }
            Command::RecordDeployer(deploy) => {
                programs::record_deployer(current, store, deploy);
                Ok(())
            }
            Command::SetOrigins(namespace, origins) => {
                programs::set_origins(current, store, namespace, origins)
            }
            Command::RemovePrograms(ids) => programs::remove(current, store, ids),
            Command::EndPause { grace_ms } => self.end_pause(*grace_ms),
            Command::SetTimeZones(release) => state::set_time_zones(current, store, release),
            Command::RecordSecrets(new) => self.record_secrets(new),
            Command::RecordComparedSecrets(new) => self.record_compared_secrets(new),
            Command::RecordCredentials => self.record_credentials(),
            Command::SetWebhooks(new) => webhooks::set(current, store, new),
            Command::StartRollout(new) => releases::start(current, store, new),
            Command::FinishRollout(id) => releases::finish(current, store, *id),
            Command::StartJob(job) => jobs::start(current, store, job),
            Command::UpdateJob(update) => jobs::update(current, store, update),
            Command::RedactJob(job) => jobs::redact(current, store, job),
            Command::CancelJob(id) => self.cancel_job(*id),
            Command::MarkErasure => self.mark_erasure(),
            Command::RecordGap(gap) => self.record_gap(gap),
        }
    }

    fn confirm_clocks(&mut self, after: u64) -> Result<(), Rejection> {
        members::confirm_clocks(&mut self.state, &mut *self.store, after);
        Ok(())
    }

    fn record_secrets(&mut self, new: &Secrets) -> Result<(), Rejection> {
        secrets::record(&mut self.state.secrets, &mut *self.store, new);
        Ok(())
    }

    fn record_compared_secrets(&mut self, new: &ComparedSecrets) -> Result<(), Rejection> {
        state::require_cluster(&self.state)?;
        secrets::record_compared(&mut self.state.compared_secrets, &mut *self.store, new);
        Ok(())
    }

    fn record_credentials(&mut self) -> Result<(), Rejection> {
        state::require_cluster(&self.state)?;
        self.state.holds_credentials = true;
        let record = keys::encode_record(&true);
        self.store.put(&[keys::SYSTEM_CREDENTIALS], record);
        Ok(())
    }

    fn record_gap(&mut self, gap: &SubjectGap) -> Result<(), Rejection> {
        state::require_cluster(&self.state)?;
        gaps::record(&mut self.state.gaps, &mut *self.store, gap);
        Ok(())
    }

    fn cancel_job(&mut self, id: MessageId) -> Result<(), Rejection> {
        jobs::cancel(&mut self.state, &mut *self.store, id);
        Ok(())
    }

    fn mark_erasure(&mut self) -> Result<(), Rejection> {
        let mark = ErasureMark {
            time_ms: self.state.time_ms,
            sequence: self.state.version,
        };
        self.store
            .put(&keys::erasures::MARK, keys::encode_record(&mark));
        Ok(())
    }

    fn end_pause(&mut self, grace_ms: u64) -> Result<(), Rejection> {
        let timers_from_ms = self.state.time_ms.saturating_add(grace_ms);
        pause::end(&mut self.state.pause, &mut *self.store, timers_from_ms);
        Ok(())
    }

    /// Converts the state to that of a restored cluster with one node. The caller must commit the store.
    pub fn restore(&mut self, restored: &Restored) -> Result<(), SystemError> {
        restored::apply(&mut self.state, &mut *self.store, restored);
        state::save_meta(&self.state, &mut *self.store)
    }

    /// Removes all jobs of a restored cluster, because their reports can show erased instances. The caller must commit
    /// the store.
    pub fn remove_jobs(&mut self) {
        for id in std::mem::take(&mut self.state.jobs).into_keys() {
            self.store.delete(&keys::system_job(id));
        }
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
