//! Tests the migration of stored async workers: to other stored programs, and to their ports.
//!
//! Both kinds of program share the code that relinks a heap. A stored case needs no compilation, so the tables here have
//! more variants than those for workflows.

mod classes;
mod functions;
mod modules;
mod ports;
mod replays;
mod secrets;

use std::sync::Arc;

use stored_programs::Sources;
use vm::Program;

use super::{Case, ENTRY, check_programs, files};

fn program(script: &str) -> Arc<Program> {
    Arc::new(Sources::files(ENTRY, files(script)).program("migrations"))
}

/// Checks cases whose scripts `wrap` completes, and whose programs are all stored.
#[track_caller]
fn check(wrap: impl Fn(&str) -> String, cases: &[Case<'_>]) {
    check_programs(|script| program(&wrap(script)), cases);
}

/// Completes the body of an async worker. The text before `@@` precedes the worker.
fn function(script: &str) -> String {
    let (module, body) = script.split_once("@@").unwrap_or(("", script));
    format!(
        "const bank = remote('Bank'), shop = remote('Shop'); {module} export const W = act(async (self, {{ outbox }}) => {{ const out = x => send(outbox, x); {body} }});"
    )
}
