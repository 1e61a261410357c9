//! Tests the ops that the fast path leaves to the slow path because they would exceed the instruction limit.
//!
//! Only a debug build can disable the shortcuts.
#![cfg(debug_assertions)]

use compiler::functions::{Module, NoNames, compile_module};
use vm::machine::Machine;
use vm::machine::host::NoHost;
use vm::machine::memory::Memory;
use vm::semantics::{LATEST, Semantics};
use vm::{BuildLimits, Limits, Source};

/// Ends with a `throw`, because a return would check the limit again and hide the sum.
const SUM: &str = "let sum = 0; for (const item of [1, 2, 4]) sum += item; throw `sum ${sum}`";
const ROUNDING: &str = "let sum = 0.5; sum = Math.floor(sum); sum = Math.ceil(sum); return sum";

fn module(body: &str) -> Module {
    let source = Source::new("module.js", format!("export default () => {{ {body} }}"));
    compile_module(&source, &NoNames, &BuildLimits::default()).unwrap()
}

/// Calls the module's function under each low limit. Returns the error, if any, and the cost of each call.
fn under_all_limits(module: &Module, semantics: Semantics) -> Vec<(Option<String>, u64)> {
    let call = |turn_instructions| {
        let limits = Limits {
            turn_instructions,
            ..Limits::default()
        };
        let (code, memory) = (&module.code, Memory::default());
        let mut machine =
            Machine::with(code.built_ins(), code, &NoHost, &limits, &memory, semantics);
        let result = machine
            .run_modules()
            .and_then(|exports| machine.call(&exports[0], &[]));
        let error = result.err().map(|trap| machine.script_error(trap).message);
        (error, machine.used().instructions)
    };
    (1..100).map(call).collect()
}

fn without_shortcuts(body: &str, semantics: Semantics) -> Vec<(Option<String>, u64)> {
    let mut general = module(body);
    general.code.disable_shortcuts();
    under_all_limits(&general, semantics)
}

/// Returns the different sums that `SUM` reaches under all limits.
fn sums(semantics: Semantics) -> Vec<String> {
    let outcomes = under_all_limits(&module(SUM), semantics);
    let errors = outcomes.into_iter().filter_map(|(error, _)| error);
    let thrown = |error: String| {
        Some(
            error
                .strip_prefix("the string '")?
                .split_once('\'')?
                .0
                .to_owned(),
        )
    };
    let mut sums: Vec<String> = errors.filter_map(thrown).collect();
    sums.dedup();
    sums
}

#[test]
fn a_loop_at_the_limit_skips_no_item() {
    assert_eq!(sums(LATEST), ["sum 7"]);
}

#[test]
fn shortcuts_do_not_change_the_cost_at_any_limit() {
    for body in [SUM, ROUNDING] {
        let fast = under_all_limits(&module(body), LATEST);
        assert_eq!(fast, without_shortcuts(body, LATEST), "{body}");
    }
}

#[test]
fn semantics_6_still_skips_an_item_and_charges_a_call_twice() {
    let semantics = Semantics::new(6);
    assert_eq!(sums(semantics), ["sum 3", "sum 7"]);

    let fast = under_all_limits(&module(ROUNDING), semantics);
    let general = without_shortcuts(ROUNDING, semantics);
    let extra = fast
        .iter()
        .zip(&general)
        .map(|(fast, general)| fast.1 - general.1);
    assert_eq!(extra.max(), Some(5));
}
