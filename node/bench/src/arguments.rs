//! The arguments and help text of `troupe bench`.

use std::path::PathBuf;

use clap::{Args, ValueEnum, ValueHint};

const EXAMPLES: &str = "\
Examples:
  Throughput of one node, and of three nodes on NATS:
    troupe bench
    troupe bench --nodes 3 --direct

  Latency at a fixed rate, counted from when each request was due, so that stalls are not hidden:
    troupe bench adds --nodes 1 --clients 256 --rate 5000

  Failover after crashes (with a chart), hangs, partitions (requires root), bus outages and drains:
    troupe bench failover --nodes 3 --kills 20 --picture failover.svg
    troupe bench failover --nodes 3 --kills 20 --fault both
    troupe bench failover --nodes 3 --kills 6 --fault partition
    troupe bench failover --nodes 3 --kills 6 --fault bus
    troupe bench failover --nodes 3 --kills 6 --planned

  Latency during backups and during commits of 8 MiB values:
    troupe bench backup large --nodes 3 --workers 20000

  A query over a million instances and its effect on latency, and reads of past states:
    troupe bench query --nodes 1 --workers 1000000
    troupe bench past --nodes 1

  A migration of a million instances and its effect on latency:
    troupe bench migrate --nodes 1 --workers 1000000

  Latency of one worker while another migrates or runs away (writes up to 50 MB/s):
    troupe bench isolation --nodes 1 --workers 100000

  Scaling with the number of instances, messages and shards:
    troupe bench workers messages shards --nodes 1

  Comparison before and after a change:
    troupe bench adds ring --nodes 1 --save before.json
    troupe bench adds ring --nodes 1 --compare before.json

An add is a durable message that increments a counter. Every run verifies its results, and fails if an acknowledged \
operation was lost or applied twice.

CPU, flushes and bytes are per operation, summed over all nodes (CPU includes NATS). The load generator runs on the \
same machine, and its CPU time is shown separately. OTHER is the number of cores that other processes used; above 0.3, \
rely on CPU per operation rather than on throughput.

The benchmark requires Linux.";

/// `troupe bench`
#[derive(Clone, Debug, Args)]
#[command(after_long_help = EXAMPLES)]
pub struct BenchArguments {
    /// Benchmarks to run, in order
    #[arg(value_enum, default_values_t = [Work::Adds, Work::Ring], hide_default_value = true)]
    pub work: Vec<Work>,

