//! The arguments of `troupe calls`.

use clap::{Args, Subcommand};

use super::InstanceArguments;

/// `troupe calls`
#[derive(Debug, Subcommand)]
pub enum CallsCommand {
    /// Send the request of a call again now, with the same idempotency key
    Retry(OpenCallArguments),
    /// End a call with a reply, in place of its service
    Answer {
        #[command(flatten)]
        #[allow(missing_docs)]
        which: OpenCallArguments,
        /// The reply as JSON; `-` reads standard input
        #[arg(allow_negative_numbers = true)]
        reply: String,
    },
    /// End a call with a final error
    Fail {
        #[command(flatten)]
        #[allow(missing_docs)]
        which: OpenCallArguments,
        /// The message of the error
        message: Option<String>,
    },
}

/// Names one open call.
#[derive(Debug, Args)]
pub struct OpenCallArguments {
    #[command(flatten)]
    #[allow(missing_docs)]
    pub instance: InstanceArguments,
    /// The id that `troupe get` shows; needed if the instance has several open calls
    #[arg(long, value_name = "ID")]
    pub call: Option<String>,
}
