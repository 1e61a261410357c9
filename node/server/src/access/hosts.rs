//! The allowlist of hosts to which workers may send HTTP requests.
//!
//! A host that matches no pattern is rejected. A pattern without a port, other than `*`, allows only the scheme's
//! default port.

use std::net::IpAddr;

use url::Url;

/// An invalid host pattern.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error(
    "invalid host pattern `{pattern}`; expected `api.example.com`, `api.example.com:8443`, `*.example.com` or `*`"
)]
pub struct BadHost {
    /// The pattern as written.
    pub pattern: String,
}

#[derive(Clone, Debug, PartialEq, Eq)]
enum Host {
    Any,
    /// Exactly this host, in lower case.
    Exactly(String),
    /// Hosts with this suffix, which starts with a dot.
    Subdomains(String),
}

#[derive(Clone, Debug, PartialEq, Eq)]
struct Rule {
    host: Host,
    port: Option<u16>,
}

/// The IP addresses to which an allowed host may resolve.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub enum AddressScope {
    /// Public addresses only. Applies to hosts that match only `*`.
    Public,
    /// Private and loopback addresses too. Applies to hosts allowed by name.
    Private,
    /// Any address, including link-local ones. Applies to an explicitly allowed IP address.
    Any,
}

impl AddressScope {
    /// Returns whether `address` is allowed.
    #[must_use]
    pub fn allows(self, address: IpAddr) -> bool {
        match self {
            AddressScope::Any => true,
            AddressScope::Private => !is_link_local(address),
            AddressScope::Public => !is_link_local(address) && !is_private(address),
        }
    }
}

/// Returns whether an address is link-local, the range of cloud metadata services.
fn is_link_local(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => address.is_link_local(),
        IpAddr::V6(address) => address.is_unicast_link_local(),
    }
}

fn is_private(address: IpAddr) -> bool {
    match address.to_canonical() {
        IpAddr::V4(address) => {
            let [first, second, ..] = address.octets();
            let is_shared = first == 100 && (64..128).contains(&second);
            address.is_private() || address.is_loopback() || first == 0 || is_shared
        }
        IpAddr::V6(address) => {
            address.is_loopback() || address.is_unspecified() || address.is_unique_local()
        }
    }
}

/// A list of allowed hosts.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct AllowList(Vec<Rule>);

impl AllowList {
    pub(super) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Parses host patterns.
    ///
    /// # Errors
    /// If a pattern is invalid.
    pub fn new<S: AsRef<str>>(patterns: &[S]) -> Result<AllowList, BadHost> {
        let rules = patterns.iter().map(|pattern| rule(pattern.as_ref().trim()));
        Ok(AllowList(rules.collect::<Result<_, _>>()?))
    }

    /// Returns the addresses to which the URL's host may resolve; `None` if the host is not allowed.
    #[must_use]
    pub fn allows(&self, url: &Url) -> Option<AddressScope> {
        let host = url.host_str().unwrap_or("");
        let port = url.port_or_known_default();
        let usual = url.port().is_none();
        let allows = |rule: &Rule| {
            let port_fits = match (rule.port, &rule.host) {
                (None, Host::Any) => true,
                (None, _) => usual,
                (Some(wanted), _) => port == Some(wanted),
            };
            port_fits
                && match &rule.host {
                    Host::Any => true,
                    Host::Exactly(name) => host == name,
                    Host::Subdomains(end) => host.ends_with(end.as_str()) && host.len() > end.len(),
                }
        };
        let fitting = self.0.iter().filter(|rule| allows(rule));
        let addresses = fitting.map(|rule| match &rule.host {
            Host::Any => AddressScope::Public,
            Host::Exactly(name) if is_address(name) => AddressScope::Any,
            Host::Exactly(_) | Host::Subdomains(_) => AddressScope::Private,
        });
        addresses.max()
    }
}

