//! Parses `access.toml`: clients, their credentials and their permissions.
//!
//! An unknown key is an error, so a typo never silently drops a rule.

use std::collections::BTreeMap;

use anyhow::{Context, anyhow, ensure};
use nkeys::KeyPair;
use serde::Deserialize;

use super::grants::{AccessRequest, Grant};
use super::jwt::{Claims, Issuer, Requirement, quoted};
use super::namespaces::{NamespacePolicy, Table};
use super::one_or_more::OneOrMore;
use super::tokens::{self, Hash};
use super::user_tokens::UserTokenRules;
use super::webhooks::{self, Webhook};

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
    /// The rules for incoming webhooks, by name.
    pub webhooks: BTreeMap<String, Webhook>,
    /// The rules for the tokens of users.
    pub(crate) user_tokens: UserTokenRules,
}

/// A client with its credentials and permissions.
#[derive(Clone, Debug)]
pub struct Client {
    /// The client's name. If a credential matches several entries, their names are joined with `+`.
    pub name: String,
    /// The `sub` claim of the JWT that identified the client.
    pub subject: Option<String>,
    /// The permissions, as written in the file.
    pub may: Vec<String>,
    tokens: Vec<Hash>,
    /// The public NKeys that identify the client on the bus.
    pub(super) nkeys: Vec<String>,
    /// Whether its program on the bus has given up the inbox that all programs share.
    pub(super) has_own_inbox: bool,
    /// The certificate names that identify the client.
    certificates: Vec<String>,
    /// The issuer and the claims that identify the client in a JWT.
    jwt: Option<Requirement>,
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
    #[serde(default)]
    webhook: BTreeMap<String, webhooks::Table>,
    #[serde(default)]
    user_tokens: UserTokenRules,
}

#[derive(Deserialize)]
#[serde(deny_unknown_fields)]
struct Entry {
    #[serde(default)]
    token: OneOrMore,
    #[serde(default)]
    nkey: OneOrMore,
    #[serde(default)]
    own_inbox: bool,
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
        let mut file: File = toml::from_str(text)?;
        for (name, issuer) in &mut file.issuer {
            issuer.name.clone_from(name);
            issuer.check().with_context(|| format!("[issuer.{name}]"))?;
        }
        let issuers = &file.issuer;
        let clients = file
            .who
            .into_iter()
            .map(|(name, entry)| client(name, entry, issuers));
        let namespaces = file
            .namespace
            .into_iter()
            .map(|(name, table)| Ok((name.clone(), table.read(&name)?)));
        let webhooks = file.webhook.into_iter().map(|(name, table)| {
            let webhook = table
                .read(&name)
                .with_context(|| format!("[webhook.{name}]"))?;
            Ok((name, webhook))
        });
        file.user_tokens.check().context("[user_tokens]")?;
        Ok(Rules {
            user_tokens: file.user_tokens,
            webhooks: webhooks.collect::<anyhow::Result<_>>()?,
            clients: clients.collect::<anyhow::Result<_>>()?,
            issuers: issuers.values().cloned().collect(),
            namespaces: namespaces.collect::<anyhow::Result<_>>()?,
            deny_all: NamespacePolicy::default(),
        })
    }

    /// Returns whether a certificate can identify any client.
    pub(crate) fn has_certificates(&self) -> bool {
        self.clients.iter().any(|it| !it.certificates.is_empty())
    }

    /// Returns the client that a certificate with these names identifies.
    #[must_use]
    pub fn by_certificate(&self, names: &[String]) -> Option<Client> {
        self.union(|client| client.certificates.iter().any(|name| names.contains(name)))
    }

    /// Returns the client that a validated JWT identifies, or why it matches no entry.
    pub(super) fn by_claims(&self, claims: &Claims) -> Result<Client, String> {
        const ENTRIES_EXPLAINED: usize = 8;
        let subject = claims.get("sub");
        let matches =
            |client: &Client| client.jwt.as_ref().is_some_and(|jwt| jwt.is_met_by(claims));
        if let Some(client) = self.union(matches) {
            let subject = subject
                .and_then(|subject| subject.as_str())
                .map(str::to_owned);
            return Ok(Client { subject, ..client });
        }
        let unmet = self.clients.iter().filter_map(|client| {
            let jwt = client
                .jwt
                .as_ref()
                .filter(|jwt| jwt.has_issuer_of(claims))?;
            Some(format!(
                "[who.{}] requires {}",
                client.name,
                jwt.explain(claims)
            ))
        });
        let unmet: Vec<String> = unmet.take(ENTRIES_EXPLAINED).collect();
        Err(if unmet.is_empty() {
            "no [who] entry refers to its issuer".to_owned()
        } else {
            format!(
                "no entry matches the subject {}: {}",
                quoted(subject.unwrap_or_default()),
                unmet.join("; ")
            )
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
    pub fn by_token(&self, token: &str) -> Option<Client> {
        let hash = tokens::hash(token);
        self.union(|client| client.tokens.contains(&hash))
    }

    /// Returns the client that has a [name](Client::name), with the permissions that it has now.
    pub(crate) fn by_name(&self, name: &str) -> Option<Client> {
        self.union(|client| client.name == name)
            .or_else(|| self.union(|client| name.split('+').any(|part| part == client.name)))
    }

    /// Returns a client with the permissions of all matching entries.
    fn union(&self, matches: impl Fn(&Client) -> bool) -> Option<Client> {
        let mut entries = self.clients.iter().filter(|client| matches(client));
        let mut union = entries.next()?.clone();
        for entry in entries {
            union.name = format!("{}+{}", union.name, entry.name);
            for (may, grant) in entry.may.iter().zip(&entry.grants) {
                if !union.grants.contains(grant) {
                    union.may.push(may.clone());
                    union.grants.push(grant.clone());
                }
            }
        }
        Some(union)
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
    let jwt = entry.jwt.map(|claims| Requirement::read(claims, issuers));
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
        has_own_inbox: entry.own_inbox,
        jwt,
        certificates: entry.certificate.into(),
        name,
        subject: None,
    })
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
    fn a_certificate_gets_the_permissions_of_all_its_names() {
        let text = "[who.a]\ncertificate = \"a.internal\"\nmay = [\"status\"]\n\
                    [who.b]\ncertificate = \"b.internal\"\nmay = [\"status\", \"read shop\"]";
        let names = ["b.internal".to_owned(), "a.internal".to_owned()];
        let client = Rules::read(text).unwrap().by_certificate(&names).unwrap();
        assert_eq!(client.name, "a+b");
        assert_eq!(client.may, ["status", "read shop"]);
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
