//! Reads the variables of `--env` and `--env-file`, and separates the secrets from those that a program may contain.

mod env_file;

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use anyhow::Context;
use clap::Args;
use compiler::modules::{Declarations, Required};
use server::outgoing::DevelopmentSecrets;
use vm::placeholder;

/// A variable looks like a secret if a part of its name ends with one of these.
const SECRET_ENDINGS: [&str; 10] = [
    "KEY",
    "TOKEN",
    "SECRET",
    "PASSWORD",
    "PASSWD",
    "PASSPHRASE",
    "CREDENTIAL",
    "CREDENTIALS",
    "DSN",
    "AUTH",
];
/// The length from which a key can show its vendor's prefix, such as `sk_test_`, without helping to guess the rest.
const PREFIXED_BYTES_MIN: usize = 24;

/// Options of the commands that compile scripts.
#[derive(Clone, Debug, Default, Args)]
pub struct ProjectArguments {
    /// Environment in troupe.project.json whose variables the scripts read as `process.env`
    #[arg(long, env = "TROUPE_ENVIRONMENT", value_name = "NAME")]
    pub environment: Option<String>,
    /// Set a variable of `process.env`. The value of a secret is not uploaded
    #[arg(long = "env", value_name = "NAME=VALUE")]
    pub variables: Vec<String>,
    /// Read such variables from a file. `troupe dev` reads .env by default
    #[arg(long, value_name = "FILE")]
    pub env_file: Option<PathBuf>,
}

/// What becomes of a variable from the command line.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
enum Kind {
    Plain,
    Secret,
    ReadableSecret,
    Ignored,
    /// Ignored by programs, but given to the processes of `troupe dev`.
    ForProcesses,
    /// Ignored, because its value includes the line of a secret.
    Unclosed,
}

/// Returns whether a later line of a value assigns a secret. A quote that is not closed extends to the next one.
fn includes_secret(value: &str, declared: &Declarations) -> bool {
    let mut assignments = value
        .lines()
        .skip(1)
        .filter_map(|line| line.split_once('='));
    assignments.any(|(name, value)| {
        let name = name.trim().trim_start_matches("export ");
        // The last line of a PEM key also has an `=`.
        let looks_secret =
            is_name(name) && !value.trim_matches('=').is_empty() && is_secret(name, value);
        looks_secret
            || declared.required.get(name) == Some(&Required::ReadableSecret)
            || declared
                .values
                .get(name)
                .is_some_and(|it| placeholder::find(it).is_some())
    })
}

/// The variables from the command line.
#[derive(Default)]
pub(crate) struct Variables {
    /// All values, as they were given.
    values: BTreeMap<String, String>,
    /// The names that `--env` has given.
    flags: BTreeSet<String>,
    /// The probable mistakes in the file.
    mistakes: Vec<String>,
    /// The decisions for the programs compiled so far.
    decisions: RefCell<BTreeMap<String, Kind>>,
}

impl Variables {
    pub(crate) fn read(arguments: &ProjectArguments) -> anyhow::Result<Variables> {
        let mut variables = Variables::default();
        if let Some(path) = &arguments.env_file {
            let bytes =
                std::fs::read(path).with_context(|| format!("cannot read `{}`", path.display()))?;
            let text = vm::data::decode_text(&bytes)
                .with_context(|| format!("cannot read `{}`", path.display()))?;
            let (values, mistakes) = env_file::parse(&text);
            variables.values = values;
            variables.mistakes = Vec::from_iter(
                mistakes
                    .iter()
                    .map(|it| format!("warning: {}: {it}", path.display())),
            );
        }
        for assignment in &arguments.variables {
            let (name, value) = (assignment.split_once('=').filter(|(name, _)| is_name(name)))
                .context("`--env` expects NAME=VALUE, with a name of letters, digits and `_`")?;
            variables.values.insert(name.to_owned(), value.to_owned());
            variables.flags.insert(name.to_owned());
        }
        Ok(variables)
    }

    /// Returns what to add to the environment of a process. As in Node.js, the shell takes precedence over a file.
    pub(crate) fn into_environment(mut self) -> BTreeMap<String, String> {
        self.values
            .retain(|name, _| self.flags.contains(name) || std::env::var_os(name).is_none());
        self.values
    }

    /// Returns the kind of a variable.
    fn classify(&self, name: &str, value: &str, declared: &Declarations) -> Kind {
        let default = declared.values.get(name);
        match declared.required.get(name) {
            _ if includes_secret(value, declared) => Kind::Unclosed,
            Some(Required::Plain) => Kind::Plain,
            Some(Required::ReadableSecret) => Kind::ReadableSecret,
            None if default.is_some_and(|it| placeholder::find(it).is_some()) => Kind::Secret,
            // A flag is as explicit as a declaration, unless it would upload a credential.
            None if default.is_some() || self.flags.contains(name) && !is_secret(name, value) => {
                Kind::Plain
            }
            None => Kind::Ignored,
        }
    }

