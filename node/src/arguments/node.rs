//! Arguments of `troupe dev` and `troupe node`.

use std::path::PathBuf;

use clap::{Args, ValueHint};
use server::telemetry::{ConsoleLogs, LogFormat, SpanSelection};

/// `troupe dev`
#[derive(Debug, Args)]
pub struct DevArguments {
    /// Scripts to deploy at startup and whenever they change; in a project, the default is the `entries` of
    /// troupe.project.json
    #[arg(value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub files: Vec<PathBuf>,
    #[command(flatten)]
    pub project: super::ProjectArguments,
    /// Do not run the `processes` of troupe.project.json; implied by FILE and by `--output json`
    #[arg(long)]
    pub no_processes: bool,
    /// NATS server through which workers call external services, as nats://HOST:PORT; `embedded` runs without one
    #[arg(long, default_value = "embedded", value_name = "URL")]
    pub bus: String,
    /// Cluster name to use on the --bus server, which selects the services to call. Startup fails if nodes of that
    /// cluster are running there
    #[arg(long, default_value = "dev", value_name = "NAME")]
    pub cluster: String,
    /// Address to listen on for HTTP
    #[arg(
        long,
        env = "TROUPE_HTTP",
        default_value = "127.0.0.1:7070",
        value_name = "ADDR"
    )]
    pub http: String,
    /// Allow access from other machines without authentication; every client gets full permissions
    #[arg(long, env = "TROUPE_OPEN")]
    pub open: bool,
    /// Accept tokens from other machines without a certificate, because the network or a proxy encrypts
    #[arg(long, env = "TROUPE_PLAIN_HTTP")]
    pub plain_http: bool,
    /// Directory created by `troupe secrets new`, to try permissions and the rules of secrets; clients then need a token
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub secrets: Option<PathBuf>,
    /// Directory in which the node stores its log and state
    #[arg(long, env = "TROUPE_DATA", default_value = ".troupe", value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub data: PathBuf,
    /// Number of Raft groups that the 16 shards of a new data directory are divided into [default: 1]
    #[arg(long, env = "TROUPE_GROUPS", value_name = "N")]
    pub groups: Option<u32>,
    /// As for `troupe node`; `never` keeps a busy group from splitting to use more cores
    #[arg(
        long,
        env = "TROUPE_SPLIT_AFTER",
        default_value = "10m",
        value_name = "DURATION|never"
    )]
    pub split_after: String,
    /// The clock that workers see. Advance a test clock with POST /v1/dev/clock
    #[arg(long, value_enum, default_value = "real", value_name = "CLOCK")]
    pub clock: DevClock,
    /// With `json`, standard output has only a JSON line with the node's URL after each deploy
    #[arg(
        long,
        short,
        value_enum,
        default_value = "table",
        value_name = "FORMAT"
    )]
    pub output: super::Output,
    /// Hosts that workers may send HTTP requests to, such as api.example.com or *.example.com:8443
    #[arg(
        long,
        env = "TROUPE_HTTP_ALLOW",
        value_name = "HOST,…",
        value_delimiter = ',',
        default_value = "*"
    )]
    pub http_allow: Vec<String>,
    /// Base URL at which other systems reach this node, such as a tunnel's address; used in `webhook` callback URLs
    #[arg(long, env = "TROUPE_PUBLIC_URL", value_name = "URL", value_hint = ValueHint::Url)]
    pub public_url: Option<String>,
    /// Send traces to this OTLP endpoint, such as http://127.0.0.1:4317
    #[arg(long, env = "TROUPE_OTLP", value_name = "URL")]
    pub otlp: Option<String>,
    /// Which spans to export [default: program, or runtime in a cluster that an earlier release created]
    #[arg(long, env = "TROUPE_SPANS", value_enum, value_name = "KIND")]
    pub spans: Option<SpanSelection>,
    /// URL of a trace in the trace viewer, for links in the console, such as http://localhost:16686/trace/{trace}
    #[arg(long, env = "TROUPE_TRACE_URL", value_name = "URL")]
    pub trace_url: Option<String>,
    /// Where to send what workers write with console.log [default: none]
    #[arg(long, env = "TROUPE_CONSOLE_LOGS", value_enum, value_name = "TO")]
    pub console_logs: Option<ConsoleLogs>,
}

