//! Implements `--wait` for `send` and `start`, including waits longer than a node allows for one request.

use std::time::{Duration, Instant};

use anyhow::ensure;
use api::{Accepted, DeployedWorkerView, MessageView};

use crate::arguments::{DeliveryArguments, Wait};
use crate::client::{Client, segment};

const NOTE_EVERY: Duration = Duration::from_secs(60);
/// How long, and how often, a message that no shard knows is looked up.
const UNKNOWN_FOR: Duration = Duration::from_secs(600);
const UNKNOWN_DELAY: Duration = Duration::from_millis(250);

/// Warns that `--wait outcome` may never return for a daemon. If the lookup fails, the main request reports the error.
pub(in crate::commands) fn warn(client: &Client, name: &str, delivery: &DeliveryArguments) {
    if delivery.wait != Wait::Outcome {
        return;
    }
    let served = client.get::<DeployedWorkerView>(&format!("/programs/{}", segment(name)));
    if let Ok(served) = served
        && served.worker.daemon
    {
        let kind = if served.worker.model == Some(api::WorkerModel::Actor) {
            "an actor"
        } else {
            "a daemon"
        };
        eprintln!(
            "note: {name} is {kind}, so its run may never end; use `--wait turn` to wait only until the message \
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
    let await_one = |id| {
        let wait = || await_message(client, id, delivery.wait, None);
        match &accepted.instance {
            Some(instance) => super::stalled::report_during(client, instance, wait),
            None => wait(),
        }
    };
    let mut outcome = await_one(&accepted.message)?.outcome;
    let continues = outcome.as_ref().is_some_and(|it| it.status == "waiting");
    if let (Wait::Turn, true, Some(first)) = (delivery.wait, continues, &accepted.first) {
        outcome = await_one(first)?.outcome;
    }
    accepted.outcome = outcome;
    Ok(())
}

/// Polls until a message has a reply or an outcome.
pub(super) fn await_message(
    client: &Client,
    id: &str,
    wait: Wait,
    deadline: Option<Instant>,
) -> anyhow::Result<MessageView> {
    let path = format!("/messages/{}?wait={}", segment(id), wait.as_str());
    let (mut noted, mut known) = (Instant::now(), Instant::now());
    loop {
        let view: MessageView = client.poll(|_| path.clone(), deadline)?;
        if view.reply.is_some() || view.outcome.is_some() {
            return Ok(view);
        }
        if view.status == "unknown" {
            // A start has no record until its first turn.
            ensure!(
                known.elapsed() < UNKNOWN_FOR,
                "message {id} is unknown or no longer retained"
            );
            std::thread::sleep(UNKNOWN_DELAY);
        } else {
            known = Instant::now();
        }
        if noted.elapsed() >= NOTE_EVERY {
            eprintln!("note: {id} was accepted; still waiting");
            noted = Instant::now();
        }
    }
}
