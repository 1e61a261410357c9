//! Checks the type declarations with `tsc`: valid scripts and the examples compile in strict mode, and mistakes do not.

use std::path::Path;
use std::process::Command;

use tests::cluster::{repository, troupe};
use tests::services::typescript;

/// Returns the errors that `tsc` reports for a project directory or configuration file.
fn type_errors(tsc: &Path, directory: &str) -> String {
    let ended = Command::new(tsc)
        .args(["--pretty", "false", "-p", directory])
        .current_dir(repository())
        .output()
        .unwrap();
    let text = String::from_utf8_lossy(&ended.stdout).into_owned();
    assert!(
        ended.status.success() || !text.is_empty(),
        "cannot run tsc: {}",
        String::from_utf8_lossy(&ended.stderr)
    );
    text
}

#[test]
fn valid_scripts_compile_and_mistakes_do_not() {
    let tsc = typescript();
    // An undetected mistake leaves an unused `@ts-expect-error`, which is also an error.
    assert_eq!(type_errors(&tsc, "tests/types"), "");
    assert_eq!(type_errors(&tsc, "tests/types/own-process"), "");
}

#[test]
fn every_valid_duration_has_the_type() {
    let vectors: serde_json::Value =
        serde_json::from_str(include_str!("../durations.json")).unwrap();
    let valid = Vec::from_iter(vectors["valid"].as_object().unwrap().keys());
    let script = format!("export const all: Troupe.Duration[] = {valid:?};");
    let config = serde_json::json!({
        "extends": repository().join("tests/types/tsconfig.json"),
        "include": ["all.ts", repository().join("vm/compiler/types/troupe.d.ts")],
    });
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("all.ts"), script).unwrap();
    std::fs::write(directory.path().join("tsconfig.json"), config.to_string()).unwrap();
    assert_eq!(
        type_errors(&typescript(), directory.path().to_str().unwrap()),
        ""
    );
}

#[test]
fn the_examples_have_their_types() {
    let tsc = typescript();
    assert_eq!(type_errors(&tsc, "examples"), "");
}

#[test]
fn new_projects_pass_type_checking() {
    let tsc = typescript();
    let directory = tempfile::tempdir().unwrap();
    for (name, config, more) in [
        ("js", "jsconfig.json", &[][..]),
        ("ts", "tsconfig.json", &["--typescript"]),
    ] {
        let project = directory.path().join(name).display().to_string();
        troupe(&[&["new", &project], more].concat()).expect_code(0);
        assert_eq!(type_errors(&tsc, &format!("{project}/{config}")), "");
    }
}

/// Scripts that TypeScript accepts must also pass Troupe's compiler.
#[test]
fn typed_scripts_compile() {
    for name in ["calls.ts", "commands.ts", "mixed.ts", "reactive.ts"] {
        let text = std::fs::read_to_string(repository().join("tests/types").join(name)).unwrap();
        let source = vm::Source::new(name, text);
        let errors = compiler::compile(&source, &vm::BuildLimits::default())
            .err()
            .unwrap_or_default();
        // Ignore E0208, because the type declarations may include features that the compiler does not implement.
        let errors = errors.iter().filter(|found| found.code.code != "E0208");
        let errors: Vec<String> = errors.map(|found| found.render(&source, false)).collect();
        assert!(errors.is_empty(), "{}", errors.join("\n"));
    }
}
