//! Arguments of `troupe message`.

use clap::Args;

use super::ClientArguments;
use super::cancel::duration_ms;

/// `troupe message`
#[derive(Debug, Args)]
pub struct MessageArguments {
    /// Id of the message, as `troupe send` prints it
    pub id: String,
    /// Cancel the message, if it is delayed and not yet due
    #[arg(long, conflicts_with = "reply")]
    pub cancel: bool,
    /// Wait for the reply and print it; a class replies only if the message was sent with `--expect-reply` or `call`
    #[arg(long)]
    pub reply: bool,
    /// Stop waiting for the reply after this duration, such as `30s` or `5m`
    #[arg(long, value_name = "DURATION", value_parser = duration_ms, requires = "reply")]
    pub timeout: Option<u64>,
    #[command(flatten)]
    pub client: ClientArguments,
}
