//! Authentication to the NATS server.
//!
//! A credentials file is read on every connection attempt, so a new key takes effect without a restart. Secrets never
//! appear in `Debug` output or errors.

use std::fmt;
use std::path::{Path, PathBuf};

use async_nats::{Auth, AuthError};
use nkeys::KeyPair;

/// The marker that identifies the content of a `.creds` file.
const CREDENTIALS: &str = "-----BEGIN NATS USER JWT";

/// The credentials for the NATS server.
#[derive(Clone, Default, PartialEq, Eq)]
pub enum NatsAuth {
    /// The credentials in the URL, or none.
    #[default]
    None,
    /// A token.
    Token(String),
    /// A user and a password.
    Password {
        /// The user.
        user: String,
        /// The password.
        password: String,
    },
    /// An NKey.
    NKey {
        /// The seed, which starts with `SU`.
        seed: String,
    },
    /// The content of a `.creds` file: a JWT and a seed.
    Credentials {
        /// The content of the file.
        text: String,
    },
    /// A file that is read on each connection attempt. It holds a seed, `.creds` content, `USER:PASSWORD` or a token.
    File(PathBuf),
}

impl NatsAuth {
    /// Detects the kind of credentials in a file's content.
    fn read(text: &str) -> NatsAuth {
        // Windows editors may add a byte-order mark.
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

    /// Builds the credentials for one connection, signing the server's `nonce` if there is a key.
    pub(crate) fn to_auth(&self, nonce: &[u8]) -> Result<Auth, AuthError> {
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
            NatsAuth::File(path) => return NatsAuth::read(&file(path)?).to_auth(nonce),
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
        .map_err(|error| AuthError::new(format!("invalid NKey seed for the bus: {error}")))
}

fn sign(key: &KeyPair, nonce: &[u8]) -> Result<Vec<u8>, AuthError> {
    key.sign(nonce).map_err(AuthError::new)
}

/// Extracts the JWT and the seed from `.creds` content: the lines after the first two `-----BEGIN` lines.
fn parts(text: &str) -> Result<(&str, &str), AuthError> {
    let mut lines = text.split(['\r', '\n']).filter(|line| !line.is_empty());
    let mut next = || {
        lines.find(|line| line.starts_with("-----BEGIN"))?;
        lines.next().map(str::trim)
    };
    let found = next().zip(next());
    found.ok_or_else(|| {
        AuthError::new(
            "invalid credentials for the bus; expected a `.creds` file with a JWT and a seed",
        )
    })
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
        let auth = NatsAuth::File(file.path().to_owned()).to_auth(b"nonce");
        auth.unwrap_or_else(|error| panic!("{error}"))
    }

    #[test]
    fn credentials_can_have_any_line_end() {
        for end in ["\n", "\r\n", "\r"] {
            let text = ["-----BEGIN A", "jwt", "", "-----BEGIN B", "seed"].join(end);
            assert_eq!(parts(&text).ok(), Some(("jwt", "seed")));
        }
    }

    #[test]
    fn a_file_holds_a_key_credentials_a_password_or_a_token() {
        let key = KeyPair::new_user();
        let seed = key.seed().unwrap();
        let signed = Some(key.sign(b"nonce").unwrap());
        let auth = of_file(&format!("{seed}\n"));
        assert_eq!(
            (auth.nkey, auth.signature),
            (Some(key.public_key()), signed.clone())
        );
        let text = format!(
            "-----BEGIN NATS USER JWT-----\nabc.def\n------END NATS USER JWT------\n\n\
             -----BEGIN USER NKEY SEED-----\n{seed}\n------END USER NKEY SEED------\n"
        );
        let auth = of_file(&text);
        assert_eq!(
            (auth.jwt.as_deref(), auth.signature),
            (Some("abc.def"), signed)
        );
        let auth = of_file("node:pass:word\n");
        assert_eq!(
            (auth.username.as_deref(), auth.password.as_deref()),
            (Some("node"), Some("pass:word"))
        );
        assert!(of_file(&format!("\u{feff}{seed}\r\n")).nkey.is_some());
        assert_eq!(of_file("s3cret\n").token.as_deref(), Some("s3cret"));
    }

    #[test]
    fn errors_do_not_contain_the_credentials() {
        let hidden = NatsAuth::Credentials {
            text: "hidden".to_owned(),
        };
        for auth in [hidden, NatsAuth::File("/nowhere/bus.key".into())] {
            let error = auth.to_auth(b"").err().map(|error| error.to_string());
            let error = error.expect("the credentials are invalid");
            assert!(!error.contains("hidden"), "{error}");
        }
    }
}
