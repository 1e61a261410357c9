//! Streams the console output and failures of workers to the terminal for `troupe dev`.
//!
//! Printing never slows the node down: if it falls behind, it skips the output of some turns and says how many.

use std::collections::BTreeSet;
use std::sync::Arc;
use std::time::Duration;

use api::JsonText;
use cluster::action::TurnEvent;
use cluster::record::TurnOutcome;
use cluster_raft::state_machine::events::ShardEvent;
use server::gateway::queries::History;
use server::gateway::{Consistency, Gateway};
use server::http::views;
use server::known_secrets::redact;
use tokio::sync::broadcast::Receiver;
use tokio::sync::broadcast::error::RecvError;
use tokio::task::JoinSet;
use transport::ShardId;

use crate::output;

/// The polling interval while a group is starting.
const PAUSE: Duration = Duration::from_millis(10);

/// Prints the output of all shards until the returned set is dropped.
pub(super) fn follow(gateway: &Arc<Gateway>) -> JoinSet<()> {
    let mut all = JoinSet::new();
    let gateway = Arc::clone(gateway);
    all.spawn(async move {
        let mut maps = gateway.groups().system();
        let (mut followed, mut followers) = (BTreeSet::new(), JoinSet::new());
        loop {
            let map = Arc::clone(&maps.borrow_and_update());
            for first in map.groups.keys().filter(|first| followed.insert(**first)) {
                followers.spawn(follow_group(Arc::clone(&gateway), *first));
            }
            if maps.changed().await.is_err() {
                return;
            }
        }
    });
    all
}

/// Prints the output of the group that starts at `first`. It subscribes again after a split has ended the subscription.
async fn follow_group(gateway: Arc<Gateway>, first: ShardId) {
    loop {
        if let Some(events) = gateway.groups().subscribe(first) {
            print_events(&gateway, events).await;
        }
        tokio::time::sleep(PAUSE).await;
    }
}

async fn print_events(gateway: &Gateway, mut events: Receiver<ShardEvent>) {
    loop {
        match events.recv().await {
            Ok(ShardEvent::Turn(turn)) => report(gateway, &turn).await,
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

async fn report(gateway: &Gateway, turn: &TurnEvent) {
    let Ok(shard) = gateway.shard_of(&turn.instance) else {
        return;
    };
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
        output::line(&format!("{name}: {}", redact(line)));
    }
    if matches!(turn.outcome, TurnOutcome::Suspended(_)) {
        output::line(&format!(
            "{name}: suspended; fix the script or remove the cause, then run `troupe resume {quoted_name}`",
            quoted_name = output::shell_word(&name.to_string())
        ));
    }
    if matches!(turn.outcome, TurnOutcome::Trapped(_)) && event.input == "message" {
        let message = event.message.as_ref().map_or("null", JsonText::as_str);
        let message = output::shortened(&redact(message), 100);
        output::line(&format!(
            "{name}: turn rolled back; the message is now a dead letter: {message}"
        ));
    }
}
