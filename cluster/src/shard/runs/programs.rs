//! The programs installed in a shard, and the names that they serve.
//!
//! An installed program is in the store, and is cached in memory while it is in use. Names change only through
//! activations, in order.

mod migrations;
mod name_changes;

use std::collections::BTreeMap;
use std::sync::Arc;

use transport::{Address, Namespace};
use vm::Semantics;

use crate::engine::{Engine, Program, WorkerFacts};
use crate::entries::outcome::Rejection;
use crate::keys::{self, decode};
use crate::message::ProgramId;
use crate::program::storage;
use crate::program::stored::check_semantics;
use crate::program::{check_mixed, invalid};
use crate::query::NameChanges;
use crate::record::{NameRecord, Tick};
use crate::shard::{Routing, ShardError};
use crate::store::{StateRead, StateStore};

/// The program and worker that serve a name.
type Serving = (ProgramId, Arc<dyn Program>, WorkerFacts);

/// The number of cached programs above which unused ones are evicted. It affects only speed.
const LOADED: usize = 64;

struct Loaded {
    program: Arc<dyn Program>,
    /// Whether the program was used since the last eviction.
    used: bool,
}

/// The cache of decoded programs, and the program that serves each worker name.
pub(crate) struct Programs {
    engine: Arc<dyn Engine>,
    loaded: BTreeMap<ProgramId, Loaded>,
    names: BTreeMap<Namespace, BTreeMap<String, NameRecord>>,
    changes: NameChanges,
}

impl Programs {
    pub(crate) fn load(
        engine: Arc<dyn Engine>,
        store: &dyn StateRead,
    ) -> Result<Programs, ShardError> {
        let mut programs = Programs {
            engine,
            loaded: BTreeMap::new(),
            names: BTreeMap::new(),
            changes: crate::query::name_changes(store)?,
        };
        for (key, bytes) in crate::shard::scan_all(store, keys::NAME)? {
            let (namespace, name, record): (Namespace, String, NameRecord) = decode(&key, &bytes)?;
            programs
                .names
                .entry(namespace)
                .or_default()
                .insert(name, record);
        }
        Ok(programs)
    }

    /// Verifies a program that the caller then stores.
    pub(crate) fn verify(
        &mut self,
        bytes: &[u8],
        semantics: Semantics,
    ) -> Result<ProgramId, Rejection> {
        let program = self.engine.load(bytes).map_err(|reason| invalid(&reason))?;
        check_semantics(program.is_standard(), program.rules(), semantics)?;
        check_mixed(program.is_mixed(), semantics)?;
        let id = ProgramId(*blake3::hash(bytes).as_bytes());
        self.cache(id, program);
        Ok(id)
    }

    pub(crate) fn get(
        &mut self,
        store: &dyn StateRead,
        id: ProgramId,
    ) -> Result<Option<Arc<dyn Program>>, ShardError> {
        if let Some(loaded) = self.loaded.get_mut(&id) {
            loaded.used = true;
            return Ok(Some(Arc::clone(&loaded.program)));
        }
        if let Some(program) = self
            .engine
            .loaded(id)
            .filter(|_| matches!(storage::version(store, id), Ok(Some(_))))
        {
            self.cache(id, Arc::clone(&program));
            return Ok(Some(program));
        }
        let key = keys::program(id);
        let Some(bytes) = storage::read(store, id)? else {
            return Ok(None);
        };
        let program = self
            .engine
            .load(&bytes)
            .map_err(|reason| crate::keys::QueryError::Corrupt { key, reason })?;
        self.cache(id, Arc::clone(&program));
        Ok(Some(program))
    }

    fn cache(&mut self, id: ProgramId, program: Arc<dyn Program>) {
        if self.loaded.len() >= LOADED {
            self.loaded
                .retain(|_, loaded| std::mem::take(&mut loaded.used));
        }
        let used = true;
        self.loaded.insert(id, Loaded { program, used });
    }

    /// Evicts the replaced programs that no turn has used since the last call.
    pub(crate) fn evict_replaced(&mut self) {
        let mut loaded = std::mem::take(&mut self.loaded);
        loaded.retain(|id, loaded| std::mem::take(&mut loaded.used) || self.is_active(*id));
        self.loaded = loaded;
    }

