//! Erases instances and the copies of their data, together with what the reports of jobs say about them.

use std::sync::Arc;

use api::Erasure;
use futures::{StreamExt, TryStreamExt, stream};
use serde::{Deserialize, Serialize};
use transport::Address;

use super::Jobs;
use crate::administration::Administration;
use crate::administration::erasure::Copies;
use crate::gateway::GatewayError;

/// The number of copies that are erased at a time.
const PARALLEL_MAX: usize = 16;

/// How a batch treats an instance that has children or recipients. Only that instance's history names them all.
#[derive(Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(super) enum CopiesRule {
    /// Also the rule of a job that was stored without one.
    #[default]
    Keep,
    Erase,
    Refuse,
}

impl Jobs {
    /// Erases an instance.
    ///
    /// # Errors
    /// If there is none, it is running and `force` is not set, or a shard is unavailable.
    pub async fn erase_instance(
        &self,
        target: &Address,
        force: bool,
    ) -> Result<Erasure, GatewayError> {
        let administration = Administration::new(Arc::clone(&self.gateway));
        match administration.erase(target, force).await {
            Ok(erasure) => self.erase(target).await.map(|_| erasure),
            // A report outlives an instance that has expired, or whose erasure was interrupted.
            Err(unknown) if unknown.problem().status == 404 => {
                let erasure = Erasure {
                    instance: target.to_string(),
                    ..Erasure::default()
                };
                let found = self.erase(target).await?;
                found.then_some(erasure).ok_or(unknown)
            }
            Err(error) => Err(error),
        }
    }

    /// Erases the children, and the history of the recipients. Each instance goes after those that its history names, so
    /// that a repeated request finds what is left.
    ///
    /// # Errors
    /// If a child is running and `force` is not set, or a shard is unavailable.
    pub async fn erase_copies(&self, copies: &Copies, force: bool) -> Result<(), GatewayError> {
        let administration = &Administration::new(Arc::clone(&self.gateway));
        stream::iter(copies.recipients.clone())
            .map(Ok)
            .try_for_each_concurrent(PARALLEL_MAX, |it| async move {
                administration.erase_history(&it).await.map(drop)
            })
            .await?;
        let (parents, leaves): (Vec<_>, Vec<_>) =
            (copies.children.iter().cloned()).partition(|it| copies.parents.contains(it));
        stream::iter(leaves)
            .map(Ok)
            .try_for_each_concurrent(PARALLEL_MAX, |it| self.erase_child(it, force))
            .await?;
        for parent in parents.into_iter().rev() {
            self.erase_child(parent, force).await?;
        }
        Ok(())
    }

    async fn erase_child(&self, child: Address, force: bool) -> Result<(), GatewayError> {
        match self.erase_instance(&child, force).await {
            Err(error) if error.problem().status != 404 => Err(error),
            _ => Ok(()),
        }
    }

    /// Applies the rule of a batch to an instance that it is about to erase.
    pub(super) async fn apply_to_copies(
        &self,
        target: &Address,
        rule: CopiesRule,
    ) -> Result<(), GatewayError> {
        if rule == CopiesRule::Keep {
            return Ok(());
        }
        let administration = Administration::new(Arc::clone(&self.gateway));
        let copies = administration
            .copies(target, rule == CopiesRule::Erase)
            .await?;
        let Some(first) = copies.children.iter().chain(&copies.recipients).next() else {
            return Ok(());
        };
        administration.stop_for_erasure(target, false).await?;
        if rule == CopiesRule::Refuse {
            return Err(GatewayError::BadRequest(format!(
                "{first} has a copy of its data; pass --copies to erase the copies too, or --keep-copies"
            )));
        }
        self.erase_copies(&copies, false).await
    }
}
