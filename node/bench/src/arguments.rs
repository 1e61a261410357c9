//! The arguments and help text of `troupe bench`.

use std::path::PathBuf;

use clap::{Args, ValueEnum, ValueHint, value_parser};

use crate::workers::Model;

const EXAMPLES: &str = "\
Examples:
  Throughput of actors on one node, and on three nodes with NATS:
    troupe bench
    troupe bench --nodes 3 --direct

  The same with command trees:
    troupe bench --trees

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

  The requests of the web console, with a million instances and a history of 100,000 steps:
    troupe bench console --nodes 1

  A migration of a million instances and its effect on latency:
    troupe bench migrate --nodes 1 --workers 1000000

  Latency of one worker while another migrates or runs away (writes up to 50 MB/s):
    troupe bench isolation --nodes 1 --workers 100000

  Highest throughput of 3, 6 and 9 nodes that each have the same CPU quota (requires root):
    troupe bench scale --seconds 10

  Cost as the number of instances, messages and shards grows:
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
    /// Measure command trees instead of workflows and actors
    #[arg(long)]
    pub trees: bool,

    /// Number of nodes, or a comma-separated list of cluster sizes; several nodes need nats-server in PATH or --nats
    #[arg(long, value_name = "N", default_values_t = [1], value_delimiter = ',', help_heading = "Cluster")]
    pub nodes: Vec<u32>,
    /// Number of shards
    #[arg(long, value_name = "N", default_value_t = 16, help_heading = "Cluster")]
    pub shards: u32,
    /// Number of raft groups, from 1 to the number of shards [default: what a cluster of this size splits into]
    #[arg(long, value_name = "N", value_parser = value_parser!(u32).range(1..), help_heading = "Cluster")]
    pub groups: Option<u32>,
    /// Run the nodes from this `troupe` binary, such as an earlier release [default: this binary]
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Cluster")]
    pub node_binary: Option<PathBuf>,
    /// Connect the nodes to each other directly instead of through NATS
    #[arg(long, help_heading = "Cluster")]
    pub direct: bool,
    /// Run the nodes with authentication, using this directory from `troupe secrets new`, and with HTTPS if it contains
    /// a certificate. Set TROUPE_TOKEN_FILE to a file with an administrator's token
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath, help_heading = "Cluster")]
    pub secrets: Option<PathBuf>,
    /// Path of the NATS server binary
    #[arg(long, value_name = "FILE", env = "TROUPE_TEST_NATS_SERVER", value_hint = ValueHint::FilePath, help_heading = "Cluster")]
    pub nats: Option<PathBuf>,
    /// Directory for node data, on the disk to be measured [default: the system's temporary directory]
    #[arg(long, value_name = "DIR", value_hint = ValueHint::DirPath, help_heading = "Cluster")]
    pub data: Option<PathBuf>,

    /// Number of concurrent clients, each with one request in flight; a comma-separated list measures each number in
    /// turn [default: 1,64,256 for the `adds` benchmark, 128 per node for `scale`, otherwise 64]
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
    /// Largest size to measure: instances for the `workers` benchmark (default 100000), messages for `messages`
    /// (100000), shards for `shards` (64), history steps for `past` (10000), or instances for `console` (1000000)
    #[arg(long, value_name = "N", help_heading = "Load")]
    pub up_to: Option<u64>,

    /// Number of faults to inject, one after another, each on a node that leads shards
    #[arg(long, default_value_t = 6, value_name = "N", help_heading = "Failover")]
    pub kills: u32,
    /// Kind of fault to inject
    #[arg(long, value_enum, default_value_t = Fault::Kill, help_heading = "Failover")]
    pub fault: Fault,
    /// Instead of injecting faults, move all shards off one node at a time, as before an upgrade
    #[arg(long, conflicts_with = "fault", help_heading = "Failover")]
    pub planned: bool,
    /// Seconds to observe the cluster after each fault and after each recovery
    #[arg(long, default_value_t = 3, value_name = "N", help_heading = "Failover")]
    pub watch: u64,
    /// Write an SVG chart of latency over time to this file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Failover")]
    pub picture: Option<PathBuf>,

    /// Cluster sizes that the `scale` benchmark compares with the first one. It uses these instead of --nodes, always
    /// connects the nodes directly, and counts --clients for each node
    #[arg(long, value_name = "N", default_values_t = [3, 6, 9], value_delimiter = ',')]
    #[arg(value_parser = value_parser!(u32).range(1..), help_heading = "Scale")]
    pub sizes: Vec<u32>,
    /// CPU quota of each node, in cores [default: 55% of the machine, divided by the largest size]
    #[arg(long, value_name = "CORES", help_heading = "Scale")]
    pub cpu_quota: Option<f64>,
    /// Wait for the reply of each actor, instead of sending one-way messages
    #[arg(long, conflicts_with = "trees", help_heading = "Scale")]
    pub actors: bool,

    /// Output format
    #[arg(long, short, value_enum, default_value_t = OutputFormat::Table, help_heading = "Results")]
    pub output: OutputFormat,
    /// Save the results to this JSON file
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Results")]
    pub save: Option<PathBuf>,
    /// Compare with a file written by --save, and print each result as a multiple of the saved one
    #[arg(long, value_name = "FILE", value_hint = ValueHint::FilePath, help_heading = "Results")]
    pub compare: Option<PathBuf>,
}