/// `troupe node`. Flags override environment variables, which override the configuration file.
#[derive(Debug, Default, Args)]
pub struct NodeArguments {
    /// Read settings from this TOML file
    #[arg(long, value_name = "FILE", env = "TROUPE_CONFIG", value_hint = ValueHint::FilePath)]
    pub config: Option<PathBuf>,
    /// Cluster name; nodes with the same name on the same bus form a cluster
    #[arg(long, env = "TROUPE_CLUSTER", value_name = "NAME")]
    pub cluster: Option<String>,
    /// Display name of this node [default: the host name]
    #[arg(long, env = "TROUPE_NAME", value_name = "NAME")]
    pub name: Option<String>,
    /// Failure domain of this node, such as an availability zone; each shard's replicas are spread over zones
    #[arg(long, env = "TROUPE_ZONE", value_name = "NAME")]
    pub zone: Option<String>,
    /// Take the place of a silent member with the same name: move its replicas at once, then remove it
    #[arg(long, env = "TROUPE_REPLACE_MEMBER")]
    pub replace_member: bool,
    /// After an upgrade, keep the behaviour and the stored formats of the previous release until `troupe cluster
    /// finalize`, so that the cluster can return to that release
    #[arg(long, env = "TROUPE_HOLD_UPGRADE")]
    pub hold_upgrade: bool,
    /// NATS server that connects nodes and services, as nats://HOST:PORT, or `embedded` for a single node without NATS
    #[arg(long, env = "TROUPE_BUS", value_name = "URL")]
    pub bus: Option<String>,
    /// Address to listen on for direct connections between nodes, which are faster than NATS and work while it is down
    #[arg(long, env = "TROUPE_DIRECT", value_name = "ADDR")]
    pub direct: Option<String>,
    /// HOST or HOST:PORT at which other nodes reach this node directly [default: the --direct address; if that is a
    /// wildcard such as 0.0.0.0, the host is --name]
    #[arg(long, env = "TROUPE_DIRECT_ADVERTISE", value_name = "ADDR")]
    pub direct_advertise: Option<String>,
    /// PEM certificate for direct connections; requires --direct-key and --direct-authority
    #[arg(long, env = "TROUPE_DIRECT_CERTIFICATE", value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub direct_certificate: Option<PathBuf>,
    /// PEM private key for direct connections
    #[arg(long, env = "TROUPE_DIRECT_KEY", value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub direct_key: Option<PathBuf>,
    /// PEM certificate of the CA that signed the certificates of all nodes
    #[arg(long, env = "TROUPE_DIRECT_AUTHORITY", value_name = "FILE", value_hint = ValueHint::FilePath)]
    pub direct_authority: Option<PathBuf>,
    /// Directory in which the node stores its log and state
    #[arg(long, env = "TROUPE_DATA", value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub data: Option<PathBuf>,
    /// Address to listen on for HTTP
    #[arg(long, env = "TROUPE_HTTP", value_name = "ADDR")]
    pub http: Option<String>,
    /// Host names to accept in requests that a proxy forwards, such as troupe.example.com
    #[arg(
        long,
        env = "TROUPE_HTTP_HOSTS",
        value_name = "HOST,…",
        value_delimiter = ','
    )]
    pub http_hosts: Option<Vec<String>>,
    /// Base URL at which other systems reach the cluster; used in `webhook` callback URLs [default: the --http address]
    #[arg(long, env = "TROUPE_PUBLIC_URL", value_name = "URL", value_hint = ValueHint::Url)]
    pub public_url: Option<String>,
    /// Directory created by `troupe secrets new`; clients must then authenticate with a token listed in its access.toml
    #[arg(long, env = "TROUPE_SECRETS", value_name = "DIR", value_hint = ValueHint::DirPath)]
    pub secrets: Option<PathBuf>,
    /// Allow access from other machines without authentication; every client gets full permissions
    #[arg(long, env = "TROUPE_OPEN")]
    pub open: bool,
    /// Accept tokens from other machines without a certificate, because the network or a proxy encrypts
    #[arg(long, env = "TROUPE_PLAIN_HTTP")]
    pub plain_http: bool,
    /// Number of nodes that must be present before a new cluster forms
    #[arg(long, env = "TROUPE_EXPECT", value_name = "N")]
    pub expect: Option<u32>,
    /// Number of shards (partitions of the instances) in a new cluster [default: 16]. It cannot be changed later, so
    /// allow two or three shards for each node that the cluster may ever have
    #[arg(long, env = "TROUPE_SHARDS", value_name = "N")]
    pub shards: Option<u32>,
    /// Number of Raft groups that a new cluster divides its shards into [default: 1, or 4 with --expect 5]. Groups can
    /// split later, but never merge
    #[arg(long, env = "TROUPE_GROUPS", value_name = "N")]
    pub groups: Option<u32>,
    /// How long the cluster must have had more nodes before its groups split to use them [default: 10m]; `never` turns
    /// off all automatic splits
    #[arg(long, env = "TROUPE_SPLIT_AFTER", value_name = "DURATION|never")]
    pub split_after: Option<String>,
    /// Longest expected network round trip between nodes, in milliseconds, from 40 to 300 [default: 40]. A higher value
    /// makes failover proportionally slower
    #[arg(long, env = "TROUPE_ROUND_TRIP_MS", value_name = "MS")]
    pub round_trip_ms: Option<u64>,
    /// Send traces to this OTLP endpoint
    #[arg(long, env = "TROUPE_OTLP", value_name = "URL")]
    pub otlp: Option<String>,
    /// Which spans to export [default: program, or runtime in a cluster that an earlier release created]
    #[arg(long, env = "TROUPE_SPANS", value_enum, value_name = "KIND")]
    pub spans: Option<SpanSelection>,
    /// URL of a trace in the trace viewer, for links in the console, such as http://localhost:16686/trace/{trace}
    #[arg(long, env = "TROUPE_TRACE_URL", value_name = "URL")]
    pub trace_url: Option<String>,
    /// Hosts that workers may send HTTP requests to, such as api.example.com, *.example.com:8443 or *
    #[arg(
        long,
        env = "TROUPE_HTTP_ALLOW",
        value_name = "HOST,…",
        value_delimiter = ','
    )]
    pub http_allow: Option<Vec<String>>,
    /// Whether to serve the web console at /console [default: true]
    #[arg(long, env = "TROUPE_CONSOLE", value_name = "BOOL")]
    pub console: Option<bool>,
    /// Take scheduled backups to s3://BUCKET/PREFIX, with the credentials and endpoint in the AWS_* variables
    #[arg(long, env = "TROUPE_BACKUP_TO", value_name = "URL")]
    pub backup_to: Option<String>,
    /// When to take backups: an interval such as 15m, or a cron expression [default: 1h]
    #[arg(long, env = "TROUPE_BACKUP_SCHEDULE", value_name = "WHEN")]
    pub backup_schedule: Option<String>,
    /// Number of scheduled backups to retain [default: 24]
    #[arg(long, env = "TROUPE_BACKUP_KEEP", value_name = "N")]
    pub backup_keep: Option<u32>,
    /// Make one in this many scheduled backups a full one, and the others incremental [default: 1]
    #[arg(long, env = "TROUPE_BACKUP_FULL_EVERY", value_name = "N")]
    pub backup_full_every: Option<u32>,
    /// Encrypt scheduled backups for these age public keys; `none` confirms that they are not encrypted
    #[arg(
        long,
        env = "TROUPE_BACKUP_RECIPIENTS",
        value_name = "KEY,…",
        value_delimiter = ','
    )]
    pub backup_recipients: Option<Vec<String>>,
    /// Log format
    #[arg(long, env = "TROUPE_LOG_FORMAT", value_enum, value_name = "FORMAT")]
    pub log_format: Option<LogFormat>,
    /// Where to send what workers write with console.log [default: none]
    #[arg(long, env = "TROUPE_CONSOLE_LOGS", value_enum, value_name = "TO")]
    pub console_logs: Option<ConsoleLogs>,
    /// Recover the system group (the Raft group that stores cluster metadata) from this node alone, after most nodes
    /// are permanently lost. Pass it for one start only; see `troupe cluster recover --help`
    #[arg(long)]
    pub recover_system: bool,
    /// Suspend an instance instead of running the turn that stalls its group. `troupe doctor` prints the value; pass it
    /// to every node. Can be repeated
    #[arg(long, env = "TROUPE_QUARANTINE", value_name = "TURN")]
    pub quarantine: Vec<server::config::TurnQuarantine>,
    /// Print the effective settings as TOML and exit
    #[arg(long)]
    pub print_config: bool,
}

/// The values of `troupe dev --clock`.
#[derive(Clone, Copy, Debug, clap::ValueEnum)]
pub enum DevClock {
    /// The machine's clock
    Real,
    /// A test clock that runs at normal speed and can be advanced
    Skipping,
    /// A test clock that moves only when it is advanced
    Manual,
}
