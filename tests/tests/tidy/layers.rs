//! Keeps the implementations of async workers and of command trees independent of each other.

use std::collections::BTreeSet;

use crate::imports::{Import, imports};
use crate::sources::{Source, report, rust};

const DIRECTORY: &str = "vm/src";

#[test]
fn tasks_and_trees_do_not_import_each_other() {
    let sources = rust();
    for module in ["tasks", "trees"] {
        let path = format!("{DIRECTORY}/{module}/mod.rs");
        let exists = sources.iter().any(|source| source.path == path);
        assert!(exists, "{path} is missing");
    }
    report(
        "imports that connect `tasks` and `trees` (move the shared code to `protocol`)",
        &connections(&sources),
    );
}

fn connections(sources: &[Source]) -> Vec<String> {
    let imports = imports(DIRECTORY, sources);
    let mut found = reaching(&imports, "tasks", "trees");
    found.extend(reaching(&imports, "trees", "tasks"));
    found
}

/// Describes the imports of the top-level module `target` in `start`, and in the modules on which `start` depends.
fn reaching(imports: &[Import], start: &str, target: &str) -> Vec<String> {
    let (mut seen, mut open) = (BTreeSet::from([start]), vec![start]);
    let mut found = Vec::new();
    while let Some(module) = open.pop() {
        let is_own = |import: &&Import| import.from.first().is_some_and(|first| first == module);
        for import in imports.iter().filter(is_own) {
            let Some(to) = import.to.first() else {
                continue;
            };
            if to == target {
                let Import { file, name, .. } = import;
                found.push(format!("{start} -> {target}: {file} imports {name}"));
            } else if seen.insert(to) {
                open.push(to);
            }
        }
    }
    found
}

#[test]
fn direct_reexported_and_indirect_imports_are_found() {
    let check = |tasks: &str, trees: &str| {
        let files = [
            ("lib.rs", "pub use trees::Branch;"),
            ("protocol.rs", "struct Effect;"),
            ("status.rs", "use crate::trees::Wait;"),
            ("tasks/mod.rs", tasks),
            ("trees/mod.rs", trees),
        ];
        connections(&files.map(|(path, text)| Source {
            path: format!("{DIRECTORY}/{path}"),
            text: text.to_owned(),
        }))
    };
    let shared = "use crate::protocol::Effect;";
    assert_eq!(check(shared, shared), [""; 0]);
    assert_eq!(
        check(shared, "use crate::tasks::Table;"),
        ["trees -> tasks: vm/src/trees/mod.rs imports Table"]
    );
    assert_eq!(
        check("use crate::Branch;", shared),
        ["tasks -> trees: vm/src/tasks/mod.rs imports Branch"]
    );
    assert_eq!(
        check("use crate::status::Status;", shared),
        ["tasks -> trees: vm/src/status.rs imports Wait"]
    );
}
