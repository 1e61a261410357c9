//! Streams the console output and failures of workers to the terminal for `troupe dev`.
//!
//! It never slows the node down: if printing falls behind, it skips turns and reports how many.

use std::sync::Arc;
use std::time::Duration;

use api::JsonText;
use cluster::action::TurnNews;
use cluster::record::TurnOutcome;
use cluster_raft::state_machine::news::News;
use server::door::questions::History;
use server::door::{Consistency, Door};
use server::http::views;
use tokio::sync::broadcast::error::RecvError;
use tokio::task::JoinSet;
use transport::ShardId;

use crate::output;

/// The polling interval while the node's shards are starting.
const PAUSE: Duration = Duration::from_millis(200);

/// Prints the output of all shards until the returned set is dropped.
pub(super) fn follow(door: &Arc<Door>) -> JoinSet<()> {
    let mut all = JoinSet::new();
    let door = Arc::clone(door);
    all.spawn(async move {
        // A new node has no shards at first.
        while door.shards().is_empty() {
            tokio::time::sleep(PAUSE).await;
        }
        let mut shards = JoinSet::new();
        for shard in door.shards() {
            shards.spawn(of_shard(Arc::clone(&door), shard));
        }
        while shards.join_next().await.is_some() {}
    });
    all
}

async fn of_shard(door: Arc<Door>, shard: ShardId) {
    let mut news = loop {
        match door.groups().subscribe(shard) {
            Some(news) => break news,
            None => tokio::time::sleep(PAUSE).await,
        }
    };
    loop {
        match news.recv().await {
            Ok(News::Turn(turn)) => report(&door, shard, &turn).await,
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

async fn report(door: &Door, shard: ShardId, turn: &TurnNews) {
    let step = History {
        address: turn.instance.clone(),
        from: turn.step,
        limit: 1,
    };
    // A local read suffices: this node applied the turn before it published the event.
    let Ok(found) = door.ask(shard, step, Consistency::Local).await else {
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
