//! Collects the details of an instance that need further reads: its parent, children, open waits and requests.

use std::collections::BTreeMap;

use cluster::engine::script;
use cluster::query::{InstanceLinks, InstanceView};
use cluster::record::{InstanceStatus, TurnInput};
use transport::Address;
use vm::Semantics;
use vm::UnresolvedKind;

use super::Inspection;
use crate::gateway::queries::{Links, Resumable};
use crate::gateway::{Consistency, GatewayError};

/// The parent, children, open waits and requests of an instance.
#[derive(Debug, Default)]
pub struct Relations {
    /// The instance that spawned it.
    pub parent: Option<Address>,
    /// Its running children: those that it awaits, and those among its 50 latest.
    pub children: Vec<Address>,
    /// The lines of the saga steps that a cancellation would undo.
    pub undos: Vec<String>,
    /// Its open waits, each with `until_ms` resolved.
    pub waits: Vec<vm::WaitSummary>,
    /// The request of each open service call, by the call's public id.
    pub requests: BTreeMap<String, api::JsonText>,
    /// The facts that decide whether it can be resumed.
    pub resume: cluster::query::ResumeFacts,
}

impl Inspection {
    /// Returns the relations of an instance. They are empty during an upgrade.
    ///
    /// # Errors
    /// If the instance's shard or program cannot be read.
    pub async fn relations(&self, view: &InstanceView) -> Result<Relations, GatewayError> {
        if !self.gateway.supports(Semantics::exposes_details) {
            return Ok(Relations::default());
        }
        let shard = self.gateway.shard_of(&view.address)?;
        let links = Links(view.address.clone());
        let links = self
            .gateway
            .query_shard(shard, links, Consistency::Local)
            .await?;
        let program = self.gateway.program(view.program, &view.address).await?;
        let is_child = program
            .worker(&view.worker)
            .is_some_and(|worker| !worker.exported);
        let mut relations = Relations {
            parent: match &links.watcher {
                None if is_child => self.spawner(view).await?,
                watcher => watcher.clone(),
            },
            children: self.children(&view.address).await,
            ..Relations::default()
        };
        if self.gateway.supports(Semantics::reports_resumability) {
            let query = Resumable(view.address.clone());
            relations.resume = self
                .gateway
                .query_shard(shard, query, Consistency::Local)
                .await?;
        }
        let snapshot = view
            .snapshot
            .as_ref()
            .filter(|_| view.status == InstanceStatus::Running);
        if let Some(run) = snapshot.and_then(|snapshot| script::run(&program, snapshot).ok()) {
            let undos = run.abandoned(&program).into_iter();
            let undos = undos.filter(|entry| entry.kind == UnresolvedKind::NotUndone);
            relations.undos = undos.map(|entry| entry.at).collect();
            if !run.waits_for_slot(&program) {
                relations.waits = with_deadlines(run.open_waits(&program), &links);
            }
            relations.requests = self.open_requests(view, &run).await;
        }
        Ok(relations)
    }

    /// Finds the parent of a child that it does not watch: the receiver of the input that caused the child's start.
    async fn spawner(&self, view: &InstanceView) -> Result<Option<Address>, GatewayError> {
        let shard = self.gateway.shard_of(&view.address)?;
        let first = self.history(shard, &view.address, 1, 1).await?.pop();
        let start = first.filter(|(_, step)| matches!(step.input, TurnInput::Start { .. }));
        let Some(cause) = start.and_then(|(_, step)| step.stamp.cause) else {
            return Ok(None);
        };
        let receiver = self.message(cause).await?.map(|known| known.record.to);
        Ok(receiver.filter(|receiver| receiver.key().is_some() && *receiver != view.address))
    }

    async fn children(&self, parent: &Address) -> Vec<Address> {
        let Some(leftovers) = self.gateway.leftovers(parent).await else {
            return Vec::new();
        };
        let mut children = self.gateway.running_children(&leftovers).await;
        children.extend(leftovers.awaited);
        children.sort();
        children.dedup();
        children
    }
}

fn with_deadlines(mut waits: Vec<vm::WaitSummary>, links: &InstanceLinks) -> Vec<vm::WaitSummary> {
    for wait in &mut waits {
        let due_ms = wait.timer.and_then(|timer| links.timers.get(&timer));
        wait.until_ms = wait.until_ms.or(due_ms.copied());
    }
    waits
}
