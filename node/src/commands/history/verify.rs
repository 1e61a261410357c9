//! `troupe verify`: replays the history of instances, and reports where the replay differs from the recorded outcome.

use std::process::ExitCode;

use anyhow::bail;
use api::{InstancePage, VerificationView};
use indicatif::ProgressBar;
use serde::Serialize;

use crate::arguments::{Output, VerifyArguments};
use crate::client::{Client, instance, instance_path, segment};
use crate::output;

/// The number of instances per list request.
const PAGE: usize = 500;

/// Totals over all verified instances.
#[derive(Default, Serialize)]
struct Totals {
    instances: u64,
    turns: u64,
    states_equal: u64,
    begin_later: u64,
    not_kept: u64,
    wrong: Vec<String>,
    /// Whether `--sample` skipped instances.
    sampled: bool,
}

/// Verifies the instances. The exit code is 1 if anything differs or no turn could be replayed.
pub(in crate::commands) fn run(arguments: &VerifyArguments) -> anyhow::Result<ExitCode> {
    let client = Client::new(&arguments.client);
    let mut totals = Totals::default();
    let bar = ProgressBar::new_spinner();
    for address in addresses(&client, arguments, &mut totals.sampled)? {
        verify(&client, &address, &mut totals)?;
        bar.set_message(format!(
            "{} instances, {} turns",
            totals.instances, totals.turns
        ));
        bar.tick();
    }
    bar.finish_and_clear();
    if totals.instances == 0 {
        bail!("no matching instances; see `troupe list`");
    }
    match arguments.client.output {
        Output::Json => output::json(&totals)?,
        Output::Table => print_totals(&totals),
    }
    let is_right = totals.wrong.is_empty()
        && totals.turns > 0
        && !(arguments.complete && (totals.sampled || totals.begin_later + totals.not_kept > 0));
    Ok(if is_right {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    })
}

/// Expands the arguments into instance addresses. A bare worker name selects all its instances.
fn addresses(
    client: &Client,
    arguments: &VerifyArguments,
    sampled: &mut bool,
) -> anyhow::Result<Vec<String>> {
    let limit = arguments.sample.unwrap_or(usize::MAX);
    let mut all = Vec::new();
    let names = arguments.names.iter().map(|name| instance(name));
    for (name, key) in names.clone() {
        match key {
            Some(key) => all.push(format!("{name}/{key}")),
            None => {
                let path = format!("/workers/{}/instances", segment(name));
                *sampled |= list(client, &path, limit, &mut all)?;
            }
        }
    }
    if arguments.names.is_empty() {
        *sampled |= list(client, "/instances", limit, &mut all)?;
    }
    Ok(all)
}

/// Appends up to `limit` instances. Returns whether there are more.
fn list(client: &Client, path: &str, limit: usize, all: &mut Vec<String>) -> anyhow::Result<bool> {
    let before = all.len();
    let mut cursor = String::new();
    loop {
        let left = limit - (all.len() - before);
        let page: InstancePage = client.get(&format!("{path}?limit={}{cursor}", left.min(PAGE)))?;
        all.extend(
            page.instances
                .iter()
                .map(|one| format!("{}/{}", one.name, one.key)),
        );
        match page.next {
            Some(next) if all.len() - before < limit => {
                cursor = format!("&cursor={}", segment(&next));
            }
            next => return Ok(next.is_some()),
        }
    }
}

fn verify(client: &Client, address: &str, totals: &mut Totals) -> anyhow::Result<()> {
    let path = format!("{}/verification", instance_path(address));
    let view: VerificationView = client.get(&path)?;
    totals.instances += 1;
    totals.turns += view.turns;
    match view.from {
        None => totals.not_kept += 1,
        Some(_) if !view.is_whole => totals.begin_later += 1,
        Some(_) => {}
    }
    if let Some(step) = view.first_difference {
        totals
            .wrong
            .push(format!("{address} differs at step {step}"));
    }
    match view.is_present {
        Some(true) => totals.states_equal += 1,
        Some(false) => totals.wrong.push(format!(
            "the state of {address} differs from its replayed history"
        )),
        None => {}
    }
    Ok(())
}

fn print_totals(totals: &Totals) {
    let result = if totals.wrong.is_empty() {
        "all as recorded"
    } else {
        "not all as recorded"
    };
    output::line(&format!(
        "{}, {}: {result}, {} equal",
        counted(totals.instances, "instance"),
        counted(totals.turns, "turn"),
        counted(totals.states_equal, "state")
    ));
    if totals.sampled {
        output::line("only a sample was verified; there are more instances");
    }
    if totals.begin_later > 0 {
        output::line(&format!(
            "{}: only partly verified, because the start of the history has been pruned",
            counted(totals.begin_later, "instance")
        ));
    }
    if totals.not_kept > 0 {
        output::line(&format!(
            "{}: not verified, because no step to replay from is retained",
            counted(totals.not_kept, "instance")
        ));
    }
    for wrong in &totals.wrong {
        output::lines(wrong);
    }
}

fn counted(number: u64, noun: &str) -> String {
    format!("{number} {noun}{}", if number == 1 { "" } else { "s" })
}