fn rule(pattern: &str) -> Result<Rule, BadHost> {
    let bad = || BadHost {
        pattern: pattern.to_owned(),
    };
    if pattern == "*" {
        return Ok(Rule {
            host: Host::Any,
            port: None,
        });
    }
    let (below, rest) = match pattern.strip_prefix("*.") {
        Some(rest) => (true, rest),
        None => (false, pattern),
    };
    // `Url::parse` drops the default port, so an explicit `:80` is restored below.
    let url = Url::parse(&format!("http://{rest}")).map_err(|_| bad())?;
    let is_bare = url.path() == "/" && url.query().is_none() && url.username().is_empty();
    let host = url.host_str().unwrap_or("");
    if !is_bare || host.is_empty() || rest.contains(['/', '*', '@']) {
        return Err(bad());
    }
    let port = match url.port() {
        Some(port) => Some(port),
        None => rest.ends_with(":80").then_some(80),
    };
    let host = if below {
        Host::Subdomains(format!(".{host}"))
    } else {
        Host::Exactly(host.to_owned())
    };
    Ok(Rule { host, port })
}

fn is_address(host: &str) -> bool {
    host.trim_matches(['[', ']']).parse::<IpAddr>().is_ok()
}

/// Returns the host, with the port unless it is the scheme's default.
pub fn host_and_port(url: &Url) -> String {
    let host = url.host_str().unwrap_or("");
    match url.port() {
        Some(port) => format!("{host}:{port}"),
        None => host.to_owned(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn allows(patterns: &[&str], url: &str) -> bool {
        let list = AllowList::new(patterns).unwrap();
        list.allows(&Url::parse(url).unwrap()).is_some()
    }

    #[test]
    fn only_named_hosts_may_resolve_to_private_addresses() {
        let leads = |pattern: &str, url: &str, address: &str| {
            let list = AllowList::new(&[pattern]).unwrap();
            let allowed = list.allows(&Url::parse(url).unwrap()).unwrap();
            allowed.allows(address.parse().unwrap())
        };
        let url = "https://a.example/";
        assert!(leads("*", url, "93.184.215.14") && leads("*", url, "2606:2800::1"));
        for private in [
            "10.1.2.3",
            "127.0.0.1",
            "100.64.0.1",
            "0.0.0.0",
            "::1",
            "fd00::1",
            "::ffff:10.0.0.1",
        ] {
            assert!(!leads("*", url, private), "{private}");
            assert!(leads("a.example", url, private), "{private}");
        }
        for metadata in ["169.254.169.254", "fe80::1", "::ffff:169.254.169.254"] {
            assert!(!leads("*.example", url, metadata), "{metadata}");
        }
        let itself = "169.254.169.254";
        assert!(leads(itself, "http://169.254.169.254/", itself));
    }

    #[test]
    fn hosts_are_denied_by_default() {
        assert!(!allows(&[], "http://a.example/"));
        assert!(allows(&["*"], "https://a.example:8443/x"));
        assert!(allows(&["a.example"], "http://A.example/"));
        assert!(allows(&["a.example"], "https://a.example/"));
        assert!(!allows(&["a.example"], "https://a.example:8443/"));
        assert!(!allows(&["a.example"], "https://b.a.example/"));
        assert!(!allows(&["a.example"], "https://a.example.evil/"));
        assert!(!allows(&["a.example"], "https://a.example@evil/"));
    }

    #[test]
    fn ports_and_subdomains_must_be_listed() {
        assert!(allows(&["a.example:8443"], "https://a.example:8443/"));
        assert!(!allows(&["a.example:8443"], "https://a.example/"));
        assert!(allows(&["a.example:80"], "http://a.example/"));
        assert!(!allows(&["a.example:80"], "https://a.example/"));
        assert!(allows(&["*.example"], "https://a.b.example/"));
        assert!(!allows(&["*.example"], "https://example/"));
        assert!(!allows(&["*.example"], "https://notexample/"));
        assert!(allows(
            &["127.0.0.1:80", "[::1]:9000"],
            "http://[::1]:9000/"
        ));
    }

    #[test]
    fn invalid_patterns_are_reported() {
        for pattern in ["", "http://a", "a/b", "a b", "*.", "a.*", "a:b", "me@a"] {
            let error = AllowList::new(&[pattern]).unwrap_err();
            assert_eq!(error.pattern, pattern);
        }
    }
}
