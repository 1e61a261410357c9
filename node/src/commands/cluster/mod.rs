//! The subcommands of `troupe cluster`.

mod drain;
mod names;
mod rebalance;
mod recover;
mod remove;
mod semantics;
mod split;
mod status;
mod transfer;

use crate::arguments::ClusterCommand;

pub(super) fn run(command: &ClusterCommand) -> anyhow::Result<()> {
    match command {
        ClusterCommand::Status { client } => status::run(client),
        ClusterCommand::Transfer(arguments) => transfer::run(arguments),
        ClusterCommand::Rebalance(arguments) => rebalance::run(arguments),
        ClusterCommand::Split(arguments) => split::run(arguments),
        ClusterCommand::Drain(arguments) => drain::run(arguments),
        ClusterCommand::Undrain(arguments) => drain::undrain(arguments),
        ClusterCommand::Semantics(arguments) => semantics::run(arguments),
        ClusterCommand::Remove(arguments) => remove::run(arguments),
        ClusterCommand::Recover(arguments) => recover::run(arguments),
    }
}
