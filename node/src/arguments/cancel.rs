//! What `troupe cancel` takes.

use clap::Args;

use super::InstanceArguments;

/// `troupe cancel`
#[derive(Debug, Args)]
pub struct CancelArguments {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub instance: InstanceArguments,
    /// All instances of the worker NAME, and its queued messages and starts
    #[arg(long)]
    pub all: bool,
    /// Wait for its end, and kill it when this time is over: `30s`, `5m`. With --all the command does not wait
    #[arg(long, value_name = "TIME", value_parser = duration_ms)]
    pub within: Option<u64>,
}

/// Reads `30s` as milliseconds.
pub(super) fn duration_ms(text: &str) -> Result<u64, String> {
    vm::options::duration_ms(text).ok_or_else(|| {
        format!(
            "write a whole number with one of `ms`, `s`, `m`, `h`, `d`, `w`: `30s`, not `{text}`"
        )
    })
}