impl BenchArguments {
    pub(crate) fn model(&self) -> Model {
        if self.trees {
            Model::Trees
        } else {
            Model::Workflows
        }
    }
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
    /// Alternate between the `kill` and `pause` faults
    Both,
    /// Disconnect a node from NATS and the other nodes, but not from clients
    Partition,
    /// Drop the packets that a node sends to NATS and the other nodes
    Mute,
    /// Drop the packets that NATS and the other nodes send to a node
    Deaf,
    /// Kill the NATS server and restart it after one second
    Bus,
    /// Inject each kind of fault in turn
    All,
}

/// A benchmark.
#[derive(Clone, Copy, Debug, PartialEq, Eq, ValueEnum)]
pub enum Work {
    /// Throughput and latency of adds: HTTP requests that each durably increment a counter
    Adds,
    /// Throughput of messages passed around a ring of instances; --shards 1 excludes traffic between shards
    Ring,
    /// Throughput of messages that many instances forward to a single instance
    FanIn,
    /// Throughput of five-step workflows; each step calls an instance in the workflow's own shard
    Workflow,
    /// Throughput of five-step workflows; each step calls an instance in any shard
    WorkflowAcross,
    /// How late timers fire, with a fixed number of timers started per second
    Timers,
    /// A mix of 70% counter increments, 20% reads and 10% workflows
    Mixed,
    /// Time from starting the nodes until the first message is committed
    Start,
    /// Time until a killed node is ready again
    Restart,
    /// Memory and CPU of idle nodes
    Idle,
    /// Maximum latency when nodes fail under load
    Failover,
    /// Throughput and rejected requests when clients send twice as much as the cluster can handle
    Overload,
    /// Latency of counter increments before and during backups
    Backup,
    /// Latency of counter increments before and while other clients send 8 MiB messages
    Large,
    /// Latency of counter increments before and during queries over all instances
    Query,
    /// Time to migrate running instances to a new script, and their latency before and during the migration
    Migrate,
    /// Latency of one worker while another is migrated, or floods the cluster with messages or children
    Isolation,
    /// Time to reconstruct a past state of one instance from its history
    Past,
    /// Latency of the web console's first screen, lists and steps, with many instances and a long history
    Console,
    /// Throughput, memory, disk usage and restart time as the number of instances grows
    Workers,
    /// Throughput and cost as the history of one instance grows
    Messages,
    /// Throughput of the `adds` and `ring` benchmarks as the number of shards grows
    Shards,
    /// Highest throughput of adds as the number of nodes grows, with the same CPU quota for each node
    Scale,
}
