//! Erases an instance: first in its own shard, then its dead letters in every shard.

mod copies;
mod list;

use std::collections::BTreeSet;

use api::Erasure;
use cluster::command::{Command, Erase, EraseStep};
use cluster::outcome::{Erased, Outcome};
use futures::future::try_join_all;
use transport::{Address, RunId, ShardId};
use vm::Semantics;

use super::Administration;
use crate::gateway::queries::DeadLetters;
use crate::gateway::{Consistency, GatewayError};
pub(crate) use copies::Copies;

/// The number of dead letters that one query reads.
const LETTERS_PER_PAGE: usize = 256;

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
        let total = total(target, own.iter().chain(letters.iter().flatten()));
        if total.found || total.dead_letters > 0 {
            Ok(total)
        } else {
            Err(gateway.unknown_instance(target).await)
        }
    }

    /// Removes an instance, but not its dead letters, if `run` is its latest run. Returns whether it was.
    ///
    /// # Errors
    /// If it is running (`E-running`), or its shard is unavailable.
    pub(crate) async fn erase_run(
        &self,
        target: &Address,
        run: RunId,
    ) -> Result<bool, GatewayError> {
        let erase = self.erasure(target, EraseStep::Run(run))?;
        let parts = self.erase_in(self.gateway.shard_of(target)?, erase).await?;
        Ok(parts.iter().any(|part| part.found))
    }

    /// Removes the dead letters to or from those of `erased` that have had no run since their erasure.
    ///
    /// It reads each shard's letters once, because a command for each instance and shard would mostly find nothing.
    ///
    /// # Errors
    /// If a shard is unavailable.
    pub(crate) async fn erase_dead_letters(
        &self,
        erased: &BTreeSet<Address>,
    ) -> Result<(), GatewayError> {
        for shard in self.gateway.shards() {
            for target in self.with_dead_letters(shard, erased).await? {
                let latest = self.gateway.latest_run(&target, Consistency::Linearisable);
                if latest.await?.is_none() {
                    let erase = self.erasure(&target, EraseStep::DeadLetters(0))?;
                    self.erase_in(shard, erase).await?;
                }
            }
        }
        Ok(())
    }

    /// Returns those of `instances` that have sent or were to receive a dead letter of this shard.
    async fn with_dead_letters(
        &self,
        shard: ShardId,
        instances: &BTreeSet<Address>,
    ) -> Result<BTreeSet<Address>, GatewayError> {
        let mut involved = BTreeSet::new();
        let mut from = 0;
        loop {
            let limit = LETTERS_PER_PAGE;
            let page = self
                .gateway
                .read(shard, DeadLetters { from, limit })
                .await?;
            let Some((last, _)) = page.last() else {
                return Ok(involved);
            };
            from = last + 1;
            for (_, letter) in page {
                let parties = letter.message.from.into_iter().chain([letter.message.to]);
                involved.extend(parties.filter(|party| instances.contains(party)));
            }
        }
    }

    fn erasure(&self, target: &Address, step: EraseStep) -> Result<Erase, GatewayError> {
        Ok(Erase {
            target: target.clone(),
            stamp: self.gateway.header(None, None)?.stamp,
            force: false,
            step,
        })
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

fn total<'a>(target: &Address, parts: impl IntoIterator<Item = &'a Erased>) -> Erasure {
    let mut total = Erasure {
        instance: target.to_string(),
        ..Erasure::default()
    };
    for part in parts {
        total.found |= part.found;
        total.killed |= part.killed;
        total.steps += part.steps;
        total.outputs += part.outputs;
        total.dead_letters += part.dead_letters;
    }
    total
}
