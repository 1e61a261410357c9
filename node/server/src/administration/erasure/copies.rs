//! Finds the instances that have copies of an instance's data, and erases the history of those that must live on.

use std::collections::BTreeSet;

use api::Erasure;
use cluster::command::{Erase, EraseStep};
use transport::Address;
use vm::Semantics;

use super::total;
use crate::administration::Administration;
use crate::gateway::GatewayError;
use crate::gateway::queries::Contacts;

/// The instances that have received data from an instance.
#[derive(Debug, Default)]
pub struct Copies {
    /// Its children. Each follows its parent.
    pub children: Vec<Address>,
    /// The other instances that it has called, sent to or answered.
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
            let page = gateway.read(shard, Contacts(owner.clone(), from)).await?;
            copies.is_partial |= page.is_partial;
            for recipient in &page.recipients {
                copies.recipients.insert(stored(recipient)?);
            }
            for child in page.children {
                if family.insert(child.clone()) {
                    pages.extend(is_recursive.then(|| Contacts(child.clone(), 0)));
                    copies.children.push(child);
                }
            }
            pages.extend(page.next.map(|next| Contacts(owner, next)));
        }
        copies.recipients.retain(|other| !family.contains(other));
        Ok(copies)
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
