//! Finds the instances that have copies of an instance's data, and erases the history of those that must live on.

use std::collections::BTreeSet;

use api::Erasure;
use cluster::command::{Erase, EraseStep};
use cluster::query::RecipientPage;
use cluster::record::AddressHash;
use futures::future::try_join_all;
use transport::{Address, ShardId};
use vm::Semantics;

use super::total;
use crate::administration::Administration;
use crate::gateway::GatewayError;
use crate::gateway::queries::{Contacts, Recipients};

/// The number of senders in one query.
const SENDERS_MAX: usize = 1000;

/// The instances that have received data from an instance.
#[derive(Debug, Default)]
pub struct Copies {
    /// Its children, and the workflows that it has started. Each follows its parent.
    pub children: Vec<Address>,
    /// Those that have children themselves.
    pub parents: BTreeSet<Address>,
    /// The other instances that it has called, sent to or answered, or that have subscribed to it.
    pub recipients: BTreeSet<Address>,
    /// Whether instances may be missing.
    pub is_partial: bool,
}

impl Administration {
    /// Lists the children and recipients of an instance and, if `is_recursive`, those of its descendants.
    ///
    /// # Errors
    /// If a shard is unavailable.
    pub async fn copies(
        &self,
        target: &Address,
        is_recursive: bool,
    ) -> Result<Copies, GatewayError> {
        let gateway = &self.gateway;
        let mut copies = Copies::default();
        if !gateway.supports(Semantics::erases_everywhere) {
            copies.is_partial = true;
            return Ok(copies);
        }
        // History has the names that the script has used, which can be aliases.
        let stored = |it: &Address| gateway.address(it.namespace().as_str(), it.name(), it.key());
        let mut family = BTreeSet::from([target.clone()]);
        let mut pages = vec![Contacts(target.clone(), 0)];
        while let Some(Contacts(owner, from)) = pages.pop() {
            let shard = gateway.shard_of(&owner)?;
            let mut page = gateway.read(shard, Contacts(owner.clone(), from)).await?;
            copies.is_partial |= page.is_partial;
            for recipient in &page.recipients {
                copies.recipients.insert(stored(recipient)?);
            }
            for (workflow, request) in &page.starts {
                // A repeated start finds a run that belongs to another starter.
                let workflow = stored(workflow)?;
                let first =
                    gateway.read(gateway.shard_of(&workflow)?, Contacts(workflow.clone(), 0));
                if first.await?.first_cause == Some(*request) {
                    page.children.insert(workflow);
                }
            }
            for child in page.children {
                copies.parents.insert(owner.clone());
                if family.insert(child.clone()) {
                    pages.extend(is_recursive.then(|| Contacts(child.clone(), 0)));
                    copies.children.push(child);
                }
            }
            pages.extend(page.next.map(|next| Contacts(owner, next)));
        }
        let senders = family.iter().filter(|it| is_recursive || *it == target);
        let recipients = self.recipients_of(senders.map(AddressHash::of).collect());
        copies.recipients.extend(recipients.await?);
        copies.recipients.retain(|other| !family.contains(other));
        Ok(copies)
    }

    /// Finds the instances whose own history has data from the senders, directly or through reactive functions.
    async fn recipients_of(
        &self,
        mut senders: Vec<AddressHash>,
    ) -> Result<BTreeSet<Address>, GatewayError> {
        let (mut recipients, mut functions) = (BTreeSet::new(), BTreeSet::new());
        while !senders.is_empty() {
            let batch = senders.split_off(senders.len().saturating_sub(SENDERS_MAX));
            let reads = self
                .gateway
                .shards()
                .into_iter()
                .map(|it| self.pages_of(it, &batch));
            for page in try_join_all(reads).await?.into_iter().flatten() {
                recipients.extend(page.recipients);
                let hashes = page.functions.iter().map(AddressHash::of);
                senders.extend(hashes.filter(|function| functions.insert(*function)));
            }
        }
        Ok(recipients)
    }

    async fn pages_of(
        &self,
        shard: ShardId,
        senders: &[AddressHash],
    ) -> Result<Vec<RecipientPage>, GatewayError> {
        let mut pages = Vec::new();
        let mut next = Some(Vec::new());
        while let Some(cursor) = next {
            let query = Recipients(senders.iter().copied().collect(), cursor);
            let mut page = self.gateway.read(shard, query).await?;
            next = page.next.take();
            pages.push(page);
        }
        Ok(pages)
    }

    /// Ends the run of an instance that is about to be erased. Returns whether it has killed one.
    ///
    /// # Errors
    /// If it is running and `force` is not set (`E-running`), or its shard is unavailable.
    pub async fn stop_for_erasure(
        &self,
        target: &Address,
        force: bool,
    ) -> Result<bool, GatewayError> {
        let stopped = self.erase_from(target, EraseStep::Stop, force).await?;
        Ok(stopped.killed)
    }

    /// Removes the history of an instance, and keeps its state.
    ///
    /// # Errors
    /// If its shard is unavailable.
    pub async fn erase_history(&self, target: &Address) -> Result<Erasure, GatewayError> {
        self.erase_from(target, EraseStep::History, false).await
    }

    async fn erase_from(
        &self,
        target: &Address,
        step: EraseStep,
        force: bool,
    ) -> Result<Erasure, GatewayError> {
        if !self.gateway.supports(Semantics::erases_everywhere) {
            return Err(self.gateway.upgrade_in_progress());
        }
        let erase = Erase {
            force,
            ..self.erasure(target, step)?
        };
        let parts = self.erase_in(self.gateway.shard_of(target)?, erase).await?;
        Ok(total(target, &parts))
    }
}
