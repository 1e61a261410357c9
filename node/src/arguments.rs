//! The command line: every command, its flags and what `--help` says of them. Parsed in `main`, carried
//! out in `commands`, one file for each.

mod backup;
mod calls;
mod cancel;
mod cluster;
mod dead_letters;
mod deploy;
mod first;
mod isolation;
mod past;
mod schedules;
mod secrets;

use std::path::PathBuf;

use ::cluster::record::Standing;
use bench::BenchArguments;
use clap::builder::{PathBufValueParser, PossibleValuesParser, TypedValueParser};
use clap::{Args, Parser, Subcommand, ValueEnum, ValueHint};
use server::config::in_home;
use server::telemetry::LogFormat;

pub use backup::{BackupArguments, RestoreArguments};
pub use calls::CallsCommand;
pub use cancel::CancelArguments;
pub use dead_letters::{
    DeadLetterArguments, DeadLettersArguments, DeadLettersCommand, WhichLetters,
};
pub use deploy::{DeployArguments, MigrationArguments, RollbackArguments, UndeployArguments};
pub use first::{DemoArguments, NewArguments};
pub use isolation::{Limit, QuotaArguments, QuotaCommand};
pub use past::{
    DebugArguments, ForkArguments, QueryArguments, RecordArguments, ReplayArguments,
    VerifyArguments,
};
pub use schedules::{BackfillArguments, ScheduleArguments, SchedulesArguments, SchedulesCommand};
pub use secrets::SecretsCommand;

use crate::authority::Authority;
pub use cluster::{
    ClusterCommand, DrainArguments, NodeNameArguments, RebalanceArguments, RecoverArguments,
    SemanticsArguments, TransferArguments,
};

/// A distributed runtime for scripted workers.
#[derive(Debug, Parser)]
#[command(name = "troupe", version, about, long_about = None, max_term_width = 100)]
#[command(after_help = "Try `troupe demo` first, then `troupe dev examples/*/*.js`.")]
pub struct Arguments {
    /// What to do.
    #[command(subcommand)]
    pub command: Command,
}

/// What `troupe restart --help` says below the options.
const RESTART_HELP: &str = "\
Use it to give a mended script to an instance that runs on in the old one, or after its run has failed, or was killed or \
cancelled:

  troupe deploy purse.js
  troupe restart Purse/ann

The new run begins at the top of the script. It has the config, the mailbox and the state of the last run: each \
`withState` that opens before the first wait keeps its value. What the last run was waiting for is given up, and what \
it had sent stands. A worker that sends before its first wait sends again.";

const KILL_HELP: &str = "\
The next message begins a new run with a new state. `troupe restart` begins one with the state that the instance has now.";

