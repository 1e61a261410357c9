//! The arguments of `troupe calls`.

use clap::{Args, Subcommand};

use super::InstanceArguments;

/// `troupe calls`
#[derive(Debug, Subcommand)]
pub enum CallsCommand {
    /// List the calls of an instance's latest run, with their keys and outcomes
    List(super::InstanceArguments),
    #[command(flatten)]
    Resolve(ResolveCommand),
}

/// The commands that act on a pending call.
#[derive(Debug, Subcommand)]
pub enum ResolveCommand {
    /// Resend a pending call to its service now, with the same idempotency key
    Retry(OpenCallArguments),
    /// Complete a pending call with a reply that you provide, as if the service had sent it
    Answer {
        #[command(flatten)]
        which: OpenCallArguments,
        /// Reply as JSON; `-` reads standard input
        #[arg(allow_negative_numbers = true)]
        reply: String,
    },
    /// Fail a pending call with an error, without further retries
    Fail {
        #[command(flatten)]
        which: OpenCallArguments,
        /// Error message that the calling instance receives
        message: Option<String>,
    },
}

/// Arguments that identify a pending service call.
#[derive(Debug, Args)]
pub struct OpenCallArguments {
    #[command(flatten)]
    pub instance: InstanceArguments,
    /// Call id from `troupe get`; required if the instance has several pending calls
    #[arg(long, value_name = "ID")]
    pub call: Option<String>,
}
