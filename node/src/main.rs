//! The entry point of the `troupe` binary.

mod allocator;

use std::process::ExitCode;

use node::arguments::Arguments;

#[global_allocator]
static ALLOCATOR: allocator::Allocator = allocator::Allocator;

fn main() -> ExitCode {
    for (name, value) in node::environment::corrections(std::env::vars_os()) {
        // SAFETY: no other thread exists yet, so nothing reads the environment concurrently.
        unsafe { std::env::set_var(name, value) };
    }
    server::http::set_console_files(console::FILES);
    node::commands::run(&Arguments::of_process())
}