/// The commands.
#[derive(Debug, Subcommand)]
pub enum Command {
    /// Run one node for development: no bus, data under .troupe/, redeploys files that change
    Dev(DevArguments),
    /// Show a three-node cluster at work: traffic, a node lost, nothing lost, everything checked
    Demo(DemoArguments),
    /// Make a folder with a worker, its test and types for editors
    New(NewArguments),
    /// Run a node of a cluster
    Node(NodeArguments),
    /// Compile scripts; print errors and lints
    Check(CheckArguments),
    /// Run one instance here, on a virtual clock
    Run(RunArguments),
    /// Run tests of workers: *.test.js and *.test.ts
    Test(TestArguments),
    /// Install scripts in the cluster
    Deploy(DeployArguments),
    /// Take a name away: what runs goes on, messages to the name wait
    Undeploy(UndeployArguments),
    /// Give a worker's name back to the program that served it before, with its running instances
    Rollback(RollbackArguments),
    /// Show the services on the bus that scripts name, and who listens there
    Services(ServicesArguments),
    /// Show when the clock starts workers; pause that, start runs now or for times that are past
    Schedules(SchedulesArguments),
    /// Start a run
    Start(StartArguments),
    /// Send a message
    Send(SendArguments),
    /// Send a message, wait for the worker's reply or result, print it
    Call(CallArguments),
    /// End an instance, or all instances of a worker
    #[command(after_help = KILL_HELP)]
    Kill(TargetArguments),
    /// End an instance after its sagas have undone what they did
    #[command(after_help = KILL_HELP)]
    Cancel(CancelArguments),
    /// Pause an instance, or all instances of a worker; messages queue until `resume`
    Pause(TargetArguments),
    /// Resume an instance, or all instances of a worker
    Resume(TargetArguments),
    /// Limit the instances, turns per second and stored bytes of a namespace
    #[command(subcommand)]
    Quota(QuotaCommand),
    /// Start a new run of an instance in the deployed script, with its state
    #[command(after_help = RESTART_HELP)]
    Restart(InstanceArguments),
    /// Retry, answer or fail an open call of a service; `get` shows the open calls
    #[command(subcommand)]
    Calls(CallsCommand),
    /// List instances, or with --deployed the workers that serve names
    List(ListArguments),
    /// Show one instance: status and state
    Get(GetArguments),
    /// Print what a run completed with
    Result(ResultArguments),
    /// Print what an instance wrote with console.log, and its errors
    Logs(LogsArguments),
    /// Show what an instance received and did, step by step
    History(PageArguments),
    /// Show what a root instance put out
    Outbox(OutboxArguments),
    /// Show what an instance was in the past: its state after each step, or at one moment
    #[command(after_help = past::REPLAY_HELP)]
    Replay(ReplayArguments),
    /// Run the history of instances again, and say where it does not give what was recorded
    Verify(VerifyArguments),
    /// Go through what an instance did, forwards and backwards, into its turns and to their causes
    #[command(after_help = past::DEBUG_HELP)]
    Debug(DebugArguments),
    /// See what would have become of an instance with another message, answer or input, in a sandbox
    #[command(after_help = past::FORK_HELP)]
    Fork(ForkArguments),
    /// Find instances by their state, count them by a value, or rank them
    #[command(after_help = past::QUERY_HELP)]
    Query(QueryArguments),
    /// Make a test of what instances were given: it passes as long as the scripts do the same
    #[command(after_help = past::RECORD_HELP)]
    Record(RecordArguments),
    /// Follow what a reactive function comes to
    Watch(WatchArguments),
    /// Show the causal tree of a message: who sent what to whom, when, on which node
    Trace(TraceArguments),
    /// Look at messages that could not be handed over, send them again or discard them
    #[command(subcommand, name = "dead-letters")]
    DeadLetters(DeadLettersCommand),
    /// Look at the cluster, move what nodes lead and hold, drain and remove nodes
    #[command(subcommand)]
    Cluster(ClusterCommand),
    /// Make the folder of secrets that closes a cluster, and tokens of clients
    #[command(subcommand)]
    Secrets(SecretsCommand),
    /// Show who the cluster takes this client for, and what it may do
    Whoami(ClientArguments),
    /// Back up the whole cluster at one consistent moment, while it works
    Backup(BackupArguments),
    /// Make a new cluster of one node from a backup
    Restore(RestoreArguments),
    /// Check what a node needs here: disk, clock, bus, address, and the cluster where it runs
    Doctor(DoctorArguments),
    /// Measure: adds, hops, workflows, timers, failover, overload; waits, flushes and CPU of each
    Bench(BenchArguments),
    /// Print the types of the language, for editors: troupe types > troupe.d.ts
    Types {
        /// Those of tests instead, which stand beside them: troupe-testing.d.ts
        #[arg(long)]
        testing: bool,
    },
    /// Print a script that completes commands in a shell
    Completions {
        /// The shell
        shell: clap_complete::Shell,
    },
    /// Write the pages of the manual into a folder, for packages
    #[command(hide = true, name = "man-pages")]
    ManPages {
        /// The folder
        #[arg(value_name = "DIR", value_hint = ValueHint::DirPath)]
        folder: PathBuf,
    },
}

/// How to reach a cluster and how to print what it says.
#[derive(Debug, Args)]
pub struct ClientArguments {
    /// Any node of the cluster
    #[arg(
        long,
        env = "TROUPE_URL",
        default_value = "http://127.0.0.1:7070",
        value_name = "URL",
        value_parser = url,
        global = true
    )]
    pub url: String,
    /// How to print results
    #[arg(long, short, value_enum, default_value_t = Output::Table, global = true)]
    pub output: Output,
    /// The namespace
    #[arg(
        long,
        env = "TROUPE_NAMESPACE",
        default_value = "default",
        global = true
    )]
    pub namespace: String,
    /// With https: the certificates of the authority that signed the node's, in PEM [default: those of this machine]
    #[arg(long, env = "TROUPE_AUTHORITY", value_name = "FILE", value_hint = ValueHint::FilePath, value_parser = Authority::read, global = true)]
    pub authority: Option<Authority>,
}

