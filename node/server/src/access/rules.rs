//! Parses `access.toml`: clients, their credentials and their permissions.
//!
//! An unknown key is an error, so a typo never silently drops a rule.

use std::collections::BTreeMap;

use anyhow::{Context, anyhow, ensure};
use nkeys::KeyPair;
use serde::Deserialize;

use super::grants::{AccessRequest, Grant};
use super::jwt::{self, Claims, Issuer};
use super::namespaces::{NamespacePolicy, Table};
use super::one_or_more::OneOrMore;
use super::tokens::{self, Hash};

/// The contents of `access.toml`.
#[derive(Clone, Debug, Default)]
pub struct Rules {
    /// The known clients.
    pub clients: Vec<Client>,
    /// The policy of each `[namespace.NAME]` table. If there is none, the node's `http_allow` setting applies.
    namespaces: BTreeMap<String, NamespacePolicy>,
    /// The empty policy, for namespaces without a table.
    deny_all: NamespacePolicy,
    /// The trusted JWT issuers.
    pub issuers: Vec<Issuer>,
}

/// A client with its credentials and permissions.
#[derive(Clone, Debug)]
pub struct Client {
    /// The client's name.
    pub name: String,
    /// The permissions, as written in the file.
    pub may: Vec<String>,
    tokens: Vec<Hash>,
    /// The public NKeys that identify the client on the bus.
    pub(super) nkeys: Vec<String>,
    /// The certificate names that identify the client.
    certificates: Vec<String>,
    /// The issuer URL and the claims that identify the client in a JWT.
    jwt: Option<(String, Claims)>,
    pub(super) grants: Vec<Grant>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct File {
    #[serde(default)]
    who: BTreeMap<String, Entry>,
    #[serde(default)]
    namespace: BTreeMap<String, Table>,
    #[serde(default)]
    issuer: BTreeMap<String, Issuer>,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    #[serde(default)]
    token: OneOrMore,
    #[serde(default)]
    nkey: OneOrMore,
    jwt: Option<Claims>,
    #[serde(default)]
    certificate: OneOrMore,
    may: Vec<String>,
}

impl Rules {
    /// Parses the contents of the file.
    ///
    /// # Errors
    /// If it is invalid. The error names the location.
    pub fn read(text: &str) -> anyhow::Result<Rules> {
        let file: File = toml::from_str(text)?;
        let issuers = &file.issuer;
        for (name, issuer) in issuers {
            issuer.check().with_context(|| format!("[issuer.{name}]"))?;
        }
        let clients = file
            .who
            .into_iter()
            .map(|(name, entry)| client(name, entry, issuers));
        let namespaces = file
            .namespace
            .into_iter()
            .map(|(name, table)| Ok((name.clone(), table.read(&name)?)));
        Ok(Rules {
            clients: clients.collect::<anyhow::Result<_>>()?,
            issuers: issuers.values().cloned().collect(),
            namespaces: namespaces.collect::<anyhow::Result<_>>()?,
            deny_all: NamespacePolicy::default(),
        })
    }

    /// Returns the client that a certificate with these names identifies.
    #[must_use]
    pub fn by_certificate(&self, names: &[String]) -> Option<&Client> {
        let is_theirs = |client: &&Client| {
            let mut known = client.certificates.iter();
            known.any(|name| names.contains(name))
        };
        self.clients.iter().find(is_theirs)
    }

    /// Returns the client that a validated JWT identifies.
    #[must_use]
    pub fn by_claims(&self, claims: &Claims) -> Option<&Client> {
        let issuer = claims.get("iss").and_then(|issuer| issuer.as_str());
        self.clients.iter().find(|client| {
            let wanted = client.jwt.as_ref();
            wanted.is_some_and(|(url, wanted)| {
                issuer == Some(url) && jwt::claims_match(wanted, claims)
            })
        })
    }

    /// Returns the policy of a namespace; `None` without any `[namespace.NAME]` table, so that node settings apply.
    #[must_use]
    pub fn policy(&self, namespace: &str) -> Option<&NamespacePolicy> {
        let own = self.namespaces.get(namespace);
        own.or_else(|| (!self.namespaces.is_empty()).then_some(&self.deny_all))
    }

    pub(super) fn policies(&self) -> impl Iterator<Item = &NamespacePolicy> {
        self.namespaces.values()
    }

