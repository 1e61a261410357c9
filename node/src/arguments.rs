//! Defines the commands, flags and help texts of the command line.

// Doc comments are help texts here, and a flattened field has none.
#![allow(missing_docs)]

mod backup;
mod calls;
mod cancel;
mod cluster;
mod dead_letters;
mod deploy;
mod erase;
mod getting_started;
mod help;
mod jobs;
mod limit;
mod lists;
mod message;
mod node;
mod overview;
mod past;
mod quota;
#[cfg(test)]
mod reference;
mod resume;
mod schedules;
mod secrets;

use std::path::PathBuf;

use bench::BenchArguments;
use clap::builder::{PathBufValueParser, TypedValueParser};
use clap::{Args, Parser, Subcommand, ValueEnum, ValueHint};
use server::config::expand_home;

pub use crate::variables::ProjectArguments;
pub use backup::{BackupArguments, EndPauseArguments, RequestsArguments, RestoreArguments};
pub use calls::{CallsCommand, ResolveCommand};
pub use cancel::CancelArguments;
pub use dead_letters::{
    DeadLetterArguments, DeadLetterFilterArguments, DeadLettersArguments, DeadLettersCommand,
};
pub use deploy::{
    DeployArguments, MigrationArguments, ReleasesArguments, RollbackArguments, UndeployArguments,
};
pub use erase::EraseArguments;
pub use getting_started::{DemoArguments, NewArguments};
pub use jobs::{BatchArguments, JobsArguments, MigrateArguments, VersionsArguments};
pub use limit::{LimitArguments, LimitCommand, LimitTargetArguments};
pub use lists::{ActivityArguments, ListArguments, ProblemsArguments, ServicesArguments};
pub use message::MessageArguments;
pub use node::{DevArguments, DevClock, NodeArguments};
pub use past::{
    DebugArguments, ForkArguments, QueryArguments, RecordArguments, ReplayArguments, RowsArguments,
    VerifyArguments,
};
pub use quota::{Limit, QuotaArguments, QuotaCommand};
pub use resume::{RestartArguments, ResumeArguments};
pub use schedules::{BackfillArguments, ScheduleArguments, SchedulesArguments, SchedulesCommand};
pub use secrets::SecretsCommand;

use crate::authority::Authority;
pub use cluster::{
    ClusterCommand, DrainArguments, NodeNameArguments, RebalanceArguments, RecoverArguments,
    SemanticsArguments, SplitArguments, TransferArguments,
};

/// A distributed runtime for durable workers.
#[derive(Debug, Parser)]
#[command(name = "troupe", version, about, long_about = None, max_term_width = 100)]
#[command(
    after_help = "To get started, run `troupe demo`, or create a project with `troupe new NAME`."
)]
pub struct Arguments {
    /// The command to run.
    #[command(subcommand)]
    pub command: Command,
}

