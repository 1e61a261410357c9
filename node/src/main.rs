//! The entry point of the `troupe` binary.

use std::process::ExitCode;

use clap::Parser;
use node::arguments::Arguments;

/// The allocator. Messages cause many small allocations that another thread frees, and with the system allocator these
/// took a sixth of a node's CPU time.
#[global_allocator]
static ALLOCATOR: mimalloc::MiMalloc = mimalloc::MiMalloc;

fn main() -> ExitCode {
    for (name, value) in node::environment::corrections(std::env::vars_os()) {
        // SAFETY: no other thread exists yet, so nothing reads the environment concurrently.
        unsafe { std::env::set_var(name, value) };
    }
    node::commands::run(&Arguments::parse())
}