fn label(text: &str) -> Result<(String, String), String> {
    let named = text.split_once('=').filter(|(name, _)| !name.is_empty());
    let (name, value) = named.ok_or("a label has a name and a value: status=paid")?;
    Ok((name.to_owned(), value.to_owned()))
}

/// The address of a node as people type and paste it; `HOST:PORT` is meant as it is.
pub(crate) fn url(text: &str) -> Result<String, String> {
    let text = text.trim();
    if text.is_empty() {
        return Err("it is empty: give --url a value, or set or unset TROUPE_URL".to_owned());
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
            "nodes speak http and https, not {other}: write http://127.0.0.1:7070"
        )),
        None => Ok(format!("http://{text}")),
    }
}

/// A path, also where the shell left a `~` in it, as behind `--data=`.
fn path() -> impl TypedValueParser<Value = PathBuf> {
    PathBufValueParser::new().try_map(|path| in_home(&path))
}

/// How results are printed.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Output {
    /// For people
    Table,
    /// For programs
    Json,
}

/// `troupe dev`
#[derive(Debug, Args)]
pub struct DevArguments {
    /// Scripts to deploy, now and whenever they change
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub files: Vec<PathBuf>,
    /// Reach the services on this bus: nats://HOST:PORT
    #[arg(long, default_value = "embedded", value_name = "URL")]
    pub bus: String,
    /// With --bus: the cluster whose services these are. None of its nodes may run there
    #[arg(long, default_value = "dev", value_name = "NAME")]
    pub cluster: String,
    /// Where to serve HTTP
    #[arg(
        long,
        env = "TROUPE_HTTP",
        default_value = "127.0.0.1:7070",
        value_name = "ADDR"
    )]
    pub http: String,
    /// Serve more than this machine: whoever reaches the node may do everything
    #[arg(long, env = "TROUPE_OPEN")]
    pub open: bool,
    /// Where to keep data
    #[arg(long, env = "TROUPE_DATA", default_value = ".troupe", value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub data: PathBuf,
    /// Hosts that workers may send HTTP requests to, such as api.example.com or *.example.com:8443
    #[arg(
        long,
        env = "TROUPE_HTTP_ALLOW",
        value_name = "HOST,…",
        value_delimiter = ',',
        default_value = "*"
    )]
    pub http_allow: Vec<String>,
    /// Where servers outside reach this node, to post answers to `webhook` requests: the address of a tunnel, say
    #[arg(long, env = "TROUPE_PUBLIC_URL", value_name = "URL", value_hint = ValueHint::Url)]
    pub public_url: Option<String>,
    /// Send traces to this OTLP endpoint (gRPC), such as http://127.0.0.1:4317
    #[arg(long, env = "TROUPE_OTLP", value_name = "URL")]
    pub otlp: Option<String>,
}