    pub(crate) fn forget(&mut self, id: ProgramId) {
        self.loaded.remove(&id);
    }

    /// Returns whether a program serves any name.
    pub(crate) fn is_active(&self, id: ProgramId) -> bool {
        let mut records = self.names.values().flat_map(BTreeMap::values);
        records.any(|record| record.program == Some(id))
    }

    #[cfg(test)]
    pub(crate) fn loaded(&self) -> usize {
        self.loaded.len()
    }

    /// Returns the program that serves the name of an address.
    pub(crate) fn active(&self, address: &Address) -> Option<ProgramId> {
        let names = self.names.get(address.namespace())?;
        names.get(address.name())?.program
    }

    /// Iterates over the namespaces that have, or ever had, a deployed worker.
    pub(crate) fn namespaces(&self) -> impl Iterator<Item = &Namespace> {
        self.names.keys()
    }

    pub(crate) fn active_names(&self) -> impl Iterator<Item = (&Namespace, &String)> {
        let all = self.names.iter();
        all.flat_map(|(namespace, names)| {
            let served = names.iter().filter(|(_, record)| record.program.is_some());
            served.map(move |(name, _)| (namespace, name))
        })
    }

    /// Returns whether the name of an address was deployed and later undeployed.
    pub(crate) fn is_undeployed(&self, address: &Address) -> bool {
        let names = self.names.get(address.namespace());
        let record = names.and_then(|names| names.get(address.name()));
        record.is_some_and(|record| record.program.is_none())
    }

    /// Returns whether an activation after `version` has assigned the name of an address.
    pub(crate) fn is_newer(&self, address: &Address, version: u64) -> bool {
        let names = self.names.get(address.namespace());
        let record = names.and_then(|names| names.get(address.name()));
        record.is_some_and(|record| record.version > version)
    }

    /// Returns the timer of a name's schedule.
    pub(crate) fn tick(&self, address: &Address) -> Option<Tick> {
        let names = self.names.get(address.namespace())?;
        names.get(address.name())?.tick
    }

    /// Stores the timer of a name's schedule.
    pub(crate) fn set_tick(
        &mut self,
        store: &mut dyn StateStore,
        address: &Address,
        tick: Option<Tick>,
    ) {
        let (namespace, name) = (address.namespace(), address.name());
        let names = self.names.get_mut(namespace);
        let Some(record) = names.and_then(|names| names.get_mut(name)) else {
            return;
        };
        record.tick = tick;
        store.put(
            &keys::name(namespace, name),
            keys::encode_record(&(namespace, name, *record)),
        );
    }

    /// Assigns a name to a program, or undeploys it. Returns false if a later activation was already applied.
    pub(crate) fn rename(
        &mut self,
        store: &mut dyn StateStore,
        namespace: &Namespace,
        name: &str,
        record: NameRecord,
    ) -> bool {
        let names = self.names.entry(namespace.clone()).or_default();
        if names
            .get(name)
            .is_some_and(|old| old.version > record.version)
        {
            return false;
        }
        names.insert(name.to_owned(), record);
        store.put(
            &keys::name(namespace, name),
            keys::encode_record(&(namespace, name, record)),
        );
        true
    }

    /// Adds the names to the state hash. Programs need no hashing, because their ids are content hashes.
    pub(crate) fn hash(&self, hasher: &mut blake3::Hasher) {
        hasher.update(&keys::encode_record(&self.names));
        if self.changes != NameChanges::default() {
            hasher.update(&keys::encode_record(&self.changes));
        }
    }
}

impl Routing {
    /// Returns an installed program.
    pub(crate) fn program(
        &mut self,
        id: ProgramId,
    ) -> Result<Option<Arc<dyn Program>>, ShardError> {
        self.programs.get(&*self.records.store, id)
    }

    /// Returns the program and worker that serve the name of `address`.
    pub(crate) fn serving(&mut self, address: &Address) -> Result<Option<Serving>, ShardError> {
        let Some(id) = self.programs.active(address) else {
            return Ok(None);
        };
        let program = self.program(id)?;
        let facts = program.as_ref().and_then(|it| it.worker(address.name()));
        Ok(program
            .zip(facts)
            .map(|(program, facts)| (id, program, facts)))
    }
}
