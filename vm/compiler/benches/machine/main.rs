//! Benchmarks the VM on one core, without a log or network.
//!
//! `cargo bench -p troupe-compiler` prints all tables. Arguments after `--` select tables (`turns`, `forms`, `lambdas`,
//! `state`, `memory`) or individual functions.
//!
//! Timings are medians; see `measure`. Functions are compared with QuickJS in the
//! same process. The allocator is mimalloc, as in the product.

#![allow(
    clippy::unwrap_used,
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "benchmark code"
)]

mod forms;
mod lambdas;
mod measure;
mod memory;
mod quickjs;
mod state;
mod table;
mod turns;
mod workers;

#[global_allocator]
static ALLOCATOR: memory::Counting = memory::Counting;

fn main() {
    let wanted: Vec<String> = std::env::args()
        .skip(1)
        .filter(|argument| !argument.starts_with('-'))
        .collect();
    let parts: [(&str, fn()); 5] = [
        ("turns", turns::print),
        ("forms", forms::print),
        ("lambdas", lambdas::print),
        ("state", state::print),
        ("memory", memory::print),
    ];
    for (name, print) in parts {
        if wanted.is_empty() || wanted.iter().any(|wanted| wanted == name) {
            print();
        }
    }
    lambdas::print_named(&wanted);
}
