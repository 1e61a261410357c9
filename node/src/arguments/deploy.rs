//! Arguments of `troupe deploy`, `rollback` and `undeploy`.

use std::path::PathBuf;

use api::{Accept, MigrateRequest};
use clap::{Args, ValueHint};

use super::ClientArguments;

/// `troupe deploy`
#[derive(Debug, Args)]
pub struct DeployArguments {
    /// Scripts to deploy
    #[arg(required = true, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub files: Vec<PathBuf>,
    /// Also migrate running instances whose position in the new script is unambiguous
    #[arg(long)]
    pub migrate: bool,
    /// Report how --migrate would affect running instances, without deploying
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub migration: MigrationArguments,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}

/// Options for instances that cannot be migrated automatically. Each implies `--migrate`.
#[derive(Debug, Args)]
pub struct MigrationArguments {
    /// Migrate despite these kinds of risky change
    #[arg(long, value_enum, value_delimiter = ',', value_name = "RISK")]
    pub accept: Vec<Accept>,
    /// Migrate, mapping old to new wait lines (14=22) or state names (page=account)
    #[arg(long, value_delimiter = ',', value_name = "OLD=NEW")]
    pub place: Vec<String>,
    /// Migrate, and restart the instances that cannot migrate. They keep states of the same name, and send earlier
    /// messages again
    #[arg(long)]
    pub restart: bool,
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
        }
    }

    /// Returns whether no migration option is set.
    #[must_use]
    pub fn is_empty(&self) -> bool {
        self.accept.is_empty() && self.place.is_empty() && !self.restart
    }
}

/// `troupe rollback`
#[derive(Debug, Args)]
pub struct RollbackArguments {
    /// Name of the worker
    pub name: String,
    /// Report how running instances would be affected, without rolling back
    #[arg(long)]
    pub dry_run: bool,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub migration: MigrationArguments,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}

/// `troupe undeploy`
#[derive(Debug, Args)]
pub struct UndeployArguments {
    /// Name of the worker
    pub name: String,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}
