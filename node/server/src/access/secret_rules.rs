//! The rule of a secret in `access.toml`: the hosts that may get it, and the parts of a request in which it may be.

use serde::Deserialize;

use super::hosts::AllowList;
use super::one_or_more::OneOrMore;

/// A rule as it is written: only its hosts, or a table.
#[derive(Deserialize)]
#[serde(
    untagged,
    expecting = "expected hosts, or a table with `hosts`, `headers`, `fields`, `path`, `hmac` and `aws`"
)]
pub(super) enum Written {
    Hosts(OneOrMore),
    Table(Table),
}

#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Table {
    hosts: OneOrMore,
    headers: Vec<String>,
    fields: Vec<String>,
    path: bool,
    hmac: bool,
    aws: Option<Aws>,
}

#[derive(Deserialize)]
#[serde(untagged)]
enum Aws {
    Enabled(bool),
    KeyId(String),
}

/// How workers may use a secret, apart from authentication headers.
#[derive(Clone, Debug, Default)]
pub struct SecretRule {
    /// The hosts to which it may be sent.
    pub hosts: AllowList,
    /// Further headers, in lower case.
    pub headers: Vec<String>,
    /// The query parameters, form fields and top-level JSON properties.
    pub fields: Vec<String>,
    /// Whether it may be in the path of a URL.
    pub path: bool,
    /// Whether the node computes HMACs with it.
    pub hmac: bool,
    /// Whether it is the secret access key with which the node signs AWS requests to the hosts.
    pub aws: bool,
    /// The access key id that belongs to it, if the rule names one.
    pub aws_key_id: Option<String>,
}

impl Written {
    pub(super) fn read(self) -> anyhow::Result<SecretRule> {
        let table = match self {
            Written::Hosts(hosts) => Table {
                hosts,
                ..Table::default()
            },
            Written::Table(table) => table,
        };
        Ok(SecretRule {
            hosts: AllowList::new(&Vec::from(table.hosts))?,
            headers: table
                .headers
                .iter()
                .map(|name| name.to_ascii_lowercase())
                .collect(),
            fields: table.fields,
            path: table.path,
            hmac: table.hmac,
            aws: !matches!(table.aws, None | Some(Aws::Enabled(false))),
            aws_key_id: match table.aws {
                Some(Aws::KeyId(id)) => Some(id),
                _ => None,
            },
        })
    }
}