/// The subcommands of `troupe`.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run a single development node that redeploys scripts when they change
    Dev(DevArguments),
    /// Run a three-node cluster under load, crash a node, and verify the results
    Demo(DemoArguments),
    /// Create a project with a worker, a test and type declarations
    New(NewArguments),
    /// Run a cluster node
    Node(NodeArguments),
    /// Compile scripts and report errors and lints
    Check(CheckArguments),
    /// Run one instance locally on a virtual clock
    #[command(after_long_help = help::RUN)]
    Run(RunArguments),
    /// Run worker tests (*.test.js and *.test.ts)
    Test(TestArguments),
    /// Deploy scripts to the cluster
    #[command(after_long_help = help::DEPLOY)]
    Deploy(DeployArguments),
    /// Remove a deployed worker; its instances keep running, but no new ones start
    #[command(after_long_help = help::UNDEPLOY)]
    Undeploy(UndeployArguments),
    /// Revert a project or one worker, with its running instances, to the previously deployed code
    Rollback(RollbackArguments),
    /// List the releases of a project, with the instances that run each
    Releases(ReleasesArguments),
    /// List the deployed versions of a worker, or print the source of one
    Versions(VersionsArguments),
    /// Migrate the running instances of a worker to a deployed version, as a job that outlives this command
    Migrate(MigrateArguments),
    /// Pause, resume, restart, cancel, kill or erase many instances, as a job that outlives this command
    #[command(after_long_help = help::BATCH)]
    Batch(BatchArguments),
    /// List, follow or cancel migrations and batches
    Jobs(JobsArguments),
    /// List the external services that deployed scripts call and whether each is connected, or the open requests to one
    Services(ServicesArguments),
    /// List, pause, resume, trigger or backfill the cron schedules of workers
    Schedules(SchedulesArguments),
    /// Start a run of a deployed worker
    Start(StartArguments),
    /// Send a JSON message to an instance; this starts an actor, but not a workflow
    #[command(after_long_help = help::SEND)]
    Send(SendArguments),
    /// Send a message and print the worker's reply or result
    #[command(after_long_help = help::CALL)]
    Call(CallArguments),
    /// Show the status of a message, wait for its reply, or cancel it if it is delayed
    Message(MessageArguments),
    /// End an instance, or all instances of a worker, at once, without undoing completed saga steps
    #[command(after_help = help::KILL)]
    Kill(KillArguments),
    /// End an instance after undoing (compensating) the completed steps of its sagas
    #[command(after_help = help::CANCEL)]
    Cancel(CancelArguments),
    /// Pause an instance, or all instances of a worker; messages queue until `troupe resume`
    #[command(after_long_help = help::PAUSE)]
    Pause(TargetArguments),
    /// Resume paused instances, or suspended runs after their bug is fixed
    Resume(ResumeArguments),
    /// Limit a namespace's running instances, turns (processed inputs) per second and storage
    #[command(subcommand)]
    Quota(QuotaCommand),
    /// Limit the rate and the concurrency of requests to a service or HTTP host, for the whole cluster
    #[command(subcommand)]
    Limit(LimitCommand),
    /// Restart an instance on the currently deployed script, keeping its state
    #[command(after_help = help::RESTART)]
    Restart(RestartArguments),
    /// End the deadlock of an instance, by failing one call of the cycle
    Unblock(InstanceArguments),
    /// Permanently remove an instance with its history, output, replies and dead letters
    Erase(EraseArguments),
    /// List an instance's calls, or retry, answer or fail a pending one
    #[command(subcommand)]
    Calls(CallsCommand),
    /// List instances or deployed workers
    List(ListArguments),
    /// Group failed and suspended runs, errors of methods and unresolved side effects by their line
    Problems(ProblemsArguments),
    /// Show the turns, starts and failures per minute
    Activity(ActivityArguments),
    /// Show the status and state of an instance
    Get(GetArguments),
    /// Print the result of a completed run
    Result(ResultArguments),
    /// Print the console output and errors of an instance
    Logs(LogsArguments),
    /// List the inputs (messages, replies and timers) that an instance processed, with their outcomes
    History(PageArguments),
    /// List the runs of an instance, newest first
    Runs(PageArguments),
    /// List the messages that an instance has not processed yet
    Mailbox(MailboxArguments),
    /// Print the outbox (the output stream for clients) of a top-level instance
    Outbox(OutboxArguments),
    /// Show past states of an instance, after each step or at a point in time
    #[command(after_help = past::REPLAY_HELP)]
    Replay(ReplayArguments),
    /// Replay the history of instances, and report any step whose outcome differs from the recorded one
    Verify(VerifyArguments),
    /// Step forwards and backwards through the history of an instance
    #[command(after_help = past::DEBUG_HELP)]
    Debug(DebugArguments),
    /// Simulate how an instance would have continued from a past step with different inputs
    #[command(after_help = past::FORK_HELP)]
    Fork(ForkArguments),
    /// Filter, group or rank instances by their state
    #[command(after_help = past::QUERY_HELP)]
    Query(QueryArguments),
    /// Print the rows of an actor's table
    #[command(after_help = past::ROWS_HELP)]
    Rows(RowsArguments),
    /// Generate a regression test from the history of instances
    #[command(after_help = past::RECORD_HELP)]
    Record(RecordArguments),
    /// Print the value of a getter or a reactive function each time it changes
    Watch(WatchArguments),
    /// Show the tree of messages that one message caused, across all instances
    Trace(TraceArguments),
    /// Inspect, retry or discard messages that could not be delivered or processed
    #[command(subcommand, name = "dead-letters")]
    DeadLetters(DeadLettersCommand),
    /// Inspect and manage nodes, groups and shards
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Create a cluster's secrets directory, tokens for HTTP clients, and keys for NATS
    #[command(subcommand)]
    Secrets(SecretsCommand),
    /// Show the identity and permissions of this client
    Whoami(ClientArguments),
    /// Create a consistent backup of a running cluster
    Backup(BackupArguments),
    /// Restore a backup into a new single-node cluster
    Restore(RestoreArguments),
    /// Diagnose problems with this machine, the node's settings and the cluster
    Doctor(DoctorArguments),
    /// Benchmark throughput, latency, failover and resource usage
    Bench(BenchArguments),
    /// Print TypeScript declarations of the script API: troupe types > troupe.d.ts
    Types {
        /// Print the declarations of the test API instead (troupe-testing.d.ts)
        #[arg(long)]
        testing: bool,
    },
    /// Print the OpenAPI document of the HTTP API
    Openapi,
    /// Print a shell completion script
    Completions {
        /// Shell to generate completions for
        shell: clap_complete::Shell,
    },
    /// Write man pages to a directory
    #[command(hide = true, name = "man-pages")]
    ManPages {
        /// Output directory
        #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
        folder: PathBuf,
    },
}

