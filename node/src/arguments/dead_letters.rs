//! Arguments of `troupe dead-letters`.

use clap::{Args, Subcommand};

use super::ClientArguments;

/// The flags that select several dead letters.
const FILTER_FLAGS: [&str; 4] = ["to", "code", "since", "before"];

/// `troupe dead-letters`
#[derive(Debug, Subcommand)]
pub enum DeadLettersCommand {
    /// List dead letters (messages that could not be delivered or processed) and their causes
    List {
        /// Skip dead letters whose number is below N; each shard numbers its own, as in `SHARD/NUMBER`
        #[arg(long, default_value_t = 0, value_name = "N")]
        from: u64,
        /// Maximum number of dead letters to list
        #[arg(long, default_value_t = 100, value_name = "N")]
        limit: usize,
        #[command(flatten)]
        which: DeadLetterFilterArguments,
        #[command(flatten)]
        client: ClientArguments,
    },
    /// Show the message and cause of a dead letter
    Show(DeadLetterArguments),
    /// Resend one dead letter, or all that match --to, --code, --since and --before
    Retry(DeadLettersArguments),
    /// Delete one dead letter, or all that match --to, --code, --since and --before
    Discard(DeadLettersArguments),
}

/// Arguments that identify one dead letter.
#[derive(Debug, Args)]
pub struct DeadLetterArguments {
    /// Dead letter as `SHARD/NUMBER`, as shown by `troupe dead-letters list`
    #[arg(value_name = "LETTER", value_parser = letter)]
    pub letter: String,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// Arguments that identify one dead letter or select several.
#[derive(Debug, Args)]
pub struct DeadLettersArguments {
    /// Dead letter as `SHARD/NUMBER`, as shown by `troupe dead-letters list`
    #[arg(value_name = "LETTER", value_parser = letter, required_unless_present_any = FILTER_FLAGS, conflicts_with_all = FILTER_FLAGS)]
    pub letter: Option<String>,
    #[command(flatten)]
    pub which: DeadLetterFilterArguments,
    /// Do not ask before discarding by a filter, or before a retry that may repeat a write
    #[arg(long)]
    pub yes: bool,
    #[command(flatten)]
    pub client: ClientArguments,
}

/// Filters for dead letters. A dead letter must match all of them.
#[derive(Debug, Args)]
pub struct DeadLetterFilterArguments {
    /// Select only dead letters addressed to this worker or instance, such as Order or Order/17
    #[arg(long, value_name = "NAME[/KEY]")]
    pub to: Option<String>,
    /// Select only dead letters with this error code, such as E0330
    #[arg(long, value_name = "CODE")]
    pub code: Option<String>,
    /// Select only dead letters created since this time: a timestamp (2026-03-02T14:00:00Z) or a duration ago (2h)
    #[arg(long, value_name = "WHEN")]
    pub since: Option<String>,
    /// Select only dead letters created before this time: a timestamp or a duration ago
    #[arg(long, value_name = "WHEN")]
    pub before: Option<String>,
}

/// Validates a dead letter name of the form `SHARD/NUMBER`.
fn letter(text: &str) -> Result<String, String> {
    let parts: Vec<&str> = text.split('/').collect();
    match parts.as_slice() {
        [shard, number] if shard.parse::<u32>().is_ok() && number.parse::<u64>().is_ok() => {
            Ok(text.to_owned())
        }
        _ => Err("expected SHARD/NUMBER, such as `3/17`".to_owned()),
    }
}