    /// Returns the values for a program, with a placeholder for each secret.
    pub(crate) fn public(&self, declared: &Declarations) -> BTreeMap<String, String> {
        let public = |(name, value): (&String, &String)| {
            let decision = self.classify(name, value, declared);
            self.decisions
                .borrow_mut()
                .entry(name.clone())
                .or_insert(decision);
            let value = match decision {
                Kind::Plain => value.clone(),
                Kind::ReadableSecret => {
                    server::known_secrets::hide(std::slice::from_ref(value));
                    value.clone()
                }
                Kind::Secret => {
                    placeholder::new(&secret_name(name, declared)?, public_prefix(name, value))
                }
                Kind::Ignored | Kind::ForProcesses | Kind::Unclosed => return None,
            };
            Some((name.clone(), value))
        };
        self.values.iter().filter_map(public).collect()
    }

    /// Returns the secrets for `troupe dev`.
    pub(crate) fn secrets(&self, declared: &Declarations) -> DevelopmentSecrets {
        let mut secrets = DevelopmentSecrets::default();
        for (name, value) in &self.values {
            if self.classify(name, value, declared) == Kind::Secret
                && let Some(secret) = secret_name(name, declared)
            {
                if let Some(prefix) = name.strip_suffix("SECRET_ACCESS_KEY") {
                    let id = format!("{prefix}ACCESS_KEY_ID");
                    let id = self.values.get(&id).or(declared.values.get(&id));
                    secrets.aws.insert(secret.clone(), id.cloned());
                }
                secrets.values.insert(secret, value.clone());
            }
        }
        secrets
    }

    /// Records that processes receive the variables that programs ignore, which then deserve no warning.
    pub(crate) fn give_rest_to_processes(&self) {
        for kind in self
            .decisions
            .borrow_mut()
            .values_mut()
            .filter(|kind| **kind == Kind::Ignored)
        {
            *kind = Kind::ForProcesses;
        }
    }

    /// Fails if a script reads a variable that was given, but ignored. It would silently run as if that were unset.
    pub(crate) fn refuse_ignored(&self, texts: &BTreeMap<String, String>) -> anyhow::Result<()> {
        let decisions = self.decisions.borrow();
        let ignored = decisions
            .iter()
            .filter(|(_, kind)| matches!(kind, Kind::Ignored | Kind::Unclosed));
        for (name, _) in ignored {
            let own = texts.iter().filter(|(path, text)| {
                !path.contains("node_modules/") && text.contains(name.as_str())
            });
            for (path, text) in own {
                anyhow::ensure!(
                    !compiler::variables_read_by(&vm::Source::new(path, text)).contains(name),
                    "nothing was deployed, because {path} reads `process.env.{name}`, whose value would be ignored; declare it \
                     under `variables` in troupe.project.json"
                );
            }
        }
        Ok(())
    }

    /// Describes what has become of each variable, with warnings about doubtful ones.
    fn notes(&self) -> Vec<String> {
        let decisions = self.decisions.borrow();
        let labels = [
            (Kind::Plain, "variables, stored with the program"),
            (Kind::Secret, "secrets, not uploaded"),
            (
                Kind::Unclosed,
                "warning: ignored, because an unclosed quote makes the line of a secret part of their values",
            ),
            (
                Kind::ForProcesses,
                "only for processes, because `variables` does not declare them",
            ),
            (
                Kind::ReadableSecret,
                "readable secrets, hidden and stored encrypted (backups need --recipient)",
            ),
            (
                Kind::Ignored,
                "warning: ignored, because `variables` in troupe.project.json does not declare them",
            ),
        ];
        let lists = labels.into_iter().filter_map(|(kind, label)| {
            let names = decisions.iter().filter(|(_, it)| **it == kind);
            let names = Vec::from_iter(names.map(|(name, _)| name.as_str()));
            (!names.is_empty()).then(|| format!("{label}: {}", names.join(", ")))
        });
        let warnings = decisions.iter().filter_map(|(name, decision)| match (*decision, &self.values[name]) {
            (Kind::ReadableSecret, value) if server::known_secrets::has_visible_password(value) => Some(format!(
                "warning: the password in {name} is short or an ordinary word, so it is hidden only within the whole value"
            )),
            (Kind::Secret, value) if value.is_empty() => Some(format!("warning: the secret {name} is empty, so its uses fail")),
            _ => None,
        });
        lists.chain(warnings).chain(self.mistakes.clone()).collect()
    }

    /// Prints what has become of each variable, or only the warnings.
    pub(crate) fn report(&self, only_warnings: bool) {
        let notes = self.notes().into_iter();
        for note in notes.filter(|note| !only_warnings || note.starts_with("warning")) {
            eprintln!("{note}");
        }
    }
}

