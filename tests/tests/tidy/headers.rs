//! Checks that every Rust file has a module header and a meaningful name, and that no test is ignored.

use crate::sources::{report, rust};

#[test]
fn every_rust_file_opens_with_a_header() {
    let mut found = Vec::new();
    for source in rust() {
        if !source.text.starts_with("//! ") {
            found.push(source.path);
        }
    }
    report("files that do not start with a `//! ` header", &found);
}

#[test]
fn every_source_file_is_named_after_its_job() {
    const GENERIC_NAMES: [&str; 6] = ["common", "helpers", "manager", "misc", "util", "utils"];
    let mut found = Vec::new();
    for source in rust() {
        let inside = source.path.split_once("/src/").map(|(_, inside)| inside);
        let mut names = inside.unwrap_or_default().split(['/', '.']);
        if names.any(|name| GENERIC_NAMES.contains(&name)) {
            found.push(source.path);
        }
    }
    report("files with a generic name", &found);
}

#[test]
fn no_test_is_switched_off() {
    let switched_off = concat!("#[ign", "ore");
    let mut found = Vec::new();
    for source in rust() {
        if source.text.contains(switched_off) {
            found.push(source.path);
        }
    }
    report("files with ignored tests", &found);
}
