//! Tests of standard programs: the language, its built-ins, and workflows and actors.

mod arrays;
mod lints;
mod objects;
mod packages;
mod portability;
mod spellings;
mod syntax;
mod text;
mod web;
mod workflow_lints;

use vm::bytecode::standard::FileOrigin;
use vm::machine::Machine;
use vm::machine::host::NoHost;
use vm::machine::memory::Memory;
use vm::{BuildLimits, Limits, Source};

/// Runs the body of an async function, and returns its result as a string, or the error that it ends with.
pub(crate) fn evaluate(body: &str) -> String {
    let text = format!("globalThis.result = (async () => {{ {body} }})();");
    let compiled = crate::functions::compile_standard(
        &Source::new("test.ts", text),
        FileOrigin::Package,
        &BuildLimits::default(),
    );
    let module = compiled.unwrap_or_else(|errors| panic!("{body}: {errors:?}"));
    let (limits, memory) = (Limits::default(), Memory::default());
    let mut machine = Machine::new(&module.code, &NoHost, &limits, &memory);
    let result = machine.run_modules().and_then(|_| {
        let promise = machine.get(vm::image::Intrinsic::GlobalObject.id(), "result")?;
        match machine
            .outcome(promise.as_node().unwrap())
            .expect("the function has ended")
        {
            Ok(value) => machine.to_text(&value),
            Err(thrown) => Err(machine.throw(thrown)),
        }
    });
    result.map_or_else(
        |trap| {
            machine
                .script_error(trap)
                .to_string()
                .lines()
                .next()
                .unwrap()
                .to_owned()
        },
        |text| text.to_string(),
    )
}

/// Asserts the result of each function body.
#[track_caller]
pub(crate) fn assert_results(cases: &[(&str, &str)]) {
    for (body, expected) in cases {
        assert_eq!(evaluate(body), *expected, "{body}");
    }
}
