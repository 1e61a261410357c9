//! Pairs of old and new commands that the user specifies with `--place`, such as `14=22` or `page=account`.
//!
//! A pair names lines or states, and overrides the automatic alignment. An ambiguous pair is an error.

use std::str::FromStr;

/// An old line or state name, and the new one that corresponds to it.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct ManualPair {
    pub(crate) old: String,
    pub(crate) new: String,
}

impl FromStr for ManualPair {
    type Err = String;

    fn from_str(text: &str) -> Result<ManualPair, String> {
        let parts = text
            .split_once('=')
            .map(|(old, new)| (old.trim(), new.trim()));
        match parts {
            Some((old, new)) if !old.is_empty() && !new.is_empty() => Ok(ManualPair {
                old: old.to_owned(),
                new: new.to_owned(),
            }),
            _ => Err(format!(
                "invalid pair `{text}`; expected OLD=NEW with line numbers such as 14=22 or state names such as \
                 page=account"
            )),
        }
    }
}

impl std::fmt::Display for ManualPair {
    fn fmt(&self, out: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(out, "{}={}", self.old, self.new)
    }
}

impl ManualPair {
    /// Returns whether it pairs lines, as opposed to names.
    pub(crate) fn pairs_lines(&self) -> bool {
        is_line(&self.old)
    }
}

pub(crate) fn is_line(description: &str) -> bool {
    let number = description.rsplit(':').next().unwrap_or(description);
    !number.is_empty() && number.bytes().all(|byte| byte.is_ascii_digit())
}

/// Returns whether a position such as `shop/orders.js:14` matches `14`, `orders.js:14` or the full form.
pub(crate) fn is_at(line: &str, description: &str) -> bool {
    let rest = line.strip_suffix(description);
    rest.is_some_and(|rest| rest.is_empty() || rest.ends_with([':', '/']))
}
