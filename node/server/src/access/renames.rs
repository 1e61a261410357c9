//! Extends a permission for one name of a renamed worker to its other names.

use cluster::Aliases;

use super::grants::{Grant, Verb};
use super::rules::Client;

impl Client {
    pub(super) fn add_aliases(&mut self, aliases: &Aliases) {
        for (namespace, alias, stored) in aliases.iter() {
            self.copy_grants(namespace.as_str(), alias, stored);
        }
        for (namespace, alias, stored) in aliases.iter() {
            self.copy_grants(namespace.as_str(), stored, alias);
        }
    }

    fn copy_grants(&mut self, within: &str, from: &str, to: &str) {
        let copies = self.grants.iter().filter_map(|grant| match grant {
            Grant::In {
                verb,
                namespace,
                name: Some(name),
            } if *verb != Verb::Serve
                && name == from
                && (namespace == "*" || namespace == within) =>
            {
                Some(Grant::In {
                    verb: *verb,
                    namespace: within.to_owned(),
                    name: Some(to.to_owned()),
                })
            }
            _ => None,
        });
        let copies = Vec::from_iter(copies);
        self.grants.extend(copies);
    }
}
