//! Recognises the headers and fields that carry credentials.

/// A header or a field carries credentials if its name ends with one of these.
const CREDENTIAL_ENDINGS: [&str; 6] = [
    "auth",
    "authorization",
    "key",
    "password",
    "secret",
    "token",
];

pub(super) fn names_credential(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    CREDENTIAL_ENDINGS.iter().any(|end| name.ends_with(end)) && !name.contains("idempoten")
}
