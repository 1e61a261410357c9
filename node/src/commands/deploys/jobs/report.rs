//! Prints the progress and results of migrations and batches.

use std::process::ExitCode;

use api::{BatchView, JobStatus, JobView, MigrationView, ResumeDecision};
use serde::Serialize;
use serde::de::DeserializeOwned;

use crate::commands::deploys::migration_report;
use crate::{output, timestamps};

/// A kind of job.
pub(super) trait Job: Serialize + DeserializeOwned {
    /// The route that lists these jobs.
    const PATH: &str;

    fn common(&self) -> &JobView;
    fn title(&self) -> String;
    fn progress(&self) -> String;
    /// Prints the result of a completed job.
    fn print_result(&self);
    /// Returns the exit code for a completed job.
    fn exit_code(&self) -> ExitCode;
}

impl Job for MigrationView {
    const PATH: &str = "/migrations";

    fn common(&self) -> &JobView {
        &self.job
    }

    fn title(&self) -> String {
        format!(
            "migrate {} to {:.12}{}",
            self.worker,
            self.program,
            dry_run_suffix(self.dry_run)
        )
    }

    fn progress(&self) -> String {
        format!(
            "{} migrated, {} of {} shards",
            self.moved, self.shards_done, self.shards
        )
    }

    fn print_result(&self) {
        if self.dry_run || self.migrated.is_empty() {
            migration_report::dry_run(&self.migrated, self.restart);
        } else {
            migration_report::show(&self.migrated);
        }
    }

    fn exit_code(&self) -> ExitCode {
        migration_report::exit_code(&self.migrated, self.restart)
    }
}

impl Job for BatchView {
    const PATH: &str = "/batches";

    fn common(&self) -> &JobView {
        &self.job
    }

    fn title(&self) -> String {
        let decision = match self.decision {
            None => "",
            Some(ResumeDecision::Resend) if self.renew_keys => " --resend --renew-keys",
            Some(ResumeDecision::Resend) => " --resend",
            Some(ResumeDecision::Answer { .. }) => " --answer",
            Some(ResumeDecision::Fail { .. }) => " --fail",
        };
        format!(
            "{:?}{decision}{}",
            self.action,
            dry_run_suffix(self.dry_run)
        )
        .to_lowercase()
    }

    fn progress(&self) -> String {
        if self.dry_run {
            format!("{} selected", self.selected)
        } else {
            let skipped = match self.skipped {
                0 => String::new(),
                count => format!(", {count} skipped (nothing to do)"),
            };
            format!(
                "{} selected, {} succeeded, {} failed{skipped}",
                self.selected, self.succeeded, self.failed
            )
        }
    }

    fn print_result(&self) {
        output::line(&format!("{}: {}", self.title(), self.progress()));
        if self.action == api::BatchAction::Retry && self.skipped > 0 {
            eprintln!(
                "hint: `retry` only ends backoffs; `troupe resume NAME/KEY` continues a failed workflow without repeating its steps"
            );
        }
        if self.dry_run && !self.examples.is_empty() {
            output::line(&format!("for example {}", self.examples.join(", ")));
        }
        if !self.repeated_calls.is_empty() {
            output::line("new runs repeat these calls (counted in the first 100 instances):");
            let calls = self.repeated_calls.iter();
            output::table(
                &["call", "times"],
                calls.map(|(call, times)| vec![call.clone(), times.to_string()]),
            );
        }
        if !self.failures.is_empty() {
            let failures = self.failures.iter();
            let rows = failures.map(|failure| {
                vec![
                    failure.instance.clone(),
                    failure.code.clone(),
                    failure.message.clone(),
                ]
            });
            output::table(&["instance", "code", "error"], rows);
            if self.failed > self.failures.len() as u64 {
                eprintln!("only the first {} failures are shown", self.failures.len());
            }
        }
    }

    fn exit_code(&self) -> ExitCode {
        ExitCode::from(u8::from(self.failed > 0))
    }
}

fn dry_run_suffix(is_dry_run: bool) -> &'static str {
    if is_dry_run { " (dry run)" } else { "" }
}

pub(super) fn status(job: &JobView) -> &'static str {
    match job.status {
        JobStatus::Running => "running",
        JobStatus::Completed => "completed",
        JobStatus::Failed => "failed",
        JobStatus::Cancelled => "cancelled",
    }
}

/// Prints all jobs, newest first.
pub(super) fn list(migrations: &[MigrationView], batches: &[BatchView]) {
    let mut rows: Vec<Vec<String>> = migrations
        .iter()
        .map(row)
        .chain(batches.iter().map(row))
        .collect();
    if rows.is_empty() {
        return eprintln!("no jobs found; `troupe migrate` and `troupe batch` start them");
    }
    rows.sort_by(|a, b| b.cmp(a));
    output::table(&["started", "id", "job", "status", "progress"], rows);
}

fn row<J: Job>(job: &J) -> Vec<String> {
    let common = job.common();
    vec![
        timestamps::iso(common.started_ms),
        common.id.clone(),
        job.title(),
        status(common).to_owned(),
        job.progress(),
    ]
}
