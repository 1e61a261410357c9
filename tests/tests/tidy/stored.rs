//! Fences off the code that only stored programs and old logs need. Its callers and its sites may only become fewer.

use std::collections::BTreeSet;

use crate::imports::imports;
use crate::scan::scan;
use crate::sources::{Source, root, rust};

const CRATES: [&str; 4] = [
    "cluster/src",
    "cluster/raft/src",
    "node/server/src",
    "vm/src",
];

/// Each file outside a `stored` module that may import one. It selects the old behaviour, and implements none of it.
const CALLERS: &[&str] = &[
    "cluster/src/program.rs",
    "cluster/src/replay.rs",
    "cluster/src/shard/apply.rs",
    "cluster/src/shard/commands/restart.rs",
    "cluster/src/shard/runs/programs.rs",
    "cluster/src/shard/state/cache.rs",
    "cluster/src/shard/turns/turn.rs",
    "node/server/src/deployment/migrate.rs",
    "node/server/src/deployment/release/checks.rs",
    "node/server/src/gateway/overview.rs",
    "node/server/src/gateway/resume.rs",
    "node/server/src/gateway/resume/group.rs",
    "node/server/src/http/deploys/programs.rs",
    "node/server/src/http/deploys/versions.rs",
    "node/server/src/inspection/details.rs",
    "node/server/src/inspection/details/open_calls.rs",
    "node/server/src/inspection/restarts.rs",
    "vm/src/tasks/migration/check/actions.rs",
    "vm/src/tasks/turn/continuations.rs",
    "vm/src/tasks/turn/mod.rs",
];

/// The number of places outside `stored` modules and tests that ask for a released semantics version or for rules.
const SITES_MAX: usize = 485;

/// The files that define those questions, each on a line of its own.
const PREDICATE_FILES: [&str; 2] = [
    "vm/js/src/stored/predicates.rs",
    "vm/js/src/stored/rules.rs",
];

/// Returns whether a file belongs to today's product.
fn is_current(source: &Source) -> bool {
    let path = source.path.trim_end_matches(".rs");
    let is_excluded = |part: &str| part == "stored" || part.ends_with("tests");
    !path.split('/').any(is_excluded)
}

#[test]
fn only_listed_files_use_stored_modules() {
    let is_stored = |module: &[String]| module.iter().any(|name| name == "stored");
    let sources = rust();
    let all = CRATES.map(|root| imports(root, &sources));
    let callers = all.iter().flatten();
    let callers = callers.filter(|import| is_stored(&import.to) && !is_stored(&import.from));
    let callers: BTreeSet<&str> = callers.map(|import| import.file.as_str()).collect();
    let unlisted: Vec<_> = callers.iter().filter(|it| !CALLERS.contains(it)).collect();
    assert!(
        !callers.is_empty() && unlisted.is_empty(),
        "these use a `stored` module: {unlisted:?}"
    );
}

#[test]
fn the_sites_that_ask_for_old_behaviour_only_become_fewer() {
    let mut calls = Vec::new();
    for path in PREDICATE_FILES {
        let text = std::fs::read_to_string(root().join(path)).unwrap();
        let (_, table) = text.split_once("\npredicates! {").unwrap();
        let lines = table.lines().map(str::trim);
        let names = lines.filter(|line| !line.starts_with("//"));
        let names = names.filter_map(|line| line.strip_suffix(','));
        calls.extend(names.flat_map(|name| [format!(".{name}()"), format!("Semantics::{name})")]));
    }
    let mut sites = 0;
    for source in rust().into_iter().filter(is_current) {
        let code = scan(&source.text).code;
        sites += calls.iter().flat_map(|call| code.matches(call)).count();
    }
    assert!(
        (1..=SITES_MAX).contains(&sites),
        "{sites} sites ask for old behaviour"
    );
}

#[test]
fn only_stored_modules_speak_of_editions() {
    let sources = rust().into_iter().filter(is_current);
    let sources = sources.filter(|source| source.text.to_lowercase().contains("edition"));
    let paths: Vec<String> = sources.map(|source| source.path).collect();
    assert_eq!(paths, ["vm/compiler/src/modules/retired_fields.rs"]);
}

#[test]
fn the_runtime_file_whose_closures_stored_runs_hold_is_unchanged() {
    let bytes = std::fs::read(root().join("vm/runtime/tasks.ts")).unwrap();
    let hash = ring::digest::digest(&ring::digest::SHA256, &bytes);
    assert!(format!("{hash:?}").contains("457782fbf1454ef7"));
}
