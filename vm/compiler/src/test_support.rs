//! Test helpers that compile and run an expression or module and format the result, preserving `undefined`, `NaN` and
//! `-0`.

use vm::data::Data;
use vm::data::messages::parse_messages;
use vm::data::value::Value;
use vm::error::ScriptError;
use vm::heap::ObjectKind;
use vm::limits::{BuildLimits, Limits};
use vm::machine::Machine;
use vm::machine::host::NoHost;
use vm::program::Program;
use vm::source::Source;
use vm::source::diagnostic::Diagnostic;
use vm::text::Text;
use vm::turn::TurnContext;

use crate::functions::{Module, Names, compile_module};

#[path = "../tests/language/commands.rs"]
mod commands;

pub(crate) use commands::{Random, worker_script};

pub(crate) fn turn_context(now_ms: u64, limits: &Limits) -> TurnContext<'_> {
    TurnContext {
        now_ms,
        seed: [3; 16],
        limits,
        input: Some([4; 16]),
        cause: None,
        semantics: vm::semantics::LATEST,
        rows: &vm::tables::NoRows,
    }
}

/// A stub script API whose only name, `act`, has no value.
struct TestNames;

impl Names for TestNames {
    fn is_ambient(&self, name: &str) -> bool {
        name == "act"
    }

    fn hint(&self, _: &str) -> Option<String> {
        None
    }

    fn all(&self) -> &[&str] {
        &["act"]
    }
}

pub(crate) fn compile(text: &str) -> Result<Module, Vec<Diagnostic>> {
    compile_named("test.ts", text)
}

pub(crate) fn compile_named(name: &str, text: &str) -> Result<Module, Vec<Diagnostic>> {
    compile_module(
        &Source::new(name, text),
        &TestNames,
        &BuildLimits::default(),
    )
}

/// Runs a module and formats its first export.
pub(crate) fn run(module: &Module, limits: &Limits) -> Result<String, ScriptError> {
    let memory = vm::machine::memory::Memory::default();
    let mut machine = Machine::new(&module.code, &NoHost, limits, &memory);
    let main = Data::function(vm::data::FunctionIndex(0), Vec::new()).unwrap();
    let main = machine.value(main);
    match machine.call(&main, &[]) {
        Ok(exports) => {
            let value = machine.array_item(&exports, 0).unwrap_or(Value::Undefined);
            Ok(show(&machine, &value))
        }
        Err(trap) => Err(machine.script_error(trap)),
    }
}

/// Evaluates an expression or a module's default export, and formats the value or error.
pub(crate) fn evaluate(text: &str) -> String {
    let text = if text.contains("export default") {
        text.to_owned()
    } else {
        format!("export default ({text});")
    };
    match compile(&text) {
        Ok(module) => match run(&module, &Limits::default()) {
            Ok(shown) => shown,
            Err(error) => format!("{}: {}", error.code, error.message),
        },
        Err(diagnostics) => {
            let lines = diagnostics
                .iter()
                .map(|diagnostic| format!("{}: {}", diagnostic.code.code, diagnostic.message));
            lines.collect::<Vec<_>>().join("\n")
        }
    }
}

/// Asserts that each expression or module evaluates to the expected string.
pub(crate) fn check(cases: &[(&str, &str)]) {
    let mismatches: Vec<String> = cases
        .iter()
        .filter_map(|(text, expected)| {
            let found = evaluate(text);
            (found != *expected)
                .then(|| format!("{text}\n  expected {expected}\n  found    {found}"))
        })
        .collect();
    assert!(mismatches.is_empty(), "\n{}", mismatches.join("\n"));
}

/// Formats a value in JavaScript notation.
pub(crate) fn show<'p>(machine: &Machine<'p>, value: &Value<'p>) -> String {
    show_to(machine, value, 30)
}

/// Formats up to `levels` levels, because heap values can be cyclic.
fn show_to<'p>(machine: &Machine<'p>, value: &Value<'p>, levels: usize) -> String {
    if levels == 0 {
        return "…".into();
    }
    let pairs = |pairs: Vec<(&Text, Value<'p>)>| {
        let shown = pairs.into_iter().map(|(key, value)| {
            let mut quoted = String::new();
            vm::data::quote_json(key, &mut quoted);
            format!("{quoted}:{}", show_to(machine, &value, levels - 1))
        });
        format!("{{{}}}", shown.collect::<Vec<_>>().join(","))
    };
    match value {
        Value::Undefined => "undefined".into(),
        Value::Number(number) if number.get().to_bits() == (-0.0f64).to_bits() => "-0".into(),
        Value::Number(number) => vm::text::number::number_to_text(number.get()).to_string(),
        Value::Array(id) => {
            let items = machine
                .heap
                .array(*id)
                .iter()
                .map(|item| show_to(machine, item, levels - 1));
            format!("[{}]", items.collect::<Vec<_>>().join(","))
        }
        Value::Object(id) => {
            let object = machine.heap.object(*id);
            let all = object.all_properties();
            let shown = pairs(all.iter().map(|(key, value)| (key, *value)).collect());
            match object.kind {
                ObjectKind::Error(kind) => format!("{}{shown}", kind.name()),
                _ => shown,
            }
        }
        value if value.is_function() => "function".into(),
        other => match other.as_data() {
            Some(data) => data.to_json(),
            None => format!("{other:?}"),
        },
    }
}

/// Returns the valid programs in `tests/lang`, each with its file's sample messages. Together they use every command.
pub(crate) fn manual() -> Vec<(Program, Vec<Data>)> {
    let mut examples = Vec::new();
    for text in pages() {
        let read = |text| parse_messages(text, &Limits::default()).unwrap_or_default();
        let messages = blocks(&text, "messages").flat_map(read);
        let messages: Vec<Data> = messages.map(|message| message.body).collect();
        for script in blocks(&text, "js") {
            let source = Source::new("example.js", script);
            if let Ok(compiled) = crate::compile(&source, &BuildLimits::default()) {
                examples.push((compiled.program, messages.clone()));
            }
        }
    }
    examples
}

/// Returns all scripts in `tests/lang`, valid or not, each with its language.
pub(crate) fn scripts() -> Vec<(&'static str, String)> {
    let mut scripts = Vec::new();
    for text in pages() {
        for language in ["js", "ts"] {
            scripts.extend(blocks(&text, language).map(|body| (language, body.to_owned())));
        }
    }
    scripts
}

#[expect(
    clippy::disallowed_methods,
    reason = "tests read the cases in `tests/lang`"
)]
fn pages() -> Vec<String> {
    let directory = concat!(env!("CARGO_MANIFEST_DIR"), "/../../tests/lang");
    let entries = std::fs::read_dir(directory).unwrap();
    let mut paths: Vec<_> = entries.map(|entry| entry.unwrap().path()).collect();
    paths.sort();
    paths
        .iter()
        .map(|path| std::fs::read_to_string(path).unwrap())
        .collect()
}

/// Returns the code blocks of a page that are tagged with `language`.
fn blocks<'t>(text: &'t str, language: &str) -> impl Iterator<Item = &'t str> {
    let fence = format!("\n```{language}\n");
    let starts: Vec<usize> = text.match_indices(&fence).map(|(at, _)| at).collect();
    starts.into_iter().map(move |at| {
        let body = &text[at + fence.len()..];
        &body[..body.find("```").unwrap_or(body.len())]
    })
}
