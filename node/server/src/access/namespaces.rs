//! The `[namespace.NAME]` tables of `access.toml`: the hosts, subjects and secrets that a namespace's workers may use,
//! and its request limit.
//!
//! If any namespace has a table, namespaces without one have no external access.

use std::collections::BTreeMap;

use anyhow::{Context, ensure};
use serde::Deserialize;
use transport::{Namespace, Pattern, Subject};

use super::hosts::AllowList;
use super::secret_rules::{SecretRule, Written};

/// The prefix that marks an entry of the `bus` list as a JetStream stream instead of a subject.
const STREAM: &str = "jetstream:";

/// A `[namespace.NAME]` table as written in `access.toml`, before validation.
#[derive(Default, Deserialize)]
#[serde(deny_unknown_fields, default)]
pub(super) struct Table {
    http: Vec<String>,
    bus: Vec<String>,
    secrets: BTreeMap<String, Written>,
    requests: Option<u32>,
}

/// The external access and request limit of a namespace.
#[derive(Clone, Debug, Default)]
pub struct NamespacePolicy {
    /// The allowed HTTP hosts.
    pub http: AllowList,
    /// The subjects that workers may publish and subscribe to.
    pub subjects: Vec<Pattern>,
    /// The allowed JetStream streams.
    streams: Vec<String>,
    /// The allowed secrets, each with its rule.
    pub secrets: BTreeMap<String, SecretRule>,
    /// The maximum number of concurrent client requests per node.
    pub requests: Option<u32>,
}

impl Table {
    pub(super) fn read(self, namespace: &str) -> anyhow::Result<NamespacePolicy> {
        let section = || format!("[namespace.{namespace}]");
        Namespace::new(namespace).with_context(section)?;
        let (streams, subjects): (Vec<_>, Vec<_>) =
            self.bus.iter().partition(|entry| entry.starts_with(STREAM));
        let subjects = subjects.iter().map(|subject| {
            let first = subject.split('.').next().unwrap_or("");
            ensure!(
                first != "troupe" && first != "_INBOX" && !first.starts_with('$'),
                "subject `{subject}` is reserved and cannot be used by workers"
            );
            Pattern::new(subject).with_context(|| format!("`{subject}`"))
        });
        let secrets = self.secrets.into_iter().map(|(name, rule)| {
            check_secret_name(&name)?;
            Ok((name, rule.read()?))
        });
        Ok(NamespacePolicy {
            http: AllowList::new(&self.http).with_context(section)?,
            subjects: subjects
                .collect::<anyhow::Result<_>>()
                .with_context(section)?,
            streams: streams
                .iter()
                .map(|stream| stream[STREAM.len()..].to_owned())
                .collect(),
            secrets: secrets
                .collect::<anyhow::Result<_>>()
                .with_context(section)?,
            requests: self.requests,
        })
    }
}

/// Rejects a name that could refer to a file outside the secrets directory, or to one of the node's own.
pub(super) fn check_secret_name(name: &str) -> anyhow::Result<()> {
    ensure!(
        vm::placeholder::is_valid_name(name),
        "invalid secret name `{name}`; use only letters, digits, `-` and `_`"
    );
    Ok(())
}

impl NamespacePolicy {
    /// Returns whether workers may publish to a subject.
    #[must_use]
    pub fn may_publish(&self, subject: &Subject) -> bool {
        self.subjects.iter().any(|pattern| pattern.matches(subject))
    }

    /// Returns whether workers may subscribe to `wanted`. One allowed pattern must match every subject that it matches.
    #[must_use]
    pub fn may_subscribe(&self, wanted: &str) -> bool {
        self.subjects
            .iter()
            .any(|pattern| covers(pattern.as_str(), wanted))
    }

    /// Returns whether workers may consume a stream.
    #[must_use]
    pub fn may_consume(&self, stream: &str) -> bool {
        self.streams.iter().any(|known| known == stream)
    }
}

/// Returns whether every subject that matches `wanted` also matches `allowed`.
fn covers(allowed: &str, wanted: &str) -> bool {
    let (mut allowed, mut wanted) = (allowed.split('.'), wanted.split('.'));
    loop {
        match (allowed.next(), wanted.next()) {
            (None, None) => return true,
            (Some(">"), Some(_)) => return true,
            (_, Some(">")) | (None, _) | (_, None) => return false,
            (Some("*"), Some(_)) => {}
            (Some(allowed), Some(wanted)) if allowed == wanted => {}
            _ => return false,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn table(text: &str) -> anyhow::Result<NamespacePolicy> {
        toml::from_str::<Table>(text)?.read("shop")
    }

    #[test]
    fn a_pattern_covers_narrower_ones_only() {
        let shop = table("bus = [\"orders.>\", \"prices.*\", \"jetstream:ORDERS\"]").unwrap();
        assert!(
            shop.may_subscribe("orders.eu.*")
                && shop.may_subscribe("orders.>")
                && shop.may_subscribe("prices.x")
        );
        assert!(
            !shop.may_subscribe("orders")
                && !shop.may_subscribe(">")
                && !shop.may_subscribe("prices.>")
        );
        assert!(!shop.may_subscribe("*.eu") && !shop.may_subscribe("prices.a.b"));
        assert!(shop.may_consume("ORDERS") && !shop.may_consume("orders.>"));
        assert!(shop.may_publish(&Subject::new("orders.1").unwrap()));
        assert!(!shop.may_publish(&Subject::new("invoices.1").unwrap()));
    }

    #[test]
    fn mistakes_are_named() {
        for (text, named) in [
            ("http = [\"http://a\"]", "http://a"),
            ("bus = [\"troupe.>\"]", "troupe.>"),
            ("bus = [\"a b\"]", "a b"),
            ("secrets = { \"../key\" = \"a\" }", "../key"),
            ("hosts = []", "hosts"),
        ] {
            let error = format!("{:#}", table(text).unwrap_err());
            assert!(error.contains(named), "{error}");
        }
    }
}
