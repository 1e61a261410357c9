//! Reads the fields of a `package.json` that determine which file a specifier refers to.

use std::collections::BTreeMap;

use serde_json::{Map, Value};

use super::path;
use crate::syntax::RequestKind;

/// The maximum length of a subpath and of a target, which bounds the size of an expanded pattern.
const PATH_BYTES_MAX: usize = 1024;

/// The condition that replaces `node` if that is to hold.
const SELECTED: &str = "node (selected)";

/// The parts of a `package.json` that resolution uses. A field of the wrong type counts as absent.
#[derive(Debug, Default)]
pub(super) struct Manifest {
    pub(super) name: Option<String>,
    /// Whether `type` is `module`.
    pub(super) is_module: bool,
    /// The candidates for the entry point of a package without `exports`: `browser`, perhaps `module`, then `main`.
    pub(super) entries: Vec<String>,
    /// Whether listing the package in `nodeBuilds` could select other files.
    pub(super) has_node_build: bool,
    pub(super) exports: Option<Subpaths>,
    pub(super) imports: Option<Subpaths>,
    /// The replacements that `browser` gives for files, by normalized path.
    files: BTreeMap<String, Replacement>,
    /// The replacements that `browser` gives for bare specifiers.
    modules: BTreeMap<String, Replacement>,
}

/// A value of the `browser` map.
#[derive(Clone, Debug)]
pub(super) enum Replacement {
    /// `false`: a module that exports an empty object.
    Empty,
    /// Another file or package, relative to the package's directory.
    Specifier(String),
}

/// The map of `exports` or `imports`.
#[derive(Debug)]
pub(super) struct Subpaths {
    exact: BTreeMap<String, Value>,
    /// The text before and after `*`, and the target. The most specific pattern is first.
    patterns: Vec<(String, String, Value)>,
}

/// The result of evaluating the conditions of a target.
enum Selection<'m> {
    Target(&'m str),
    /// `null`: the subpath is hidden, and later conditions are not tried.
    Hidden,
    NoMatch,
}

impl Manifest {
    /// Parses a `package.json`. If its name is in `node_builds`, its `browser` field and conditions are ignored.
    pub(super) fn parse(text: &str, node_builds: &[String]) -> Result<Manifest, serde_json::Error> {
        let mut fields: Map<String, Value> = serde_json::from_str(text)?;
        let name = fields.get("name").and_then(Value::as_str);
        let is_listed = node_builds.iter().any(|listed| Some(&**listed) == name);
        let has_browser_build = fields.contains_key("browser")
            || fields.values().any(|map| has_condition(map, "browser"));
        let mut has_node_build = fields.contains_key("browser");
        let browser = fields.get("browser").filter(|_| is_listed).cloned();
        for (_, map) in fields
            .iter_mut()
            .filter(|(name, _)| matches!(name.as_str(), "exports" | "imports"))
        {
            has_node_build |= has_condition(map, "browser") || has_condition(map, "node");
            if is_listed {
                select_node(map, has_browser_build, browser.as_ref());
            }
        }
        if is_listed {
            fields.shift_remove("browser");
        }
        let string = |name: &str| fields.get(name).and_then(Value::as_str).map(str::to_owned);
        let module = string("module");
        let mut manifest = Manifest {
            name: string("name"),
            is_module: string("type").as_deref() == Some("module"),
            entries: ["browser", "main"].into_iter().filter_map(string).collect(),
            has_node_build: has_node_build && !is_listed,
            ..Manifest::default()
        };
        manifest.exports = match fields.remove("exports") {
            None | Some(Value::Null) => None,
            Some(Value::Object(map)) if map.keys().any(|key| key.starts_with('.')) => {
                Some(Subpaths::new(map))
            }
            Some(main) => Some(Subpaths::new(Map::from_iter([(".".to_owned(), main)]))),
        };
        if let Some(Value::Object(map)) = fields.remove("imports") {
            manifest.imports = Some(Subpaths::new(map));
        }
        if let Some(Value::Object(map)) = fields.remove("browser") {
            manifest.add_replacements(map);
        }
        if let Some(module) = module.filter(|module| manifest.replaces_only_beside(module)) {
            manifest.entries.insert(0, module);
        }
        Ok(manifest)
    }

    /// Returns whether `browser` replaces files only in the build that `module` names. The build of `main` then needs
    /// Node.js.
    fn replaces_only_beside(&self, module: &str) -> bool {
        let module = path::normalize(module);
        let directory = format!("{}/", path::directory(&module));
        let is_beside = |file: &String| path::normalize(file).starts_with(&directory);
        !self.files.is_empty()
            && self.files.keys().all(is_beside)
            && !self.entries.iter().any(is_beside)
    }

