//! Pins the names of the built-in functions. Stored programs and heaps refer to them by name, so none can be renamed or
//! removed, including those that only a library of the runtime calls.

use std::collections::BTreeSet;

use vm::bytecode::Code;

const LIST: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/stored/natives.txt");

fn names() -> BTreeSet<String> {
    let standard = Code {
        standard: Some(Box::default()),
        ..Code::default()
    };
    let models = [("restricted", Code::default()), ("standard", standard)];
    let lines = models.iter().flat_map(|(model, code)| {
        (code.built_ins().names()).map(move |name| format!("{model} {name}"))
    });
    lines.collect()
}

#[test]
fn built_ins_keep_their_names() {
    let (text, names) = (std::fs::read_to_string(LIST).unwrap(), names());
    let listed: BTreeSet<String> = text.lines().map(str::to_owned).collect();
    let removed: Vec<_> = listed.difference(&names).collect();
    assert!(removed.is_empty(), "stored programs need {removed:?}");
    let added: Vec<_> = names.difference(&listed).map(String::as_str).collect();
    assert!(
        added.is_empty(),
        "add these lines to {LIST}:\n{}",
        added.join("\n")
    );
}
