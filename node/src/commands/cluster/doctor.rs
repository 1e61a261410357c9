//! `troupe doctor`: checks this machine and the cluster, and suggests fixes. It writes nothing but a temporary file.

mod backlog;
mod cluster;
mod machine;
mod secrets;
mod sizes;
mod time_zones;

use std::process::ExitCode;

use anyhow::anyhow;
use serde::Serialize;

use crate::arguments::{self, DoctorArguments, Output};
use crate::output;

const URL: &str = "TROUPE_URL";

/// The result of a check.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "lowercase")]
enum Verdict {
    Good,
    /// Works now, but may cause problems.
    Doubtful,
    Bad,
}

#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
struct Check {
    /// The subject of the check.
    what: &'static str,
    verdict: Verdict,
    /// The finding, as shown to the user.
    found: String,
    /// The suggested fix.
    #[serde(skip_serializing_if = "Option::is_none")]
    hint: Option<String>,
}

impl Check {
    fn good(what: &'static str, found: impl Into<String>) -> Check {
        Check {
            what,
            verdict: Verdict::Good,
            found: found.into(),
            hint: None,
        }
    }

    fn doubtful(what: &'static str, found: impl Into<String>, hint: impl Into<String>) -> Check {
        Check {
            verdict: Verdict::Doubtful,
            hint: Some(hint.into()),
            ..Check::good(what, found)
        }
    }

    fn bad(what: &'static str, found: impl Into<String>, hint: impl Into<String>) -> Check {
        Check {
            verdict: Verdict::Bad,
            ..Check::doubtful(what, found, hint)
        }
    }
}

/// Runs and prints the checks. The exit code is 1 if any verdict is bad.
pub(in crate::commands) fn run(arguments: &DoctorArguments) -> anyhow::Result<ExitCode> {
    let checks = match &arguments.url {
        Some(url) => [cluster::at(url), of_data(url)].concat(),
        None => {
            let config = super::node::settings(&arguments.node)?;
            let mut checks = machine::all(&config);
            if let Some(directory) = &config.secrets {
                checks.extend(secrets::all(directory));
            }
            let node = &arguments.node;
            // Only flags take precedence over `TROUPE_URL`, which selects the cluster for every other command.
            let has_address = node.http.is_some() && node.http != std::env::var("TROUPE_HTTP").ok()
                || node.config.is_some();
            checks.extend(match url_from_environment()? {
                Some(url) if !has_address => [cluster::at(&url), of_data(&url)].concat(),
                _ => [cluster::all(&config), of_data(&cluster::url(&config))].concat(),
            });
            checks
        }
    };
    match arguments.output {
        Output::Json => output::json(&checks)?,
        Output::Table => print(&checks),
    }
    let is_bad = checks.iter().any(|check| check.verdict == Verdict::Bad);
    Ok(if is_bad {
        ExitCode::FAILURE
    } else {
        ExitCode::SUCCESS
    })
}

/// Checks what the cluster at `url` holds.
fn of_data(url: &str) -> Vec<Check> {
    [backlog::at(url), sizes::at(url), time_zones::at(url)].concat()
}

/// Parses `TROUPE_URL`, if it is set.
fn url_from_environment() -> anyhow::Result<Option<String>> {
    match std::env::var(URL) {
        Ok(text) if !text.is_empty() => {
            let url = arguments::url(&text).map_err(|error| anyhow!("{URL}: {error}"))?;
            Ok(Some(url))
        }
        _ => Ok(None),
    }
}

fn print(checks: &[Check]) {
    let rows = checks.iter().map(|check| {
        let verdict = match check.verdict {
            Verdict::Good => "good",
            Verdict::Doubtful => "doubtful",
            Verdict::Bad => "BAD",
        };
        vec![
            check.what.to_owned(),
            verdict.to_owned(),
            check.found.clone(),
        ]
    });
    output::table(&["check", "verdict", "found"], rows);
    let hints = checks
        .iter()
        .filter_map(|check| Some((check.what, check.hint.as_ref()?)));
    for (number, (what, hint)) in hints.enumerate() {
        if number == 0 {
            output::line("");
        }
        output::line(&format!("{what}: {hint}"));
    }
}
