//! Protects against cross-origin requests and DNS rebinding.
//!
//! A web page sends requests from the visitor's machine, and an unsecured node trusts every client that can reach it.
//! Requests from other origins are therefore rejected, and a node on a loopback address also rejects host names that
//! public DNS could resolve. Clients such as `curl` are unaffected.

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;

use api::Problem;
use axum::http::{HeaderMap, HeaderName, Method, Request, header};
use axum::response::{IntoResponse, Response};

use super::problems;

/// The header in which a browser reports how the requesting page relates to this origin.
static SEC_FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

const FOREIGN_PAGE: &str = "E-foreign-page";
/// Domain suffixes that never occur in public DNS.
const PRIVATE: [&str; 4] = [".internal", ".local", ".localhost", ".svc"];

/// The allowed values of the `Host` header.
#[derive(Clone, Debug)]
pub struct Hosts {
    /// The names allowed in addition to IP addresses and private names; `None` allows any.
    named: Option<Arc<[String]>>,
}

impl Hosts {
    /// Creates the allowlist for a node listening on `served`. If that is not a loopback address and `names` is empty,
    /// any host is allowed.
    #[must_use]
    pub fn new(names: &[String], public_url: Option<&str>, served: SocketAddr) -> Hosts {
        let is_any = names.is_empty() && !served.ip().is_loopback();
        let public = public_url.and_then(|url| url.split_once("://"));
        let public = public.map(|(_, rest)| rest.split('/').next().unwrap_or(rest));
        let public = public.map(|host| name_of(host).to_owned());
        let names = names.iter().cloned().chain(public);
        Hosts {
            named: (!is_any).then(|| names.map(|name| name.to_ascii_lowercase()).collect()),
        }
    }

    fn allows(&self, host: &str) -> bool {
        let Some(named) = &self.named else {
            return true;
        };
        let name = name_of(host).to_ascii_lowercase();
        let is_address = name.trim_matches(['[', ']']).parse::<IpAddr>().is_ok();
        let is_private = !name.contains('.') || PRIVATE.iter().any(|end| name.ends_with(end));
        is_address || is_private || named.contains(&name)
    }
}

/// Returns a host without its port.
pub(super) fn name_of(host: &str) -> &str {
    match host.rsplit_once(':') {
        Some((name, port)) if port.bytes().all(|byte| byte.is_ascii_digit()) => name,
        _ => host,
    }
}

/// Returns the response to a request with a foreign host or origin.
pub(super) fn rejection<B>(hosts: &Hosts, request: &Request<B>) -> Option<Response> {
    let problem = refusal(hosts, request.headers())?;
    // That route has its own list of origins, and needs a token that no other page can get.
    let is_live_socket = request.uri().path() == "/v1/live";
    let is_exempt = problem.code == FOREIGN_PAGE && (is_link_to_console(request) || is_live_socket);
    (!is_exempt).then(|| problems::response(&problem).into_response())
}

/// Returns whether a user followed a link to the console, such as from a chat or an alert. The page is public, cannot
/// be framed, and changes nothing without a click.
fn is_link_to_console<B>(request: &Request<B>) -> bool {
    let path = request.uri().path();
    let is_console = path == "/" || path == "/console" || path.starts_with("/console/");
    let is_navigation = request
        .headers()
        .get("sec-fetch-mode")
        .is_some_and(|mode| mode == "navigate");
    is_console && is_navigation && request.method() == Method::GET
}

/// Returns the origin of the page that has sent a request, unless it is this node's.
pub(super) fn foreign_origin(headers: &HeaderMap) -> Option<&str> {
    let text = |name: &HeaderName| headers.get(name).map(|value| value.to_str().unwrap_or("?"));
    let host = text(&header::HOST).unwrap_or_default();
    let is_own = |origin: &str| {
        let at = origin.split_once("://").map(|(_, at)| at);
        at.is_some_and(|at| at.eq_ignore_ascii_case(host))
    };
    text(&header::ORIGIN).filter(|origin| !is_own(origin))
}

