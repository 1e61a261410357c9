//! `troupe verify`: replays the history of instances and reports differences from the record.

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
struct Sum {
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
    let mut sum = Sum::default();
    let bar = ProgressBar::new_spinner();
    for address in addresses(&client, arguments, &mut sum.sampled)? {
        verify(&client, &address, &mut sum)?;
        bar.set_message(format!("{} instances, {} turns", sum.instances, sum.turns));
        bar.tick();
    }
    bar.finish_and_clear();
    if sum.instances == 0 {
        bail!("no matching instances; see `troupe list`");
    }
    match arguments.client.output {
        Output::Json => output::json(&sum)?,
        Output::Table => say(&sum),
    }
    let is_right = sum.wrong.is_empty()
        && sum.turns > 0
        && !(arguments.complete && (sum.sampled || sum.begin_later + sum.not_kept > 0));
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
    let most = arguments.sample.unwrap_or(usize::MAX);
    let mut all = Vec::new();
    let names = arguments.names.iter().map(|name| instance(name));
    for (name, key) in names.clone() {
        match key {
            Some(key) => all.push(format!("{name}/{key}")),
            None => {
                let path = format!("/workers/{}/instances", segment(name));
                *sampled |= list(client, &path, most, &mut all)?;
            }
        }
    }
    if arguments.names.is_empty() {
        *sampled |= list(client, "/instances", most, &mut all)?;
    }
    Ok(all)
}

/// Appends up to `limit` instances. Returns whether there are more.
fn list(client: &Client, path: &str, most: usize, all: &mut Vec<String>) -> anyhow::Result<bool> {
    let before = all.len();
    let mut cursor = String::new();
    loop {
        let left = most - (all.len() - before);
        let page: InstancePage = client.get(&format!("{path}?limit={}{cursor}", left.min(PAGE)))?;
        all.extend(
            page.instances
                .iter()
                .map(|one| format!("{}/{}", one.name, one.key)),
        );
        match page.next {
            Some(next) if all.len() - before < most => {
                cursor = format!("&cursor={}", segment(&next));
            }
            next => return Ok(next.is_some()),
        }
    }
}

fn verify(client: &Client, address: &str, sum: &mut Sum) -> anyhow::Result<()> {
    let path = format!("{}/verification", instance_path(address));
    let view: VerificationView = client.get(&path)?;
    sum.instances += 1;
    sum.turns += view.turns;
    match view.from {
        None => sum.not_kept += 1,
        Some(_) if !view.is_whole => sum.begin_later += 1,
        Some(_) => {}
    }
    if let Some(step) = view.first_difference {
        sum.wrong.push(format!("{address} differs at step {step}"));
    }
    match view.is_present {
        Some(true) => sum.states_equal += 1,
        Some(false) => sum.wrong.push(format!(
            "the state of {address} differs from its replayed history"
        )),
        None => {}
    }
    Ok(())
}

fn say(sum: &Sum) {
    let result = match sum.wrong.is_empty() {
        true => "all as recorded",
        false => "not all as recorded",
    };
    output::line(&format!(
        "{}, {}: {result}, {} equal",
        counted(sum.instances, "instance"),
        counted(sum.turns, "turn"),
        counted(sum.states_equal, "state")
    ));
    if sum.sampled {
        output::line("only a sample was verified; there are more instances");
    }
    if sum.begin_later > 0 {
        output::line(&format!(
            "{}: only partly verified, because the start of the history has been pruned",
            counted(sum.begin_later, "instance")
        ));
    }
    if sum.not_kept > 0 {
        output::line(&format!(
            "{}: not verified, because no step to replay from is retained",
            counted(sum.not_kept, "instance")
        ));
    }
    for wrong in &sum.wrong {
        output::line(wrong);
    }
}

fn counted(number: u64, what: &str) -> String {
    format!("{number} {what}{}", if number == 1 { "" } else { "s" })
}
