//! Checks that the error codes in the source and the pages in `docs/errors` correspond.
//!
//! A code is a string literal outside tests: `E` and four digits, or `E-` and a lower-case name.

use std::collections::{BTreeMap, BTreeSet};

use crate::scan::scan;
use crate::sources::{all, report, rust};

#[test]
fn every_error_code_has_a_page() {
    let pages = pages();
    let mut found = Vec::new();
    for (code, location) in codes() {
        if !pages.contains(&code) {
            found.push(format!("{code} ({location}): write docs/errors/{code}.md"));
        }
    }
    report("error codes without a page", &found);
}

#[test]
fn every_page_explains_a_code_that_is_used() {
    let codes = codes();
    let mut found: Vec<String> = pages().into_iter().collect();
    found.retain(|page| !codes.contains_key(page));
    report("pages in docs/errors for unused codes", &found);
}

#[test]
fn every_page_has_the_standard_sections() {
    let mut found = Vec::new();
    for source in all()
        .iter()
        .filter(|source| code_of_page(&source.path).is_some())
    {
        let code = code_of_page(&source.path).unwrap();
        let parts = [
            &format!("# {code}: "),
            "**What happened.** ",
            "**Why.** ",
            "**What to do.** ",
        ];
        for part in parts.iter().filter(|part| !source.text.contains(**part)) {
            found.push(format!("{} lacks `{part}`", source.path));
        }
    }
    report("incomplete error pages", &found);
}

#[test]
fn the_index_lists_every_page_with_its_title() {
    const INDEX: &str = "docs/errors/README.md";
    let sources = all();
    let index = sources.iter().find(|source| source.path == INDEX).unwrap();
    let mut found = Vec::new();
    for page in &sources {
        if !page.path.starts_with("docs/errors/") || page.path == INDEX {
            continue;
        }
        let heading = page.text.lines().next().unwrap().trim_start_matches("# ");
        let (code, title) = heading.split_once(": ").unwrap();
        let row = format!("| [{code}]({code}.md) | {title} |");
        if !index.text.contains(&row) {
            found.push(format!("add `{row}` to {INDEX}"));
        }
    }
    report("error pages missing from the index", &found);
}

/// Returns each code in the product's source, with its first location.
fn codes() -> BTreeMap<String, String> {
    let mut codes = BTreeMap::new();
    for source in rust().iter().filter(|source| !is_test(&source.path)) {
        for (line, text) in scan(&source.text).strings {
            // An error code is either the whole string literal or the prefix of a `CODE: message` literal.
            let code = text.split(": ").next().unwrap_or(&text);
            if is_code(code) {
                codes
                    .entry(code.to_owned())
                    .or_insert_with(|| format!("{}:{line}", source.path));
            }
        }
    }
    for source in all()
        .iter()
        .filter(|source| source.path.starts_with("vm/runtime/"))
    {
        for code in source.text.split('"').filter(|text| is_code(text)) {
            codes
                .entry(code.to_owned())
                .or_insert_with(|| source.path.clone());
        }
    }
    codes
}

fn pages() -> BTreeSet<String> {
    all()
        .iter()
        .filter_map(|source| code_of_page(&source.path))
        .collect()
}

/// Returns the code that a file documents, if it is an error page.
fn code_of_page(path: &str) -> Option<String> {
    let code = path.strip_prefix("docs/errors/")?.strip_suffix(".md")?;
    is_code(code).then(|| code.to_owned())
}

fn is_test(path: &str) -> bool {
    path.starts_with("tests/") || path.contains("/tests/") || path.ends_with("/tests.rs")
}

fn is_code(text: &str) -> bool {
    let Some(rest) = text.strip_prefix('E') else {
        return false;
    };
    match rest.strip_prefix('-') {
        Some(word) => {
            word.starts_with(|c: char| c.is_ascii_lowercase())
                && word
                    .chars()
                    .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-')
        }
        None => rest.len() == 4 && rest.chars().all(|c| c.is_ascii_digit()),
    }
}

#[test]
fn codes_are_distinguished_from_other_strings() {
    assert!(
        ["E0203", "E-internal", "E-no-quorum"]
            .iter()
            .all(|text| is_code(text))
    );
    assert!(
        !["E203", "E02034", "E-", "EACCES", "x E0203", "E-Fail"]
            .iter()
            .any(|text| is_code(text))
    );
}