/// Connection and output options shared by the commands that call a cluster.
#[derive(Debug, Args)]
pub struct ClientArguments {
    /// URL of any node in the cluster
    #[arg(
        long,
        env = "TROUPE_URL",
        default_value = "http://127.0.0.1:7070",
        value_name = "URL",
        value_parser = url,
        global = true
    )]
    pub url: String,
    /// Output format
    #[arg(long, short, value_enum, default_value_t = Output::Table, global = true)]
    pub output: Output,
    /// Namespace to operate in; namespaces separate the workers of different applications
    #[arg(
        long,
        env = "TROUPE_NAMESPACE",
        default_value = "default",
        global = true
    )]
    pub namespace: String,
    /// PEM file with the CA certificates to trust for HTTPS [default: the system's certificates]
    #[arg(long, env = "TROUPE_AUTHORITY", value_name = "FILE", value_hint = ValueHint::FilePath, value_parser = Authority::read, global = true)]
    pub authority: Option<Authority>,
}

fn label(text: &str) -> Result<(String, String), String> {
    let named = text.split_once('=').filter(|(name, _)| !name.is_empty());
    let (name, value) = named.ok_or("expected LABEL=VALUE, such as `status=paid`; `troupe query --where` evaluates other comparisons")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// Parses the URL of a node. A bare `HOST:PORT` gets the scheme `http`.
pub(crate) fn url(text: &str) -> Result<String, String> {
    let text = text.trim();
    if text.is_empty() {
        return Err(
            "the URL is empty; pass a value to --url, or set or unset TROUPE_URL".to_owned(),
        );
    }
    if let Some(stray) = text
        .chars()
        .find(|one| one.is_whitespace() || "\"'".contains(*one))
    {
        return Err(format!("a URL cannot contain {stray:?}"));
    }
    match text.split_once("://") {
        Some((scheme, rest)) if scheme.eq_ignore_ascii_case("http") => Ok(format!("http://{rest}")),
        Some((scheme, rest)) if scheme.eq_ignore_ascii_case("https") => {
            Ok(format!("https://{rest}"))
        }
        Some((other, _)) => Err(format!(
            "unsupported scheme `{other}`; expected http or https, as in http://127.0.0.1:7070"
        )),
        None => Ok(format!("http://{text}")),
    }
}

/// Parses a path and expands a leading `~`, which the shell leaves alone in `--data=~/x`.
fn path() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(|path| expand_home(&path))
}

