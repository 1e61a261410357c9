//! Searches for the deadlock of an instance, and ends it on an operator's request.

mod monitor;

use std::collections::BTreeSet;
use std::time::Duration;

use api::{EndedWait, UnblockView};
use cluster::command::{Command, DeadlockAction, DeadlockRequest};
use cluster::deadlock::{Blocked, Deadlock, Node, Search, Step};
use transport::{Address, ShardId};
use vm::Semantics;

use super::queries::WaitsFor;
use super::{Consistency, Delivery, Gateway, GatewayError};
pub(crate) use monitor::watch_deadlocks;

/// How long the search for a deadlock may delay the response to a read of an instance.
const SEARCH_TIME_MAX: Duration = Duration::from_secs(2);

/// How long a search waits for one shard.
const READ_TIME_MAX: Duration = Duration::from_secs(2);

/// Drives searches that share their reads. Every read reflects the writes that precede the first.
#[derive(Default)]
struct Searcher {
    search: Search,
    /// The shards whose replicas have been brought up to date.
    current: BTreeSet<ShardId>,
    /// The shards that could not be read. Their runs count as not blocked.
    unavailable: BTreeSet<ShardId>,
}

impl Searcher {
    async fn find(&mut self, gateway: &Gateway, instance: &Address) -> Option<Deadlock> {
        loop {
            match self.search.advance(instance) {
                Step::Read(node, from) => {
                    let blocked = self.read(gateway, &node, from).await;
                    self.search.add(node, blocked);
                }
                Step::Done(found) => return found,
            }
            // Yield, because local reads complete without suspending and would keep a timeout from firing.
            tokio::task::yield_now().await;
        }
    }

    async fn read(&mut self, gateway: &Gateway, node: &Node, from: u64) -> Option<Blocked> {
        let shard = gateway.shard_of(node.address()).ok()?;
        if self.unavailable.contains(&shard) {
            return None;
        }
        let consistency = if self.current.insert(shard) {
            Consistency::Linearisable
        } else {
            Consistency::Local
        };
        let read = gateway.query_shard(shard, WaitsFor(node.clone(), from), consistency);
        if let Ok(Ok(blocked)) = tokio::time::timeout(READ_TIME_MAX, read).await {
            return blocked;
        }
        self.unavailable.insert(shard);
        None
    }

    /// Searches again with new reads, because the shards were read at different times.
    async fn confirm(&mut self, gateway: &Gateway, instance: &Address, found: &Deadlock) -> bool {
        let mut second = Searcher::default();
        let again = second.find(gateway, instance).await;
        self.unavailable.append(&mut second.unavailable);
        again.is_some_and(|again| again.confirms(found))
    }

    async fn find_confirmed(&mut self, gateway: &Gateway, instance: &Address) -> Option<Deadlock> {
        let found = self.find(gateway, instance).await?;
        self.confirm(gateway, instance, &found)
            .await
            .then_some(found)
    }
}

impl Gateway {
    /// Returns the deadlock that an instance is part of or waits for, unless the search takes too long.
    pub(crate) async fn deadlock(&self, instance: &Address) -> Option<Deadlock> {
        // Local reads suffice for the first search, which usually finds nothing.
        let mut searcher = Searcher {
            current: self.shards().into_iter().collect(),
            ..Searcher::default()
        };
        let search = Box::pin(searcher.find_confirmed(self, instance));
        tokio::time::timeout(SEARCH_TIME_MAX, search).await.ok()?
    }

    /// Ends the deadlock that an instance is part of or waits for.
    pub(crate) async fn unblock(&self, instance: &Address) -> Result<UnblockView, GatewayError> {
        if !self.supports(Semantics::indexes_waits) {
            return Err(self.upgrade_in_progress());
        }
        if self
            .instance(instance, Consistency::Linearisable)
            .await?
            .is_none()
        {
            return Err(self.unknown_instance(instance).await);
        }
        let mut searcher = Searcher::default();
        let Some(deadlock) = searcher.find_confirmed(self, instance).await else {
            return Err(match searcher.unavailable.first() {
                Some(shard) => GatewayError::Unavailable {
                    detail: format!("cannot read shard {shard}"),
                    unknown: false,
                },
                None => GatewayError::NotFound(format!(
                    "{instance} is not in a deadlock, so nothing was changed"
                )),
            });
        };
        let mut ended = Vec::new();
        for remedy in deadlock.remedies() {
            let action = match remedy.action {
                DeadlockAction::RefuseQueued(..) => "refused",
                DeadlockAction::CancelQueued => "cancelled",
                _ => "failed",
            };
            match self.act_on_deadlock(&remedy.target, remedy.action).await {
                Ok(()) => ended.push(EndedWait {
                    instance: remedy.waiter.to_string(),
                    action: action.to_owned(),
                    target: remedy.target.to_string(),
                }),
                // An earlier remedy has let the runs continue.
                Err(GatewayError::NotFound(_)) if !ended.is_empty() => {}
                Err(error) => return Err(error),
            }
        }
        Ok(UnblockView { ended })
    }

    async fn act_on_deadlock(
        &self,
        target: &Address,
        action: DeadlockAction,
    ) -> Result<(), GatewayError> {
        let gateway = self.header(None, None)?;
        let stamp = gateway.stamp.clone();
        let command = Command::Deadlock(DeadlockRequest {
            gateway,
            target: target.clone(),
            action,
        });
        match self
            .admit(target, &Delivery::default(), stamp, command)
            .await
        {
            Err(GatewayError::Refused(it)) if it.code == "E-not-found" => {
                Err(GatewayError::NotFound(it.message))
            }
            other => other.map(drop),
        }
    }
}
