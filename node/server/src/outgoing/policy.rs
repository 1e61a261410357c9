//! Enforces which hosts, subjects and secrets workers may use.
//!
//! A secret is sent only to the hosts listed for it in `access.toml`, and only over HTTPS or to the local machine.

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster_raft::ports::bus_permissions::BusPermissions;
use cluster_raft::ports::http::HttpError;
use parking_lot::RwLock;
use transport::{Namespace, Subject};
use url::Url;
use vm::options::Subscription;

use crate::access::hosts::host_and_port;
use crate::access::{Access, AddressScope, AllowList, NamespacePolicy, SecretRule};

/// The secrets of `troupe dev`.
#[derive(Default)]
pub struct DevelopmentSecrets {
    /// The values by name.
    pub values: BTreeMap<String, String>,
    /// The names of the secret access keys for AWS, each with its access key id if that is known.
    pub aws: BTreeMap<String, Option<String>>,
}

/// The node's rules for outgoing traffic.
pub struct EgressPolicy {
    /// The hosts from the `http_allow` setting. They apply if `access.toml` has no `[namespace.NAME]` table.
    hosts: AllowList,
    access: Option<Arc<Access>>,
    /// The secrets that `troupe dev` has read from `.env`. They have no rules.
    development: RwLock<DevelopmentSecrets>,
    /// The requests that these rules have recently refused.
    pub refused: super::refusals::RefusedRequests,
    /// The credentials that workers meet in their requests.
    pub(crate) sightings: super::sightings::Sightings,
}

impl EgressPolicy {
    /// Creates a policy from the `http_allow` setting and the access rules.
    #[must_use]
    pub fn new(hosts: AllowList, access: Option<Arc<Access>>) -> EgressPolicy {
        EgressPolicy {
            hosts,
            access,
            development: RwLock::default(),
            refused: super::refusals::RefusedRequests::default(),
            sightings: super::sightings::Sightings::default(),
        }
    }

    /// Checks that a URL's host is allowed, and returns the addresses to which it may resolve.
    pub(super) fn check(
        &self,
        namespace: &Namespace,
        url: &Url,
    ) -> Result<AddressScope, HttpError> {
        let host = || host_and_port(url);
        match self.with_policy(namespace, |policy| policy.http.allows(url)) {
            Some(addresses) => addresses.ok_or_else(|| HttpError::NotAllowedInNamespace {
                namespace: namespace.to_string(),
                host: host(),
            }),
            // `http_allow` restricts names only, not the addresses they resolve to.
            None => match self.hosts.allows(url) {
                Some(_) => Ok(AddressScope::Any),
                None => Err(HttpError::NotAllowed { host: host() }),
            },
        }
    }

    /// Replaces the secrets of `troupe dev`. A secret that `access.toml` names takes precedence.
    pub fn set_development_secrets(&self, secrets: DevelopmentSecrets) {
        *self.development.write() = secrets;
    }

    /// Returns the value of a namespace's secret, with which the node verifies a signature.
    #[must_use]
    pub fn signing_secret(&self, namespace: &Namespace, name: &str) -> Option<String> {
        Some(self.secret(namespace, name).ok()?.text)
    }

    /// Returns the values of the secrets that callers send: those that deploys have listed, and those whose rule allows
    /// nothing but a comparison.
    pub(super) fn compared_values(&self, listed: &cluster::system::ComparedSecrets) -> Vec<String> {
        let listed = listed.iter();
        let listed = listed.filter_map(|(namespace, name)| self.signing_secret(namespace, name));
        let by_rule = self.access.iter().flat_map(|it| it.compared_secrets());
        listed.chain(by_rule).collect()
    }

    /// Returns a secret of a namespace.
    pub(super) fn secret(&self, namespace: &Namespace, name: &str) -> Result<Secret, HttpError> {
        let rule = self
            .with_policy(namespace, |policy| policy.secrets.get(name).cloned())
            .flatten();
        let text = match (&rule, &self.access) {
            (Some(_), Some(access)) => access.secret(name),
            _ => self.development.read().values.get(name).cloned(),
        };
        let unknown = || HttpError::SecretUnknown {
            namespace: namespace.to_string(),
            secret: name.to_owned(),
        };
        Ok(Secret {
            name: name.to_owned(),
            text: text.filter(|text| !text.is_empty()).ok_or_else(unknown)?,
            rule,
        })
    }

