//! Implements `--wait` for `send` and `start`, including waits longer than a node allows for one request.

use api::{Accepted, DeployedWorkerView, MessageView};

use crate::arguments::{DeliveryArguments, Wait};
use crate::client::{Client, segment};

/// Warns that `--wait outcome` may never return for a daemon. If the lookup fails, the main request reports the error.
pub(in crate::commands) fn warn(client: &Client, name: &str, delivery: &DeliveryArguments) {
    if delivery.wait != Wait::Outcome {
        return;
    }
    let served = client.get::<DeployedWorkerView>(&format!("/programs/{}", segment(name)));
    if served.is_ok_and(|served| served.worker.daemon) {
        eprintln!(
            "note: {name} is a daemon, so its run may never end; use `--wait turn` to wait only until the message \
             is processed"
        );
    }
}

/// Polls until the event selected by `--wait` has happened, in case the node's first response came before it.
pub(super) fn await_outcome(
    client: &Client,
    accepted: &mut Accepted,
    delivery: &DeliveryArguments,
) -> anyhow::Result<()> {
    if delivery.wait == Wait::Commit || accepted.outcome.is_some() {
        return Ok(());
    }
    let first = accepted
        .first
        .as_ref()
        .filter(|_| delivery.wait == Wait::Turn);
    let id = first.unwrap_or(&accepted.message);
    eprintln!("note: {id} was accepted but has not been processed yet; still waiting");
    let wait = delivery.wait.as_str();
    let path = format!("/messages/{}?wait={wait}", segment(id));
    while accepted.outcome.is_none() {
        accepted.outcome = client.get::<MessageView>(&path)?.outcome;
    }
    Ok(())
}
