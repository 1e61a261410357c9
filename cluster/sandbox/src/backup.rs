//! Backups and restores in the sandbox, and the client requests that are sent again after a restore.

use std::sync::Arc;

use bytes::Bytes;
use cluster::command::{Command, GatewayHeader, Idempotency, SendRequest, StartRequest};
use cluster::engine::Engine;
use cluster::engine::script::ScriptEngine;
use cluster::store::memory::{FlushMode, MemoryStores};
use cluster::store::{GroupId, StoreProvider};
use cluster::{Body, Shard, ShardError};
use transport::Address;
use vm::Data;

use crate::{ExternalServices, Sandbox, SandboxError};

/// The stored state of a sandbox at one moment.
#[derive(Clone, Debug)]
pub struct Backup {
    records: Vec<(Bytes, Bytes)>,
}

impl<O: ExternalServices> Sandbox<O> {
    /// Copies the stored state.
    pub fn back_up(&self) -> Result<Backup, SandboxError> {
        let records = self.state().scan(&[], None, usize::MAX);
        Ok(Backup {
            records: records.map_err(ShardError::from)?,
        })
    }

    fn open(&mut self, backup: &Backup, engine: Arc<dyn Engine>) -> Result<(), SandboxError> {
        let store = MemoryStores::new(FlushMode::EveryUnits(1)).open(GroupId(1));
        let mut store = store.map_err(ShardError::from)?;
        for (key, value) in &backup.records {
            store.put(key, value.clone());
        }
        store.commit(self.index).map_err(ShardError::from)?;
        self.shard = Shard::open_with(self.identity, store, engine)?;
        self.shard
            .read_foreign_rows(self.settings.foreign_rows.clone());
        Ok(())
    }

    /// Returns a sandbox that continues from the stored state of this one.
    pub(crate) fn duplicate(
        &self,
        services: O,
        engine: Arc<dyn Engine>,
    ) -> Result<Sandbox<O>, SandboxError> {
        let mut copy = Sandbox::with_engine(self.settings.clone(), services, Arc::clone(&engine))?;
        (copy.index, copy.injected, copy.clock_ms) = (self.index, self.injected, self.clock_ms);
        copy.installed.clone_from(&self.installed);
        copy.open(&self.back_up()?, engine)?;
        copy.take_leadership()?;
        Ok(copy)
    }

    /// Returns to a backup. As in a restored cluster, the clock does not go back, and new runs and client messages get
    /// other ids and random values than those that were lost.
    pub fn restore(&mut self, backup: &Backup) -> Result<(), SandboxError> {
        self.identity.incarnation.0 += 1;
        self.open(backup, Arc::new(ScriptEngine))?;
        self.apply_entry(vec![Command::BeginIncarnation(self.identity.incarnation)])?;
        self.injected = 0;
        self.installed.clear();
        let entropy = blake3::hash(&self.entropy);
        self.entropy.copy_from_slice(&entropy.as_bytes()[..16]);
        self.take_leadership()
    }

    /// Starts a deployed workflow as a client does, unless its key has a run with an equal input.
    pub fn start_once(&mut self, to: &Address, input: Data) -> Result<(), SandboxError> {
        let request = StartRequest {
            gateway: self.header(),
            to: to.clone(),
            config: Some(Body::from_data(input)),
            message: None,
        };
        self.turns = 0;
        match self.apply_entry(vec![Command::StartOnce(request)]) {
            Err(SandboxError::Refused(refusal)) if refusal.code == cluster::codes::RUNNING => {
                Ok(())
            }
            started => started.and_then(|_| self.settle()),
        }
    }

    /// Sends a client's message with an idempotency key, then runs all work that is due.
    pub fn send_once(&mut self, to: &Address, body: Data, key: &str) -> Result<(), SandboxError> {
        let body = Body::from_data(body);
        let idempotency = Some(Idempotency {
            key: key.to_owned(),
            digest: *blake3::hash(body.bytes()).as_bytes(),
        });
        let gateway = GatewayHeader {
            idempotency,
            ..self.header()
        };
        self.turns = 0;
        self.apply_entry(vec![Command::Send(SendRequest {
            gateway,
            to: to.clone(),
            from: None,
            body,
        })])?;
        self.settle()
    }
}
