//! Reports the workers that a deploy replaces, the options they lose, and the instances that keep an older program.
//!
//! The report is best effort: it never fails a deploy or delays it for long.

use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

use cluster::message::ProgramId;
use cluster::record::InstanceStatus;
use futures::future::join_all;
use tokio::time::Instant;
use transport::{Address, Namespace, ShardId};
use vm::options::WorkerOptions;

use super::{Deployed, Deployment};
use crate::gateway::GatewayError;
use crate::gateway::queries::{Instances, RunningByProgram};

/// The time limit for reading the instances that a shard has no counts of, of which there may be millions.
pub(super) const COUNT_WITHIN: Duration = Duration::from_secs(1);

/// The number of instances read per query. Small, because each includes its state.
const PAGE: usize = 100;

/// A worker that a deploy replaces.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replaced {
    /// The worker's name.
    pub name: String,
    /// The old program.
    pub program: ProgramId,
    /// The source file of the old program.
    pub file: String,
    /// The options that the old worker has and the new one lacks.
    pub lost: Vec<&'static str>,
    /// The new program.
    pub by: ProgramId,
    /// The project of the old worker, if the new one belongs to another.
    pub project: Option<String>,
}

/// The running instances of a worker that keep an older program.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct OutdatedInstances {
    /// The worker's name.
    pub name: String,
    /// The older program.
    pub program: ProgramId,
    /// The source file of that program.
    pub file: String,
    /// The number of instances.
    pub instances: u64,
    /// Whether counting stopped early, so that `instances` is a lower bound.
    pub is_more: bool,
}

/// The number of a worker's running instances by program.
#[derive(Default)]
pub(super) struct Counted {
    pub(super) by_program: BTreeMap<ProgramId, u64>,
    pub(super) is_more: bool,
}

impl Deployment {
    /// Returns the currently deployed workers that deploying `names` would replace with a different program.
    pub(super) async fn replaced(
        &self,
        namespace: &Namespace,
        names: &[(String, ProgramId)],
        deployed: &[Deployed],
    ) -> Vec<Replaced> {
        let mut replaced = Vec::new();
        for (name, new) in names {
            let served = (namespace.clone(), name.clone());
            let before = self
                .gateway
                .system()
                .names
                .get(&served)
                .map(|active| active.program);
            let Some(program) = before.filter(|before| before != new) else {
                continue;
            };
            // An unreadable program is omitted from the report; it must not fail the deploy.
            let Some(old) = self.program_by(namespace, name, program).await else {
                continue;
            };
            let is_new = |each: &&Deployed| ProgramId(each.program.hash().0) == *new;
            let made = deployed.iter().find(is_new);
            let worker = made.and_then(|each| each.program.worker(name));
            if let (Some(old_worker), Some(worker)) = (old.worker(name), worker) {
                let origin = self.gateway.system().origins.get(&served).cloned();
                let is_other = |old: &String| {
                    made.and_then(Deployed::project_name)
                        .is_some_and(|new| new != old)
                };
                replaced.push(Replaced {
                    name: name.clone(),
                    program,
                    file: old.source().name.clone(),
                    lost: lost(&old_worker.options, &worker.options),
                    by: *new,
                    project: origin.and_then(|origin| origin.project).filter(is_other),
                });
            }
        }
        replaced
    }

    /// Counts the running instances of replaced workers by their older program.
    pub async fn outdated_instances(
        &self,
        namespace: &Namespace,
        replaced: &[Replaced],
    ) -> Vec<OutdatedInstances> {
        let deadline = Instant::now() + COUNT_WITHIN;
        let mut outdated_instances = Vec::new();
        let counts = replaced.iter().map(|each| async move {
            let name = Address::bare(namespace.clone(), &each.name).ok()?;
            Some((each, self.count(&name, deadline).await))
        });
        for (each, mut counted) in join_all(counts).await.into_iter().flatten() {
            counted.by_program.remove(&each.by);
            for (program, instances) in counted.by_program {
                let found = self.program_by(namespace, &each.name, program).await;
                outdated_instances.push(OutdatedInstances {
                    name: each.name.clone(),
                    program,
                    file: found
                        .map(|found| found.source().name.clone())
                        .unwrap_or_default(),
                    instances,
                    is_more: counted.is_more,
                });
            }
        }
        outdated_instances
    }

