//! `troupe fork`: continues an instance from a past step with different inputs, and compares the outcome with the
//! original.

use std::collections::BTreeMap;

use anyhow::Context;
use api::{ForkInstanceView, ForkMessageView, ForkRequest, ForkView, JsonText};

use super::changes;
use super::when::parse_when;
use crate::arguments::{ForkArguments, Output};
use crate::client::{Client, instance_path};
use crate::output;

/// The maximum number of messages in each table.
const SHOWN: usize = 40;
/// The maximum length of a message, in characters.
const MESSAGE_CHARS_MAX: usize = 100;

pub(in crate::commands) fn run(arguments: &ForkArguments) -> anyhow::Result<()> {
    let client = Client::new(&arguments.instance.client);
    let path = format!("{}/fork", instance_path(&arguments.instance.instance));
    let view: ForkView = client.post(&path, &request(arguments)?, None)?;
    match arguments.instance.client.output {
        Output::Json => output::json(&view)?,
        Output::Table => print(&view),
    }
    Ok(())
}

fn request(arguments: &ForkArguments) -> anyhow::Result<ForkRequest> {
    let for_ms = vm::duration_ms(&arguments.lasts);
    let for_ms = for_ms.with_context(|| {
        format!(
            "invalid duration `{}`; expected a value such as `10m`",
            arguments.lasts
        )
    })?;
    let replace = arguments.replace.iter().map(|text| {
        let (step, message) = parts(text, "STEP=JSON")?;
        let step = step
            .parse()
            .with_context(|| format!("invalid step number `{step}`"))?;
        Ok((step, message))
    });
    Ok(ForkRequest {
        at: parse_when(&arguments.at)?,
        messages: arguments
            .message
            .iter()
            .map(|text| json(text))
            .collect::<Result<_, _>>()?,
        answers: arguments
            .answer
            .iter()
            .map(|text| parts(text, "SERVICE=JSON"))
            .collect::<anyhow::Result<BTreeMap<_, _>>>()?,
        for_ms,
        live: arguments.live,
        without: arguments.without.clone(),
        replace: replace.collect::<anyhow::Result<_>>()?,
    })
}

fn parts(text: &str, form: &str) -> anyhow::Result<(String, JsonText)> {
    let parts = text.split_once('=');
    let (name, value) =
        parts.with_context(|| format!("invalid value `{text}`; expected {form}"))?;
    Ok((name.to_owned(), json(value)?))
}

fn json(text: &str) -> anyhow::Result<JsonText> {
    JsonText::parse(text).with_context(|| format!("`{text}` is not valid JSON"))
}

fn print(view: &ForkView) {
    let all = if view.then.is_empty() && view.now.is_empty() {
        "all "
    } else {
        ""
    };
    output::line(&format!(
        "unchanged messages after step {}: {all}{}",
        view.step, view.same
    ));
    for (title, sent) in [
        ("original", &view.then),
        ("fork", &view.now),
        ("unanswered", &view.unanswered),
    ] {
        let rows = sent.iter().take(SHOWN).map(row);
        if !sent.is_empty() {
            output::line("");
            output::table(&[title, "from", "to", "message"], rows);
        }
        if sent.len() > SHOWN {
            output::line(&format!(
                "… and {} more; `--output json` shows all",
                sent.len() - SHOWN
            ));
        }
    }
    let rows = view
        .instances
        .iter()
        .map(|one| vec![one.instance.clone(), one.status.clone(), changes_of(one)]);
    output::line("");
    output::table(&["instance", "status", "original → fork"], rows);
    for warning in &view.warnings {
        eprintln!("warning: {warning}");
    }
}

/// Describes how a forked instance's state, status and result differ from the original.
fn changes_of(one: &ForkInstanceView) -> String {
    let mut parts = vec![changes::between(Some(&one.then), Some(&one.now))];
    let (then, now) = (one.result_then.as_slice(), one.result.as_slice());
    let result = changes::between(Some(then), Some(now));
    match &one.status_then {
        Some(then) if *then != one.status => parts.push(format!("status {then} → {}", one.status)),
        Some(_) if !result.is_empty() => parts.push(format!("result {result}")),
        None => parts.push("starts only in the fork".to_owned()),
        Some(_) => {}
    }
    parts.retain(|part| !part.is_empty());
    if parts.is_empty() {
        "unchanged".to_owned()
    } else {
        parts.join(", ")
    }
}

fn row(sent: &ForkMessageView) -> Vec<String> {
    vec![
        format!("{} ms {}", sent.at_ms, sent.kind),
        sent.from.clone(),
        sent.to.clone(),
        output::fitting(sent.message.as_str(), MESSAGE_CHARS_MAX),
    ]
}
