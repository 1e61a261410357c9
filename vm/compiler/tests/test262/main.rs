//! Tests the test262 runners on small samples in the suite's layout.
//!
//! The suite itself is not part of this repository. The `test262` example runs a checkout of it.

#![allow(clippy::unwrap_used, clippy::disallowed_methods)]

mod harness;
mod intended;
mod restricted;
mod rewriting;
mod runner;
mod suite;
mod worker;

use std::path::{Path, PathBuf};

use harness::Harness;
use runner::{Place, Verdict};

const ASYNC: &str = "flags: [async]";
const SYNTAX_ERROR: &str = "negative:\n  phase: parse\n  type: SyntaxError";
const RANGE_ERROR: &str = "negative:\n  phase: runtime\n  type: RangeError";

/// Writes a checkout with a minimal harness and the given tests, each as its front matter and its body.
fn checkout(name: &str, tests: &[(&str, &str)]) -> PathBuf {
    let root = Path::new(env!("CARGO_TARGET_TMPDIR"))
        .join(format!("test262-{name}-{}", std::process::id()));
    let write = |path: &str, text: &str| {
        std::fs::create_dir_all(root.join(path).parent().unwrap()).unwrap();
        std::fs::write(root.join(path), text).unwrap();
    };
    write(
        "harness/sta.js",
        "function Test262Error(message) { this.message = message; }",
    );
    write(
        "harness/assert.js",
        "function assert(holds) { /* comment */ if (!holds) throw new Test262Error('false'); }
         assert.equal = function (a, b) { assert(a === b); };
         function unused() { with (a) {} }",
    );
    write(
        "harness/doneprintHandle.js",
        "function $DONE(error) { print('Test262:AsyncTest' + (error ? 'Failure:' + error : 'Complete')); }",
    );
    write("harness/two.js", "var two = 2;");
    write("test/language/part_FIXTURE.js", "export default 1;");
    for (index, (front, body)) in tests.iter().enumerate() {
        write(
            &format!("test/language/{index:02}.js"),
            &format!("/*---\n{front}\n---*/\n{body}\n"),
        );
    }
    root
}

fn verdicts(name: &str, place: Place, tests: &[(&str, &str)]) -> Vec<Verdict> {
    let root = checkout(name, tests);
    let mut harness = Harness::new(&root);
    let names = suite::names(&root.join("test"), &["lang".to_owned()]);
    let verdicts = names
        .iter()
        .map(|name| runner::run(&root, name, place, &mut harness))
        .collect();
    std::fs::remove_dir_all(&root).unwrap();
    verdicts
}

#[test]
fn conforming_tests_pass() {
    let tests = [
        (
            "includes:\n  - two.js",
            "assert.equal(two, 2); assert(this === globalThis);",
        ),
        (
            "flags: [module]",
            "import one from './part_FIXTURE.js'; assert.equal(one, 1);\n// eval('1')",
        ),
        (ASYNC, "Promise.resolve().then($DONE);"),
        (SYNTAX_ERROR, "with (a) {}"),
        (RANGE_ERROR, "[].length = -1;"),
    ];
    assert_eq!(
        verdicts("pass", Place::Script, &tests),
        vec![Verdict::Passed; tests.len()]
    );
}

#[test]
fn each_kind_of_failure_is_reported() {
    let tests = [
        ("", "assert.equal(1, 2);"),
        (ASYNC, "Promise.reject('late').catch($DONE).then($DONE);"),
        (ASYNC, ""),
        (SYNTAX_ERROR, "1;"),
        (RANGE_ERROR, ""),
        (RANGE_ERROR, "assert(false);"),
    ];
    let expected = [
        "Test262Error: false (line 4)",
        "late",
        "the test did not call `$DONE`",
        "expected a syntax error",
        "expected a RangeError",
        "Test262Error: false (line 6)",
    ];
    assert_eq!(
        verdicts("fail", Place::Script, &tests),
        expected.map(|why| Verdict::Failed(why.to_owned()))
    );
    assert_eq!(intended::reason("language/00.js", expected[0]), None);
}

#[test]
fn irrelevant_tests_are_excluded_with_a_reason() {
    let tests = [
        ("flags: [noStrict]", ""),
        ("features: [class, decorators]", ""),
        ("", "new Function('');"),
    ];
    let expected = [
        "run only in sloppy mode",
        "need decorators",
        "need `eval` or the `Function` constructor",
    ];
    assert_eq!(
        verdicts("excluded", Place::Script, &tests),
        expected.map(Verdict::Excluded)
    );
}

#[test]
fn a_worker_runs_the_tests_and_reports_their_failures() {
    let tests = [
        (
            "",
            "var now = Date.now(); assert(this === globalThis); assert(Date.now() > now);",
        ),
        (
            ASYNC,
            "(async () => { const now = Date.now(); await 0; assert(Date.now() > now); })().then($DONE, $DONE);",
        ),
        (RANGE_ERROR, "[].length = -1;"),
        ("", "assert.equal(1, 2);"),
        (ASYNC, ""),
        ("", "var await;"),
    ];
    let failed = |why: &str| Verdict::Failed(why.to_owned());
    let expected = [
        Verdict::Passed,
        Verdict::Passed,
        Verdict::Passed,
        failed("Test262Error: false"),
        failed("the test did not call `$DONE`"),
        Verdict::Excluded("use `await` as a name"),
    ];
    assert_eq!(verdicts("worker", Place::Worker, &tests), expected);
}

#[test]
fn only_variables_that_need_no_hoisting_become_lexical() {
    let text = "var f = function () { f }; early; var early; var twice, twice; { var inner } var own = own;";
    assert_eq!(
        rewriting::with_lexical_variables(text),
        text.replacen("var", "let", 1)
    );
}
