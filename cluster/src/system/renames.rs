//! Tracks the names of renamed workers, so that a gateway resolves them without reading a program.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use transport::Namespace;

use crate::address::Aliases;
use crate::keys;
use crate::message::ProgramId;
use crate::store::StateStore;

/// The names that programs have declared with the option `formerNames`.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Renames {
    /// The later names of the renamed workers of each installed program, by stored name.
    declared: BTreeMap<ProgramId, BTreeMap<String, Vec<String>>>,
    /// The later names that have been deployed.
    pub aliases: Aliases,
}

impl Renames {
    /// Returns the name under which a worker is stored, given any of its names.
    #[must_use]
    pub fn stored_name<'a>(&'a self, namespace: &Namespace, name: &'a str) -> &'a str {
        self.aliases.get(namespace, name).unwrap_or(name)
    }

    /// Returns the later names of a worker in a program, oldest first.
    #[must_use]
    pub fn later_names(&self, program: ProgramId, stored: &str) -> &[String] {
        let names = self.declared.get(&program).and_then(|all| all.get(stored));
        names.map(Vec::as_slice).unwrap_or_default()
    }

    pub(super) fn install(
        &mut self,
        store: &mut dyn StateStore,
        program: ProgramId,
        later_names: BTreeMap<String, Vec<String>>,
    ) {
        if !later_names.is_empty() {
            self.declared.insert(program, later_names);
            self.save(store);
        }
    }

    pub(super) fn remove(&mut self, store: &mut dyn StateStore, program: ProgramId) {
        if self.declared.remove(&program).is_some() {
            self.save(store);
        }
    }

    /// Adds the aliases of workers that have been activated. A deployed worker keeps its name.
    pub(super) fn activate(
        &mut self,
        store: &mut dyn StateStore,
        namespace: &Namespace,
        names: &[(String, ProgramId)],
        is_deployed: impl Fn(&str) -> bool,
    ) {
        for (stored, program) in names {
            let mut later = self.later_names(*program, stored).to_vec();
            later.retain(|name| !is_deployed(name));
            if self.aliases.assign(namespace, stored, &later) {
                self.save(store);
            }
        }
    }

    fn save(&self, store: &mut dyn StateStore) {
        store.put(&[keys::SYSTEM_RENAMES], keys::encode_record(self));
    }
}