    /// Returns the client that a token identifies.
    #[must_use]
    pub fn by_token(&self, token: &str) -> Option<&Client> {
        let hash = tokens::hash(token);
        let mut clients = self.clients.iter();
        clients.find(|client| client.tokens.contains(&hash))
    }
}

fn client(
    name: String,
    entry: Entry,
    issuers: &BTreeMap<String, Issuer>,
) -> anyhow::Result<Client> {
    let section = || format!("[who.{name}]");
    let tokens = Vec::from(entry.token);
    let nkeys = Vec::from(entry.nkey);
    for key in &nkeys {
        let is_one = key.starts_with('U') && KeyPair::from_public_key(key).is_ok();
        ensure!(
            is_one,
            "{}: `{key}` is not a public user NKey; generate one with `troupe secrets key`",
            section()
        );
    }
    let jwt = entry.jwt.map(|claims| issued(claims, issuers));
    let jwt = jwt.transpose().with_context(section)?;
    let tokens = tokens.iter().map(|token| tokens::read_hash(token));
    let tokens = tokens
        .collect::<anyhow::Result<Vec<Hash>>>()
        .with_context(section)?;
    ensure!(!entry.may.is_empty(), "{}: `may` is empty", section());
    let grants = entry.may.iter().map(|may| Grant::read(may));
    let grants = grants.collect::<Result<Vec<Grant>, String>>();
    Ok(Client {
        grants: grants.map_err(|why| anyhow!(why)).with_context(section)?,
        may: entry.may,
        tokens,
        nkeys,
        jwt,
        certificates: entry.certificate.into(),
        name,
    })
}

/// Splits a `jwt` entry into its issuer's URL and the required claims.
fn issued(
    mut claims: Claims,
    issuers: &BTreeMap<String, Issuer>,
) -> anyhow::Result<(String, Claims)> {
    let name = claims.remove("issuer");
    let name = name.as_ref().and_then(|name| name.as_str());
    let name = name.context("`jwt` needs `issuer`, the name of an `[issuer.…]`")?;
    let issuer = issuers.get(name);
    let issuer = issuer.with_context(|| format!("[issuer.{name}] is not defined"))?;
    ensure!(
        !claims.is_empty(),
        "`jwt` needs a claim such as `sub`; otherwise every token from {name} would be accepted"
    );
    Ok((issuer.url.clone(), claims))
}

impl Client {
    /// Returns the namespaces in which the client has a permission for HTTP requests; `*` stands for all.
    pub fn namespaces(&self) -> impl Iterator<Item = &str> {
        self.grants.iter().filter_map(Grant::namespace)
    }

    /// Returns whether the client has a permission.
    #[must_use]
    pub fn may(&self, wanted: &AccessRequest<'_>) -> bool {
        self.grants.iter().any(|grant| grant.allows(wanted))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::access::Permission;

    #[test]
    fn a_token_identifies_its_client_and_permissions() {
        let (one, other) = ("troupe_one", "troupe_other");
        let text = format!(
            "[who.ann]\ntoken = \"{}\"\nmay = [\"admin\"]\n\n[who.checkout]\ntoken = [\"{}\", \"{}\"]\nmay = [\"send shop/Order\"]\n",
            tokens::format_hash(&tokens::hash("troupe_admin")),
            tokens::format_hash(&tokens::hash(one)),
            tokens::format_hash(&tokens::hash(other)),
        );
        let rules = Rules::read(&text).unwrap();
        assert_eq!(rules.by_token(one).unwrap().name, "checkout");
        let client = rules.by_token(other).unwrap();
        let send = |name| AccessRequest {
            need: Permission::Send,
            namespace: "shop",
            name: Some(name),
        };
        assert!(client.may(&send("Order")) && !client.may(&send("Stock")));
        assert!(rules.by_token("troupe_none").is_none());
    }

    #[test]
    fn mistakes_are_named() {
        let why = |text: &str| format!("{:#}", Rules::read(text).unwrap_err());
        assert!(why("[who.ann]\nmay = [\"reed shop\"]").contains("reed"));
        assert!(why("[who.ann]\nmay = []").contains("ann"));
        assert!(why("[who.ann]\nmay = [\"admin\"]\ntokn = \"x\"").contains("tokn"));
        assert!(why("[who.ann]\nmay = [\"admin\"]\ntoken = \"secret\"").contains("blake3"));
    }
}
