//! A TOML value that is either a string or an array of strings.

use serde::Deserialize;

#[derive(Clone, Debug, Deserialize)]
#[serde(untagged)]
pub(super) enum OneOrMore {
    One(String),
    Several(Vec<String>),
}

impl Default for OneOrMore {
    fn default() -> OneOrMore {
        OneOrMore::Several(Vec::new())
    }
}

impl From<OneOrMore> for Vec<String> {
    fn from(given: OneOrMore) -> Vec<String> {
        match given {
            OneOrMore::One(one) => vec![one],
            OneOrMore::Several(all) => all,
        }
    }
}