    /// Returns the names of the secrets that may sign AWS requests to a URL, each with its access key id if that is known.
    pub(super) fn aws_secrets(
        &self,
        namespace: &Namespace,
        url: &Url,
    ) -> BTreeMap<String, Option<String>> {
        let configured = self.with_policy(namespace, |policy| {
            let rules = policy
                .secrets
                .iter()
                .filter(|(_, rule)| rule.aws && rule.hosts.allows(url).is_some());
            BTreeMap::from_iter(rules.map(|(name, rule)| (name.clone(), rule.aws_key_id.clone())))
        });
        let Some(mut secrets) = configured.filter(|secrets| !secrets.is_empty()) else {
            return self.development.read().aws.clone();
        };
        for (name, id) in secrets.iter_mut().filter(|(_, id)| id.is_none()) {
            let paired = name
                .strip_suffix("SECRET_ACCESS_KEY")
                .map(|prefix| format!("{prefix}ACCESS_KEY_ID"));
            *id = paired.and_then(|name| Some(self.secret(namespace, &name).ok()?.text));
        }
        secrets
    }

    /// Returns whether a namespace's workers may use a subscription.
    #[must_use]
    pub fn may_subscribe(&self, namespace: &Namespace, wanted: &Subscription) -> bool {
        let allowed = self.with_policy(namespace, |policy| match wanted {
            Subscription::Subject(subject) => policy.may_subscribe(subject),
            Subscription::Stream(stream) => policy.may_consume(stream),
        });
        allowed.unwrap_or(true)
    }

    /// Applies `check` to a namespace's policy; `None` if there are no `[namespace.NAME]` tables in `access.toml`.
    fn with_policy<T>(
        &self,
        namespace: &Namespace,
        check: impl FnOnce(&NamespacePolicy) -> T,
    ) -> Option<T> {
        let rules = self.access.as_ref()?.rules();
        rules.policy(namespace.as_str()).map(check)
    }
}

pub(super) struct Secret {
    pub(super) name: String,
    pub(super) text: String,
    /// `None` for a secret of `troupe dev`.
    pub(super) rule: Option<SecretRule>,
}

impl Secret {
    /// Checks that the secret may be sent to a URL.
    pub(super) fn check_host(&self, url: &Url) -> Result<(), HttpError> {
        if self
            .rule
            .as_ref()
            .is_some_and(|rule| rule.hosts.allows(url).is_none())
        {
            return Err(self.refused(url, "it is restricted to other hosts"));
        }
        if url.scheme() != "https" && !is_this_machine(url) {
            return Err(self.refused(url, "the connection is not encrypted"));
        }
        Ok(())
    }

    pub(super) fn refused(&self, url: &Url, why: &'static str) -> HttpError {
        HttpError::SecretHost {
            secret: self.name.clone(),
            host: host_and_port(url),
            why,
        }
    }

    /// Checks that its rule allows a use. The error names the place, and the setting that would allow it.
    pub(super) fn check_use(
        &self,
        allows: impl FnOnce(&SecretRule) -> bool,
        place: &str,
        setting: &str,
    ) -> Result<(), HttpError> {
        if self.rule.as_ref().is_none_or(allows) {
            return Ok(());
        }
        Err(HttpError::SecretPlace {
            secret: self.name.clone(),
            place: place.to_owned(),
            setting: setting.to_owned(),
        })
    }
}

fn is_this_machine(url: &Url) -> bool {
    match url.host() {
        Some(url::Host::Domain(name)) => name == "localhost",
        Some(url::Host::Ipv4(address)) => address.is_loopback(),
        Some(url::Host::Ipv6(address)) => address.is_loopback(),
        None => false,
    }
}

impl BusPermissions for EgressPolicy {
    fn may_publish(&self, namespace: &Namespace, subject: &Subject) -> bool {
        let allowed = self.with_policy(namespace, |policy| policy.may_publish(subject));
        allowed.unwrap_or(true)
    }
}
