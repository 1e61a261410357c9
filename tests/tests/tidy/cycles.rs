//! Rejects import cycles between sibling modules.
//!
//! A module and its own submodules may import each other, because Rust often spreads a type's methods over them.

use std::collections::{BTreeMap, BTreeSet};

use crate::imports::{Import, imports};
use crate::sources::{all, report, rust};

/// For each (importer, imported) pair of sibling modules, the imported names grouped by file.
type Edges = BTreeMap<(String, String), BTreeMap<String, Vec<String>>>;

#[test]
fn sibling_modules_have_no_import_cycles() {
    let sources = rust();
    let mut cyclic = Vec::new();
    let mut seen = BTreeSet::new();
    for source in &sources {
        let root = ["/src/lib.rs", "/src/main.rs"]
            .iter()
            .find_map(|root| source.path.strip_suffix(root));
        let Some(root) = root.map(|root| format!("{root}/src")) else {
            continue;
        };
        if !seen.insert(root.clone()) {
            continue;
        }
        for edges in edges_by_directory(&root, &imports(&root, &sources)).values() {
            cyclic.extend(cyclic_imports(edges));
        }
    }
    report(
        "import cycles between sibling modules (move the shared code into a module that both import)",
        &cyclic,
    );
}

/// Groups imports by the directory in which the importing and imported modules, or their ancestors, are siblings.
fn edges_by_directory(root: &str, imports: &[Import]) -> BTreeMap<String, Edges> {
    let mut found: BTreeMap<String, Edges> = BTreeMap::new();
    for import in imports {
        let common = import
            .from
            .iter()
            .zip(&import.to)
            .take_while(|(a, b)| a == b)
            .count();
        let (Some(from), Some(to)) = (import.from.get(common), import.to.get(common)) else {
            continue; // One module contains the other.
        };
        let mut directory = root.to_owned();
        for name in &import.from[..common] {
            directory = format!("{directory}/{name}");
        }
        let name = match import.name.as_str() {
            "" => import.to.last().unwrap_or(to),
            name => name,
        };
        let edges = found.entry(directory).or_default();
        let files = edges.entry((from.clone(), to.clone())).or_default();
        let names = files.entry(import.file.clone()).or_default();
        names.push(name.to_owned());
    }
    found
}

/// Describes every import that is part of a cycle.
fn cyclic_imports(edges: &Edges) -> Vec<String> {
    let components = cycles(edges);
    let mut lines = Vec::new();
    for ((from, to), files) in edges {
        if components
            .iter()
            .any(|cycle| cycle.contains(&**from) && cycle.contains(&**to))
        {
            for (file, names) in files {
                lines.push(format!(
                    "{from} -> {to}: {file} imports {}",
                    names.join(", ")
                ));
            }
        }
    }
    lines
}

/// Returns the strongly connected components that contain a cycle.
fn cycles(edges: &Edges) -> Vec<BTreeSet<&str>> {
    let mut next: BTreeMap<&str, Vec<&str>> = BTreeMap::new();
    for (from, to) in edges.keys() {
        next.entry(from).or_default().push(to);
    }
    let reached: BTreeMap<&str, BTreeSet<&str>> = next
        .keys()
        .map(|from| {
            let (mut seen, mut open) = (BTreeSet::new(), vec![*from]);
            while let Some(at) = open.pop() {
                for to in next.get(at).into_iter().flatten() {
                    if seen.insert(*to) {
                        open.push(to);
                    }
                }
            }
            (*from, seen)
        })
        .collect();
    let mut found: Vec<BTreeSet<&str>> = Vec::new();
    for (from, seen) in &reached {
        if !seen.contains(from) || found.iter().any(|cycle| cycle.contains(from)) {
            continue;
        }
        let back = |to: &&str| reached.get(to).is_some_and(|seen| seen.contains(from));
        found.push(seen.iter().copied().filter(back).collect());
    }
    found
}

#[test]
fn a_cycle_has_exactly_the_mutually_reachable_modules() {
    let edges: Edges = ["ab", "bc", "ca", "cd", "de", "ed", "fa"]
        .iter()
        .map(|pair| {
            (
                (pair[..1].to_owned(), pair[1..].to_owned()),
                BTreeMap::new(),
            )
        })
        .collect();
    let expected = [BTreeSet::from(["a", "b", "c"]), BTreeSet::from(["d", "e"])];
    assert_eq!(cycles(&edges), expected);
}

/// A cycle would make the order in which a program runs these files depend on the one that it imports first. An `import
/// type` is erased, but the runtime of steps has layers, so there it must not point back either.
#[test]
fn the_files_of_the_runtime_have_no_import_cycles() {
    let mut edges = Edges::new();
    for source in all() {
        let file = source.path.strip_prefix("vm/runtime/");
        let Some(file) = file.filter(|file| file.ends_with(".ts")) else {
            continue;
        };
        for statement in source.text.split("\nimport ").skip(1) {
            let statement = statement.split(';').next().unwrap();
            let target = statement.split('"').nth(1).filter(|it| it.starts_with('.'));
            let is_checked = file.starts_with("api/") || !statement.starts_with("type ");
            let Some(target) = target.filter(|_| is_checked) else {
                continue;
            };
            let mut path: Vec<&str> = file.split('/').collect();
            path.pop();
            for part in target.split('/') {
                match part {
                    "." => {}
                    ".." => drop(path.pop()),
                    name => path.push(name),
                }
            }
            edges.insert((file.to_owned(), path.join("/")), BTreeMap::new());
        }
    }
    assert!(edges.len() > 100, "only {} imports were found", edges.len());
    assert_eq!(cycles(&edges), []);
}
