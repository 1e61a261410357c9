//! `troupe start`: starts a run, with an optional key, config and first message.

use anyhow::bail;
use api::{DeployedWorkerView, Outcome, Problem, StartRequest};

use crate::arguments::{StartArguments, Wait};
use crate::client::{Client, segment, with_query};

pub(in crate::commands) fn run(arguments: &StartArguments) -> anyhow::Result<()> {
    let config = arguments.config.as_deref();
    let message = arguments.message.as_deref();
    let request = StartRequest {
        key: arguments.key.clone(),
        config: config
            .map(|text| crate::commands::json::argument("the input", text))
            .transpose()?,
        message: message
            .map(|text| crate::commands::json::argument("--message", text))
            .transpose()?,
    };
    if request
        .message
        .as_ref()
        .is_some_and(|it| it.as_str() == "null")
    {
        bail!(
            "the first message cannot be `null`, which a start takes for no message\nhint: start the run, then use `troupe send`"
        );
    }
    if arguments.delivery.wait == Wait::Reply {
        bail!(
            "`--wait reply` does not apply to a start; use `troupe call` to send a message and wait for its reply"
        );
    }
    let path = with_query(
        &format!("/workers/{}/instances", segment(&arguments.name)),
        [
            ("wait", Some(arguments.delivery.wait.as_str().to_owned())),
            ("if_exists", arguments.attach.then(|| "attach".to_owned())),
            ("deliver", arguments.deliver.then(|| "true".to_owned())),
        ],
    );
    let key = arguments.delivery.idempotency_key.as_deref();
    let client = Client::new(&arguments.client);
    super::waiting::warn(&client, &arguments.name, &arguments.delivery);
    let accepted = client.submit(&path, &request, key, false);
    let mut accepted = accepted.map_err(|error| suggest_key(error, &arguments.name))?;
    if accepted.created == Some(false) {
        eprintln!("note: the instance already has a run; nothing was started");
    }
    // The message that started an existing run may no longer be retained, so it cannot be polled.
    if let (Some(false), None, Wait::Outcome, Some(instance)) = (
        accepted.created,
        &accepted.outcome,
        arguments.delivery.wait,
        &accepted.instance,
    ) {
        let run = super::result::await_end(&client, instance, accepted.run.clone())?;
        accepted.outcome = Some(Outcome {
            status: run.status,
            result: run.result,
            error: run.error,
            dead_letter: None,
        });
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

/// Adds a hint if `name` is `NAME/KEY`, which other commands accept.
fn suggest_key(mut error: anyhow::Error, name: &str) -> anyhow::Error {
    if let Some((name, key)) = name.split_once('/')
        && let Some(problem) = error.downcast_mut::<Problem>()
        && problem.code == "E-bad-address"
    {
        problem.hint = Some(format!(
            "run `troupe start {quoted_name} --key {quoted_key}`",
            quoted_name = crate::output::shell_word(name),
            quoted_key = crate::output::shell_word(key)
        ));
    }
    error
}
