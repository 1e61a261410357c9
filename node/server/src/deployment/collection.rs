//! Removes the programs that no instance, retained history, message or rollback needs.
//!
//! The leader of the system group searches all records for the ids of old programs, outside the apply threads. A search
//! for bytes cannot overlook a kind of reference, and counts no references on the path of a message.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use cluster::command::{Command, RemovePrograms};
use cluster::message::ProgramId;
use cluster::system::SystemCommand;
use tokio::task::JoinHandle;
use tokio::time::{Instant, sleep};
use transport::ShardId;

use super::Deployment;
use super::versions::VERSIONS_MAX;
use crate::gateway::GatewayError;
use crate::gateway::queries::{self, ProgramsInUse, RecentPrograms, SharedProgram};

const POLL_EVERY: Duration = Duration::from_secs(2);
/// The time after which a pass is repeated without a deploy, because runs have ended and history has expired.
const REPEAT_AFTER: Duration = Duration::from_secs(6 * 3600);
/// A pass that takes longer than this is followed by a pause, as a multiple of the excess.
const SHORT_PASS: Duration = Duration::from_secs(10);
const PAUSE_FACTOR: u32 = 10;
/// The time for which a program that serves no name yet belongs to a deploy in progress.
const DEPLOY_MS_MAX: u64 = 3_600_000;
/// The number of programs that one pass searches for.
const CANDIDATES_MAX: usize = 4096;

/// Starts the task that collects programs while this node leads the system group.
pub fn collect_programs(deployment: &Arc<Deployment>) -> JoinHandle<()> {
    let deployment = Arc::clone(deployment);
    tokio::spawn(async move {
        let gateway = &deployment.gateway;
        let mut done = None;
        let mut seen = None;
        let mut shared = BTreeSet::new();
        loop {
            sleep(POLL_EVERY).await;
            let system = gateway.system();
            let deploy = system.names.values().map(|name| name.version).max();
            // A deploy reaches the shards after the system group, so a pass that follows it at once may miss it.
            let is_settled = std::mem::replace(&mut seen, deploy) == deploy;
            let is_done = done.is_some_and(|(last, at): (_, Instant)| {
                last == deploy && at.elapsed() < REPEAT_AFTER
            });
            if is_done || !gateway.groups().leads_system() || !system.semantics.shares_programs() {
                continue;
            }
            let started = Instant::now();
            let pass = async {
                deployment.collect().await?;
                deployment.share_copies(&mut shared).await
            };
            match pass.await {
                Ok(()) => done = is_settled.then_some((deploy, started)),
                Err(error) => tracing::debug!(%error, "cannot collect programs; retrying"),
            }
            sleep(started.elapsed().saturating_sub(SHORT_PASS) * PAUSE_FACTOR).await;
        }
    })
}

impl Deployment {
    async fn collect(&self) -> Result<(), GatewayError> {
        let mut programs = self.candidates().await?;
        // The shards are read at different times, so a reference that moves between two of them can escape one search.
        for _ in 0..2 {
            for shard in self.gateway.shards() {
                self.retain_unused(shard, &mut programs).await?;
            }
        }
        if programs.is_empty() {
            return Ok(());
        }
        let candidates = self.candidates().await?;
        programs.retain(|id| candidates.contains(id));
        let version = self
            .record(SystemCommand::RemovePrograms(programs.clone()))
            .await?;
        tracing::info!(programs = programs.len(), "removing unused programs");
        let command = Command::RemovePrograms(RemovePrograms { programs, version });
        for first in self.gateway.system().groups.keys() {
            self.propose(*first, &command).await?;
        }
        Ok(())
    }

    /// Returns the programs that are in no release, and not among the versions of any worker.
    async fn candidates(&self) -> Result<Vec<ProgramId>, GatewayError> {
        let system = self.gateway.system();
        let now_ms = self.gateway.now_ms();
        if system.programs.len() <= VERSIONS_MAX {
            return Ok(Vec::new());
        }
        let recent = |count| self.gateway.read(ShardId(0), RecentPrograms(count));
        let deployed = recent(usize::MAX).await?;
        let mut kept = recent(VERSIONS_MAX).await?;
        kept.extend(system.names.values().map(|name| name.program));
        kept.extend(
            system
                .releases
                .values()
                .flat_map(|it| it.content.programs()),
        );
        let candidates = system.programs.iter().filter(|(id, program)| {
            let is_old = program.installed_ms.saturating_add(DEPLOY_MS_MAX) < now_ms;
            !kept.contains(id) && (is_old || deployed.contains(id))
        });
        Ok(candidates.map(|(id, _)| *id).take(CANDIDATES_MAX).collect())
    }

    async fn retain_unused(
        &self,
        shard: ShardId,
        programs: &mut Vec<ProgramId>,
    ) -> Result<(), GatewayError> {
        let mut next = Some(Vec::new());
        while let Some(from) = next
            && !programs.is_empty()
        {
            let query = ProgramsInUse {
                programs: programs.clone(),
                from,
            };
            let started = Instant::now();
            let used;
            (used, next) = self.gateway.read(shard, query).await?;
            programs.retain(|id| !used.contains(id));
            // Leave the disk and the processor to clients for half of the time.
            sleep(started.elapsed()).await;
        }
        Ok(())
    }

    /// Replaces the copies that each shard has of an earlier release's programs. `shared` has those known to have none.
    async fn share_copies(&self, shared: &mut BTreeSet<ProgramId>) -> Result<(), GatewayError> {
        let gateway = &self.gateway;
        let system = self.gateway.system();
        shared.retain(|id| system.programs.contains_key(id));
        for id in system.programs.keys() {
            if shared.contains(id) {
                continue;
            }
            for first in system.groups.keys() {
                let version = gateway.read(*first, SharedProgram(*id));
                if version.await?.is_some() {
                    continue;
                }
                let copy = gateway.read(*first, queries::Program(*id));
                if let Some(program) = copy.await? {
                    self.install(program, true).await?;
                }
            }
            shared.insert(*id);
        }
        Ok(())
    }
}
