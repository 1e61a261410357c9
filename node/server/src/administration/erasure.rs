//! Erases an instance: first in its own shard, then its dead letters in every shard.

use api::Erasure;
use cluster::command::{Command, Erase, EraseStep};
use cluster::outcome::{Erased, Outcome};
use futures::future::try_join_all;
use transport::{Address, ShardId};
use vm::Semantics;

use super::Administration;
use crate::gateway::GatewayError;

impl Administration {
    /// Removes an instance with its history, output, replies and dead letters. `force` kills it if it is running.
    ///
    /// # Errors
    /// If it is running (`E-running`), nothing is stored about it, or a shard is unavailable. In the last case, part of
    /// the data may be gone, and a second call removes the rest.
    pub async fn erase(&self, target: &Address, force: bool) -> Result<Erasure, GatewayError> {
        let gateway = &self.gateway;
        if !gateway.supports(Semantics::erases_instances) {
            return Err(gateway.upgrade_in_progress());
        }
        let stamp = gateway.header(None, None)?.stamp;
        let from = |step| Erase {
            target: target.clone(),
            stamp: stamp.clone(),
            force,
            step,
        };
        let own = self
            .erase_in(gateway.shard_of(target)?, from(EraseStep::Find))
            .await?;
        let shards = gateway.shards().into_iter();
        let letters =
            try_join_all(shards.map(|shard| self.erase_in(shard, from(EraseStep::DeadLetters(0)))))
                .await?;
        let mut total = Erasure {
            instance: target.to_string(),
            ..Erasure::default()
        };
        for part in own.iter().chain(letters.iter().flatten()) {
            total.found |= part.found;
            total.killed |= part.killed;
            total.steps += part.steps;
            total.outputs += part.outputs;
            total.dead_letters += part.dead_letters;
        }
        if total.found || total.dead_letters > 0 {
            Ok(total)
        } else {
            Err(gateway.unknown_instance(target).await)
        }
    }

    /// Proposes `erase` and each step that follows from it, and returns their results.
    async fn erase_in(
        &self,
        shard: ShardId,
        mut erase: Erase,
    ) -> Result<Vec<Erased>, GatewayError> {
        let mut parts = Vec::new();
        loop {
            let erased = match self
                .gateway
                .propose(shard, Command::Erase(erase.clone()))
                .await?
            {
                Outcome::Erased(erased) => erased,
                Outcome::Rejected(refusal) => return Err(GatewayError::Refused(refusal)),
                other => unreachable!("an erasure cannot have the outcome {other:?}"),
            };
            let next = erased.next;
            parts.push(erased);
            match next {
                Some(step) => erase.step = step,
                None => return Ok(parts),
            }
        }
    }
}
