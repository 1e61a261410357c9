//! Reads the settings of `tsconfig.json` that affect what a program does.

use serde_json::{Map, Value};

use super::files::Files;
use super::path;

/// The maximum number of files that one configuration extends, directly or not. It also ends cycles.
const EXTENDED_MAX: usize = 32;

/// How classes are compiled.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub(crate) struct ClassSettings {
    /// `experimentalDecorators`
    pub(crate) has_legacy_decorators: bool,
    /// `emitDecoratorMetadata`
    pub(crate) emits_metadata: bool,
    /// Whether `useDefineForClassFields` is off, explicitly or because of an older `target`.
    pub(crate) assigns_fields: bool,
}

/// The merged `compilerOptions` that apply to a directory.
#[derive(Debug, Default)]
pub(super) struct TsConfig {
    options: Map<String, Value>,
    /// The files that have set `paths` and `baseUrl`, to which those are relative.
    paths_file: String,
    base_file: String,
    /// The name of a file that is not valid, and why. It matters only if an import then fails.
    pub(super) error: Option<(String, String)>,
}

impl TsConfig {
    /// Reads the nearest configuration in or above a directory.
    pub(super) fn of(directory: &str, files: &dyn Files) -> TsConfig {
        let mut config = TsConfig::default();
        let mut names =
            path::ancestors(directory).map(|parent| path::child(parent, "tsconfig.json"));
        let mut open: Vec<String> = names
            .find(|name| files.read(name).is_ok())
            .into_iter()
            .collect();
        for _ in 0..=EXTENDED_MAX {
            let Some(name) = open.pop() else { break };
            match parse(files.read(&name).unwrap_or_default()) {
                Ok(fields) => {
                    config.inherit(&name, &fields);
                    let extended = match &fields["extends"] {
                        Value::Array(items) => items.as_slice(),
                        single => std::slice::from_ref(single),
                    };
                    let extended = extended.iter().filter_map(Value::as_str);
                    open.extend(extended.filter_map(|specifier| find(&name, specifier, files)));
                }
                Err(error) => config.error = Some((name, error)),
            }
        }
        config
    }

    /// Adds the options that no more specific file has set.
    fn inherit(&mut self, file: &str, fields: &Value) {
        for (name, value) in fields["compilerOptions"].as_object().into_iter().flatten() {
            if !self.options.contains_key(name) {
                match name.as_str() {
                    "paths" => file.clone_into(&mut self.paths_file),
                    "baseUrl" => file.clone_into(&mut self.base_file),
                    _ => {}
                }
                self.options.insert(name.clone(), value.clone());
            }
        }
    }

    fn flag(&self, name: &str) -> Option<bool> {
        self.options.get(name)?.as_bool()
    }

    /// Returns whether an import stays even if its names are used only as types.
    pub(super) fn keeps_imports(&self) -> bool {
        self.flag("verbatimModuleSyntax") == Some(true)
    }

    pub(super) fn classes(&self) -> ClassSettings {
        let target = self.options.get("target").and_then(Value::as_str);
        let year = target.and_then(|target| target.get(2..)?.parse::<u32>().ok());
        let defines = self.flag("useDefineForClassFields");
        ClassSettings {
            has_legacy_decorators: self.flag("experimentalDecorators") == Some(true),
            emits_metadata: self.flag("emitDecoratorMetadata") == Some(true),
            assigns_fields: !defines.unwrap_or(year.is_none_or(|year| year >= 2022)),
        }
    }

    /// Returns the path that a specifier has below `baseUrl`.
    pub(super) fn in_base(&self, specifier: &str) -> Option<String> {
        let base = self.options.get("baseUrl")?.as_str()?;
        path::join(&self.base_file, &format!("./{base}/{specifier}"))
    }

    /// Returns the targets of the most specific pattern in `paths` that matches a specifier.
    pub(super) fn aliases(&self, specifier: &str) -> Vec<String> {
        let patterns = self.options.get("paths").and_then(Value::as_object);
        let matches = patterns
            .into_iter()
            .flatten()
            .filter_map(|(pattern, targets)| {
                let (rank, matched) = match pattern.split_once('*') {
                    Some((before, after)) => (
                        before.len(),
                        specifier.strip_prefix(before)?.strip_suffix(after)?,
                    ),
                    None => (pattern == specifier).then_some((usize::MAX, ""))?,
                };
                Some((rank, matched, targets.as_array()?))
            });
        let Some((_, matched, targets)) = matches.max_by_key(|(rank, ..)| *rank) else {
            return Vec::new();
        };
        let targets = targets.iter().filter_map(Value::as_str);
        let targets = targets.filter(|target| !target.ends_with(".d.ts"));
        let resolve = |target: String| {
            (self.in_base(&target)).or_else(|| path::join(&self.paths_file, &format!("./{target}")))
        };
        targets
            .filter_map(|target| resolve(target.replace('*', matched)))
            .collect()
    }
}

fn parse(text: String) -> Result<Value, String> {
    let mut text = text
        .strip_prefix('\u{feff}')
        .map(str::to_owned)
        .unwrap_or(text);
    json_strip_comments::strip(&mut text).map_err(|error| error.to_string())?;
    serde_json::from_str(&text).map_err(|error| error.to_string())
}

/// Resolves an item of `extends` in the file `from`.
fn find(from: &str, specifier: &str, files: &dyn Files) -> Option<String> {
    let found = if specifier.starts_with('.') {
        path::join(from, specifier)?
    } else {
        let (name, subpath) = path::split_package(specifier)?;
        files.package(path::directory(from), name)? + subpath
    };
    let candidates = ["", ".json", "/tsconfig.json"].map(|end| format!("{found}{end}"));
    candidates.into_iter().find(|name| files.read(name).is_ok())
}
