//! Finds the imports between the modules of a crate: `use` declarations, and paths that start with `crate`, `super` or
//! `self`. It skips test-only code and follows re-exports to the definition.

use std::collections::{BTreeMap, BTreeSet};

use crate::scan::scan;
use crate::sources::Source;

/// A module path from the crate root.
pub(crate) type Module = Vec<String>;

/// A reference from one module to another.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) struct Import {
    pub(crate) from: Module,
    pub(crate) to: Module,
    /// The imported item, or empty for the module itself.
    pub(crate) name: String,
    pub(crate) file: String,
}

/// Returns the imports between the modules below one `src` directory.
pub(crate) fn imports(directory: &str, sources: &[Source]) -> Vec<Import> {
    let mut modules: BTreeMap<Module, (&str, Vec<String>)> = BTreeMap::new();
    let mut tests: Vec<Module> = Vec::new();
    for source in sources {
        let Some(module) = module_of(directory, &source.path) else {
            continue;
        };
        let tokens = tokens(&scan(&source.text).code);
        let (code, test_modules) = without_tests(&tokens);
        tests.extend(test_modules.into_iter().map(|name| below(&module, &name)));
        modules.insert(module, (&source.path, code));
    }
    modules.retain(|module, _| !tests.iter().any(|test| module.starts_with(test)));
    let known: BTreeSet<Module> = modules.keys().cloned().collect();
    let mut names = BTreeMap::new();
    let mut paths = Vec::new();
    for (module, (file, code)) in &modules {
        for found in paths_in(code) {
            let Some(path) = from_root(module, &found.path, &known) else {
                continue; // The path is in another crate.
            };
            if let (true, Some(alias)) = (found.is_use, &found.alias) {
                names.insert(below(module, alias), path.clone());
            }
            paths.push((module, *file, path));
        }
    }
    let mut found = BTreeSet::new();
    for (from, file, path) in paths {
        let (to, name) = defined(path, &known, &names);
        found.insert(Import {
            from: from.clone(),
            to,
            name,
            file: file.to_owned(),
        });
    }
    found.into_iter().collect()
}

fn below(module: &[String], name: &str) -> Module {
    let mut path = module.to_vec();
    path.push(name.to_owned());
    path
}

/// Returns the module that a file defines, or `None` for another crate or an extra binary.
fn module_of(directory: &str, path: &str) -> Option<Module> {
    let inside = path.strip_prefix(directory)?.strip_prefix('/')?;
    let mut module: Module = inside
        .strip_suffix(".rs")?
        .split('/')
        .map(str::to_owned)
        .collect();
    if module.last()? == "mod" || ["lib", "main"].contains(&module.join("/").as_str()) {
        module.pop();
    }
    (module.first().is_none_or(|first| first != "bin")).then_some(module)
}

/// Splits code, with comments and literals already removed, into words and punctuation. `::` is one token.
fn tokens(code: &str) -> Vec<String> {
    let mut found: Vec<String> = Vec::new();
    let mut chars = code.chars().peekable();
    while let Some(c) = chars.next() {
        if c.is_whitespace() {
            continue;
        }
        let mut token = String::from(c);
        if c.is_alphanumeric() || c == '_' {
            while let Some(next) = chars.next_if(|c| c.is_alphanumeric() || *c == '_') {
                token.push(next);
            }
        } else if c == ':' && chars.next_if_eq(&':').is_some() {
            token.push(':');
        }
        found.push(token);
    }
    found
}

/// Returns the tokens outside `#[cfg(test)]`, and the names of the test modules in separate files.
fn without_tests(tokens: &[String]) -> (Vec<String>, Vec<String>) {
    const ONLY_IN_TESTS: [&str; 7] = ["#", "[", "cfg", "(", "test", ")", "]"];
    let (mut code, mut test_modules) = (Vec::new(), Vec::new());
    let mut at = 0;
    while at < tokens.len() {
        let is_test = tokens[at..]
            .iter()
            .zip(ONLY_IN_TESTS)
            .filter(|(a, b)| *a == b)
            .count()
            == ONLY_IN_TESTS.len();
        if !is_test {
            code.push(tokens[at].clone());
            at += 1;
            continue;
        }
        let end = at + item_length(&tokens[at..]);
        if let [.., word, name, last] = &tokens[at..end]
            && word == "mod"
            && last == ";"
        {
            test_modules.push(name.clone());
        }
        at = end;
    }
    (code, test_modules)
}

/// Returns the number of tokens in an item and its attributes, up to a `;`, a `,` or its closing brace.
fn item_length(tokens: &[String]) -> usize {
    let mut depth = 0_i32;
    for (at, token) in tokens.iter().enumerate() {
        match token.as_str() {
            "(" | "[" | "{" => depth += 1,
            ")" | "]" => depth -= 1,
            "}" if depth == 1 => return at + 1,
            "}" => depth -= 1,
            ";" | "," if depth == 0 => return at + 1,
            _ => {}
        }
    }
    tokens.len()
}

