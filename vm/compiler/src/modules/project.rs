//! The project manifest, which gives the scripts in and below its directory their variables and settings.
//!
//! The compiler reads it through `Files` like any import, so every caller that can compile a script also applies its
//! manifest, and a deploy uploads it with the other files.

use std::collections::BTreeMap;

use serde::Deserialize;
use serde::de::IgnoredAny;
use vm::codes;
use vm::source::diagnostic::Diagnostic;
use vm::source::{Source, Span};

use super::files::{Declarations, FileError, Files, Required, Variables};
use super::hosts::{self, Hosts};
use super::unique_keys::UniqueKeys;
use super::{Rejected, is_module, is_test, path, retired_fields};

/// The file name of the manifest.
pub const MANIFEST: &str = "troupe.project.json";

/// The maximum size of a manifest. Its variables become part of each program.
const MANIFEST_BYTES_MAX: usize = 256 << 10;

/// The maximum length of the name of a project or an environment, which the cluster stores for each worker.
const NAME_BYTES_MAX: usize = 255;

/// The value of a variable, the secret that it stands for, or a declaration without a value.
#[derive(Deserialize)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a string, null, { \"readableSecret\": true }, or a secret such as { \"secret\": \"stripe\" }"
)]
enum Variable {
    Plain(Option<String>),
    Secret {
        secret: String,
        #[serde(default)]
        prefix: String,
    },
    Readable {
        #[serde(rename = "readableSecret")]
        is_secret: bool,
    },
}

impl Variable {
    fn required(&self) -> Option<Required> {
        match self {
            Variable::Readable { is_secret: true } => Some(Required::ReadableSecret),
            Variable::Plain(None) | Variable::Readable { .. } => Some(Required::Plain),
            Variable::Plain(Some(_)) | Variable::Secret { .. } => None,
        }
    }

    fn into_text(self) -> Result<Option<String>, (&'static str, String)> {
        match self {
            Variable::Plain(text) => Ok(text),
            Variable::Readable { .. } => Ok(None),
            Variable::Secret { secret, prefix } if vm::placeholder::is_valid_name(&secret) => {
                Ok(Some(vm::placeholder::new(&secret, &prefix)))
            }
            Variable::Secret { secret, .. } => Err((
                "secret",
                format!("invalid secret name `{secret}`; use only letters, digits, `-` and `_`"),
            )),
        }
    }
}

#[derive(Deserialize)]
#[serde(expecting = "an object")]
struct Manifest {
    #[serde(rename = "$schema")]
    _schema: Option<IgnoredAny>,
    name: Option<String>,
    #[serde(default)]
    entries: Vec<String>,
    #[serde(default)]
    variables: BTreeMap<String, Variable>,
    #[serde(default)]
    environments: BTreeMap<String, Environment>,
    #[serde(default)]
    hosts: Hosts,
    #[serde(default)]
    locales: Vec<String>,
    #[serde(default, rename = "nodeBuilds")]
    node_builds: Vec<String>,
    #[serde(default, rename = "noCodeGeneration")]
    no_code_generation: Vec<String>,
    #[serde(default)]
    processes: BTreeMap<String, Process>,
    #[serde(default)]
    webhooks: BTreeMap<String, serde_json::Value>,
    /// The retired and the unknown fields.
    #[serde(flatten)]
    others: BTreeMap<String, serde_json::Value>,
}

/// The fields of [`Manifest`], for the error about an unknown one.
const FIELDS: [&str; 10] = [
    "name",
    "entries",
    "variables",
    "environments",
    "hosts",
    "locales",
    "nodeBuilds",
    "noCodeGeneration",
    "processes",
    "webhooks",
];

/// A shell command that `troupe dev` runs beside its node.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
#[serde(
    untagged,
    deny_unknown_fields,
    expecting = "expected a command, or { \"command\": \"…\", \"watch\": [\"PATH\"] }"
)]
pub enum Process {
    /// Only the command.
    Command(String),
    /// A command with options.
    Table {
        /// The command.
        command: String,
        /// The files and directories whose changes restart it, instead of the project's sources.
        watch: Option<Vec<String>>,
    },
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields, expecting = "an object")]
struct Environment {
    #[serde(default)]
    variables: BTreeMap<String, Variable>,
}

