//! Arguments of `troupe resume` and `restart`.

use clap::Args;

use super::{InstanceArguments, TargetArguments};

/// `troupe resume`
#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("decision").conflicts_with("all"))]
#[command(group = clap::ArgGroup::new("runs").multiple(true).conflicts_with("all"))]
pub struct ResumeArguments {
    #[command(flatten)]
    pub target: TargetArguments,
    /// Resume all suspended runs of the worker NAME, as a job; with a decision, only preview their requests
    #[arg(long, group = "runs")]
    pub suspended: bool,
    /// Like --suspended, for the runs that were suspended at this line
    #[arg(long, value_name = "FILE:LINE", group = "runs")]
    pub at: Option<String>,
    /// Give the decision to exactly the requests that the preview with this id has listed
    #[arg(long, value_name = "ID", group = "runs", requires = "decision", conflicts_with_all = ["suspended", "at"])]
    pub confirm: Option<String>,
    /// Resume a suspended run on its own program, instead of migrating it to the deployed one
    #[arg(long, conflicts_with_all = ["all", "suspended", "at"])]
    pub keep_program: bool,
    /// Send the request in doubt again, because it has had no effect
    #[arg(long, group = "decision")]
    pub resend: bool,
    /// With --resend for a group, let a request get a new idempotency key if its own cannot be used again
    #[arg(long, requires_all = ["resend", "runs"], conflicts_with_all = ["all", "answer", "fail"])]
    pub renew_keys: bool,
    /// Give the step this reply or JSON response body, because its request has been performed
    #[arg(long, value_name = "JSON", group = "decision")]
    pub answer: Option<String>,
    /// Make the request count as refused, because it has had no effect and is no longer wanted; `fetch` gets status 400
    #[arg(long, value_name = "REASON", group = "decision")]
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
    /// Restart a run of a stored program with unsafe rules, although the new run repeats its writes with new keys
    #[arg(long)]
    pub renew_keys: bool,
    /// Do not ask before the new run repeats calls
    #[arg(long)]
    pub yes: bool,
}