/// The output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// Human-readable text
    Table,
    /// Machine-readable JSON
    Json,
}

/// `troupe check`
#[derive(Debug, Args)]
pub struct CheckArguments {
    /// Scripts to check; in a project, the default is the `entries` of troupe.project.json
    #[arg(required = crate::sources::manifest_of(".").is_none(), value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub files: Vec<PathBuf>,
    /// Print an intermediate form of the compiled program
    #[arg(long, value_enum, value_name = "FORM")]
    pub emit: Option<Emit>,
    /// Apply the fixes that diagnostics and lints suggest
    #[arg(long)]
    pub fix: bool,
    /// With --fix, print a diff instead of changing files
    #[arg(long, requires = "fix")]
    pub dry_run: bool,
    /// Earlier version of the script; report whether instances that still run it could be migrated to the new version
    #[arg(long, value_name = "OLD", value_hint = ValueHint::FilePath)]
    pub against: Option<PathBuf>,
    #[command(flatten)]
    pub project: ProjectArguments,
    /// Output format
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
}

/// The forms that `check --emit` can print.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Emit {
    /// The compiled instructions
    Ops,
}

/// `troupe run`
#[derive(Debug, Args)]
pub struct RunArguments {
    /// Script to run
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub file: PathBuf,
    /// Worker to run, if the script defines several
    #[arg(long, value_name = "NAME")]
    pub worker: Option<String>,
    /// Key that identifies the instance, the KEY in `NAME/KEY`
    #[arg(long, value_name = "KEY")]
    pub key: Option<String>,
    /// The input of a workflow, which `act` calls `config`
    #[arg(long = "input", visible_alias = "config", value_name = "JSON")]
    pub config: Option<String>,
    /// File of messages to send to the instance: JSON values that each start on a new line, or one JSON array of
    /// messages, in a .json file or over several lines; `-` reads standard input
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub messages: Option<PathBuf>,
    /// Stop after this much simulated time, in milliseconds or as in `2d` [default: an hour after the last message]
    #[arg(long, value_name = "MS", value_parser = crate::durations::duration_or_ms::<0>)]
    pub until: Option<u64>,
    /// Timestamp at which the simulated clock starts
    #[arg(long, value_name = "TIME", default_value = "2000-01-01T00:00:00.000Z")]
    pub now: String,
    /// Seed for random numbers
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub seed: u64,
    /// Load the instance from its stored state after every wait, as a restarted node would
    #[arg(long)]
    pub reload: bool,
    #[command(flatten)]
    pub project: ProjectArguments,
}

/// `troupe test`
#[derive(Debug, Args)]
#[command(
    after_help = "Exits with 0 if all tests pass, 1 if a test fails, and 2 if a file does not compile or no test \
                  is found. See docs/guides/testing.md for how to write tests."
)]
pub struct TestArguments {
    /// Test files, or directories to search for them [default: the current directory]
    #[arg(value_name = "FILE", value_hint = ValueHint::AnyPath)]
    pub files: Vec<PathBuf>,
    /// Run only tests whose name contains this text
    #[arg(long, value_name = "TEXT")]
    pub filter: Option<String>,
    /// Rerun the affected tests whenever a file changes
    #[arg(long)]
    pub watch: bool,
    /// Stop at the first failure
    #[arg(long)]
    pub bail: bool,
    /// Time limit for each test, in milliseconds or as in `30s`
    #[arg(long, value_name = "MS", default_value_t = 5_000, value_parser = crate::durations::duration_or_ms::<50>)]
    pub timeout: u64,
    /// Write a JUnit XML report to this file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub junit: Option<PathBuf>,
    #[command(flatten)]
    pub project: ProjectArguments,
    /// Output format
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
}

/// The event that a request waits for before it returns.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Wait {
    /// The request is stored on a majority of replicas, but may not have been processed yet
    #[default]
    Commit,
    /// The instance has processed the message
    Turn,
    /// The run has completed, failed, or been cancelled or killed
    Outcome,
    /// The worker has replied to the message; only the reply is printed (`send` only)
    Reply,
}

