//! Arguments of `troupe resume` and `restart`.

use clap::Args;

use super::{InstanceArguments, TargetArguments};

/// `troupe resume`
#[derive(Debug, Args)]
pub struct ResumeArguments {
    #[command(flatten)]
    pub target: TargetArguments,
    /// Resume all suspended runs of the worker NAME, as a job
    #[arg(long, conflicts_with = "all")]
    pub suspended: bool,
    /// Resume the runs of the worker NAME that were suspended at this line, as a job
    #[arg(long, value_name = "FILE:LINE", conflicts_with = "all")]
    pub at: Option<String>,
    /// Resume a suspended run on its own program, instead of migrating it to the deployed one
    #[arg(long, conflicts_with_all = ["all", "suspended", "at"])]
    pub keep_program: bool,
    /// Send the request in doubt again, because it has had no effect
    #[arg(long, conflicts_with_all = ["all", "suspended", "at", "answer", "fail"])]
    pub resend: bool,
    /// Give the step this reply or JSON response body, because its request has been performed
    #[arg(long, value_name = "JSON", conflicts_with_all = ["all", "suspended", "at", "fail"])]
    pub answer: Option<String>,
    /// Make the request count as refused, because it has had no effect and is no longer wanted
    #[arg(long, value_name = "REASON", conflicts_with_all = ["all", "suspended", "at"])]
    pub fail: Option<String>,
}

/// `troupe restart`
#[derive(Debug, Args)]
pub struct RestartArguments {
    #[command(flatten)]
    pub instance: InstanceArguments,
    /// List the calls that the new run would repeat, without restarting
    #[arg(long)]
    pub dry_run: bool,
}
