//! Enforces which hosts, subjects and secrets workers may use.
//!
//! A secret is sent only to the hosts listed for it in `access.toml`, and only over HTTPS or to the local machine.

use std::sync::Arc;

use cluster_raft::ports::bus_permissions::BusPermissions;
use cluster_raft::ports::http::{HttpError, SecretHeader};
use hyper::header::HeaderValue;
use transport::{Namespace, Subject};
use url::Url;
use vm::options::Subscription;

use crate::access::hosts::host_and_port;
use crate::access::{Access, AddressScope, AllowList, NamespacePolicy};

/// The node's rules for outgoing traffic.
pub struct EgressPolicy {
    /// The hosts from the `http_allow` setting. They apply if `access.toml` has no `[namespace.NAME]` table.
    hosts: AllowList,
    access: Option<Arc<Access>>,
}

impl EgressPolicy {
    /// Creates a policy from the `http_allow` setting and the access rules.
    #[must_use]
    pub fn new(hosts: AllowList, access: Option<Arc<Access>>) -> EgressPolicy {
        EgressPolicy { hosts, access }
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

    /// Resolves a secret header for a request to `url`.
    pub(super) fn secret(
        &self,
        namespace: &Namespace,
        url: &Url,
        header: &SecretHeader,
    ) -> Result<Secret, HttpError> {
        let unknown = || HttpError::SecretUnknown {
            namespace: namespace.to_string(),
            secret: header.secret.clone(),
        };
        let refused = |why| HttpError::SecretHost {
            secret: header.secret.clone(),
            host: host_and_port(url),
            why,
        };
        let access = self.access.as_ref().ok_or_else(unknown)?;
        let rules = access.rules();
        let policy = rules.policy(namespace.as_str()).ok_or_else(unknown)?;
        let hosts = policy.secrets.get(&header.secret).ok_or_else(unknown)?;
        if hosts.allows(url).is_none() {
            return Err(refused("it is restricted to other hosts"));
        }
        if url.scheme() != "https" && !is_this_machine(url) {
            return Err(refused("the connection is not encrypted"));
        }
        let text = access.secret(&header.secret).ok_or_else(unknown)?;
        let value = HeaderValue::from_str(&format!("{}{text}", header.prefix));
        let mut value = value.map_err(|_| refused("its value is not valid in a header"))?;
        value.set_sensitive(true);
        Ok(Secret { text, value })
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
    /// The raw value, for redacting the response.
    pub(super) text: String,
    pub(super) value: HeaderValue,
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
