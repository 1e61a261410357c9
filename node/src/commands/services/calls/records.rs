//! `troupe calls list`, and the descriptions of calls that other commands print.

use api::{CallErrorView, CallRecordPage, CallRequestView};

use crate::arguments::{InstanceArguments, Output};
use crate::client::{Client, instance_path};
use crate::output;

pub(in crate::commands) const PARTIAL: &str =
    "calls may be missing, because the run is long or its history was pruned";

pub(in crate::commands) fn read(arguments: &InstanceArguments) -> anyhow::Result<CallRecordPage> {
    Client::new(&arguments.client).get(&format!("{}/calls", instance_path(&arguments.instance)))
}

pub(super) fn list(arguments: &InstanceArguments) -> anyhow::Result<()> {
    let page = read(arguments)?;
    if arguments.client.output == Output::Json {
        return output::json(&page);
    }
    let rows = page.calls.iter().map(|call| {
        vec![
            call.step.to_string(),
            describe(&call.request),
            call.request.key.clone().unwrap_or_default(),
            call.request.key_origin.clone().unwrap_or_default(),
            call.attempts.to_string(),
            outcome(&call.outcome, call.error.as_ref()),
        ]
    });
    output::table(
        &["step", "call", "key", "origin", "attempts", "outcome"],
        rows,
    );
    if page.is_partial {
        eprintln!("{PARTIAL}");
    }
    Ok(())
}

/// Prints the calls that took over the key of an earlier one, if history can be read.
pub(in crate::commands) fn print_inherited_keys(arguments: &InstanceArguments) {
    for call in read(arguments).into_iter().flat_map(|page| page.calls) {
        if let (Some(key), Some("inherited")) =
            (&call.request.key, call.request.key_origin.as_deref())
        {
            output::line(&format!(
                "key       {key} inherited at step {} by {}",
                call.step,
                describe(&call.request)
            ));
        }
    }
}

/// Formats a call like `Bank.refund("o-1") [undo of charge]`.
pub(in crate::commands) fn describe(call: &CallRequestView) -> String {
    let mut text = call.name();
    if let Some(arguments) = call.arguments.as_ref().map(api::JsonText::as_str) {
        let list = arguments
            .strip_prefix('[')
            .and_then(|rest| rest.strip_suffix(']'))
            .filter(|_| call.method.is_some());
        text += &format!("({})", output::shortened(list.unwrap_or(arguments), 60));
    }
    match (&call.step_name, call.is_undo) {
        (Some(step), true) => format!("{text} [undo of {step}]"),
        (Some(step), false) => format!("{text} [step {step}]"),
        (None, true) => format!("{text} [undo]"),
        (None, false) => text,
    }
}

pub(in crate::commands) fn outcome(outcome: &str, error: Option<&CallErrorView>) -> String {
    let Some(error) = error else {
        return outcome.to_owned();
    };
    if outcome == "succeeded" {
        // The script received a response, whose status is an error.
        return error.message.clone();
    }
    let code = error
        .status
        .map_or_else(|| error.code.clone(), |status| status.to_string());
    format!(
        "{outcome} ({code}: {})",
        output::shortened(&error.message, 80)
    )
}
