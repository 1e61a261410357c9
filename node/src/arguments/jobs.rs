//! Arguments of `troupe versions`, `migrate`, `batch` and `jobs`.

use api::BatchAction;
use clap::Args;

use super::{ClientArguments, MigrationArguments, label};

/// `troupe versions`
#[derive(Debug, Args)]
pub struct VersionsArguments {
    /// Name of the worker
    pub name: String,
    /// Print the options and source of the version with this hash
    pub hash: Option<String>,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe migrate`
#[derive(Debug, Args)]
pub struct MigrateArguments {
    /// Name of the worker
    pub name: String,
    /// Deploy this version from `troupe versions` first, and migrate to it [default: the deployed version]
    #[arg(long, value_name = "HASH")]
    pub to: Option<String>,
    /// Report how running instances would be affected, without changing anything
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    pub migration: MigrationArguments,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe batch`
#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("target").required(true).multiple(true))]
pub struct BatchArguments {
    /// Action to apply to each instance
    #[arg(value_enum)]
    pub action: BatchAction,
    /// Instances as `NAME/KEY`, instead of a filter
    #[arg(value_name = "INSTANCE", group = "target", conflicts_with_all = ["worker", "status", "labels", "since", "before", "key_prefix", "program", "code", "problem"])]
    pub instances: Vec<String>,
    /// Do not ask before `cancel`, `kill`, `restart` or `erase`
    #[arg(long)]
    pub yes: bool,
    /// With `erase`: also erase their descendants, and the history of their recipients
    #[arg(long)]
    pub copies: bool,
    /// With `erase`: erase an instance although its children or recipients keep its data
    #[arg(long, conflicts_with = "copies")]
    pub keep_copies: bool,
    /// Select only instances of this worker
    #[arg(long, value_name = "NAME", group = "target")]
    pub worker: Option<String>,
    /// Select only instances with this status
    #[arg(long, value_name = "STATUS", group = "target")]
    pub status: Option<String>,
    /// Select only instances with this label; repeat to require several
    #[arg(long = "where", value_name = "LABEL=VALUE", value_parser = label, group = "target")]
    pub labels: Vec<(String, String)>,
    /// Select only runs that started at or after this timestamp, or this long ago, such as `2h`
    #[arg(long, value_name = "TIME", group = "target")]
    pub since: Option<String>,
    /// Select only runs that started before this timestamp, or more than this long ago
    #[arg(long, value_name = "TIME", group = "target")]
    pub before: Option<String>,
    /// Select only instances whose key starts with this text
    #[arg(long, value_name = "TEXT", group = "target")]
    pub key_prefix: Option<String>,
    /// Select only instances that run the program with this hash
    #[arg(long, value_name = "HASH", group = "target")]
    pub program: Option<String>,
    /// Select only instances whose last error has this code
    #[arg(long, value_name = "CODE", group = "target")]
    pub code: Option<String>,
    /// Select only the instances of this group of `troupe problems`
    #[arg(long, value_name = "ID", group = "target")]
    pub problem: Option<String>,
    /// Count the selected instances without changing them
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe jobs`
#[derive(Debug, Args)]
pub struct JobsArguments {
    /// Wait for the job with this id, and print its result
    pub id: Option<String>,
    /// Cancel the job; its earlier work remains
    #[arg(long, requires = "id")]
    pub cancel: bool,
    #[command(flatten)]
    pub client: ClientArguments,
}
