//! Tests the runner for restricted programs on a small sample in the suite's layout.
//!
//! The `test262_restricted` example runs a checkout of the suite, and `passed.txt` lists the tests that pass.

mod list;
mod runner;
mod suite;

use list::{format_list, list_directory, parse_list, run};
use runner::Verdict;

/// The sample has a test for each verdict, and files that must be skipped.
#[test]
fn the_runner_reports_each_verdict() {
    let verdicts = run(&list_directory().join("sample"), "");
    let found: Vec<(&str, &Verdict)> = verdicts
        .iter()
        .map(|(name, verdict)| (name.as_str(), verdict))
        .collect();
    let failed = |why: &str| Verdict::Failed(why.to_owned());
    assert_eq!(
        found,
        [
            (
                "built-ins/Array/fails.js",
                &failed("E0301 Test262Error: expected 3, found 2: length")
            ),
            ("built-ins/Array/passes.js", &Verdict::Passed),
            (
                "language/refused.js",
                &Verdict::Unsupported(
                    "standard JavaScript in a restricted program is not supported".to_owned()
                )
            ),
            (
                "language/syntax-fails.js",
                &failed("expected a syntax error")
            ),
            ("language/syntax-passes.js", &Verdict::Passed),
            ("language/throws-passes.js", &Verdict::Passed),
        ]
    );
}

#[test]
fn the_list_round_trips() {
    let text = std::fs::read_to_string(list_directory().join("passed.txt")).unwrap();
    let listed = parse_list(&text);
    assert!(listed.len() > 1_000, "the list has {} tests", listed.len());
    assert_eq!(format_list(&listed), text);
}