fn refusal(hosts: &Hosts, headers: &HeaderMap) -> Option<Problem> {
    let text = |name: &HeaderName| headers.get(name).map(|value| value.to_str().unwrap_or("?"));
    let host = text(&header::HOST).unwrap_or_default();
    if !hosts.allows(host) {
        let name = name_of(host);
        let detail = format!("host `{name}` is not allowed, to prevent DNS rebinding attacks");
        let problem = Problem::new(403, "E-foreign-host", "host not allowed", detail);
        return Some(problem.with_hint(format!(
            "if clients reach this node by that name, set `http_hosts = [\"{name}\"]` or `--http-hosts {name}`; for a \
             tunnel, pass its address as --public-url"
        )));
    }
    let origin = foreign_origin(headers);
    let is_cross = matches!(text(&SEC_FETCH_SITE), Some("cross-site" | "same-site"));
    if origin.is_none() && !is_cross {
        return None;
    }
    let page = origin.unwrap_or("another origin");
    let detail = format!("the request came from a web page at {page}");
    let problem = Problem::new(403, FOREIGN_PAGE, "cross-origin request rejected", detail);
    Some(problem.with_hint(
        "send the request from the page's backend, or connect the page with `@troupe/sdk/browser`",
    ))
}

#[cfg(test)]
mod tests {
    use super::*;

    fn refused(hosts: &Hosts, headers: &[(&'static str, &str)]) -> Option<String> {
        let pairs = headers.iter();
        let pairs = pairs.map(|(name, value)| (name.parse().unwrap(), value.parse().unwrap()));
        refusal(hosts, &pairs.collect()).map(|problem| problem.code)
    }

    #[test]
    fn public_host_names_are_rejected() {
        let at = |address: &str| address.parse().unwrap();
        let alone = Hosts::new(&[], None, at("127.0.0.1:7070"));
        for host in [
            "127.0.0.1:7070",
            "[::1]:7070",
            "localhost",
            "node-1:80",
            "a.local",
            "db.internal:1",
        ] {
            assert_eq!(refused(&alone, &[("host", host)]), None, "{host}");
        }
        let rebound = [("host", "evil.example:7070")];
        let foreign = Some("E-foreign-host".to_owned());
        assert_eq!(refused(&alone, &rebound), foreign);
        let served = ["Shop.example".to_owned()];
        let proxied = Hosts::new(&served, None, at("127.0.0.1:7070"));
        assert_eq!(refused(&proxied, &[("host", "shop.example")]), None);
        assert_eq!(refused(&proxied, &rebound), foreign);
        let public = Some("https://Shop.example:8443/api");
        let public = Hosts::new(&[], public, at("127.0.0.1:7070"));
        assert_eq!(refused(&public, &[("host", "shop.example")]), None);
        assert_eq!(refused(&public, &rebound), foreign);
        let open = Hosts::new(&[], None, at("0.0.0.0:7070"));
        assert_eq!(refused(&open, &rebound), None);
    }

    #[test]
    fn only_cross_origin_requests_are_rejected() {
        let hosts = Hosts::new(&[], None, "0.0.0.0:7070".parse().unwrap());
        let with = |name: &'static str, value: &str| {
            refused(&hosts, &[("host", "localhost:7070"), (name, value)])
        };
        let foreign = Some("E-foreign-page".to_owned());
        assert_eq!(with("origin", "https://evil.example"), foreign);
        assert_eq!(with("origin", "http://localhost:3000"), foreign);
        assert_eq!(with("origin", "null"), foreign);
        assert_eq!(with("origin", "http://localhost:7070"), None);
        assert_eq!(with("sec-fetch-site", "cross-site"), foreign);
        assert_eq!(with("sec-fetch-site", "same-site"), foreign);
        assert_eq!(with("sec-fetch-site", "same-origin"), None);
        assert_eq!(with("user-agent", "curl/8"), None);
    }
}