/// A manifest with one environment applied.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Project {
    /// The directory of the manifest. The root is the empty string.
    pub directory: String,
    /// The name under which a cluster tracks the project's workers.
    pub name: Option<String>,
    /// The entry files, relative to the directory. A file name can contain one `*`.
    pub entries: Vec<String>,
    /// The variables of the selected environment.
    pub variables: Variables,
    /// The variables that it declares without a value.
    pub required: BTreeMap<String, Required>,
    /// The names of all environments.
    pub environments: Vec<String>,
    /// The hosts to which a write in doubt may or may not be sent again.
    pub hosts: Hosts,
    /// The locales that `Intl` supports, besides those that the scripts name.
    pub locales: Vec<String>,
    /// The packages whose `browser` field and conditions do not apply.
    pub node_builds: Vec<String>,
    /// The packages in which `Function` throws, so that they use their fallbacks.
    pub no_code_generation: Vec<String>,
    /// The processes of `troupe dev`, by name.
    pub processes: BTreeMap<String, Process>,
    /// The rules of incoming webhooks by name, as JSON. The node validates them.
    pub webhooks: BTreeMap<String, String>,
}

impl Project {
    /// Reads the nearest manifest in or above the directory of `file`.
    ///
    /// # Errors
    /// Fails if the manifest is unreadable or invalid, or if the selected environment does not exist.
    pub fn of(file: &str, files: &dyn Files) -> Result<Option<Project>, Box<Rejected>> {
        for directory in path::ancestors(path::directory(file)) {
            let name = path::child(directory, MANIFEST);
            let text = match files.read(&name) {
                Ok(text) => text,
                Err(FileError::Missing) => continue,
                Err(error) => {
                    let message = format!("cannot read the manifest: {error}");
                    return Err(rejected(&name, "", 0, message));
                }
            };
            let text = text.trim_start_matches('\u{feff}');
            let error = |field: &str, message: String| {
                let offset = text.find(&format!("\"{field}\"")).unwrap_or(0);
                rejected(&name, text, offset, message)
            };
            let manifest = parse(&name, text)?;
            for (field, value) in &manifest.others {
                let checked = retired_fields::check(field, value);
                let checked = checked.unwrap_or_else(|| Err(unknown_field(field)));
                checked.map_err(|message| error(field, message))?;
            }
            let project = manifest.select(directory, files.environment());
            return (project.map(Some)).map_err(|(field, message)| error(field, message));
        }
        let Some(environment) = files.environment() else {
            return Ok(None);
        };
        let message = format!(
            "the environment `{environment}` is selected, but this file has no `{MANIFEST}`"
        );
        Err(rejected(file, "", 0, message))
    }

    /// Returns what it declares for its programs.
    #[must_use]
    pub fn declarations(&self) -> Declarations {
        Declarations {
            values: self.variables.clone(),
            required: self.required.clone(),
        }
    }

    /// Converts a path from the root to a path from the project's directory.
    #[must_use]
    pub fn relative<'p>(&self, file: &'p str) -> &'p str {
        let inside = file.strip_prefix(&self.directory);
        inside
            .and_then(|rest| rest.strip_prefix('/'))
            .unwrap_or(file)
    }

    /// Returns the scripts that an item of `entries` matches, by their paths from the root.
    pub fn expand(&self, entry: &str, files: &dyn Files) -> Vec<String> {
        let pattern = path::child(&self.directory, &path::normalize(entry));
        let mut found = files.list(path::directory(&pattern));
        found.retain(|file| is_module(file.as_ref()) && !is_test(file.as_ref()));
        found.retain(|file| match pattern.rsplit_once('*') {
            None => *file == pattern,
            // Editors keep their lock files and backups in hidden files.
            Some(_)
                if file
                    .rsplit('/')
                    .next()
                    .is_some_and(|name| name.starts_with('.')) =>
            {
                false
            }
            Some((start, end)) => file
                .strip_prefix(start)
                .is_some_and(|rest| rest.ends_with(end)),
        });
        found
    }
}

fn parse(name: &str, text: &str) -> Result<Manifest, Box<Rejected>> {
    if text.len() > MANIFEST_BYTES_MAX {
        let message = format!("the manifest is larger than {MANIFEST_BYTES_MAX} bytes");
        return Err(rejected(name, "", 0, message));
    }
    // Comments and trailing commas become spaces, so the positions of errors stay right.
    let mut json = text.to_owned();
    json_strip_comments::strip(&mut json)
        .map_err(|error| rejected(name, text, 0, format!("invalid manifest: {error}")))?;
    let manifest = serde_json::from_str(&json).and_then(|UniqueKeys| serde_json::from_str(&json));
    manifest.map_err(|error| {
        let before = text
            .split_inclusive('\n')
            .take(error.line().saturating_sub(1));
        let offset = before.map(str::len).sum::<usize>() + error.column().saturating_sub(1);
        let message = error.to_string();
        let problem = message
            .rsplit_once(" at line ")
            .map_or(&*message, |(problem, _)| problem);
        rejected(name, text, offset, format!("invalid manifest: {problem}"))
    })
}

