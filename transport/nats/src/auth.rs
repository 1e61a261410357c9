//! As whom a node connects: what it shows the server at each connection.
//! Before it: the node's settings and its folder of secrets. After it: the client library.
//! Guarantees: a file is read at each connection, so that a new key counts without a restart; secrets never show in
//! `Debug` or in errors.
//! Leaves to others: credentials in URLs (`credentials`).

use std::fmt;
use std::path::{Path, PathBuf};

use async_nats::{Auth, AuthError};
use nkeys::KeyPair;

/// What the lines with a JWT in a `.creds` text begin with.
const CREDENTIALS: &str = "-----BEGIN NATS USER JWT";

/// As whom to connect.
#[derive(Clone, Default, PartialEq, Eq)]
pub enum NatsAuth {
    /// As the URL says, or else as nobody in particular.
    #[default]
    None,
    /// With a token.
    Token(String),
    /// With a user and a password.
    Password {
        /// The user.
        user: String,
        /// The password.
        password: String,
    },
    /// With an NKey: the seed, as it stands in the key's file.
    NKey {
        /// The seed, which begins with `SU`.
        seed: String,
    },
    /// With the text of a credentials file (`.creds`): a JWT and a seed.
    Credentials {
        /// The text of the file.
        text: String,
    },
    /// With what a file holds at that moment: a seed, a `.creds` text, `USER:PASSWORD`, or a token.
    File(PathBuf),
}

impl NatsAuth {
    /// What a file's text is.
    fn read(text: &str) -> NatsAuth {
        // Editors on Windows put a byte-order mark first.
        let text = text.trim_start_matches('\u{feff}').trim();
        if text.contains(CREDENTIALS) {
            return NatsAuth::Credentials {
                text: text.to_owned(),
            };
        }
        if text.starts_with("SU") && KeyPair::from_seed(text).is_ok() {
            return NatsAuth::NKey {
                seed: text.to_owned(),
            };
        }
        match text.split_once(':') {
            Some((user, password)) => NatsAuth::Password {
                user: user.to_owned(),
                password: password.to_owned(),
            },
            None => NatsAuth::Token(text.to_owned()),
        }
    }

    /// What the server is shown, which signs its `nonce` where there is a key.
    pub(crate) fn shown(&self, nonce: &[u8]) -> Result<Auth, AuthError> {
        let mut auth = Auth::new();
        match self {
            NatsAuth::None => {}
            NatsAuth::Token(token) => auth.token = Some(token.clone()),
            NatsAuth::Password { user, password } => {
                auth.username = Some(user.clone());
                auth.password = Some(password.clone());
            }
            NatsAuth::NKey { seed } => {
                let key = key(seed)?;
                auth.nkey = Some(key.public_key());
                auth.signature = Some(sign(&key, nonce)?);
            }
            NatsAuth::Credentials { text } => {
                let (jwt, seed) = parts(text)?;
                auth.jwt = Some(jwt.to_owned());
                auth.signature = Some(sign(&key(seed)?, nonce)?);
            }
            NatsAuth::File(path) => return NatsAuth::read(&file(path)?).shown(nonce),
        }
        Ok(auth)
    }
}

fn file(path: &Path) -> Result<String, AuthError> {
    std::fs::read_to_string(path)
        .map_err(|error| AuthError::new(format!("cannot read `{}`: {error}", path.display())))
}

fn key(seed: &str) -> Result<KeyPair, AuthError> {
    KeyPair::from_seed(seed.trim())
        .map_err(|error| AuthError::new(format!("the key for the bus is none: {error}")))
}

fn sign(key: &KeyPair, nonce: &[u8]) -> Result<Vec<u8>, AuthError> {
    key.sign(nonce).map_err(AuthError::new)
}

/// The JWT and the seed of a `.creds` text: what stands between lines of dashes, in that order.
fn parts(text: &str) -> Result<(&str, &str), AuthError> {
    let mut lines = text.lines();
    let mut next = || {
        lines.find(|line| line.starts_with("-----BEGIN"))?;
        lines.next().map(str::trim)
    };
    let found = next().zip(next());
    found.ok_or_else(|| AuthError::new("the credentials for the bus are not readable"))
}

impl fmt::Debug for NatsAuth {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        out.write_str(match self {
            Self::None => "None",
            Self::Token(_) => "Token(…)",
            Self::Password { .. } => "Password(…)",
            Self::NKey { .. } => "NKey(…)",
            Self::Credentials { .. } => "Credentials(…)",
            Self::File(path) => return write!(out, "File({})", path.display()),
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn of_file(text: &str) -> Auth {
        let file = tempfile::NamedTempFile::new().unwrap();
        std::fs::write(file.path(), text).unwrap();
        let shown = NatsAuth::File(file.path().to_owned()).shown(b"nonce");
        shown.unwrap_or_else(|error| panic!("{error}"))
    }

    #[test]
    fn a_file_holds_a_key_credentials_a_password_or_a_token() {
        let key = KeyPair::new_user();
        let seed = key.seed().unwrap();
        let signed = Some(key.sign(b"nonce").unwrap());
        let shown = of_file(&format!("{seed}\n"));
        assert_eq!(
            (shown.nkey, shown.signature),
            (Some(key.public_key()), signed.clone())
        );
        let text = format!(
            "-----BEGIN NATS USER JWT-----\nabc.def\n------END NATS USER JWT------\n\n\
             -----BEGIN USER NKEY SEED-----\n{seed}\n------END USER NKEY SEED------\n"
        );
        let shown = of_file(&text);
        assert_eq!(
            (shown.jwt.as_deref(), shown.signature),
            (Some("abc.def"), signed)
        );
        let shown = of_file("node:pass:word\n");
        assert_eq!(
            (shown.username.as_deref(), shown.password.as_deref()),
            (Some("node"), Some("pass:word"))
        );
        assert!(of_file(&format!("\u{feff}{seed}\r\n")).nkey.is_some());
        assert_eq!(of_file("s3cret\n").token.as_deref(), Some("s3cret"));
    }

    #[test]
    fn what_cannot_be_read_is_said_without_its_text() {
        let hidden = NatsAuth::Credentials {
            text: "hidden".to_owned(),
        };
        for auth in [hidden, NatsAuth::File("/nowhere/bus.key".into())] {
            let error = auth.shown(b"").err().map(|error| error.to_string());
            let error = error.expect("this shows nothing");
            assert!(!error.contains("hidden"), "{error}");
        }
    }
}