/// `troupe node`: each setting is a flag, an environment variable and a key of the file. A flag wins
/// over the environment, the environment over the file.
#[derive(Debug, Default, Args)]
pub struct NodeArguments {
    /// Read settings from this TOML file
    #[arg(long, value_name = "FILE", env = "TROUPE_CONFIG", value_hint = ValueHint::FilePath)]
    pub config: Option<PathBuf>,
    /// The cluster's name; nodes with the same name on the same bus find each other
    #[arg(long, env = "TROUPE_CLUSTER", value_name = "NAME")]
    pub cluster: Option<String>,
    /// This node's name, for people [default: the host's name]
    #[arg(long, env = "TROUPE_NAME", value_name = "NAME")]
    pub name: Option<String>,
    /// The bus: nats://HOST:PORT, or `embedded` for a single node
    #[arg(long, env = "TROUPE_BUS", value_name = "URL")]
    pub bus: Option<String>,
    /// Take direct connections of other nodes here: faster than the bus, and there while it is down
    #[arg(long, env = "TROUPE_DIRECT", value_name = "ADDR")]
    pub direct: Option<String>,
    /// What other nodes connect to, HOST or HOST:PORT [default: the address of --direct, or --name where that
    /// is every address]
    #[arg(long, env = "TROUPE_DIRECT_ADVERTISE", value_name = "ADDR")]
    pub direct_advertise: Option<String>,
    /// This node's certificate for direct connections, in PEM; needs the key and the authority
    #[arg(long, env = "TROUPE_DIRECT_CERTIFICATE", value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub direct_certificate: Option<PathBuf>,
    /// The key of that certificate, in PEM
    #[arg(long, env = "TROUPE_DIRECT_KEY", value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub direct_key: Option<PathBuf>,
    /// The authority that signed the certificates of all nodes, in PEM
    #[arg(long, env = "TROUPE_DIRECT_AUTHORITY", value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub direct_authority: Option<PathBuf>,
    /// Where to keep data
    #[arg(long, env = "TROUPE_DATA", value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub data: Option<PathBuf>,
    /// Where to serve HTTP
    #[arg(long, env = "TROUPE_HTTP", value_name = "ADDR")]
    pub http: Option<String>,
    /// Names by which clients reach this node, where a proxy passes the name on, such as troupe.example.com
    #[arg(
        long,
        env = "TROUPE_HTTP_HOSTS",
        value_name = "HOST,…",
        value_delimiter = ','
    )]
    pub http_hosts: Option<Vec<String>>,
    /// Where servers outside reach the cluster, to post answers to `webhook` requests [default: the address of --http]
    #[arg(long, env = "TROUPE_PUBLIC_URL", value_name = "URL", value_hint = ValueHint::Url)]
    pub public_url: Option<String>,
    /// The folder of secrets, made by `troupe secrets new`: only clients that its access.toml knows are served
    #[arg(long, env = "TROUPE_SECRETS", value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub secrets: Option<PathBuf>,
    /// Serve more than this machine without such rules: whoever reaches the node may do everything
    #[arg(long, env = "TROUPE_OPEN")]
    pub open: bool,
    /// How many nodes a new cluster waits for before it begins
    #[arg(long, env = "TROUPE_EXPECT", value_name = "N")]
    pub expect: Option<u32>,
    /// How many shards a new cluster gets [default: 16]; two or three for each node that it may ever have, and it cannot
    /// be changed later
    #[arg(long, env = "TROUPE_SHARDS", value_name = "N")]
    pub shards: Option<u32>,
    /// The longest that a message between two nodes takes there and back, in milliseconds, 40 to 300 [default: 40]; a lost
    /// leader is replaced later by as much as this is more
    #[arg(long, env = "TROUPE_ROUND_TRIP_MS", value_name = "MS")]
    pub round_trip_ms: Option<u64>,
    /// Send traces to this OTLP endpoint (gRPC)
    #[arg(long, env = "TROUPE_OTLP", value_name = "URL")]
    pub otlp: Option<String>,
    /// Hosts that workers may send HTTP requests to, such as api.example.com, *.example.com:8443 or *
    #[arg(
        long,
        env = "TROUPE_HTTP_ALLOW",
        value_name = "HOST,…",
        value_delimiter = ','
    )]
    pub http_allow: Option<Vec<String>>,
    /// How to write the log
    #[arg(long, env = "TROUPE_LOG_FORMAT", value_enum, value_name = "FORMAT")]
    pub log_format: Option<LogFormat>,
    /// Go on alone as the system group, after the loss of most of its voters: for one start only, see
    /// `troupe cluster recover --help`
    #[arg(long)]
    pub recover_system: bool,
    /// Print the effective settings as TOML and stop
    #[arg(long)]
    pub print_config: bool,
}

/// `troupe check`
#[derive(Debug, Args)]
pub struct CheckArguments {
    /// Scripts
    #[arg(required = true, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub files: Vec<PathBuf>,
    /// Print something of the compiled program
    #[arg(long, value_enum, value_name = "WHAT")]
    pub emit: Option<Emit>,
    /// Change the files as diagnostics and lints say
    #[arg(long)]
    pub fix: bool,
    /// With --fix: show what would change, and change nothing
    #[arg(long, requires = "fix")]
    pub dry_run: bool,
    /// Say where running instances of an earlier version of the script would go on
    #[arg(long, value_name = "OLD", value_hint = ValueHint::FilePath)]
    pub against: Option<PathBuf>,
    /// How to print what was found: json is for editors and other programs
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
}

