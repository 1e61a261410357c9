//! Gives the node of `troupe dev` the secrets from `.env`.

use compiler::modules::{Declarations, Project};
use server::outgoing::DevelopmentSecrets;

use crate::variables::Variables;

/// The declarations of each valid manifest so far. Earlier ones still apply, because their programs keep running after
/// a failed deploy, and in the runs that cannot migrate.
#[derive(Default)]
pub(super) struct DeclaredSecrets {
    current: Declarations,
    earlier: Vec<Declarations>,
}

impl DeclaredSecrets {
    pub(super) fn add(&mut self, project: &Project) {
        let replaced = std::mem::replace(&mut self.current, project.declarations());
        if !replaced.values.is_empty() && replaced.values != self.current.values {
            self.earlier.push(replaced);
        }
    }

    /// Returns the current values of the secrets.
    pub(super) fn values(&self, variables: &Variables) -> DevelopmentSecrets {
        let mut secrets = variables.secrets(&self.current);
        for declared in self.earlier.iter().rev() {
            for (name, value) in variables.secrets(declared).values {
                if !self.names().any(|(_, secret)| secret == name) {
                    secrets.values.entry(name).or_insert(value);
                }
            }
        }
        secrets
    }

    pub(super) fn warn_of_missing(&self, secrets: &DevelopmentSecrets) {
        for (name, secret) in self.names() {
            if !secrets.values.contains_key(secret) {
                eprintln!(
                    "warning: the secret {name} has no value, so its uses fail; add it to .env"
                );
            }
        }
    }

    /// Returns each variable that the current manifest declares as a secret, with the name of that secret.
    fn names(&self) -> impl Iterator<Item = (&String, &str)> {
        let variables = self.current.values.iter();
        variables.filter_map(|(name, value)| Some((name, vm::placeholder::find(value)?.1)))
    }
}
