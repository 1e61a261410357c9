//! `troupe restart`: starts a new run of an instance on the deployed script, keeping its state.

use api::{CallRecordPage, InstanceView, Problem};

use crate::arguments::{Output, RestartArguments};
use crate::client::{Client, instance_path};
use crate::commands::confirmation;
use crate::commands::services::calls::records;
use crate::output;

pub(in crate::commands) fn run(
    RestartArguments {
        instance: arguments,
        dry_run,
        renew_keys,
        yes,
    }: &RestartArguments,
) -> anyhow::Result<()> {
    let calls = records::read(arguments);
    if *dry_run {
        return preview(&calls?, arguments.client.output);
    }
    if !(*yes || *renew_keys) {
        confirm(calls.as_ref(), &arguments.instance)?;
    }
    let query = if *renew_keys { "?renew_keys=true" } else { "" };
    let path = format!("{}/restart{query}", instance_path(&arguments.instance));
    let view: InstanceView = Client::new(&arguments.client).post(&path, &(), None)?;
    if arguments.client.output == Output::Json {
        return output::json(&view);
    }
    output::line(&format!("restarted {}/{}", view.name, view.key));
    output::line(&format!("status    {}", view.status));
    output::line(&format!("program   {}", view.program));
    super::get::print_states(&view);
    // A client may restart an instance without the permission to read its calls.
    calls.iter().for_each(print_repeated);
    super::get::unresolved(&view.unresolved);
    if view.unresolved.iter().any(api::UnresolvedView::has_undo) {
        output::line(
            "note      a restart does not undo saga steps; to undo them, run `troupe cancel` first",
        );
    }
    // Check the status, because a running instance can also have an error, left by a queued message that failed.
    match view.error.as_ref().filter(|_| view.status == "failed") {
        Some(error) => Err(anyhow::anyhow!(
            "{}\nhint: the new run failed at startup, but the state is kept; fix the script, deploy it, and \
             restart again",
            super::get::failure(error)
        )),
        None => Ok(()),
    }
}

/// Asks if the new run may repeat a call. The request to restart reports an unknown instance.
fn confirm(calls: Result<&CallRecordPage, &anyhow::Error>, instance: &str) -> anyhow::Result<()> {
    let repeated = match calls {
        Ok(calls) => {
            let known = calls
                .repeated()
                .map(|call| records::describe(&call.request));
            let earlier = (calls.repeats_on_restart && calls.is_partial)
                .then(|| "calls that its history has lost".to_owned());
            Vec::from_iter(known.chain(earlier))
        }
        Err(error)
            if error
                .downcast_ref::<Problem>()
                .is_some_and(|it| it.status == 404) =>
        {
            Vec::new()
        }
        Err(_) => vec!["its calls, which cannot be listed".to_owned()],
    };
    if repeated.is_empty() {
        return Ok(());
    }
    let consequence = format!(
        "a new run repeats with new idempotency keys:\n  {}",
        repeated.join("\n  ")
    );
    let resume = format!(
        "`troupe resume {}` continues a run where it has stopped",
        output::shell_word(instance)
    );
    confirmation::ask(&consequence, &resume)
}

fn preview(calls: &CallRecordPage, form: Output) -> anyhow::Result<()> {
    if form == Output::Json {
        return output::json(&calls.repeated().collect::<Vec<_>>());
    }
    print_repeated(calls);
    output::line(&format!(
        "a restart would repeat {}",
        output::count(calls.repeated().count(), "recorded call")
    ));
    Ok(())
}

fn print_repeated(calls: &CallRecordPage) {
    for call in calls.repeated() {
        output::line(&format!(
            "repeats   {}: {}",
            records::describe(&call.request),
            records::outcome(&call.outcome, call.error.as_ref())
        ));
    }
    if calls.repeats_on_restart && calls.is_partial {
        output::line(&format!("note      {}", records::PARTIAL));
    }
    if calls.repeated().next().is_some() {
        output::line(
            "note      a new run has new idempotency keys, so a service performs these calls again",
        );
    }
}
