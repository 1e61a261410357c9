//! `troupe start`: starts a run, with an optional key, config and first message.

use anyhow::bail;
use api::{Accepted, DeployedWorkerView, StartRequest};

use crate::arguments::{StartArguments, Wait};
use crate::client::{Client, segment};

pub(in crate::commands) fn run(arguments: &StartArguments) -> anyhow::Result<()> {
    let config = arguments.config.as_deref();
    let message = arguments.message.as_deref();
    let request = StartRequest {
        key: arguments.key.clone(),
        config: config
            .map(|text| crate::commands::json::argument("--config", text))
            .transpose()?,
        message: message
            .map(|text| crate::commands::json::argument("--message", text))
            .transpose()?,
    };
    if arguments.delivery.wait == Wait::Reply {
        bail!(
            "`--wait reply` does not apply to a start; use `troupe call` to send a message and wait for its reply"
        );
    }
    let wait = arguments.delivery.wait.as_str();
    let attach = if arguments.attach {
        "&if_exists=attach"
    } else {
        ""
    };
    let path = format!(
        "/workers/{}/instances?wait={wait}{attach}",
        segment(&arguments.name)
    );
    let key = arguments.delivery.idempotency_key.as_deref();
    let client = Client::new(&arguments.client);
    super::waiting::warn(&client, &arguments.name, &arguments.delivery);
    let mut accepted: Accepted = client.post(&path, &request, key)?;
    if accepted.created == Some(false) {
        eprintln!("note: the instance already has a run; nothing was started");
    }
    // The message that started an existing run may no longer be retained, so it cannot be polled.
    while accepted.created == Some(false)
        && accepted.outcome.is_none()
        && arguments.delivery.wait != Wait::Commit
    {
        accepted = client.post(&path, &request, key)?;
    }
    super::waiting::await_outcome(&client, &mut accepted, &arguments.delivery)?;
    if arguments.key.is_none() && arguments.message.is_none() {
        note_key(&client, &arguments.name);
    }
    super::send::print(&accepted, arguments.client.output)?;
    super::send::check_outcome(&client, &accepted, accepted.first.as_deref())
}

/// Warns if the worker routes messages by key, since they will miss an instance whose key was generated.
fn note_key(client: &Client, name: &str) {
    let served = client.get::<DeployedWorkerView>(&format!("/programs/{}", segment(name)));
    if served.is_ok_and(|served| served.worker.keyed) {
        eprintln!(
            "note: {name} routes messages by `key`, but this instance has a generated key and will not receive \
             them; pass `--key KEY` to choose its key"
        );
    }
}