/// What `check --emit` prints.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Emit {
    /// The instructions
    Ops,
}

/// `troupe run`
#[derive(Debug, Args)]
pub struct RunArguments {
    /// The script
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub file: PathBuf,
    /// The worker, where the script has several
    #[arg(long, value_name = "NAME")]
    pub worker: Option<String>,
    /// The instance's key
    #[arg(long, value_name = "K")]
    pub key: Option<String>,
    /// The run's config
    #[arg(long, value_name = "JSON")]
    pub config: Option<String>,
    /// Messages: JSON values, each from a line of its own on, or one array of them; `-` is standard input
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub messages: Option<PathBuf>,
    /// Stop at this virtual time [default: an hour after the last message]
    #[arg(long, value_name = "MS")]
    pub until: Option<u64>,
    /// The virtual time of the start
    #[arg(long, value_name = "TIME", default_value = "2000-01-01T00:00:00.000Z")]
    pub now: String,
    /// Where randomness comes from
    #[arg(long, value_name = "N", default_value_t = 0)]
    pub seed: u64,
}

/// `troupe test`
#[derive(Debug, Args)]
#[command(
    after_help = "Exit code 0 where all tests passed, 1 where one failed, 2 where a file does not compile or \
    there is no test. How tests are written: docs/testing.md."
)]
pub struct TestArguments {
    /// Test files, and folders to look for them in [default: the current folder]
    #[arg(value_name = "FILE", value_hint = ValueHint::AnyPath)]
    pub files: Vec<PathBuf>,
    /// Only tests with this in their name
    #[arg(long, value_name = "TEXT")]
    pub filter: Option<String>,
    /// Run again what a change concerns, until interrupted
    #[arg(long)]
    pub watch: bool,
    /// Stop at the first failure
    #[arg(long)]
    pub bail: bool,
    /// How long a test may take
    #[arg(long, value_name = "MS", default_value_t = 5_000, value_parser = clap::value_parser!(u64).range(50..))]
    pub timeout: u64,
    /// Write the results to this file, as JUnit's XML
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub junit: Option<PathBuf>,
    /// How to print results
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
}

/// What a request may ask to wait for.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, ValueEnum)]
pub enum Wait {
    /// It is on the disks of a quorum
    #[default]
    Commit,
    /// The instance has dealt with it
    Turn,
    /// The run has ended
    Outcome,
    /// The worker has replied; prints only the reply
    Reply,
}

impl Wait {
    /// As in `?wait=`.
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

/// What `start` and `send` share.
#[derive(Debug, Args)]
pub struct DeliveryArguments {
    /// Makes a retry safe: the same key never applies twice
    #[arg(long, value_name = "KEY")]
    pub idempotency_key: Option<String>,
    /// When to return
    #[arg(long, value_enum, default_value_t, value_name = "WHEN")]
    pub wait: Wait,
}

/// `troupe services`
#[derive(Debug, Args)]
pub struct ServicesArguments {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}

/// `troupe start`
#[derive(Debug, Args)]
pub struct StartArguments {
    /// The worker
    pub name: String,
    /// The instance's key
    #[arg(long, value_name = "K")]
    pub key: Option<String>,
    /// The run's config
    #[arg(long, value_name = "JSON")]
    pub config: Option<String>,
    /// The run's first message
    #[arg(long, value_name = "JSON")]
    pub message: Option<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub delivery: DeliveryArguments,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}

/// `troupe send`
#[derive(Debug, Args)]
pub struct SendArguments {
    /// `NAME` (routed by its key, or a run of its own) or `NAME/KEY`
    pub target: String,
    /// The message; `-` reads it from standard input
    pub message: String,
    /// Only to a run that there is: the message starts none
    #[arg(long)]
    pub existing: bool,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub delivery: DeliveryArguments,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}

/// `troupe call`
#[derive(Debug, Args)]
pub struct CallArguments {
    /// `NAME` (routed by its key, or a run of its own) or `NAME/KEY`
    pub target: String,
    /// The message; `-` reads it from standard input
    pub message: String,
    /// Give up when there is no reply in this time: `30s`, `5m`. The worker goes on
    #[arg(long, value_name = "TIME", value_parser = cancel::duration_ms)]
    pub timeout: Option<u64>,
    /// Makes a retry safe: the same key never applies twice
    #[arg(long, value_name = "KEY")]
    pub idempotency_key: Option<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}

/// `troupe doctor`
#[derive(Debug, Args)]
#[command(
    after_help = "Exit code 0 where nothing is wrong, 1 where something is. Settings are those of `troupe node`. Where \
                  they do not say where the node serves, the cluster is that of TROUPE_URL."
)]
pub struct DoctorArguments {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub node: NodeArguments,
    /// Check the cluster of this node, from anywhere, and nothing of this machine
    #[arg(long, value_name = "URL", value_parser = url)]
    pub url: Option<String>,
    /// How to print results
    #[arg(long, short, value_enum, default_value_t = Output::Table)]
    pub output: Output,
}

