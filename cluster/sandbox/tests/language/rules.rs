//! Checks that every rule of `docs/reference/language.md` and `docs/reference/tree-language.md` is covered by a case or a test.
//!
//! A rule is defined by its number in bold, in the section with that number. A case covers the rules in its `Rules:`
//! line. The table in `docs/internals/language-tests.md` names tests for the rules that a single script cannot cover.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use crate::language::cases::Document;
use crate::language::pages::{name_of, pages};

/// A test that covers a rule: rule, file and function.
type RuleTest = (String, String, String);

fn root() -> &'static Path {
    Path::new(concat!(env!("CARGO_MANIFEST_DIR"), "/../.."))
}

/// Returns the rules that the manual defines, in order.
fn defined(manual: &str) -> Vec<String> {
    let mut rules = Vec::new();
    let mut section = String::new();
    for line in manual.lines() {
        if let Some(title) = line.strip_prefix("## ") {
            section = title.split('.').next().unwrap_or_default().to_owned();
        }
        for part in line.split("**").skip(1).step_by(2) {
            let number = part.strip_prefix('L').and_then(|rule| rule.split_once('.'));
            let Some((of, number)) = number else {
                continue;
            };
            assert!(number.parse::<u32>().is_ok(), "{part} has no number");
            assert_eq!(of, section, "{part} is in section {section}");
            rules.push(part.to_owned());
        }
    }
    rules
}

/// Parses the table in `docs/internals/language-tests.md` that maps rules to Rust tests.
fn tests(manual: &str) -> Vec<RuleTest> {
    let rows = manual
        .lines()
        .filter(|line| line.starts_with("| L") && !line.starts_with("| Limit"));
    rows.map(|row| {
        let cells: Vec<&str> = row
            .split('|')
            .map(|cell| cell.trim().trim_matches('`'))
            .collect();
        let [_, rule, file, function, _] = cells[..] else {
            panic!("malformed table row: {row}");
        };
        (rule.to_owned(), file.to_owned(), function.to_owned())
    })
    .collect()
}

/// Returns the inconsistencies between the manual, its cases and its tests.
fn problems(
    manual: &str,
    covered: &BTreeMap<String, String>,
    has: impl Fn(&RuleTest) -> bool,
) -> Vec<String> {
    let rules = defined(manual);
    let known: BTreeSet<&String> = rules.iter().collect();
    let tests = tests(manual);
    let mut problems = Vec::new();
    if known.len() != rules.len() {
        problems.push("two rules have the same number".to_owned());
    }
    for (rule, case) in covered.iter().filter(|(rule, _)| !known.contains(rule)) {
        problems.push(format!("{case} covers {rule}, which is not defined"));
    }
    for test in &tests {
        if !known.contains(&test.0) {
            problems.push(format!("{} has a test but is not defined", test.0));
        }
        if !has(test) {
            problems.push(format!("{}: {} has no test `{}`", test.0, test.1, test.2));
        }
    }
    let tested: BTreeSet<&String> = tests.iter().map(|(rule, ..)| rule).collect();
    let bare = rules
        .iter()
        .filter(|rule| !covered.contains_key(*rule) && !tested.contains(rule));
    problems.extend(bare.map(|rule| format!("{rule} has no case and no test")));
    problems
}

/// Maps each rule to a case that covers it.
fn covered_by_cases() -> BTreeMap<String, String> {
    let mut covered = BTreeMap::new();
    for page in pages() {
        let text = std::fs::read_to_string(&page).unwrap();
        let document = Document::parse(&text);
        let lines = text
            .lines()
            .filter(|line| line.starts_with("Rules:"))
            .count();
        let cases = document.cases.iter().filter(|case| !case.rules.is_empty());
        assert_eq!(
            lines,
            cases.clone().count(),
            "{}: each `Rules: …` line must belong to its own case",
            name_of(&page)
        );
        for case in cases {
            assert!(
                !case.expectations.is_empty(),
                "{}: the case has no expectation",
                case.title
            );
            for rule in &case.rules {
                covered.insert(rule.clone(), format!("{}: {}", name_of(&page), case.title));
            }
        }
    }
    covered
}

#[test]
fn every_language_rule_is_covered() {
    let read = |page: &str| std::fs::read_to_string(root().join(page)).unwrap();
    let rules = read("docs/reference/language.md") + &read("docs/reference/tree-language.md");
    let manual = rules + &read("docs/internals/language-tests.md");
    let has = |(_, file, function): &RuleTest| {
        let text = std::fs::read_to_string(root().join(file)).unwrap_or_default();
        text.contains(&format!("fn {function}("))
    };
    let wrong = problems(&manual, &covered_by_cases(), has);
    assert!(wrong.is_empty(), "language rules:\n{}", wrong.join("\n"));
}

#[test]
fn rules_without_a_case_and_cases_without_a_rule_are_found() {
    let manual = "## 1. One\n- **L1.1** a\n| **L1.2** | b |\n- **L1.3** c\n## 2. Tests\n\
        | L1.2 | `a.rs` | `f` |\n| L1.9 | `a.rs` | `g` |\n";
    let covered = BTreeMap::from(
        [("L1.1", "case"), ("L2.5", "case")].map(|(rule, case)| (rule.to_owned(), case.to_owned())),
    );
    let found = problems(manual, &covered, |(_, _, function)| function == "f");
    assert_eq!(
        found,
        [
            "case covers L2.5, which is not defined",
            "L1.9 has a test but is not defined",
            "L1.9: a.rs has no test `g`",
            "L1.3 has no case and no test",
        ]
    );
}
