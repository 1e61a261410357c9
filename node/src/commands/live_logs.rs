//! Streams the console output and failures of workers to the terminal for `troupe dev`.
//!
//! Printing never slows the node down: if it falls behind, it skips the output of some turns and says how many.

use std::sync::Arc;
use std::time::Duration;

use api::JsonText;
use cluster::action::TurnEvent;
use cluster::record::TurnOutcome;
use cluster_raft::state_machine::events::ShardEvent;
use server::gateway::queries::History;
use server::gateway::{Consistency, Gateway};
use server::http::views;
use tokio::sync::broadcast::error::RecvError;
use tokio::task::JoinSet;
use transport::ShardId;

use crate::output;

/// The polling interval while the node's shards are starting.
const PAUSE: Duration = Duration::from_millis(200);

/// Prints the output of all shards until the returned set is dropped.
pub(super) fn follow(gateway: &Arc<Gateway>) -> JoinSet<()> {
    let mut all = JoinSet::new();
    let gateway = Arc::clone(gateway);
    all.spawn(async move {
        // A new node has no shards at first.
        while gateway.shards().is_empty() {
            tokio::time::sleep(PAUSE).await;
        }
        let mut shards = JoinSet::new();
        for shard in gateway.shards() {
            shards.spawn(follow_shard(Arc::clone(&gateway), shard));
        }
        while shards.join_next().await.is_some() {}
    });
    all
}

async fn follow_shard(gateway: Arc<Gateway>, shard: ShardId) {
    let mut events = loop {
        match gateway.groups().subscribe(shard) {
            Some(events) => break events,
            None => tokio::time::sleep(PAUSE).await,
        }
    };
    loop {
        match events.recv().await {
            Ok(ShardEvent::Turn(turn)) => report(&gateway, shard, &turn).await,
            Ok(_) => {}
            Err(RecvError::Lagged(count)) => {
                output::line(&format!(
                    "… skipped the output of {count} turns; see `troupe logs`"
                ));
            }
            Err(RecvError::Closed) => return,
        }
    }
}

async fn report(gateway: &Gateway, shard: ShardId, turn: &TurnEvent) {
    let step = History {
        address: turn.instance.clone(),
        from: turn.step,
        limit: 1,
    };
    // A local read suffices: this node applied the turn before it published the event.
    let Ok(found) = gateway.query_shard(shard, step, Consistency::Local).await else {
        return;
    };
    let record = found.iter().find(|(step, _)| *step == turn.step);
    let Some(Ok(event)) = record.map(|(step, record)| views::event(*step, record)) else {
        return;
    };
    let name = &turn.instance;
    for line in event.notes.iter().flat_map(|note| note.lines()) {
        output::line(&format!("{name}: {line}"));
    }
    if matches!(turn.outcome, TurnOutcome::Trapped(_)) && event.input == "message" {
        let message = event.message.as_ref().map_or("null", JsonText::as_str);
        let message = output::shortened(message, 100);
        output::line(&format!(
            "{name}: turn rolled back; the message is now a dead letter: {message}"
        ));
    }
}
