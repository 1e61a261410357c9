//! Compiles and runs one test262 test.

use compiler::functions::{NoNames, compile_module};
use vm::data::FunctionIndex;
use vm::error::Trap;
use vm::machine::Machine;
use vm::machine::host::Host;
use vm::machine::memory::Memory;
use vm::{BuildLimits, Data, Limits, Source, codes};

use super::suite::{Expected, Test};

#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Verdict {
    /// The test behaves as the standard specifies.
    Passed,
    /// The test uses an unsupported feature. Contains the compile error.
    Unsupported(String),
    /// The test deviates from the standard. Contains a description.
    Failed(String),
}

/// A host with constant time and randomness.
struct FixedHost;

impl<'p> Host<'p> for FixedHost {
    fn now_ms(&self) -> Result<f64, Trap> {
        Ok(1_700_000_000_000.0)
    }

    fn random_bits(&self) -> Result<u64, Trap> {
        Ok(0x9e37_79b9_7f4a_7c15)
    }

    fn print(&self, _: String) {}
}

/// The error codes for unsupported syntax, names and built-ins.
const UNSUPPORTED_CODES: &[codes::ErrorCode] = &[
    codes::REFUSED,
    codes::UNSUPPORTED_BUILT_IN,
    codes::UNKNOWN_NAME,
];

fn limits() -> Limits {
    Limits {
        turn_instructions: 20_000_000,
        call_depth: 1_000,
        ..Limits::default()
    }
}

pub(crate) fn run_test(test: &Test) -> Verdict {
    let source = Source::new("test.js", test.module.clone());
    let module = match compile_module(&source, &NoNames, &BuildLimits::default()) {
        Ok(module) => module,
        Err(diagnostics) => {
            let unsupported = diagnostics
                .iter()
                .find(|found| UNSUPPORTED_CODES.contains(&found.code));
            return match (unsupported, &test.expected) {
                (Some(unsupported), _) => Verdict::Unsupported(unsupported.message.clone()),
                (None, Expected::SyntaxError) => Verdict::Passed,
                (None, _) => {
                    let first = &diagnostics[0];
                    Verdict::Failed(format!("{} {}", first.code.code, first.message))
                }
            };
        }
    };
    if test.expected == Expected::SyntaxError {
        return Verdict::Failed("expected a syntax error".to_owned());
    }
    let limits = limits();
    let memory = Memory::default();
    let mut machine = Machine::new(&module.code, &FixedHost, &limits, &memory);
    let main =
        Data::function(FunctionIndex(0), Vec::new()).expect("a function without captures is flat");
    let main = machine.value(main);
    let result = machine.call(&main, &[]);
    match (result, &test.expected) {
        (Ok(_), Expected::End) => Verdict::Passed,
        (Ok(_), _) => Verdict::Failed("expected an exception".to_owned()),
        (Err(trap), expected) => {
            let error = machine.script_error(trap);
            match expected {
                Expected::Throws(name) if error.message.starts_with(name.as_str()) => {
                    Verdict::Passed
                }
                _ => Verdict::Failed(format!("{} {}", error.code, error.message)),
            }
        }
    }
}
