//! Adds up the backlogs of all shards by worker, for `troupe doctor` and `GET /v1/cluster/backlog`.

use std::collections::BTreeMap;

use api::BacklogView;
use cluster::query::Backlog;
use cluster::record::QuotaRecord;
use futures::future::try_join_all;
use transport::Address;
use vm::Semantics;

use crate::administration::Administration;
use crate::gateway::queries::Backlogs;
use crate::gateway::{Consistency, GatewayError};

impl Administration {
    /// Returns the workers and services that have a backlog or are paused, longest backlog first.
    ///
    /// # Errors
    /// If a shard cannot be read or an upgrade is in progress.
    pub async fn backlogs(&self) -> Result<Vec<BacklogView>, GatewayError> {
        if !self.gateway.supports(Semantics::schedules_fairly) {
            return Err(self.gateway.upgrade_in_progress());
        }
        let shards = self.gateway.shards().into_iter();
        // Read locally: this report is used to diagnose overloaded shards, which serve linearisable reads slowly.
        let parts = try_join_all(shards.map(|shard| {
            self.gateway
                .query_shard(shard, Backlogs, Consistency::Local)
        }));
        let (parts, now_ms) = (parts.await?, self.gateway.groups().wall_ms());
        let mut all = BTreeMap::<Address, BacklogView>::new();
        for (backlogs, quotas) in parts {
            for (name, backlog) in backlogs {
                let quota = quotas.iter().find(|(of, _)| of == name.namespace());
                let view = all.entry(name.clone()).or_insert_with(|| BacklogView {
                    namespace: name.namespace().to_string(),
                    name: name.name().to_owned(),
                    ..BacklogView::default()
                });
                add(view, &backlog, quota.map(|(_, quota)| quota), now_ms);
            }
        }
        let mut all: Vec<BacklogView> = all.into_values().collect();
        all.sort_by_key(|view| std::cmp::Reverse(view.queued + view.mailbox));
        Ok(all)
    }
}

fn add(view: &mut BacklogView, backlog: &Backlog, quota: Option<&QuotaRecord>, now_ms: u64) {
    view.mailbox += backlog.mailbox;
    view.paused |= backlog.is_paused;
    let Some(lane) = &backlog.lane else { return };
    view.queued += lane.queued();
    view.discarding += lane.drain_until.saturating_sub(lane.first);
    view.age_ms = view.age_ms.max(now_ms.saturating_sub(lane.since_ms));
    view.chain_hops = view.chain_hops.max(lane.hops);
    if let Some(sender) = &lane.sender {
        view.sender = Some(sender.name().to_owned());
    }
    let Some(quota) = quota.filter(|_| lane.is_worker) else {
        return;
    };
    let (turns, earlier_turns) = quota.turns_at(now_ms);
    if quota.is_full() {
        view.quota = Some("stored_bytes".to_owned());
    } else if quota
        .turns_max()
        .is_some_and(|max| turns.max(earlier_turns) >= max)
    {
        view.quota
            .get_or_insert_with(|| "turns_per_second".to_owned());
    }
}
