//! Implements `--all` for `pause`, `resume`, `cancel` and `kill`: acts on all instances and queued work of a worker.

use anyhow::bail;
use api::{DeployedWorkerView, Problem, WorkerActionView, WorkerModel, WorkerView};

use crate::arguments::{CancelArguments, InstanceArguments, Output};
use crate::client::{self, Client, segment};
use crate::commands::confirmation;
use crate::output;

pub(in crate::commands) fn pause(arguments: &InstanceArguments) -> anyhow::Result<()> {
    post(arguments, "pause", |view| {
        let queued = format!(
            "held until `troupe resume --all {}`",
            output::shell_word(&view.name)
        );
        ("paused", queued)
    })
}

pub(in crate::commands) fn resume(arguments: &InstanceArguments) -> anyhow::Result<()> {
    post(arguments, "resume", |_| ("resumed", "released".to_owned()))
}

pub(in crate::commands) fn kill(arguments: &InstanceArguments) -> anyhow::Result<()> {
    post(arguments, "kill", |_| ("killed", DISCARDED.to_owned()))
}

pub(in crate::commands) fn cancel(arguments: &CancelArguments) -> anyhow::Result<()> {
    let route = match arguments.within {
        Some(within_ms) => format!("cancel?within_ms={within_ms}"),
        None => "cancel".to_owned(),
    };
    let (client, name) = (
        Client::new(&arguments.instance.client),
        &arguments.instance.instance,
    );
    if !arguments.yes {
        let consequence = if is_daemon_tree(&client, name) {
            format!("this discards the state of all instances of the daemon {name}")
        } else {
            format!("this cancels all work of {name}, and undoes its steps")
        };
        confirmation::ask(&consequence, "`troupe pause --all` stops it without a loss")?;
    }
    explain_fields(&client, name);
    post(&arguments.instance, &route, |_| {
        ("cancelled", DISCARDED.to_owned())
    })
}

pub(super) const DISCARDS_FIELDS: &str =
    "in this stored program, cancelling discards the fields of a class instance";

/// Returns whether the end of an instance discards state with which its next message would have continued.
pub(in crate::commands) fn is_daemon_tree(client: &Client, worker: &str) -> bool {
    let deployed = client.get::<DeployedWorkerView>(&format!("/programs/{}", segment(worker)));
    deployed.is_ok_and(|it| it.worker.daemon && it.worker.model == Some(WorkerModel::Tree))
}

/// Warns if cancelling many instances discards their fields.
pub(in crate::commands) fn explain_fields(client: &Client, worker: &str) {
    let deployed = client.get::<DeployedWorkerView>(&format!("/programs/{}", segment(worker)));
    let discards_fields = |worker: &WorkerView| {
        worker.is_class && worker.model == Some(WorkerModel::StoredAsync) && !worker.survives_cancel
    };
    if deployed.is_ok_and(|it| discards_fields(&it.worker)) {
        eprintln!("note: {DISCARDS_FIELDS}");
    }
}

/// Adds a hint about `--all` if no instance was found for a bare worker name.
pub(in crate::commands) fn suggest(
    mut error: anyhow::Error,
    command: &str,
    target: &str,
) -> anyhow::Error {
    if let Some(problem) = error.downcast_mut::<Problem>()
        && problem.code == cluster::codes::UNKNOWN_INSTANCE
        && client::instance(target).1.is_none()
    {
        let earlier = problem
            .hint
            .take()
            .map_or_else(String::new, |hint| format!("{hint}; "));
        problem.hint = Some(format!(
            "{earlier}`troupe {command} --all {quoted_target}` applies to all its instances",
            quoted_target = output::shell_word(target)
        ));
    }
    error
}

const DISCARDED: &str = "discarded; messages from other senders become dead letters";

/// Sends the request and prints the result. `describe` words what happened to the instances and to the queued work.
fn post(
    arguments: &InstanceArguments,
    route: &str,
    describe: impl Fn(&WorkerActionView) -> (&'static str, String),
) -> anyhow::Result<()> {
    let (name, key) = client::instance(&arguments.instance);
    if key.is_some() {
        let instance = &arguments.instance;
        bail!(
            "--all requires a worker name, but `{instance}` is an instance; pass `{name}`, or omit --all"
        );
    }
    let path = format!("/workers/{}/{route}", segment(name));
    // Use the long migration timeout, because the node may have to visit millions of instances.
    let view: WorkerActionView = Client::for_migration(&arguments.client).post(&path, &(), None)?;
    if arguments.client.output == Output::Json {
        return output::json(&view);
    }
    let (done, queued) = describe(&view);
    let plural = if view.instances == 1 { "" } else { "s" };
    output::line(&format!(
        "{done:<10}{} instance{plural} of {}",
        view.instances, view.name
    ));
    output::line(&format!("queued    {}, {queued}", view.queued));
    Ok(())
}