    fn add_replacements(&mut self, map: Map<String, Value>) {
        for (key, value) in map {
            let replacement = match value {
                Value::Bool(false) => Replacement::Empty,
                Value::String(specifier) => Replacement::Specifier(specifier),
                _ => continue,
            };
            // A key such as `lib/node.js` or `big.js` can name a file or a package.
            if key.starts_with('.') || key.ends_with(".js") {
                self.files
                    .insert(path::normalize(&key), replacement.clone());
            }
            self.modules.insert(key, replacement);
        }
    }

    /// Returns the replacement for a file, given its path in the package.
    pub(super) fn file_replacement(&self, path: &str) -> Option<&Replacement> {
        let without = |end: &str| self.files.get(path.strip_suffix(end)?);
        ["", ".js", "/index.js"].into_iter().find_map(without)
    }

    /// Returns the replacement for a bare specifier.
    pub(super) fn module_replacement(&self, specifier: &str) -> Option<&Replacement> {
        self.modules.get(specifier)
    }
}

impl Subpaths {
    fn new(map: Map<String, Value>) -> Subpaths {
        let (mut exact, mut patterns) = (BTreeMap::new(), Vec::new());
        for (key, target) in map {
            match key.split_once('*') {
                Some((before, after)) => {
                    patterns.push((before.to_owned(), after.to_owned(), target));
                }
                None => {
                    exact.insert(key, target);
                }
            }
        }
        patterns.sort_by_key(|(before, after, _)| std::cmp::Reverse((before.len(), after.len())));
        Subpaths { exact, patterns }
    }

    /// Returns the specifier to which a subpath such as `./mini` or `#util` is mapped.
    pub(super) fn target(&self, subpath: &str, kind: RequestKind) -> Option<String> {
        let (target, matched) = match self.exact.get(subpath) {
            Some(target) => (target, "*"),
            None => self.patterns.iter().find_map(|(before, after, target)| {
                let matched = subpath.strip_prefix(before)?.strip_suffix(after)?;
                (!matched.is_empty()).then_some((target, matched))
            })?,
        };
        let Selection::Target(target) = select(target, kind) else {
            return None;
        };
        let is_short = target.len().max(matched.len()) <= PATH_BYTES_MAX;
        (is_short && !escapes(matched)).then(|| target.replace('*', matched))
    }

    /// Returns whether the package's main entry has the condition `browser`.
    pub(super) fn has_browser_entry(&self) -> bool {
        let entry = self.exact.get(".");
        entry.is_some_and(|entry| has_condition(entry, "browser"))
    }

    /// Returns the subpaths that are not patterns.
    pub(super) fn names(&self) -> impl Iterator<Item = &str> {
        self.exact.keys().map(String::as_str)
    }
}

fn has_condition(target: &Value, name: &str) -> bool {
    let mut conditions = target.as_object().into_iter().flatten();
    conditions.any(|(key, target)| key == name || has_condition(target, name))
}

/// Removes the condition `browser`. `node` holds unless the package has a browser build and a portable one besides, which
/// suits workers better. `browser` is the package's field of that name.
fn select_node(target: &mut Value, has_browser_build: bool, browser: Option<&Value>) {
    let Value::Object(conditions) = target else {
        return;
    };
    let removed = conditions.shift_remove("browser");
    // In yaml and iconv-lite, the default is the browser build itself.
    let is_browser_build = |target: &Value| match browser {
        _ if removed.as_ref() == Some(target) => true,
        Some(Value::Object(replacements)) => replacements.values().any(|it| it == target),
        other => other == Some(target),
    };
    let is_portable = |(name, target): (&String, &Value)| {
        matches!(name.as_str(), "import" | "require" | "default") && !is_browser_build(target)
    };
    let keeps_node = has_browser_build && conditions.iter().any(is_portable);
    for (name, mut target) in std::mem::take(conditions) {
        select_node(&mut target, has_browser_build, browser);
        let is_selected = name == "node" && !keeps_node;
        conditions.insert(
            if is_selected {
                SELECTED.to_owned()
            } else {
                name
            },
            target,
        );
    }
}

/// Picks the first target whose conditions hold. The JSON parser limits the depth of the recursion.
fn select(target: &Value, kind: RequestKind) -> Selection<'_> {
    let own = match kind {
        RequestKind::Import => "import",
        RequestKind::Require => "require",
    };
    let selected = match target {
        Value::String(target) if !escapes(target) => Some(Selection::Target(target)),
        Value::Null => Some(Selection::Hidden),
        Value::Array(targets) => targets
            .iter()
            .map(|target| select(target, kind))
            .find(|selection| matches!(selection, Selection::Target(_))),
        Value::Object(conditions) => conditions
            .iter()
            .filter(|(name, _)| {
                ["worker", "browser", SELECTED, own, "default"].contains(&name.as_str())
            })
            .map(|(_, target)| select(target, kind))
            .find(|selection| !matches!(selection, Selection::NoMatch)),
        _ => None,
    };
    selected.unwrap_or(Selection::NoMatch)
}

fn escapes(path: &str) -> bool {
    path.split('/').any(|name| name == "..")
}
