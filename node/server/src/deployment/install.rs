//! Stores a program in the system group and in every group of shards.

use bytes::Bytes;
use cluster::command::{Command, Install, InstallShared};
use cluster::message::ProgramId;
use cluster::outcome::Outcome;
use cluster::system::SystemCommand;
use futures::future::try_join_all;
use transport::{Namespace, ShardId};
use vm::Semantics;

use super::{Deployed, Deployment};
use crate::gateway::GatewayError;
use crate::gateway::queries::SharedProgram;
use crate::program_cache::SHARED_BYTES_MIN;

impl Deployment {
    /// Installs the program of a deploy. One that serves its names cannot be collected, but a recovered shard may lack it.
    pub(super) async fn install_unless_deployed(
        &self,
        namespace: &Namespace,
        each: &Deployed,
    ) -> Result<(), GatewayError> {
        if self.is_deployed(namespace, each) && self.gateway.supports(Semantics::shares_programs) {
            let shards = self.gateway.shards().into_iter();
            let reads = shards.map(|shard| self.gateway.read(shard, SharedProgram(each.id())));
            if try_join_all(reads).await?.iter().all(Option::is_some) {
                return Ok(());
            }
        }
        self.install(each.program.encode().into(), each.program.is_standard())
            .await
    }

    /// Installs a program. That is idempotent, and decoding a large one can outlast a request on a busy node.
    pub(super) async fn install(
        &self,
        program: Bytes,
        is_standard: bool,
    ) -> Result<(), GatewayError> {
        match self.install_once(program.clone(), is_standard).await {
            Err(GatewayError::Unavailable { unknown: true, .. }) => {
                self.install_once(program, is_standard).await
            }
            done => done,
        }
    }

    async fn install_once(&self, program: Bytes, is_standard: bool) -> Result<(), GatewayError> {
        let version = self
            .record(SystemCommand::InstallProgram {
                program: program.clone(),
            })
            .await?;
        let system = self.gateway.system();
        let is_shared = system.semantics.shares_programs();
        if is_standard || is_shared {
            // A shard's leader logs the version in the background, which this deploy may overtake.
            self.propose_everywhere(&Command::SetSemantics(system.semantics))
                .await?;
        }
        if !is_shared {
            return self
                .propose_everywhere(&Command::Install(Install { program }))
                .await;
        }
        // Each node loads the program when it applies the system group's entry. A shard that gets there first would
        // load it on its apply thread, and stall the requests of its whole group.
        if program.len() >= SHARED_BYTES_MIN {
            self.gateway.await_replicas(version).await;
        }
        let id = ProgramId(blake3::hash(&program).into());
        let command = Command::InstallShared(InstallShared { program, version });
        try_join_all(
            system
                .groups
                .keys()
                .map(|first| self.propose(*first, &command)),
        )
        .await?;
        // The shard map may not have a recent split yet.
        for shard in self.gateway.shards() {
            let stored = self.gateway.read(shard, SharedProgram(id));
            if stored.await? < Some(version) {
                self.propose(shard, &command).await?;
            }
        }
        Ok(())
    }

    pub(super) async fn propose(
        &self,
        shard: ShardId,
        command: &Command,
    ) -> Result<(), GatewayError> {
        match self.gateway.propose(shard, command.clone()).await? {
            Outcome::Rejected(refusal) => Err(GatewayError::Refused(refusal)),
            _ => Ok(()),
        }
    }
}
