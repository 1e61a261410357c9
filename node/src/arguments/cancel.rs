//! Arguments of `troupe cancel`.

use clap::Args;

use super::InstanceArguments;

/// `troupe cancel`
#[derive(Debug, Args)]
pub struct CancelArguments {
    #[command(flatten)]
    pub instance: InstanceArguments,
    /// Apply to every instance of the worker NAME, and to the messages and start requests still queued for it
    #[arg(long)]
    pub all: bool,
    /// Time allowed for undoing saga steps, such as `30s` or `5m`; a run that takes longer is killed. The command waits
    /// until the run has ended, except with --all
    #[arg(long, value_name = "DURATION", value_parser = duration_ms)]
    pub within: Option<u64>,
    /// Do not ask before --all, or before discarding the state of a daemon
    #[arg(long)]
    pub yes: bool,
}

/// Parses a duration such as `30s` into milliseconds.
pub(super) fn duration_ms(text: &str) -> Result<u64, String> {
    vm::duration_ms(text).ok_or_else(|| {
        format!(
            "invalid duration `{text}`; expected a number and a unit (`ms`, `s`, `m`, `h`, `d` or `w`), such as \
             `30s`, `1h30m` or `1 day`"
        )
    })
}
