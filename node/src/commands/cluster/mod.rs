//! The subcommands of `troupe cluster`.

pub(super) mod backup;
mod compact;
mod confirm_clocks;
pub(super) mod doctor;
mod drain;
mod erasures;
mod names;
pub(super) mod node;
mod pause;
pub(super) mod quota;
mod rebalance;
mod recover;
mod remove;
pub(super) mod secrets;
mod semantics;
mod split;
mod status;
mod time_zones;
mod transfer;
pub(super) mod whoami;

use crate::arguments::ClusterCommand;

pub(super) fn run(command: &ClusterCommand) -> anyhow::Result<()> {
    match command {
        ClusterCommand::Status { client } => status::run(client),
        ClusterCommand::Compact { client } => compact::run(client),
        ClusterCommand::Erasures { client } => erasures::run(client),
        ClusterCommand::TimeZones { load, client } => time_zones::run(load.as_deref(), client),
        ClusterCommand::ConfirmClocks { yes, client } => confirm_clocks::run(*yes, client),
        ClusterCommand::Requests(arguments) => pause::requests(arguments),
        ClusterCommand::Resume(arguments) => pause::resume(arguments),
        ClusterCommand::Transfer(arguments) => transfer::run(arguments),
        ClusterCommand::Rebalance(arguments) => rebalance::run(arguments),
        ClusterCommand::Split(arguments) => split::run(arguments),
        ClusterCommand::Drain(arguments) => drain::run(arguments),
        ClusterCommand::Undrain(arguments) => drain::undrain(arguments),
        ClusterCommand::Semantics(arguments) => semantics::run(arguments),
        ClusterCommand::Finalize { client } => semantics::finalize(client),
        ClusterCommand::Remove(arguments) => remove::run(arguments),
        ClusterCommand::Recover(arguments) => recover::run(arguments),
    }
}