fn unknown_field(field: &str) -> String {
    let fields = FIELDS.join("`, `");
    format!("invalid manifest: unknown field `{field}`, expected one of `{fields}`")
}

impl Manifest {
    /// Validates the fields and applies an environment. An error consists of a field's name and a message.
    fn select(
        mut self,
        directory: &str,
        environment: Option<&str>,
    ) -> Result<Project, (&'static str, String)> {
        let environments: Vec<String> = self.environments.keys().cloned().collect();
        let mut names = self.name.iter().chain(&environments);
        if names.any(|name| name.is_empty() || name.len() > NAME_BYTES_MAX) {
            return Err((
                "name",
                format!(
                    "the name of a project or environment must have 1 to {NAME_BYTES_MAX} bytes"
                ),
            ));
        }
        self.check_entries()?;
        for (name, host) in &self.hosts {
            hosts::check(name, host).map_err(|message| ("hosts", message))?;
        }
        if let Some(name) = environment {
            let selected = self.environments.remove(name).ok_or_else(|| {
                let known = if environments.is_empty() {
                    "none".to_owned()
                } else {
                    environments.join(", ")
                };
                (
                    "environments",
                    format!("unknown environment `{name}`; the manifest defines {known}"),
                )
            })?;
            self.variables.extend(selected.variables);
        }
        self.declare_webhook_secrets()?;
        Ok(Project {
            directory: directory.to_owned(),
            name: self.name,
            entries: self.entries,
            required: (self.variables.iter())
                .filter_map(|(name, variable)| Some((name.clone(), variable.required()?)))
                .collect(),
            variables: (self.variables.into_iter())
                .filter_map(|(name, variable)| {
                    Some(variable.into_text().transpose()?.map(|text| (name, text)))
                })
                .collect::<Result<_, _>>()?,
            hosts: self.hosts,
            locales: self.locales,
            node_builds: self.node_builds,
            no_code_generation: self.no_code_generation,
            environments,
            processes: self.processes,
            webhooks: (self.webhooks.into_iter())
                .map(|(name, rule)| (name, rule.to_string()))
                .collect(),
        })
    }

    fn check_entries(&self) -> Result<(), (&'static str, String)> {
        if self.name.is_none() && !self.entries.is_empty() {
            return Err((
                "entries",
                "a manifest with `entries` needs a `name`".to_owned(),
            ));
        }
        if let Some(entry) = self.entries.iter().find(|entry| !is_valid_entry(entry)) {
            let expected = "a path inside the project, with at most one `*` in its file name";
            return Err((
                "entries",
                format!("invalid entry `{entry}`; expected {expected}"),
            ));
        }
        Ok(())
    }

    /// Gives each signing secret a variable of the same name, unless it has one, so that `.env` can supply the value.
    fn declare_webhook_secrets(&mut self) -> Result<(), (&'static str, String)> {
        let named = self.webhooks.values().filter_map(|rule| rule.get("secret"));
        let named = named.flat_map(|it| {
            it.as_array()
                .map_or(std::slice::from_ref(it), Vec::as_slice)
        });
        for name in named.filter_map(serde_json::Value::as_str) {
            let is_same =
                |it: &Variable| matches!(it, Variable::Secret { secret, .. } if secret == name);
            if self.variables.values().any(is_same) || !vm::placeholder::is_valid_name(name) {
                continue;
            }
            let (secret, prefix) = (name.to_owned(), String::new());
            if self
                .variables
                .insert(name.to_owned(), Variable::Secret { secret, prefix })
                .is_some()
            {
                let message = format!(
                    "`{name}` is a webhook's secret, but `variables` declares it as something else; remove that declaration"
                );
                return Err(("webhooks", message));
            }
        }
        Ok(())
    }
}

/// Adds the variables of the command line to those of a manifest. A value from a developer's `.env` file must not
/// replace what the manifest declares to be a secret.
pub fn add_variables(declared: &mut Variables, given: Variables) {
    for (name, value) in given {
        let variable = declared.entry(name).or_default();
        if vm::placeholder::find(variable).is_none() {
            *variable = value;
        }
    }
}

fn is_valid_entry(entry: &str) -> bool {
    let is_outside = entry.starts_with('/') || entry.split(['/', '\\']).any(|part| part == "..");
    !is_outside && entry.matches('*').count() <= 1 && !path::directory(entry).contains('*')
}

fn rejected(name: &str, text: &str, offset: usize, message: String) -> Box<Rejected> {
    let offset = offset.min(text.len()) as u32;
    let span = Span::of_characters(text, offset, offset);
    Box::new(Rejected {
        sources: Source::new(name, text).into(),
        diagnostics: vec![Diagnostic::error(codes::BAD_MANIFEST, span, message)],
    })
}