/// Returns the name of the secret for which a variable stands.
fn secret_name(variable: &str, declared: &Declarations) -> Option<String> {
    let (_, name) = placeholder::find(declared.values.get(variable)?)?;
    Some(name.to_owned())
}

fn is_name(name: &str) -> bool {
    !name.is_empty()
        && name
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || byte == b'_')
}

fn is_secret(name: &str, value: &str) -> bool {
    let name = name.to_ascii_uppercase();
    let is_secret_part = |part: &str| {
        SECRET_ENDINGS.iter().any(|end| part.ends_with(end)) || matches!(part, "PASS" | "PAT")
    };
    // `AUTH_URL` and `TOKEN_LIMIT` only describe a secret.
    let is_description = [
        "_URL",
        "_URI",
        "_HOST",
        "_ENDPOINT",
        "_DOMAIN",
        "_LIMIT",
        "_NAME",
    ]
    .iter()
    .any(|end| name.ends_with(end));
    let authority = value
        .split_once("://")
        .and_then(|(_, rest)| rest.split('/').next());
    let has_password = authority
        .and_then(|it| it.rsplit_once('@'))
        .is_some_and(|(user, _)| user.contains(':'));
    !value.is_empty()
        && (has_password || !is_description && name.split(['_', '.', '-']).any(is_secret_part))
}

fn public_prefix<'v>(name: &str, value: &'v str) -> &'v str {
    let word = value.bytes().take_while(u8::is_ascii_lowercase).count();
    let is_prefixed = (2..=5).contains(&word) && value[word..].starts_with(['-', '_']);
    if !is_prefixed
        || value.len() < PREFIXED_BYTES_MIN
        || name.to_ascii_uppercase().contains("PASS")
    {
        return "";
    }
    let mode = ["test_", "live_"]
        .into_iter()
        .find(|mode| value[word + 1..].starts_with(mode));
    &value[..word + 1 + mode.map_or(0, str::len)]
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_file(text: &str) -> Variables {
        Variables {
            values: env_file::parse(text).0,
            ..Variables::default()
        }
    }

    #[test]
    fn an_unclosed_quote_does_not_upload_the_next_secret() {
        let variables = Variables {
            values: env_file::parse("TEXT='one\nsize=2'\nA=\"oops\nAPI_KEY=abc123\nB=\"b\"").0,
            ..Variables::default()
        };
        let declared = Declarations {
            required: ["A", "TEXT"]
                .map(|name| (name.to_owned(), Required::Plain))
                .into(),
            ..Declarations::default()
        };
        assert!(variables.public(&declared).keys().eq(["TEXT"]));
        assert!(variables.notes().concat().contains("unclosed quote"));
    }

    #[test]
    fn no_secret_reaches_the_program() {
        let mut variables = of_file(
            "STRIPE_KEY=sk_test_hidden0123456789abcd\nDB_PASSWORD=my-hidden-password-of-some-length\nAPIKEY=hidden\n\
             DB_URL=postgres://app:hidden@db/shop\nMODEL=small\nAUTH_URL=https://example.com\nMAX_TOKENS=5",
        );
        variables.flags = variables.values.keys().cloned().collect();
        let secrets = [("STRIPE_KEY", "stripe"), ("DB_PASSWORD", "database")];
        let declared = Declarations {
            values: secrets
                .map(|(variable, secret)| (variable.to_owned(), placeholder::new(secret, "")))
                .into(),
            ..Declarations::default()
        };
        let public = variables.public(&declared);
        assert!(!format!("{public:?}").contains("hidden"));
        let names = [
            "AUTH_URL",
            "DB_PASSWORD",
            "MAX_TOKENS",
            "MODEL",
            "STRIPE_KEY",
        ];
        assert!(public.keys().eq(names));
        assert!(
            public["STRIPE_KEY"].starts_with("sk_test_troupe")
                && public["DB_PASSWORD"].starts_with("troupe")
        );
        let names = Vec::from_iter(variables.secrets(&declared).values.into_keys());
        assert_eq!(names, ["database", "stripe"]);
    }

    #[test]
    fn only_declarations_count() {
        let variables =
            of_file("AUTH_ENABLED=true\nTOKEN_TTL=60\nDB_PWD=hidden\nMODEL=hidden\nSIGNING=hidden");
        let declared = Declarations {
            values: [
                ("TOKEN_TTL".into(), "1".into()),
                ("SIGNING".into(), placeholder::new("signing", "")),
            ]
            .into(),
            required: [("AUTH_ENABLED".into(), Required::Plain)].into(),
        };
        let public = Vec::from_iter(variables.public(&declared).into_values());
        assert_eq!(public, ["true", &placeholder::new("signing", ""), "60"]);
        assert!(variables.notes()[2].ends_with("does not declare them: DB_PWD, MODEL"));
    }
}
