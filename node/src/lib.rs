//! The `troupe` command line: argument parsing, commands, output, the demo and the test runner.
#![cfg_attr(test, allow(clippy::unwrap_used))]

/// Shadows the standard macro in this crate, so that no message can print users' control characters.
macro_rules! eprintln {
    ($($argument:tt)+) => {
        $crate::output::note(format_args!($($argument)+))
    };
}

pub mod arguments;
pub mod authority;
pub mod client;
pub mod commands;
pub mod demo;
mod durations;
pub mod environment;
pub mod output;
mod script_errors;
mod sources;
pub mod testing;
pub mod timestamps;
mod variables;
