//! Fences off frozen behaviour: few files may use it, and the released files of the runtime never change.

use std::collections::BTreeSet;

use crate::imports::imports;
use crate::sources::{root, rust};

/// Each file outside a `legacy` module that may import one. It selects the old behaviour, and implements none of it.
const CALLERS: [&str; 10] = [
    "cluster/raft/src/leadership/mod.rs",
    "cluster/src/replay.rs",
    "cluster/src/shard.rs",
    "cluster/src/shard/apply.rs",
    "cluster/src/shard/commands/restart.rs",
    "cluster/src/shard/turns/turn.rs",
    "cluster/src/wording/mod.rs",
    "vm/src/tasks/turn/continuations.rs",
    "vm/src/tasks/turn/keys/mod.rs",
    "vm/src/tasks/turn/turn_budget.rs",
];

/// The files of `vm/runtime` whose objects stored runs hold, with their hashes.
const RELEASED_FILES: [(&str, &str); 8] = [
    ("steps.ts", "9a39c6c28824262f"),
    ("tasks.ts", "457782fbf1454ef7"),
    ("legacy/crypto.ts", "61b4d613039cefdb"),
    ("legacy/encoding.ts", "db4ef93ff27d2f8e"),
    ("legacy/events.ts", "a7aa257b87a4dbb5"),
    ("legacy/exceptions.ts", "c35743ada8ad641a"),
    ("legacy/fetch.ts", "cce971e8352c68f7"),
    ("legacy/url.ts", "13eaf4fdac5de943"),
];

#[test]
fn only_listed_files_use_frozen_modules() {
    let is_frozen = |module: &[String]| module.iter().any(|name| name == "legacy");
    let sources = rust();
    let all = ["cluster/src", "cluster/raft/src", "vm/src"].map(|root| imports(root, &sources));
    let callers = all.iter().flatten();
    let callers = callers.filter(|import| is_frozen(&import.to) && !is_frozen(&import.from));
    let callers: BTreeSet<&str> = callers.map(|import| import.file.as_str()).collect();
    let unlisted: Vec<_> = callers
        .iter()
        .filter(|file| !CALLERS.contains(file))
        .collect();
    assert!(
        !callers.is_empty() && unlisted.is_empty(),
        "these use frozen code: {unlisted:?}"
    );
}

#[test]
fn the_released_files_of_the_runtime_are_unchanged() {
    for (path, expected) in RELEASED_FILES {
        let bytes = std::fs::read(root().join("vm/runtime").join(path)).unwrap();
        let hash = ring::digest::digest(&ring::digest::SHA256, &bytes);
        let hash = format!("{hash:?}");
        assert!(
            hash.contains(expected),
            "{path} has changed; see vm/compiler/src/runtime/released.rs"
        );
    }
}
