//! Arguments of `troupe deploy`, `releases`, `rollback` and `undeploy`.

use std::path::PathBuf;

use api::{Accept, MigrateRequest};
use clap::{Args, ValueHint};

use super::{ClientArguments, ProjectArguments};

/// `troupe deploy`
#[derive(Debug, Args)]
pub struct DeployArguments {
    /// Scripts to deploy; in a project, the default is the `entries` of troupe.project.json
    #[arg(required = crate::sources::manifest_of(".").is_none(), value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub files: Vec<PathBuf>,
    /// Also switch running instances to the new script, if the point where each is waiting can be identified in it. By
    /// default, actors follow the deploy, and other running instances keep their old script
    #[arg(long)]
    pub migrate: bool,
    /// Report how --migrate would affect running instances, without deploying
    #[arg(long)]
    pub dry_run: bool,
    /// Undeploy the workers that the project no longer defines; their running instances continue
    #[arg(long)]
    pub prune: bool,
    #[command(flatten)]
    pub project: ProjectArguments,
    #[command(flatten)]
    pub migration: MigrationArguments,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// Options for instances that cannot be migrated automatically. Each implies `--migrate`.
#[derive(Debug, Args)]
pub struct MigrationArguments {
    /// Migrate running instances even if the script has changed in these risky ways
    #[arg(long, value_enum, value_delimiter = ',', value_name = "RISK")]
    pub accept: Vec<Accept>,
    /// Migrate running instances, and specify how the scripts correspond: 14=22 means that the wait on old line 14 is
    /// now on line 22, and page=account means that the state `page` was renamed to `account`
    #[arg(long, value_delimiter = ',', value_name = "OLD=NEW")]
    pub place: Vec<String>,
    /// Migrate running instances, and restart any that cannot be migrated from the top of the new script. A restarted
    /// instance keeps the state variables whose names are unchanged, and may repeat messages that it already sent
    #[arg(long)]
    pub restart: bool,
    /// Do not ask before --restart
    #[arg(long)]
    pub yes: bool,
}

impl MigrationArguments {
    /// Builds the migration request.
    #[must_use]
    pub fn request(&self, dry_run: bool) -> MigrateRequest {
        MigrateRequest {
            dry_run,
            accept: self.accept.clone(),
            place: self.place.clone(),
            restart: self.restart,
            follow: false,
        }
    }

    /// Returns whether no migration option is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.accept.is_empty() && self.place.is_empty() && !self.restart
    }
}

/// `troupe releases`
#[derive(Debug, Args)]
pub struct ReleasesArguments {
    /// Name of the project [default: that of the current directory, or else all in the namespace]
    #[arg(long)]
    pub project: Option<String>,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe rollback`
#[derive(Debug, Args)]
pub struct RollbackArguments {
    /// Name of a worker, to revert only that one [default: the whole project]
    pub name: Option<String>,
    /// Restore this release from `troupe releases` [default: the one before the last deploy]
    #[arg(long, value_name = "RELEASE", conflicts_with = "name")]
    pub to: Option<u64>,
    /// Name of the project [default: that of the current directory, or else the only one in the namespace]
    #[arg(long, conflicts_with = "name")]
    pub project: Option<String>,
    /// Go back only once, however often the command is repeated with this key
    #[arg(long, value_name = "KEY")]
    pub idempotency_key: Option<String>,
    /// Report how running instances would be affected, without rolling back
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    pub migration: MigrationArguments,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe undeploy`
#[derive(Debug, Args)]
pub struct UndeployArguments {
    /// Name of the worker
    pub name: String,
    #[command(flatten)]
    pub client: ClientArguments,
}