impl Wait {
    /// Returns the value of the `wait` query parameter.
    #[must_use]
    pub fn as_str(self) -> &'static str {
        match self {
            Wait::Commit => "commit",
            Wait::Turn => "turn",
            Wait::Outcome => "outcome",
            Wait::Reply => "reply",
        }
    }
}

/// Options shared by `start` and `send`.
#[derive(Debug, Args)]
pub struct DeliveryArguments {
    /// Key that makes retries safe: requests with the same key are applied once
    #[arg(long, value_name = "KEY")]
    pub idempotency_key: Option<String>,
    /// Event to wait for before returning
    #[arg(long, value_enum, default_value_t, value_name = "EVENT")]
    pub wait: Wait,
}

/// `troupe start`
#[derive(Debug, Args)]
pub struct StartArguments {
    /// Name of the worker
    pub name: String,
    /// Key that identifies the instance, the KEY in `NAME/KEY`
    #[arg(long, value_name = "KEY")]
    pub key: Option<String>,
    /// The input of a workflow, which `act` calls `config`
    #[arg(long = "input", visible_alias = "config", value_name = "JSON")]
    pub config: Option<String>,
    /// JSON message to deliver to the run as soon as it starts
    #[arg(long, value_name = "JSON")]
    pub message: Option<String>,
    /// If the instance has a run, running or ended, use that run instead of failing or starting another
    #[arg(long)]
    pub attach: bool,
    /// Deliver --message also if the instance is already running; with --attach, fail if its run has ended
    #[arg(long, requires = "message")]
    pub deliver: bool,
    #[command(flatten)]
    pub delivery: DeliveryArguments,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe send`
#[derive(Debug, Args)]
pub struct SendArguments {
    /// Recipient, as `NAME/KEY` or a worker `NAME`. For a worker, its `key` option picks the instance from the message;
    /// without that option, each message starts a new run unless the worker is a daemon
    pub target: String,
    /// Message as JSON, or the name of a handler of a class; `-` reads JSON from standard input
    pub message: String,
    /// Arguments of the handler, each as JSON or as plain text
    #[arg(value_name = "ARG", allow_negative_numbers = true)]
    pub args: Vec<String>,
    /// Deliver the message only if the instance is already running, instead of starting a run
    #[arg(long)]
    pub existing: bool,
    /// Deliver the message after this duration, such as `10m` or `30d`; `troupe message ID --cancel` cancels it
    #[arg(long, value_name = "DURATION", value_parser = cancel::duration_ms)]
    pub delay: Option<u64>,
    /// Make a class keep its reply for `troupe message ID --reply`
    #[arg(long)]
    pub expect_reply: bool,
    #[command(flatten)]
    pub delivery: DeliveryArguments,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe call`
#[derive(Debug, Args)]
pub struct CallArguments {
    /// Recipient, as `NAME/KEY` or a worker `NAME`. For a worker, its `key` option picks the instance from the message;
    /// without that option, each message starts a new run unless the worker is a daemon
    pub target: String,
    /// Message as JSON, or the name of a handler of a class; `-` reads JSON from standard input
    pub message: String,
    /// Arguments of the handler, each as JSON or as plain text
    #[arg(value_name = "ARG", allow_negative_numbers = true)]
    pub args: Vec<String>,
    /// Stop waiting after this duration, such as `30s` or `5m`; the worker keeps running
    #[arg(long, value_name = "DURATION", value_parser = cancel::duration_ms)]
    pub timeout: Option<u64>,
    /// Key that makes retries safe: requests with the same key are applied once
    #[arg(long, value_name = "KEY")]
    pub idempotency_key: Option<String>,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe doctor`
#[derive(Debug, Args)]
#[command(
    after_help = "Takes the same settings as `troupe node`. If neither --http nor --config is given, the cluster \
                  at TROUPE_URL is checked. Exits with 1 if a check is BAD, otherwise with 0."
)]
pub struct DoctorArguments {
    #[command(flatten)]
    pub node: NodeArguments,
    /// Check only the cluster of the node at this URL, and skip the checks of this machine
    #[arg(long, value_name = "URL", value_parser = url)]
    pub url: Option<String>,
    /// Output format
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
}

/// Arguments of the commands that act on one instance.
#[derive(Debug, Args)]
pub struct InstanceArguments {
    /// Instance as `NAME/KEY` (worker name and key), such as Order/7; `NAME` alone means `NAME/default`
    pub instance: String,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// Arguments of the commands that act on one instance or on all instances of a worker.
#[derive(Debug, Args)]
pub struct TargetArguments {
    #[command(flatten)]
    pub instance: InstanceArguments,
    /// Apply to every instance of the worker NAME, and to the messages and start requests still queued for it
    #[arg(long)]
    pub all: bool,
}

/// `troupe kill`
#[derive(Debug, Args)]
pub struct KillArguments {
    #[command(flatten)]
    pub target: TargetArguments,
    /// Do not ask before the fields of an actor, or all instances of a worker, are lost
    #[arg(long)]
    pub yes: bool,
}

/// `troupe get`
#[derive(Debug, Args)]
pub struct GetArguments {
    #[command(flatten)]
    pub instance: InstanceArguments,
    /// Read from the contacted node's own replica instead of the shard's leader; the result may be slightly stale
    #[arg(long)]
    pub local: bool,
    /// Also print the run's id, position in history, program, shard and size; implied except for workflows and actors
    #[arg(long, short)]
    pub verbose: bool,
    /// Print the value of this getter, or of this function in the worker's `query` option
    #[arg(long, value_name = "NAME")]
    pub query: Option<String>,
    /// Arguments for --query as a JSON array; the query function receives the state, followed by these arguments
    #[arg(long, value_name = "JSON", requires = "query", default_value = "[]")]
    pub args: String,
}

/// `troupe result`
#[derive(Debug, Args)]
pub struct ResultArguments {
    #[command(flatten)]
    pub instance: InstanceArguments,
    /// Wait until the run has ended
    #[arg(long)]
    pub wait: bool,
}

/// `troupe logs`
#[derive(Debug, Args)]
pub struct LogsArguments {
    #[command(flatten)]
    pub instance: InstanceArguments,
    /// Keep printing new lines as they are written
    #[arg(long, short)]
    pub follow: bool,
}

/// `troupe history`, `runs` and `mailbox`
#[derive(Debug, Args)]
pub struct PageArguments {
    #[command(flatten)]
    pub instance: InstanceArguments,
    /// Maximum number of entries to print
    #[arg(long, default_value_t = 100, value_name = "N")]
    pub limit: usize,
}

/// `troupe mailbox`
#[derive(Debug, Args)]
pub struct MailboxArguments {
    #[command(flatten)]
    pub page: PageArguments,
    /// List the messages that wait for the start of a workflow; `NAME` alone then means all keys
    #[arg(long)]
    pub early: bool,
}

/// `troupe outbox`
#[derive(Debug, Args)]
pub struct OutboxArguments {
    #[command(flatten)]
    pub page: PageArguments,
    /// Keep printing new messages as they are sent
    #[arg(long, short)]
    pub follow: bool,
}

/// `troupe watch`
#[derive(Debug, Args)]
pub struct WatchArguments {
    /// Name of a deployed reactive function or, with `--query`, an instance as NAME/KEY
    pub name: String,
    /// Arguments of the function or query, as a JSON array
    #[arg(default_value = "[]")]
    pub args: String,
    /// Watch this getter or query of the instance
    #[arg(long, value_name = "NAME")]
    pub query: Option<String>,
    /// Print the current value and exit
    #[arg(long)]
    pub once: bool,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe trace`
#[derive(Debug, Args)]
pub struct TraceArguments {
    /// Message id, as printed by `troupe send`
    pub message: String,
    #[command(flatten)]
    pub client: ClientArguments,
}
