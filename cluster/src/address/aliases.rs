//! Maps the later names of renamed workers to their first names, under which everything is stored.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use transport::{Address, Namespace};

/// The stored name for each later name. An alias outlasts a rollback and an undeploy, because its callers do.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Aliases(BTreeMap<Namespace, BTreeMap<String, String>>);

impl Aliases {
    /// Returns the stored name for an alias, and `None` for any other name.
    #[must_use]
    pub fn get(&self, namespace: &Namespace, name: &str) -> Option<&str> {
        self.0.get(namespace)?.get(name).map(String::as_str)
    }

    /// Returns the stored address, if the name of `address` is an alias.
    #[must_use]
    pub fn resolve(&self, address: &Address) -> Option<Address> {
        let stored = self.get(address.namespace(), address.name())?;
        Address::new(address.namespace().clone(), stored, address.key()).ok()
    }

    /// Iterates over the namespace, the alias and the stored name of every entry.
    pub fn iter(&self) -> impl Iterator<Item = (&Namespace, &str, &str)> {
        self.0.iter().flat_map(|(namespace, aliases)| {
            let pairs = aliases.iter();
            pairs.map(move |(alias, stored)| (namespace, alias.as_str(), stored.as_str()))
        })
    }

    /// Records the deploy of a worker, and returns whether anything changed. Its stored name ceases to be an alias, so
    /// aliases never form a cycle.
    pub(crate) fn assign(&mut self, namespace: &Namespace, stored: &str, later: &[String]) -> bool {
        let mut aliases = self.0.remove(namespace).unwrap_or_default();
        let mut has_changed = aliases.remove(stored).is_some();
        for name in later.iter().filter(|name| name.as_str() != stored) {
            let previous = aliases.insert(name.clone(), stored.to_owned());
            has_changed |= previous.as_deref() != Some(stored);
        }
        if !aliases.is_empty() {
            self.0.insert(namespace.clone(), aliases);
        }
        has_changed
    }
}