    pub(super) async fn program_by(
        &self,
        namespace: &Namespace,
        name: &str,
        program: ProgramId,
    ) -> Option<Arc<vm::Program>> {
        let name = Address::bare(namespace.clone(), name).ok()?;
        self.gateway.program(program, &name).await.ok()
    }

    pub(super) async fn count(&self, name: &Address, deadline: Instant) -> Counted {
        let shards = self.gateway.shards().into_iter();
        let mut all = Counted::default();
        for part in join_all(shards.map(|shard| self.count_in(shard, name, deadline))).await {
            all.is_more |= part.is_more;
            for (program, instances) in part.by_program {
                *all.by_program.entry(program).or_default() += instances;
            }
        }
        all
    }

    /// Returns a shard's own counts of a worker's running instances, if they are complete.
    pub(super) async fn stored_counts(
        &self,
        shard: ShardId,
        name: &Address,
    ) -> Result<Option<BTreeMap<ProgramId, u64>>, GatewayError> {
        if !self.gateway.supports(vm::Semantics::counts_programs) {
            return Ok(None);
        }
        self.gateway
            .read(shard, RunningByProgram(name.clone()))
            .await
    }

    async fn count_in(&self, shard: ShardId, name: &Address, deadline: Instant) -> Counted {
        if let Ok(Ok(Some(by_program))) =
            tokio::time::timeout_at(deadline, self.stored_counts(shard, name)).await
        {
            return Counted {
                by_program,
                is_more: false,
            };
        }
        let mut counted = Counted::default();
        let mut after = None;
        loop {
            let query = Instances {
                namespace: name.namespace().clone(),
                name: Some(name.clone()),
                after,
                limit: PAGE,
            };
            let read = self.gateway.read(shard, query);
            let Ok(Ok(page)) = tokio::time::timeout_at(deadline, read).await else {
                counted.is_more = true;
                return counted;
            };
            let running = page
                .iter()
                .filter(|one| one.status == InstanceStatus::Running);
            for instance in running {
                *counted.by_program.entry(instance.program).or_default() += 1;
            }
            match page.last() {
                Some(last) if page.len() == PAGE => after = Some(last.address.clone()),
                _ => return counted,
            }
        }
    }
}

/// Returns the options that are set in `old` but not in `new`.
fn lost(old: &WorkerOptions, new: &WorkerOptions) -> Vec<&'static str> {
    let options = [
        ("key", old.keyed(), new.keyed()),
        ("daemon", old.daemon, new.daemon),
        ("schedule", old.schedule.is_some(), new.schedule.is_some()),
        (
            "subscribe",
            old.subscribe.is_some(),
            new.subscribe.is_some(),
        ),
        ("idle", old.idle_ms.is_some(), new.idle_ms.is_some()),
        (
            "retention",
            old.retention_ms.is_some(),
            new.retention_ms.is_some(),
        ),
    ];
    let lost = options.into_iter().filter(|(_, had, has)| *had && !*has);
    lost.map(|(name, ..)| name).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    fn options(text: &str) -> WorkerOptions {
        let source = vm::Source::new("a.js", text);
        let compiled = compiler::compile(&source, &vm::BuildLimits::default()).unwrap();
        compiled.program.worker("A").unwrap().options.clone()
    }

    #[test]
    fn removed_options_are_reported() {
        let old = "export const A = act(() => waitFor(() => true), { daemon: true, key: m => m.id, idle: '1d' })";
        let new =
            "export const A = act(() => waitFor(() => true), { idle: '2d', retention: '3d' })";
        assert_eq!(lost(&options(old), &options(new)), ["key", "daemon"]);
        assert_eq!(lost(&options(new), &options(old)), ["retention"]);
    }
}
