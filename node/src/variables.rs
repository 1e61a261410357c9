//! Reads the variables of `--env` and `--env-file`, and separates the secrets from those that a program may contain.

use std::collections::BTreeMap;
use std::path::PathBuf;

use anyhow::{Context, bail, ensure};
use clap::Args;

/// A variable is a secret if a part of its name ends with one of these.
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
    /// Set a variable of `process.env`. One with a name such as API_KEY refers to the secret of that name instead
    #[arg(long = "env", value_name = "NAME=VALUE")]
    pub variables: Vec<String>,
    /// Read such variables from a file. `troupe dev` reads .env by default
    #[arg(long, value_name = "FILE")]
    pub env_file: Option<PathBuf>,
}

/// The variables from the command line.
#[derive(Default)]
pub(crate) struct Variables {
    /// All values, as they were given.
    pub(crate) values: BTreeMap<String, String>,
}

impl Variables {
    pub(crate) fn read(arguments: &ProjectArguments) -> anyhow::Result<Variables> {
        let mut values = BTreeMap::new();
        if let Some(path) = &arguments.env_file {
            let context = || format!("cannot read `{}`", path.display());
            let text = std::fs::read_to_string(path).with_context(context)?;
            values = parse(&text).with_context(context)?;
        }
        for assignment in &arguments.variables {
            let (name, value) = (assignment.split_once('=').filter(|(name, _)| is_name(name)))
                .context("`--env` expects NAME=VALUE, with a name of letters, digits and `_`")?;
            values.insert(name.to_owned(), value.to_owned());
        }
        Ok(Variables { values })
    }

    /// Returns the values for a program, with a placeholder for each secret.
    pub(crate) fn public(&self) -> BTreeMap<String, String> {
        let public = |(name, value): (&String, &String)| {
            if is_secret(name, value) {
                (
                    name.clone(),
                    vm::placeholder::new(name, public_prefix(name, value)),
                )
            } else {
                (name.clone(), value.clone())
            }
        };
        self.values.iter().map(public).collect()
    }

    /// Returns the values of the secrets, by their names. `declared` has the variables of the manifest.
    pub(crate) fn secrets(&self, declared: &BTreeMap<String, String>) -> BTreeMap<String, String> {
        let secret = |(name, value): (&String, &String)| {
            let secret = declared
                .get(name)
                .and_then(|text| vm::placeholder::find(text));
            let secret = secret
                .map(|(_, secret)| secret)
                .or(is_secret(name, value).then_some(name))?;
            Some((secret.to_owned(), value.clone()))
        };
        self.values.iter().filter_map(secret).collect()
    }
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
    !value.is_empty() && (has_password || !is_description && name.split('_').any(is_secret_part))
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

/// Parses the format of `node --env-file`. Unlike the common crates, it never expands `$`, which passwords contain.
fn parse(text: &str) -> anyhow::Result<BTreeMap<String, String>> {
    let mut values = BTreeMap::new();
    let mut lines = text.trim_start_matches('\u{feff}').lines().zip(1..);
    while let Some((line, number)) = lines.next() {
        let line = line.trim_start();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let (name, value) = line
            .strip_prefix("export ")
            .unwrap_or(line)
            .split_once('=')
            .unwrap_or_default();
        // The message must not quote the line, which may be a secret.
        ensure!(
            is_name(name.trim()),
            "line {number} is not of the form NAME=VALUE"
        );
        let value = value.trim_start();
        let value = match value.chars().next().filter(|first| "\"'`".contains(*first)) {
            None => value
                .split('#')
                .next()
                .unwrap_or_default()
                .trim_end()
                .to_owned(),
            Some(quote) => {
                let mut quoted = value[1..].to_owned();
                while !quoted.contains(quote) {
                    let Some((next, _)) = lines.next() else {
                        bail!("the quotation mark in line {number} is not closed");
                    };
                    quoted.extend(["\n", next]);
                }
                let inside = quoted.split(quote).next().unwrap_or_default();
                if quote == '"' {
                    inside.replace("\\n", "\n")
                } else {
                    inside.to_owned()
                }
            }
        };
        values.insert(name.trim().to_owned(), value);
    }
    Ok(values)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_file_is_read_as_node_reads_it() {
        let text =
            "\u{feff}# note\r\nexport A = one two # note\r\nB='p$a#s'\nC=\"x\\ny\nz\" # note\nD=\n";
        let values: Vec<String> = parse(text).unwrap().into_values().collect();
        assert_eq!(values, ["one two", "p$a#s", "x\ny\nz", ""]);
        assert_eq!(
            parse("A=1\nsk-123").unwrap_err().to_string(),
            "line 2 is not of the form NAME=VALUE"
        );
        assert!(parse("A=\"open").is_err());
    }

    #[test]
    fn no_secret_reaches_the_program() {
        let text = "STRIPE_KEY=sk_test_hidden0123456789abcd\nDB_PASSWORD=my-hidden-password-of-some-length\nAPIKEY=hidden\n\
                    DB_URL=postgres://app:hidden@db/shop\nMODEL=small\nAUTH_URL=https://example.com\nMAX_TOKENS=5";
        let variables = Variables {
            values: parse(text).unwrap(),
        };
        let public = variables.public();
        assert!(!format!("{public:?}").contains("hidden"));
        assert!(
            public["STRIPE_KEY"].starts_with("sk_test_troupe")
                && public["DB_PASSWORD"].starts_with("troupe")
        );
        let declared = BTreeMap::from([("MODEL".to_owned(), vm::placeholder::new("model", ""))]);
        let names: Vec<String> = variables.secrets(&declared).into_keys().collect();
        assert_eq!(
            names,
            ["APIKEY", "DB_PASSWORD", "DB_URL", "STRIPE_KEY", "model"]
        );
    }
}
