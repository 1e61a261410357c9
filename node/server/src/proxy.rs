//! Selects the proxy for an outgoing request from `http_proxy`, `https_proxy`, `all_proxy` and `no_proxy`.
//!
//! As in curl, lower-case variables take precedence over upper-case ones, and an empty variable counts as unset.
//! Requests to the local machine are always direct.

use std::net::IpAddr;
use std::sync::{Arc, LazyLock};

use hyper::Uri;
use hyper_util::client::proxy::matcher::{Intercept, Matcher};

/// The proxy settings of a process.
#[derive(Clone, Debug, Default)]
pub(crate) struct Proxies(Arc<Settings>);

#[derive(Debug, Default)]
struct Settings {
    /// `None` if no request uses a proxy.
    matcher: Option<Matcher>,
    /// The proxy URLs with their credentials, in the form that `ureq` needs.
    http: Option<ureq::Proxy>,
    https: Option<ureq::Proxy>,
    /// Matches the requests for which a variable names a proxy that is not supported.
    unsupported: Option<Matcher>,
}

impl Proxies {
    /// Returns the settings in the environment, which is read once.
    pub(crate) fn from_environment() -> Proxies {
        static PROXIES: LazyLock<Proxies> =
            LazyLock::new(|| Proxies::read(|name| std::env::var(name).ok()));
        PROXIES.clone()
    }

    /// Reads the settings from `variable`, which returns the value of an environment variable.
    pub(crate) fn read(variable: impl Fn(&str) -> Option<String>) -> Proxies {
        let get = |name: &str| {
            let values = [variable(name), variable(&name.to_ascii_uppercase())];
            let mut values = values.iter().flatten().map(|value| value.trim());
            values.find(|value| !value.is_empty()).map(str::to_owned)
        };
        let proxy = |name: &str| usable(name, &get(name)?);
        let all = proxy("all_proxy");
        let http = proxy("http_proxy").or_else(|| all.clone());
        let https = proxy("https_proxy").or(all);
        let exceptions = get("no_proxy").unwrap_or_default();
        let exceptions: Vec<&str> = exceptions
            .split([',', ' '])
            .map(|entry| entry.strip_prefix("*.").unwrap_or(entry))
            .collect();
        let url = |proxy: &Option<ureq::Proxy>| {
            let url = proxy.as_ref().map(|proxy| proxy.uri().to_string());
            url.unwrap_or_default()
        };
        let matcher = Matcher::builder().http(url(&http)).https(url(&https));
        let matcher = matcher.no(exceptions.join(",")).build_lossy();
        let stand_in = |name: &str, proxy: &Option<ureq::Proxy>| {
            let is_unsupported =
                proxy.is_none() && get(name).or_else(|| get("all_proxy")).is_some();
            if is_unsupported {
                "http://unsupported.invalid"
            } else {
                ""
            }
        };
        let unsupported = Matcher::builder()
            .http(stand_in("http_proxy", &http))
            .https(stand_in("https_proxy", &https));
        let unsupported = unsupported.no(exceptions.join(",")).build_lossy();
        Proxies(Arc::new(Settings {
            // The matcher would apply `*` to host names only, and not to IP addresses.
            matcher: (!exceptions.contains(&"*")).then_some(matcher),
            unsupported: (!exceptions.contains(&"*")).then_some(unsupported),
            http,
            https,
        }))
    }

    /// Returns whether a direct connection would bypass a proxy that is configured, but not supported.
    pub(crate) fn lacks_proxy_for(&self, target: &Uri) -> bool {
        let unsupported = self.0.unsupported.as_ref();
        unsupported.is_some_and(|it| it.intercept(target).is_some())
            && !target.host().is_some_and(is_local)
    }

    /// Returns the proxy for a request, or `None` for a direct connection.
    pub(crate) fn select(&self, target: &Uri) -> Option<Intercept> {
        let proxy = self.0.matcher.as_ref()?.intercept(target)?;
        (!is_local(target.host()?)).then_some(proxy)
    }

    fn select_blocking(&self, target: &Uri) -> Option<ureq::Proxy> {
        self.select(target)?;
        match target.scheme_str() {
            Some("https") => self.0.https.clone(),
            _ => self.0.http.clone(),
        }
    }
}

