//! Runs the system state as a group's state machine. Watchers see only committed states, and may skip intermediate
//! ones.

use std::sync::Arc;

use bytes::Bytes;
use cluster::engine::Engine;
use cluster::store::{Pair, StateStore, StoreError};
use cluster::{EntryStamp, System, SystemCommand, SystemEntry, SystemOutcome, SystemState};
use tokio::sync::watch;

use super::applied::Applied;
use super::machine::{Machine, Protocol};
use crate::clock::ShardTime;
use crate::errors::MachineError;

/// The state machine of the system group.
pub struct SystemMachine {
    system: Option<System>,
    states: watch::Sender<Arc<SystemState>>,
    version_min: u64,
    time: Arc<ShardTime>,
    /// Whether to check the invariants after every entry.
    pub(crate) validate_state: bool,
    /// The engine of the node's shards. It loads each new program here, so that their apply threads need not.
    pub(crate) engine: Option<Arc<dyn Engine>>,
}

impl SystemMachine {
    /// Opens the state in `store`. It is published to `states` now and after every change, unless its version is below
    /// `version_min`.
    pub fn open(
        store: Box<dyn StateStore>,
        states: watch::Sender<Arc<SystemState>>,
        version_min: u64,
        time: Arc<ShardTime>,
    ) -> Result<Self, MachineError> {
        let system = System::open(store).map_err(MachineError::broken)?;
        time.observe(system.state().time_ms);
        let mut machine = Self {
            system: Some(system),
            states,
            version_min,
            time,
            validate_state: false,
            engine: None,
        };
        machine.publish();
        Ok(machine)
    }

    fn system(&mut self) -> &mut System {
        self.system
            .as_mut()
            .expect("the state is absent only while a snapshot is being installed")
    }

    fn publish(&mut self) {
        let state = Arc::new(self.system().state().clone());
        if state.version >= self.version_min {
            self.states.send_replace(state);
        }
    }
}

impl Machine for SystemMachine {
    fn apply(&mut self, _position: &Applied, data: &[u8]) -> Result<Vec<u8>, MachineError> {
        let entry = SystemEntry::decode(data).map_err(MachineError::broken)?;
        let outcomes = self.system().apply(&entry).map_err(MachineError::broken)?;
        for command in &entry.commands {
            if let (SystemCommand::InstallProgram { program }, Some(engine)) =
                (command, &self.engine)
            {
                drop(engine.load(program));
            }
        }
        if self.validate_state {
            let result = self.system().state().validate();
            result.expect("an entry preserves the invariants");
        }
        let now_ms = self.system().state().time_ms;
        self.time.observe(now_ms);
        postcard::to_stdvec(&outcomes).map_err(MachineError::broken)
    }

    fn committed(&mut self) -> Result<(), MachineError> {
        self.publish();
        Ok(())
    }

    fn store(&mut self) -> &mut dyn StateStore {
        self.system().store_mut()
    }

    fn install(
        &mut self,
        unit: u64,
        pairs: &mut dyn Iterator<Item = Result<Pair, StoreError>>,
    ) -> Result<(), MachineError> {
        self.store().replace(unit, pairs)?;
        let system = self
            .system
            .take()
            .expect("the state is absent only while a snapshot is being installed");
        self.system = Some(System::open(system.into_store()).map_err(MachineError::broken)?);
        self.publish();
        let now_ms = self.system().state().time_ms;
        self.time.observe(now_ms);
        Ok(())
    }

    fn set_leading(&mut self, _leading: bool) -> Result<(), MachineError> {
        Ok(())
    }

    fn state_hash(&mut self) -> Result<[u8; 32], MachineError> {
        Ok(self.system().state_hash().0)
    }
}

/// The protocol of the system group.
#[derive(Debug, Clone, Copy)]
pub struct SystemProtocol;

impl Protocol for SystemProtocol {
    type Command = SystemCommand;
    type Outcome = SystemOutcome;

    fn encode(stamp: EntryStamp, commands: Vec<SystemCommand>) -> Result<Bytes, String> {
        let entry = SystemEntry { stamp, commands };
        entry.encode().map_err(|error| error.to_string())
    }

    fn encode_commands(commands: &[SystemCommand]) -> Result<Bytes, String> {
        cluster::entry::encode_commands(commands).map_err(|error| error.to_string())
    }

    fn outcomes(bytes: &[u8]) -> Result<Vec<SystemOutcome>, String> {
        postcard::from_bytes(bytes).map_err(|error| error.to_string())
    }

    fn size(command: &SystemCommand) -> usize {
        const AROUND: usize = 512;
        AROUND
            + match command {
                SystemCommand::InstallProgram { program } => program.len(),
                SystemCommand::StartRollout(new) => {
                    let rules = new.webhooks.iter().flat_map(|it| it.rules.values());
                    (new.rollout.names.len() + new.origins.len()) * AROUND
                        + new.rollout.moves.len()
                        + rules.map(String::len).sum::<usize>()
                }
                SystemCommand::StartJob(job) => {
                    job.request.len() + job.selection.as_ref().map_or(0, Bytes::len)
                }
                SystemCommand::RedactJob(job) => job.request.len() + job.progress.len(),
                SystemCommand::UpdateJob(job) => {
                    job.progress.len() + job.selection.as_ref().map_or(0, Bytes::len)
                }
                _ => 0,
            }
    }

    fn is_maintenance(command: &SystemCommand) -> bool {
        !matches!(command, SystemCommand::InstallProgram { .. })
    }

    fn is_from_client(_command: &SystemCommand) -> bool {
        false
    }
}
