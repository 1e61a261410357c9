//! Describes what the removal of a worker leaves running, and how to end it.

use api::ObsoleteView;
use cluster::query::WorkerContents;
use futures::future::try_join_all;
use transport::{Address, Namespace};
use vm::Semantics;

use super::Deployment;
use super::migrate::defines_actor;
use crate::gateway::GatewayError;
use crate::gateway::queries::ContentsOf;
use crate::terminal::shell_word;

impl Deployment {
    /// Returns a note for each removed worker that leaves instances or messages.
    pub async fn removal_notes(&self, namespace: &Namespace, removed: &[String]) -> Vec<String> {
        let holds_schedules = self.gateway.supports(Semantics::holds_schedules);
        let system = self.gateway.system();
        let mut notes = Vec::new();
        for stored in removed {
            let name = system.present_name(namespace, stored);
            notes.extend(match self.contents_of(namespace, stored).await {
                Ok(contents) => describe(name, &contents, holds_schedules),
                // The removal may have taken effect already, so this must not fail it.
                Err(_) => Some(format!(
                    "the instances of {name} could not be counted; `troupe list {}` shows those that continue",
                    shell_word(name)
                )),
            });
        }
        notes
    }

    /// Warns of the actors that stay deployed without a source, and whose instances may have schedules.
    pub(super) async fn schedule_warnings(
        &self,
        namespace: &Namespace,
        obsolete: &[ObsoleteView],
    ) -> Vec<String> {
        let mut warnings = Vec::new();
        for (stored, id) in self.gateway.names(namespace) {
            if obsolete.iter().any(|it| it.name == stored && !it.pruned)
                && let Some(program) = self.program_by(namespace, &stored, id).await
                && defines_actor(&program, &stored)
                && compiler::call_sites(&program).sets_schedules
                && self
                    .contents_of(namespace, &stored)
                    .await
                    .ok()
                    .is_none_or(|it| it.running > 0)
            {
                let system = self.gateway.system();
                let name = system.present_name(namespace, &stored);
                warnings.push(format!(
                    "{name} remains deployed, so any schedules of its instances keep firing; `troupe undeploy {}` holds them",
                    shell_word(name)
                ));
            }
        }
        warnings
    }

    /// Returns what all shards store under a name, which is not resolved as an alias.
    pub(super) async fn contents_of(
        &self,
        namespace: &Namespace,
        stored: &str,
    ) -> Result<WorkerContents, GatewayError> {
        let name = Address::bare(namespace.clone(), stored)?;
        let mut total = WorkerContents::default();
        // The nodes of the previous release cannot answer the query.
        if !self.gateway.supports(Semantics::renames_workers) {
            if let Some(counts) = self.gateway.instance_counts(namespace).await?.get(&name) {
                total.running = counts.running();
                total.has_data = counts.all().any(|(_, count)| count > 0);
            }
            return Ok(total);
        }
        let shards = self.gateway.shards().into_iter();
        let reads = shards.map(|shard| self.gateway.read(shard, ContentsOf(name.clone())));
        for part in try_join_all(reads).await? {
            total.running += part.running;
            total.has_data |= part.has_data;
            total.delayed += part.delayed;
            total.has_more_delayed |= part.has_more_delayed;
            total.has_held_times |= part.has_held_times;
        }
        Ok(total)
    }
}

fn describe(name: &str, contents: &WorkerContents, holds_schedules: bool) -> Option<String> {
    let plural = |count: u64| if count == 1 { "" } else { "s" };
    let WorkerContents {
        running, delayed, ..
    } = *contents;
    let mut left = Vec::new();
    if running > 0 {
        left.push(format!("{running} running instance{}", plural(running)));
    }
    if delayed > 0 {
        let bound = if contents.has_more_delayed {
            "at least "
        } else {
            ""
        };
        left.push(format!(
            "{bound}{delayed} delayed message{}",
            plural(delayed)
        ));
    }
    if left.is_empty() {
        return None;
    }
    let schedules = match (running, holds_schedules) {
        (0, _) => "",
        (_, true) => " Any schedules of its instances are held until it is deployed again.",
        (_, false) => " Any schedules of its instances keep firing.",
    };
    let word = shell_word(name);
    Some(format!(
        "removing {name} leaves {}.{schedules} Calls to further instances wait for a deploy. \
         `troupe cancel --all {word}` undoes unfinished work, and `troupe kill \
         --all {word}` ends everything",
        left.join(" and ")
    ))
}
