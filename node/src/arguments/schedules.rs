//! Arguments of `troupe schedules`.

use clap::{Args, Subcommand};

use super::ClientArguments;

/// `troupe schedules`
#[derive(Debug, Args)]
#[command(args_conflicts_with_subcommands = true)]
pub struct SchedulesArguments {
    /// The subcommand. Without one, schedules are listed.
    #[command(subcommand)]
    pub command: Option<SchedulesCommand>,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// The subcommands of `troupe schedules`.
#[derive(Debug, Subcommand)]
pub enum SchedulesCommand {
    /// Stop a schedule from starting runs until `troupe schedules resume`
    Pause(ScheduleArguments),
    /// Resume a paused schedule
    Resume(ScheduleArguments),
    /// Start one run of a scheduled worker now, without waiting for its next scheduled time
    Trigger(ScheduleArguments),
    /// Start a run for each scheduled time in a past period, except for times that already have a run
    Backfill(BackfillArguments),
}

/// Arguments that identify a schedule.
#[derive(Debug, Args)]
pub struct ScheduleArguments {
    /// Name of the scheduled worker
    pub name: String,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// `troupe schedules backfill`
#[derive(Debug, Args)]
pub struct BackfillArguments {
    /// Name of the scheduled worker
    pub name: String,
    /// Start of the period to backfill: a timestamp (2026-03-02T14:00:00Z) or a duration ago (2d)
    #[arg(long, value_name = "WHEN")]
    pub from: String,
    /// End of the period to backfill: a timestamp or a duration ago [default: now]
    #[arg(long, value_name = "WHEN")]
    pub to: Option<String>,
    #[command(flatten)]
    pub client: ClientArguments,
}