/// Returns the proxy that a blocking client must use for `url`. `ureq`'s own choice ignores the URL's scheme.
#[must_use]
pub fn for_url(url: &str) -> Option<ureq::Proxy> {
    Proxies::from_environment().select_blocking(&url.parse().ok()?)
}

/// Parses the URL of a proxy. The warning omits the value, which may contain a password.
fn usable(name: &str, url: &str) -> Option<ureq::Proxy> {
    use ureq::ProxyProtocol::{Http, Https};
    let proxy = ureq::Proxy::new(url).ok();
    let proxy = proxy.filter(|proxy| matches!(proxy.protocol(), Http | Https));
    if proxy.is_none() {
        tracing::warn!(
            "cannot use the variable {name}; expected the URL of an HTTP proxy, such as http://USER:PASSWORD@HOST:3128"
        );
    }
    proxy
}

fn is_local(host: &str) -> bool {
    match host.trim_matches(['[', ']']).parse::<IpAddr>() {
        Ok(address) => address.to_canonical().is_loopback() || address.is_unspecified(),
        Err(_) => {
            let top_level = host.trim_end_matches('.').rsplit('.').next();
            top_level.is_some_and(|name| name.eq_ignore_ascii_case("localhost"))
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn proxy_host(variables: &[(&str, &str)], url: &str) -> Option<String> {
        let proxies = Proxies::read(|wanted| {
            let found = variables.iter().find(|(name, _)| *name == wanted);
            found.map(|(_, value)| (*value).to_owned())
        });
        let url = url.parse().unwrap();
        let host = proxies.select(&url);
        let host = host.map(|proxy| proxy.uri().host().unwrap().to_owned());
        let blocking = proxies.select_blocking(&url);
        assert_eq!(host, blocking.map(|proxy| proxy.host().to_owned()));
        host
    }

    #[test]
    fn the_scheme_selects_the_variable() {
        let variables = [
            ("HTTPS_PROXY", "http://upper:1"),
            ("https_proxy", "me:secret@lower:1"),
            ("http_proxy", ""),
            ("ALL_PROXY", "http://all:1"),
        ];
        assert_eq!(
            proxy_host(&variables, "https://a.example").unwrap(),
            "lower"
        );
        assert_eq!(proxy_host(&variables, "http://a.example").unwrap(), "all");
        assert_eq!(proxy_host(&variables[..1], "http://a.example"), None);
        let socks = [("all_proxy", "socks5://socks:1")];
        assert_eq!(proxy_host(&socks, "http://a.example"), None);
    }

    #[test]
    fn an_unsupported_proxy_is_not_bypassed() {
        let proxies = Proxies::read(|name| match name {
            "all_proxy" => Some("socks5://socks:1".to_owned()),
            "http_proxy" => Some("http://proxy:1".to_owned()),
            "no_proxy" => Some("direct.example".to_owned()),
            _ => None,
        });
        let is_refused = |url: &str| proxies.lacks_proxy_for(&url.parse().unwrap());
        assert!(is_refused("https://a.example"));
        let others = [
            "http://a.example",
            "https://direct.example",
            "https://localhost",
        ];
        assert!(!others.into_iter().any(is_refused));
    }

    #[test]
    fn exceptions_and_the_local_machine_are_direct() {
        let is_direct = |exceptions: &str, host: &str| {
            let variables = [("all_proxy", "proxy:1"), ("NO_PROXY", exceptions)];
            proxy_host(&variables, &format!("http://{host}:8080")).is_none()
        };
        for host in ["localhost", "a.localhost", "127.0.0.2", "[::1]"] {
            assert!(is_direct("", host), "{host}");
        }
        for exceptions in ["b.example", ".b.example", "x, *.b.example", "*"] {
            assert!(is_direct(exceptions, "a.b.example"), "{exceptions}");
        }
        assert!(is_direct("10.0.0.0/8", "10.1.2.3") && is_direct("*", "10.1.2.3"));
        assert!(!is_direct("b.example", "ab.example") && !is_direct("", "notlocalhost"));
    }
}
