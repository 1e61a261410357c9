//! Arguments of `troupe cluster` and its subcommands.

use clap::{Args, Subcommand};

use super::ClientArguments;

/// `troupe cluster …`
#[derive(Debug, Subcommand)]
pub enum ClusterCommand {
    /// Show the nodes, the groups of shards, each shard's leader and replicas, and any replicas that are being moved
    Status {
        #[command(flatten)]
        client: ClientArguments,
    },
    /// List the open requests to all services in all namespaces, such as those that a paused cluster holds
    Requests(super::backup::RequestsArguments),
    /// End the pause of a restored cluster: send its requests, and then fire its timers
    Resume(super::backup::EndPauseArguments),
    /// Transfer leadership of a shard's group to a node that has a replica of it
    Transfer(TransferArguments),
    /// Spread leaders and replicas evenly over the nodes, taking each group's load into account
    Rebalance(RebalanceArguments),
    /// Split groups of shards in half, so that they can use more nodes or cores; this cannot be undone
    Split(SplitArguments),
    /// Remove deleted and overwritten data from the state and log files of all nodes now, and wait until that is done
    Compact {
        #[command(flatten)]
        client: ClientArguments,
    },
    /// Print the list of all erasures as JSON, for `troupe restore --erasures`
    Erasures {
        #[command(flatten)]
        client: ClientArguments,
    },
    /// Show the version of the time zone rules, or load newer ones
    TimeZones {
        /// Load the compiled rules in this directory, such as /usr/share/zoneinfo
        #[arg(long, value_name = "DIR")]
        load: Option<std::path::PathBuf>,
        #[command(flatten)]
        client: ClientArguments,
    },
    /// Show how far the nodes' clocks are from the cluster's time, or make the cluster follow a jump that it ignores
    ConfirmClocks {
        /// Follow the clocks of most nodes, instead of only showing them
        #[arg(long)]
        yes: bool,
        #[command(flatten)]
        client: ClientArguments,
    },
    /// Move all shard leaders and replicas off a node, so that it can be stopped or removed
    Drain(DrainArguments),
    /// Allow a drained node to lead shards and store replicas again
    Undrain(NodeNameArguments),
    /// Remove a permanently stopped node from the cluster
    Remove(NodeNameArguments),
    /// Show the semantics version, which fixes how scripts behave on all nodes, or raise it after upgrading every node
    Semantics(SemanticsArguments),
    /// Finalize an upgrade that --hold-upgrade holds; afterwards, no node can return to the previous release
    Finalize {
        #[command(flatten)]
        client: ClientArguments,
    },
    /// Recover shards from one node's data, if most of their replicas are lost for good or no two replicas agree
    Recover(RecoverArguments),
}

/// Arguments of the commands that act on one node.
#[derive(Debug, Args)]
pub struct NodeNameArguments {
    /// Node name or id, as shown by `troupe cluster status`
    pub node: String,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe cluster semantics`
#[derive(Debug, Args)]
pub struct SemanticsArguments {
    /// Switch the cluster to this semantics version, which every node must support; it cannot be lowered again
    #[arg(long, value_name = "VERSION")]
    pub raise: Option<u32>,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe cluster drain`
#[derive(Debug, Args)]
pub struct DrainArguments {
    #[command(flatten)]
    pub node: NodeNameArguments,
    /// Return at once, without waiting until the node's leaders and replicas have moved
    #[arg(long)]
    pub no_wait: bool,
}

/// `troupe cluster recover`
#[derive(Debug, Args)]
#[command(group = clap::ArgGroup::new("what").required(true).args(["shard", "all", "system"]))]
#[command(after_help = "\
This is a last resort: data that only the lost nodes had is lost. Each group of shards continues in a new incarnation \
from one node's replica and keeps every entry in that node's log. Without --yes, the command only reports what would \
be lost. If a lost node returns later, it sets its old replicas aside.

Start all surviving nodes first. The command chooses the newest reachable copy of each group, and refuses a --from \
node whose copy is older.

Example, after losing two of three nodes with node-1 surviving:
  troupe cluster recover --system --url http://node-1:7070
  troupe cluster recover --system --yes --url http://node-1:7070
  troupe cluster recover --all --url http://node-1:7070
  troupe cluster recover --all --yes --url http://node-1:7070
  troupe cluster remove node-2 --url http://node-1:7070

If a survivor appears only after the first step and reports that it was removed, restart it with its data directory \
before you recover the shards. It then joins again with its replicas.")]
pub struct RecoverArguments {
    /// Recover the group that has this shard
    #[arg(long, value_name = "N")]
    pub shard: Option<u32>,
    /// Recover every group that has lost its quorum; with --from, only those with a replica on that node
    #[arg(long)]
    pub all: bool,
    /// Recover the system group, the Raft group that stores the node list, deployed programs and shard placement
    #[arg(long)]
    pub system: bool,
    /// Name or id of the surviving node whose data to keep [default: the one with the newest copy]
    #[arg(long, value_name = "NODE")]
    pub from: Option<String>,
    /// Perform the recovery and accept the data loss; without this flag, the command only reports what would be lost
    #[arg(long)]
    pub yes: bool,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe cluster transfer`
#[derive(Debug, Args)]
#[command(after_help = "\
All shards of a group have the same leader, so they move together. Their requests pause for a few milliseconds. The \
node remains the preferred leader, even if that unbalances the cluster and even after an outage, until the next \
transfer or `troupe cluster rebalance`.

Examples:
  troupe cluster status
  troupe cluster transfer --shard 3 --to node-2")]
pub struct TransferArguments {
    /// Any shard of the group, as shown by `troupe cluster status`
    #[arg(long, value_name = "N")]
    pub shard: u32,
    /// Name or id of the node that should lead the group
    #[arg(long, value_name = "NODE")]
    pub to: String,
    /// Return without waiting for the transfer to finish
    #[arg(long)]
    pub no_wait: bool,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe cluster split`
#[derive(Debug, Args)]
#[command(after_help = "\
A group is a range of shards with one Raft log and one leader. More groups can use more nodes and cores, but messages \
between groups are slower than those within one. Groups split automatically as the cluster grows, and only a backup \
and restore merges them. Without --yes, the command only shows the resulting groups.

Examples:
  troupe cluster split --groups 4
  troupe cluster split --groups 4 --yes
  troupe cluster split 3 --yes")]
pub struct SplitArguments {
    /// Halve the group that has this shard [default: the group with the most shards]
    #[arg(value_name = "SHARD")]
    pub shard: Option<u32>,
    /// Halve the widest groups until the cluster has this many; safe to repeat after an interruption
    #[arg(long, value_name = "N", conflicts_with = "shard")]
    pub groups: Option<u32>,
    /// Perform the split; without this flag, the command only shows the resulting groups
    #[arg(long)]
    pub yes: bool,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe cluster rebalance`
#[derive(Debug, Args)]
#[command(after_help = "\
The cluster balances the number of leaders and replicas automatically. This command also considers the load of each \
group, and clears the preferences set by `troupe cluster transfer`. At most two groups move at a time. The moves \
continue if the command is interrupted; `troupe cluster status` shows their progress.

Examples:
  troupe cluster rebalance --dry-run
  troupe cluster rebalance")]
pub struct RebalanceArguments {
    /// Print which leaders and replicas would move, without moving them
    #[arg(long)]
    pub dry_run: bool,
    /// Return at once, without waiting until the leaders and replicas have moved
    #[arg(long)]
    pub no_wait: bool,
    #[command(flatten)]
    pub client: ClientArguments,
}
