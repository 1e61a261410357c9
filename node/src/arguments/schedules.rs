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
    #[allow(missing_docs)]
    pub client: ClientArguments,
}

/// The subcommands of `troupe schedules`.
#[derive(Debug, Subcommand)]
pub enum SchedulesCommand {
    /// Stop starting scheduled runs until `resume`
    Pause(ScheduleArguments),
    /// Resume a paused schedule
    Resume(ScheduleArguments),
    /// Start a scheduled run now
    Trigger(ScheduleArguments),
    /// Start runs for past scheduled times, skipping times that already have a run
    Backfill(BackfillArguments),
}

/// Arguments that identify a schedule.
#[derive(Debug, Args)]
pub struct ScheduleArguments {
    /// Name of the scheduled worker
    pub name: String,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}

/// `troupe schedules backfill`
#[derive(Debug, Args)]
pub struct BackfillArguments {
    /// Name of the scheduled worker
    pub name: String,
    /// Start of the range, such as 2026-03-02T14:00:00Z or 2d (ago)
    #[arg(long, value_name = "WHEN")]
    pub from: String,
    /// End of the range [default: now]
    #[arg(long, value_name = "WHEN")]
    pub to: Option<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub client: ClientArguments,
}
