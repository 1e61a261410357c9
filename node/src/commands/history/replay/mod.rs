//! `troupe replay`: prints the past states of an instance and the changes of each step.

mod group;
mod versions;

use api::{DeployRequest, PastPage, PastStep};

use super::changes;
use crate::arguments::{Output, ReplayArguments};
use crate::client::{Client, instance_path, segment};
use crate::{output, timestamps};

/// The maximum length of a value in the table, in characters.
const SHOWN: usize = 60;

pub(in crate::commands) fn run(arguments: &ReplayArguments) -> anyhow::Result<()> {
    let [instance] = &arguments.instances[..] else {
        return group::run(arguments);
    };
    if arguments.story.is_some() {
        return group::run(arguments);
    }
    let page = read(arguments, instance, None)?;
    let is_json = arguments.client.output == Output::Json;
    if !arguments.with.is_empty() {
        let scripts = crate::commands::deploys::deploy::read(&arguments.with, &arguments.project)?;
        let other = read(arguments, instance, Some(&scripts))?;
        if is_json {
            output::json(&other)?;
        } else {
            versions::print(&page, &other);
        }
    } else if is_json {
        output::json(&page)?;
    } else {
        match (&arguments.at, page.steps.last()) {
            (Some(_), Some(step)) => print_step(step),
            _ => steps(arguments, &page),
        }
    }
    if let Some(step) = page.first_difference {
        eprintln!(
            "the replay of step {step} differs from the record, so later states are unreliable; this is a bug, \
             please report it with the history"
        );
    }
    if page.next.is_some() {
        eprintln!("more results are available; raise --limit, or continue with --from");
    }
    Ok(())
}

/// Fetches up to `--limit` past steps of an instance. If `with` is set, they are replayed on those scripts.
fn read(
    arguments: &ReplayArguments,
    instance: &str,
    with: Option<&DeployRequest>,
) -> anyhow::Result<PastPage> {
    let client = Client::new(&arguments.client);
    let base = format!("{}/states", instance_path(instance));
    let mut fixed = Vec::new();
    for (name, text) in [("at", &arguments.at), ("to", &arguments.to)] {
        if let Some(text) = text {
            fixed.push(format!(
                "{name}={}",
                segment(&super::when::parse_when(text)?)
            ));
        }
    }
    fixed.extend(
        arguments
            .show
            .as_ref()
            .map(|show| format!("show={}", segment(show))),
    );
    let mut from = arguments
        .from
        .as_deref()
        .map(super::when::parse_when)
        .transpose()?;
    let mut all = PastPage {
        steps: Vec::new(),
        next: None,
        first_difference: None,
    };
    loop {
        let mut query = fixed.clone();
        query.push(format!("limit={}", arguments.limit - all.steps.len()));
        query.extend(from.as_ref().map(|from| format!("from={}", segment(from))));
        let path = format!("{base}?{}", query.join("&"));
        let page: PastPage = match with {
            Some(scripts) => client.post(&path, scripts, None)?,
            None => client.get(&path)?,
        };
        all.steps.extend(page.steps);
        all.next = page.next;
        all.first_difference = all.first_difference.or(page.first_difference);
        from.clone_from(&all.next);
        if all.next.is_none() || all.steps.len() >= arguments.limit {
            return Ok(all);
        }
    }
}

/// Prints one step with its full state.
fn print_step(step: &PastStep) {
    let event = &step.event;
    output::line(&format!("step      {}", event.step));
    output::line(&format!("time      {}", timestamps::iso(event.at_ms)));
    output::line(&format!("input     {}", input(step)));
    output::line(&format!("outcome   {}", event.outcome));
    match &step.state {
        Some(states) => states
            .iter()
            .for_each(|state| output::line(&format!("state     {state}"))),
        None if step.value.is_none() && step.threw.is_none() => {
            output::line(
                "state     unknown: no run is active at this step, or its start has been pruned",
            );
        }
        None => output::line(&format!("value     {}", value(step))),
    }
}

fn steps(arguments: &ReplayArguments, page: &PastPage) {
    let mut before: Option<&PastStep> = None;
    let mut rows = Vec::new();
    for step in &page.steps {
        let changed = match arguments.show {
            Some(_) => {
                let value = value(step);
                before
                    .is_none_or(|before| self::value(before) != value)
                    .then_some(value)
            }
            None => Some(changes::between(
                before.and_then(|step| step.state.as_deref()),
                step.state.as_deref(),
            )),
        };
        before = Some(step);
        if let Some(changed) = changed {
            let event = &step.event;
            rows.push(vec![
                event.step.to_string(),
                timestamps::iso(event.at_ms),
                input(step),
                event.outcome.clone(),
                changed,
            ]);
        }
    }
    let last = if arguments.show.is_some() {
        "value"
    } else {
        "state"
    };
    output::table(&["step", "time", "input", "outcome", last], rows);
}

fn input(step: &PastStep) -> String {
    let event = &step.event;
    let from = event.from.iter().map(|from| format!(" from {from}"));
    let message = event.message.iter();
    let message = message.map(|message| format!(" {}", output::shortened(message.as_str(), SHOWN)));
    std::iter::once(event.input.clone())
        .chain(message)
        .chain(from)
        .collect()
}

fn value(step: &PastStep) -> String {
    match (&step.value, &step.threw) {
        (Some(value), _) => value.to_string(),
        (None, Some(why)) => format!("threw: {why}"),
        (None, None) => "unknown".to_owned(),
    }
}
