//! Arguments of `troupe backup`, `troupe restore`, and the commands for a cluster that was restored in a pause.

use std::path::PathBuf;

use clap::{Args, ValueHint};

use super::cancel::duration_ms;
use super::{ClientArguments, Output};

/// `troupe backup`
#[derive(Debug, Args)]
#[command(after_help = "\
The backup is a consistent cut across all shards, so a restore neither loses nor duplicates messages. It contains \
everything that was acknowledged before it started. The cluster keeps serving requests meanwhile.

Examples:
  troupe backup
  troupe backup --to /backups/
  troupe backup --to bank.backup --url http://node-2:7070
  troupe backup --to monday.backup --since sunday.backup
  troupe backup --to s3://backups/bank --recipient age1…
  troupe backup --to - | zstd > bank.backup.zst
  troupe restore --check bank.backup")]
pub struct BackupArguments {
    /// File to create, `-` for standard output, or s3://BUCKET/NAME.backup. In an existing directory or under
    /// s3://BUCKET/PREFIX, the backup is named after the cluster and the current time
    #[arg(long, value_name = "FILE|DIR|URL", default_value = ".", value_hint = ValueHint::AnyPath)]
    pub to: PathBuf,
    /// Encrypt the backup for this age public key; may be repeated. A bucket, or a cluster that holds credentials, needs a key or `none`
    #[arg(long, value_name = "KEY", value_delimiter = ',')]
    pub recipient: Vec<String>,
    /// Store only what has changed since this full backup, which a restore then needs too
    #[arg(long, value_name = "FILE|URL", value_hint = ValueHint::FilePath)]
    pub since: Option<PathBuf>,
    /// File with the age private key, if the backup in --since is encrypted
    #[arg(long, env = "TROUPE_BACKUP_IDENTITY", value_name = "FILE", value_hint = ValueHint::FilePath, value_parser = super::path())]
    pub identity: Option<PathBuf>,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe restore`
#[derive(Debug, Args)]
#[command(after_help = "\
Creates a single-node cluster with a new id. Start it with `troupe node` on the same data directory; other nodes join \
with empty directories and receive replicas. The new cluster ignores nodes of the old one, but two clusters on one bus \
cannot share a name: stop the old cluster, or pass --cluster.

Examples:
  troupe restore --check bank.backup
  troupe restore bank.backup --data ./node-1
  troupe restore s3://backups/bank --identity key.txt --data ./node-1
  troupe node --data ./node-1 --cluster bank --bus nats://127.0.0.1:4222")]
pub struct RestoreArguments {
    /// Backup file, `-` for standard input, the s3:// URL of a backup, or s3://BUCKET/PREFIX for the newest one there
    #[arg(value_name = "FILE|URL", value_hint = ValueHint::FilePath)]
    pub file: PathBuf,
    /// Verify the backup and print a summary, without restoring it
    #[arg(long)]
    pub check: bool,
    /// List the backups under an s3:// prefix, without restoring one
    #[arg(long, conflicts_with = "check")]
    pub list: bool,
    /// File with the age private key for an encrypted backup
    #[arg(long, short, env = "TROUPE_BACKUP_IDENTITY", value_name = "FILE", value_hint = ValueHint::FilePath, value_parser = super::path())]
    pub identity: Option<PathBuf>,
    /// The full backup that an incremental one needs [default: the one beside it, under its original name]
    #[arg(long, value_name = "FILE|URL", value_hint = ValueHint::FilePath, conflicts_with = "list")]
    pub base: Option<PathBuf>,
    /// Succeed without restoring if the data directory already contains a node
    #[arg(long, conflicts_with_all = ["check", "list"])]
    pub if_empty: bool,
    /// Send no requests and fire no timers until `troupe cluster resume`, which is the default; `troupe cluster requests` lists what is held
    #[arg(long, conflicts_with_all = ["check", "list"])]
    pub paused: bool,
    /// Send requests and fire timers as soon as the node starts, without a review
    #[arg(long, conflicts_with_all = ["check", "list", "paused"])]
    pub resumed: bool,
    /// The output of `troupe cluster erasures`; the restore repeats the erasures that followed the backup
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, conflicts_with_all = ["check", "list"])]
    pub erasures: Option<PathBuf>,
    /// Data directory of the new node; must be empty or not exist
    #[arg(long, env = "TROUPE_DATA", value_name = "DIR", default_value = "troupe-data", value_hint = ValueHint::DirPath, value_parser = super::path())]
    pub data: PathBuf,
    /// Name of the new cluster [default: the name in the backup]
    #[arg(long, env = "TROUPE_CLUSTER", value_name = "NAME")]
    pub cluster: Option<String>,
    /// Number of Raft groups to divide the backup's shards into, regardless of how many it had [default: 1]
    #[arg(long, env = "TROUPE_GROUPS", value_name = "N", value_parser = clap::value_parser!(u32).range(1..))]
    pub groups: Option<u32>,
    /// Output format
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
}

/// `troupe cluster requests`
#[derive(Debug, Args)]
pub struct RequestsArguments {
    /// Maximum number of requests to list for each service [default: all]
    #[arg(long, value_name = "N")]
    pub limit: Option<usize>,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe cluster resume`
#[derive(Debug, Args)]
#[command(after_help = "\
The cluster cannot be paused again. Review what it will send first.

Examples:
  troupe cluster requests
  troupe cluster resume --grace 2m")]
pub struct EndPauseArguments {
    /// How long timers remain held, so that services can answer the calls whose timeouts have passed; at most 10m
    #[arg(long, value_name = "DURATION", default_value = "30s", value_parser = duration_ms)]
    pub grace: u64,
    /// Do not ask before workers repeat their writes since the backup
    #[arg(long)]
    pub yes: bool,
    #[command(flatten)]
    pub client: ClientArguments,
}