/// A path as written in the source.
struct SourcePath {
    path: Vec<String>,
    /// The name that a `use` binds.
    alias: Option<String>,
    is_use: bool,
}

fn paths_in(code: &[String]) -> Vec<SourcePath> {
    let mut found = Vec::new();
    let mut at = 0;
    while at < code.len() {
        let is_use = code[at] == "use";
        let begins = at == 0 || code[at - 1] != "::";
        let is_path = begins
            && ["crate", "super", "self"].contains(&code[at].as_str())
            && code.get(at + 1).is_some_and(|next| next == "::");
        if is_use || is_path {
            at += usize::from(is_use);
            tree(code, &mut at, &[], is_use, &mut found);
        } else {
            at += 1;
        }
    }
    found
}

/// Parses one path or `use` tree, starting at `at`.
fn tree(
    code: &[String],
    at: &mut usize,
    before: &[String],
    is_use: bool,
    found: &mut Vec<SourcePath>,
) {
    let mut path = before.to_vec();
    while let Some(token) = code.get(*at) {
        *at += 1;
        match token.as_str() {
            "{" if is_use => {
                while code.get(*at).is_some_and(|next| next != "}") {
                    tree(code, at, &path, is_use, found);
                    *at += usize::from(code.get(*at).is_some_and(|next| next == ","));
                }
                *at += 1;
                return;
            }
            "::" => continue,
            "self" if !path.is_empty() => {}
            "*" => break,
            word if word.starts_with(|c: char| c.is_alphabetic() || c == '_') => {
                path.push(word.to_owned());
            }
            _ => *at -= 1,
        }
        if code.get(*at).is_none_or(|next| next != "::") {
            break;
        }
    }
    let mut alias = path.last().cloned();
    if is_use && code.get(*at).is_some_and(|next| next == "as") {
        alias = code.get(*at + 1).cloned();
        *at += 2;
    }
    found.push(SourcePath {
        path,
        alias,
        is_use,
    });
}

/// Makes a path absolute. Returns `None` if it refers to another crate.
fn from_root(module: &[String], path: &[String], known: &BTreeSet<Module>) -> Option<Vec<String>> {
    let first = path.first()?;
    let mut root = match first.as_str() {
        "crate" => Vec::new(),
        "self" | "super" => module.to_vec(),
        child if known.contains(&below(module, child)) => below(module, child),
        _ => return None,
    };
    for word in path.iter().skip(usize::from(first != "super")) {
        match word.as_str() {
            "super" => drop(root.pop()),
            word => root.push(word.to_owned()),
        }
    }
    Some(root)
}

/// Returns the module that defines the item at `path`, and the item's name.
fn defined(
    mut path: Vec<String>,
    known: &BTreeSet<Module>,
    names: &BTreeMap<Vec<String>, Vec<String>>,
) -> (Module, String) {
    const HOPS_MAX: usize = 8; // Re-exports could form a loop.
    for _ in 0..HOPS_MAX {
        let modules = (0..=path.len())
            .rev()
            .find(|length| known.contains(&path[..*length]))
            .unwrap_or_default();
        let Some(name) = path.get(modules).cloned() else {
            return (path, String::new());
        };
        let Some(reexport) = names.get(&path[..=modules]) else {
            path.truncate(modules);
            return (path, name);
        };
        path = [reexport, &path[modules + 1..]].concat();
    }
    (path, String::new())
}

#[test]
fn imports_are_found_in_use_lines_and_paths_but_not_in_tests() {
    let source = |path: &str, text: &str| Source {
        path: path.to_owned(),
        text: text.to_owned(),
    };
    let sources = [
        source(
            "a/src/lib.rs",
            "mod b; mod c; pub use b::{Thing, inner::Deep as Deeper};",
        ),
        source(
            "a/src/b.rs",
            "mod inner; use std::fmt; fn f() -> crate::c::C { super::c::g(1) }",
        ),
        source(
            "a/src/b/inner.rs",
            "use super::{super::c::{self, C}, f};\n#[cfg(test)]\nmod tests;",
        ),
        source("a/src/b/inner/tests.rs", "use crate::c::C;"),
        source(
            "a/src/c.rs",
            "use crate::Deeper; // crate::b::no\n#[cfg(test)] mod tests { use crate::b; }",
        ),
    ];
    let found: Vec<String> = imports("a/src", &sources)
        .into_iter()
        .map(|one| format!("{}>{}:{}", one.from.join("/"), one.to.join("/"), one.name))
        .collect();
    assert_eq!(
        found,
        [
            ">b:Thing",
            ">b/inner:Deep",
            "b>c:C",
            "b>c:g",
            "b/inner>b:f",
            "b/inner>c:",
            "b/inner>c:C",
            "c>b/inner:Deep"
        ]
    );
}
