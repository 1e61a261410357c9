//! Finds what a deploy would take away from the deployed workers, although its source does not say so.

use std::collections::BTreeSet;

use tokio::time::Instant;
use transport::{Address, Namespace};

use super::replaced::COUNT_WITHIN;
use super::{Deployed, Deployment, Scripts};
use crate::gateway::GatewayError;
use crate::terminal::shell_word;

/// The omissions of a deploy, one to a line.
#[derive(Default)]
pub(super) struct Omissions {
    pub(super) problems: BTreeSet<String>,
    pub(super) warnings: BTreeSet<String>,
}

impl Deployment {
    /// Compares each worker with the one that it replaces.
    pub(super) async fn omissions(
        &self,
        namespace: &Namespace,
        scripts: &Scripts,
        programs: &[Deployed],
        migrates: bool,
    ) -> Result<Omissions, GatewayError> {
        let (mut found, system) = (Omissions::default(), self.gateway.system());
        for (stored, id) in self.gateway.names(namespace) {
            let Some(new) = programs.iter().find(|it| it.deploys(&stored)) else {
                continue;
            };
            let name = system.present_name(namespace, &stored);
            let origin = system.origins.get(&(namespace.clone(), stored.clone()));
            let before = origin.and_then(|it| it.environment.as_ref());
            if let Some((before, after)) = before.zip(scripts.files.environment.as_ref())
                && before != after
            {
                let warning = format!(
                    "this changes the namespace from the environment `{before}` to `{after}`"
                );
                found.warnings.insert(warning);
            }
            let owner = origin.and_then(|it| it.project.as_ref());
            // The manifest of a stored version, with which the console edits it, has no name.
            let intruder = match new.project {
                Some(_) => new.project_name(),
                None => Some(&new.file),
            };
            if let Some((owner, project)) = owner.zip(intruder).filter(|(owner, it)| owner != it) {
                found.problems.insert(format!(
                    "{name} belongs to the project {owner}; rename it in {project}, or use another namespace; if it has moved, \
                     run `troupe undeploy {}` first, which keeps its instances",
                    shell_word(name)
                ));
            }
            let address = Address::bare(namespace.clone(), &stored)?;
            let old = self.gateway.program(id, &address).await?;
            for variable in
                compiler::forgotten_variables(&old, &new.program, &scripts.files.variables)
            {
                found.problems.insert(format!(
                    "the deployed value of {variable} would be lost; pass it again with `--env-file`, or confirm another with \
                     `--env {variable}=VALUE`"
                ));
            }
            let gains_labels = old
                .worker(&stored)
                .zip(new.program.worker(&stored))
                .is_some_and(|(before, after)| {
                    !before.has_labels() && after.has_labels() && !new.program.is_actor(&stored)
                });
            if gains_labels && !migrates {
                let counted = self.count(&address, Instant::now() + COUNT_WITHIN).await;
                let (count, bound) = (
                    counted.by_program.values().sum::<u64>(),
                    if counted.is_more { "at least " } else { "" },
                );
                found.warnings.extend((count > 0).then(|| {
                    format!(
                        "a search by label misses {bound}{count} of the running instances of {name}, which keep their old code; \
                         `troupe migrate {}` gives them labels",
                        shell_word(name)
                    )
                }));
            }
        }
        Ok(found)
    }
}