/// Commands that concern one instance.
#[derive(Debug, Args)]
pub struct InstanceArguments {
    /// `NAME/KEY`; `NAME` alone is `NAME/default`
    pub instance: String,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}

/// Commands that concern one instance, or all instances of a worker.
#[derive(Debug, Args)]
pub struct TargetArguments {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub instance: InstanceArguments,
    /// All instances of the worker NAME, and its queued messages and starts
    #[arg(long)]
    pub all: bool,
}

/// `troupe get`
#[derive(Debug, Args)]
pub struct GetArguments {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub instance: InstanceArguments,
    /// Read what the answering node has, which may be a moment old
    #[arg(long)]
    pub local: bool,
    /// Print what a function of the worker's option `query` says of the state
    #[arg(long, value_name = "NAME")]
    pub query: Option<String>,
    /// What the function gets behind the state: a JSON array
    #[arg(long, value_name = "JSON", requires = "query", default_value = "[]")]
    pub args: String,
}

/// `troupe list`
#[derive(Debug, Args)]
pub struct ListArguments {
    /// Only instances of this worker
    pub name: Option<String>,
    /// Only instances with this status
    #[arg(long, value_name = "STATUS", value_parser = PossibleValuesParser::new(Standing::ALL.map(Standing::as_str).into_iter().chain(["cancelled"])))]
    pub status: Option<String>,
    /// Only instances with this label, as the worker's option `labels` says; several must all hold
    #[arg(long = "where", value_name = "LABEL=VALUE", value_parser = label)]
    pub labels: Vec<(String, String)>,
    /// How many instances of each worker do what
    #[arg(long, conflicts_with_all = ["status", "labels", "limit"])]
    pub count: bool,
    /// The workers that serve names, instead of instances
    #[arg(long, conflicts_with_all = ["name", "status", "labels", "limit", "count"])]
    pub deployed: bool,
    /// How many at most
    #[arg(long, default_value_t = 100, value_name = "N")]
    pub limit: usize,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}

/// `troupe result`
#[derive(Debug, Args)]
pub struct ResultArguments {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub instance: InstanceArguments,
    /// Wait until the run has ended
    #[arg(long)]
    pub wait: bool,
}

/// `troupe logs`
#[derive(Debug, Args)]
pub struct LogsArguments {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub instance: InstanceArguments,
    /// Go on printing what comes
    #[arg(long, short)]
    pub follow: bool,
}

/// `troupe history`
#[derive(Debug, Args)]
pub struct PageArguments {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub instance: InstanceArguments,
    /// How many at most
    #[arg(long, default_value_t = 100, value_name = "N")]
    pub limit: usize,
}

/// `troupe outbox`
#[derive(Debug, Args)]
pub struct OutboxArguments {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub page: PageArguments,
    /// Go on printing what comes
    #[arg(long, short)]
    pub follow: bool,
}

/// `troupe watch`
#[derive(Debug, Args)]
pub struct WatchArguments {
    /// The reactive function
    pub name: String,
    /// Its arguments, a JSON array
    #[arg(default_value = "[]")]
    pub args: String,
    /// Print what it is now, and end
    #[arg(long)]
    pub once: bool,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}

/// `troupe trace`
#[derive(Debug, Args)]
pub struct TraceArguments {
    /// A message's id, as `send` prints it
    pub message: String,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}
