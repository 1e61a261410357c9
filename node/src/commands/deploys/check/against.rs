//! `troupe check --against`: reports whether instances of an earlier script could migrate to the new one.
//!
//! It checks every line at which an instance could be waiting, and so needs no cluster. In contrast, `deploy --dry-run`
//! checks the instances that are actually running.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};
use vm::migration::{AcceptedRisks, Blocker, Plan, text_of};
use vm::{BuildLimits, Program};

use crate::arguments::ProjectArguments;
use crate::commands::deploys::remedies::remedies;
use crate::output;
use crate::sources::ScriptRoot;

/// The migration outcome for instances that wait at one line.
pub(super) struct WaitOutcome {
    worker: String,
    at: String,
    /// The source text of the line at which the instances wait.
    text: String,
    to: Result<String, Obstacle>,
}

/// The reason why instances cannot migrate, and how to fix it.
struct Obstacle {
    text: String,
    /// Whether a run may migrate nevertheless, depending on its history.
    is_uncertain: bool,
    accept: Option<String>,
    remedy: Option<String>,
}

impl WaitOutcome {
    /// Returns whether a run that waits there would stay behind.
    pub(super) fn is_blocked(&self) -> bool {
        self.to.as_ref().is_err_and(|why| !why.is_uncertain)
    }
}

/// Compares each worker of the script `old` with the worker of the same name in `programs`.
pub(super) fn waits(
    old: &Path,
    project: &ProjectArguments,
    programs: &[Program],
) -> anyhow::Result<Vec<WaitOutcome>> {
    let (directory, entries) = ScriptRoot::select(&[PathBuf::from(old)], project)?;
    let mut waits = Vec::new();
    for entry in &entries {
        let compiled = compiler::compile_files(entry, &directory, &BuildLimits::default());
        let old = compiled.map_err(|rejected| {
            super::print(&rejected);
            anyhow::anyhow!("cannot compare against `{entry}` because it does not compile")
        })?;
        for worker in old.program.workers() {
            waits.extend(of_worker(&old.program, &worker.name, programs));
        }
    }
    Ok(waits)
}

fn of_worker(old: &Program, worker: &str, programs: &[Program]) -> Vec<WaitOutcome> {
    let same = programs
        .iter()
        .find(|program| program.worker(worker).is_some());
    let new = same.or(programs.first());
    let Some(new) = new else {
        return Vec::new();
    };
    let wait = |at: String, to: Result<String, Obstacle>| WaitOutcome {
        worker: worker.to_owned(),
        text: text_of(old, &at).to_owned(),
        at,
        to,
    };
    match Plan::new(old, new, worker, AcceptedRisks::default()) {
        Ok(plan) => {
            let waits = plan.waits(old, new).into_iter();
            let waits = waits.map(|(at, to)| {
                let why = |stays: Blocker| Obstacle {
                    text: stays.to_string(),
                    is_uncertain: stays == Blocker::Unchecked,
                    accept: stays.accept_value().map(str::to_owned),
                    remedy: plan.remedy(old, new, &at, &stays),
                };
                let to = to.map_err(why);
                wait(at, to)
            });
            waits.collect()
        }
        Err(none) => {
            let text = none.to_string();
            let why = Obstacle {
                text,
                is_uncertain: false,
                accept: None,
                remedy: None,
            };
            vec![wait(String::new(), Err(why))]
        }
    }
}

/// Prints the outcomes as a table, followed by remedies.
pub(super) fn print(waits: &[WaitOutcome]) {
    let rows = waits.iter().map(|wait| {
        let then = match &wait.to {
            Ok(to) => format!("continue at {to}"),
            Err(why) if why.is_uncertain => "depends on the run's history".to_owned(),
            Err(why) => format!("cannot migrate: {}", why.text),
        };
        vec![wait.worker.clone(), wait.at.clone(), then]
    });
    output::table(&["worker", "waiting at", "outcome"], rows);
    remedies(
        waits.iter().filter_map(|wait| {
            let remedy = wait.to.as_ref().err()?.remedy.as_deref()?;
            Some((wait.at.as_str(), wait.text.as_str(), remedy))
        }),
        None,
    );
}

pub(super) fn to_json(waits: &[WaitOutcome]) -> Value {
    let waits = waits.iter().map(|wait| {
        let why = wait.to.as_ref().err();
        json!({
            "worker": wait.worker,
            "at": wait.at,
            "text": wait.text,
            "to": wait.to.as_ref().ok(),
            "why": why.map(|why| &why.text),
            "accept": why.and_then(|why| why.accept.as_deref()),
            "remedy": why.and_then(|why| why.remedy.as_deref()),
        })
    });
    waits.collect()
}