    /// Number of nodes; more than one requires a NATS server from PATH or --nats
    #[arg(long, value_name = "N", default_values_t = [1], value_delimiter = ',', help_heading = "Cluster")]
    pub nodes: Vec<u32>,
    /// Number of shards
    #[arg(long, value_name = "N", default_value_t = 16, help_heading = "Cluster")]
    pub shards: u32,
    /// Use direct connections between nodes
    #[arg(long, help_heading = "Cluster")]
    pub direct: bool,
    /// Secure the nodes with this secrets directory and authenticate with TROUPE_TOKEN_FILE; uses HTTPS if it has a
    /// certificate
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath, help_heading = "Cluster")]
    pub secrets: Option<PathBuf>,
    /// Path of the NATS server binary
    #[arg(long, value_name = "FILE", env = "TROUPE_TEST_NATS_SERVER", value_hint = ValueHint::FilePath, help_heading = "Cluster")]
    pub nats: Option<PathBuf>,
    /// Directory for node data, on the disk to be measured [default: the system's temporary directory]
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath, help_heading = "Cluster")]
    pub data: Option<PathBuf>,

    /// Number of concurrent clients, each with one connection and one request in flight [default: 1,64,256 for adds,
    /// otherwise 64]
    #[arg(
        long,
        value_name = "N",
        value_delimiter = ',',
        help_heading = "Load",
        hide_default_value = true
    )]
    pub clients: Vec<u32>,
    /// Send this many requests per second regardless of responses (open loop); by default each client waits for its
    /// response
    #[arg(long, value_name = "N", help_heading = "Load")]
    pub rate: Option<u64>,
    /// Number of instances to spread the load over
    #[arg(long, default_value_t = 1000, value_name = "N", help_heading = "Load")]
    pub workers: u64,
    /// Duration of each measurement, in seconds
    #[arg(long, default_value_t = 5, value_name = "N", help_heading = "Load")]
    pub seconds: u64,
    /// Number of repetitions; the median is reported
    #[arg(long, default_value_t = 3, value_name = "N", help_heading = "Load")]
    pub rounds: u32,
    /// Upper limit for `workers`, `messages` and `shards`, and number of steps for `past` [default: 100000, 100000, 64,
    /// 10000]
    #[arg(long, value_name = "N", help_heading = "Load")]
    pub up_to: Option<u64>,

    /// Number of faults to inject, one after another
    #[arg(long, default_value_t = 6, value_name = "N", help_heading = "Failover")]
    pub kills: u32,
    /// Kind of fault to inject
    #[arg(long, value_enum, default_value_t = Fault::Kill, help_heading = "Failover")]
    pub fault: Fault,
    /// Drain nodes, as before an upgrade, instead of injecting faults
    #[arg(long, conflicts_with = "fault", help_heading = "Failover")]
    pub planned: bool,
    /// Seconds to observe the cluster after each fault and after each recovery
    #[arg(long, default_value_t = 3, value_name = "N", help_heading = "Failover")]
    pub watch: u64,
    /// Write an SVG chart of latency over time to this file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Failover")]
    pub picture: Option<PathBuf>,

    /// Output format
    #[arg(long, short, value_enum, default_value_t = OutputFormat::Table, help_heading = "Results")]
    pub output: OutputFormat,
    /// Save the results to this JSON file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Results")]
    pub save: Option<PathBuf>,
    /// Print the ratio of each result to the one in this file from --save
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Results")]
    pub compare: Option<PathBuf>,
}

/// The output format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum OutputFormat {
    /// Human-readable text
    Table,
    /// JSON, as written by --save
    Json,
    /// Markdown tables
    Markdown,
}

/// The kind of fault that `failover` injects.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Fault {
    /// Kill a node (SIGKILL), then restart it
    Kill,
    /// Suspend a node (SIGSTOP), then resume it
    Pause,
    /// Alternate between kill and pause
    Both,
    /// Cut a node off from the bus and the other nodes, but not from clients
    Partition,
    /// Like partition, but drop only outgoing packets
    Mute,
    /// Like partition, but drop only incoming packets
    Deaf,
    /// Kill the NATS server and restart it after one second
    Bus,
    /// Cycle through all kinds
    All,
}

/// A benchmark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Work {
    /// Durable adds to 1000 counters over HTTP
    Adds,
    /// Tokens passed around a ring of instances; use --shards 1 to stay within a shard
    Ring,
    /// Messages to 1000 instances that each forward them to one instance
    FanIn,
    /// Workflows of five durable steps, each a call to an instance in the same key group
    Workflow,
    /// Like workflow, but each step calls an instance in any shard
    WorkflowAcross,
    /// Lateness of timers that fire at a fixed rate
    Timers,
    /// 70% adds, 20% reads and 10% workflows
    Mixed,
    /// Time from process start to the first durable add
    Start,
    /// Time until a killed node is ready again
    Restart,
    /// Memory and CPU of idle nodes
    Idle,
    /// Maximum latency when nodes fail under load
    Failover,
    /// Throughput and rejections at twice the cluster's capacity
    Overload,
    /// Latency of adds before and during backups
    Backup,
    /// Latency of adds before and during commits of 8 MiB values
    Large,
    /// Latency of adds before and during queries over all instances
    Query,
    /// Duration of a migration, and latency of adds before and during it
    Migrate,
    /// Latency of adds while another worker migrates or runs away
    Isolation,
    /// Time to compute a past state of one instance
    Past,
    /// Throughput, memory, disk usage and restart time as instances increase
    Workers,
    /// Throughput and cost as the history of one instance grows
    Messages,
    /// Adds and ring hops as shards increase
    Shards,
}
