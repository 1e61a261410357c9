//! The arguments of `troupe calls`.

use clap::{Args, Subcommand};

use super::InstanceArguments;

/// `troupe calls`
#[derive(Debug, Subcommand)]
pub enum CallsCommand {
    /// Resend the request now, with the same idempotency key
    Retry(OpenCallArguments),
    /// Complete a call with a reply, on behalf of its service
    Answer {
        #[command(flatten)]
        #[allow(missing_docs)]
        which: OpenCallArguments,
        /// Reply as JSON; `-` reads standard input
        #[arg(allow_negative_numbers = true)]
        reply: String,
    },
    /// Fail a call with a non-retryable error
    Fail {
        #[command(flatten)]
        #[allow(missing_docs)]
        which: OpenCallArguments,
        /// Error message
        message: Option<String>,
    },
}

/// Arguments that identify a pending service call.
#[derive(Debug, Args)]
pub struct OpenCallArguments {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub instance: InstanceArguments,
    /// Call id from `troupe get`; required if the instance has several pending calls
    #[arg(long, value_name = "ID")]
    pub call: Option<String>,
}
