//! Keeps the full access of an unsecured node from the clients of a proxy or a tunnel.
//!
//! Such a node trusts its clients because only its own machine can reach its loopback address. A proxy on that machine
//! connects from the same address on behalf of anyone, so a forwarded request reaches only the routes that carry their
//! own proof: callbacks, webhooks and the live socket. A client that may or may not be a proxy is redirected to an address that
//! only this machine has.

#[cfg_attr(not(target_os = "linux"), path = "forwarding/hidden_clients.rs")]
mod clients;
mod direct_address;
#[cfg(target_os = "linux")]
mod processes;
#[cfg(target_os = "linux")]
mod sockets;

use std::net::{IpAddr, SocketAddr};
use std::sync::Arc;
use std::{fmt, io};

use api::Problem;
use axum::http::{HeaderName, Method, Request, Version, header};
use axum::response::{IntoResponse, Response};
use tokio::net::{TcpListener, TcpStream};

use super::origin::name_of;
use super::problems;

/// The headers with which proxies, tunnels and CDNs identify themselves or their client.
const PROXY_HEADERS: [&str; 10] = [
    "cdn-loop",
    "cf-connecting-ip",
    "client-ip",
    "fastly-client-ip",
    "fly-client-ip",
    "forwarded",
    "true-client-ip",
    "via",
    "x-client-ip",
    "x-real-ip",
];
const PROXY_HEADER_PREFIXES: [&str; 4] = ["tailscale-", "x-envoy-", "x-forwarded", "x-original-"];

/// Which requests come from the clients that a node trusts without a token.
#[derive(Clone, Debug)]
pub enum Trust {
    /// None, because the node has access rules.
    Nobody,
    /// Those that a client on this machine has sent directly.
    LocalClients {
        /// The `http` setting, whose host may be any name of the loopback address.
        listen_address: Arc<str>,
    },
    /// All, as the `open` setting demands.
    Everybody,
}

/// What shows that a request was forwarded.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(super) enum Forwarded {
    Header(HeaderName),
    Host(String),
    /// Many versions of nginx replace the host and add no header, but speak HTTP/1.0 to their upstream.
    Http10,
    /// The requests of a proxy can equal those of a local client, but a system service has an account of its own.
    #[cfg(target_os = "linux")]
    Account(u32),
    /// The client has closed its socket, or is in another network namespace, so its account is unknown.
    NoAccount,
    /// The connection is to the direct address. The clients of a tunnel to it do not know that, and so name another host.
    UnlessNamed {
        direct_address: SocketAddr,
    },
    /// A tunnel that only passes bytes looks like an application with other connections. Only the latter can follow a redirect.
    Reachable {
        direct_address: SocketAddr,
    },
}

impl fmt::Display for Forwarded {
    fn fmt(&self, out: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Forwarded::Header(name) => write!(out, "it has the header `{name}`"),
            Forwarded::Host(host) => write!(out, "it names the host `{host}`"),
            Forwarded::Http10 => write!(out, "it uses HTTP/1.0, as nginx does"),
            #[cfg(target_os = "linux")]
            Forwarded::Account(user) => {
                write!(out, "its client runs as another user, with id {user}")
            }
            Forwarded::NoAccount => write!(out, "no process of this machine holds its connection"),
            Forwarded::UnlessNamed { .. } => {
                write!(out, "it does not name the address that it has reached")
            }
            Forwarded::Reachable { .. } => write!(out, "other machines may reach its process"),
        }
    }
}

impl Trust {
    /// Listens on the direct address, if the node needs one.
    pub(super) fn bind_direct_address(&self, main: SocketAddr) -> io::Result<Option<TcpListener>> {
        let is_needed = matches!(self, Trust::LocalClients { .. });
        is_needed.then(|| direct_address::bind(main)).transpose()
    }

    /// Returns the evidence if the node trusts only local clients, and the request has come through a proxy.
    pub(super) fn forwarded<B>(&self, request: &Request<B>) -> Option<Forwarded> {
        let Trust::LocalClients { listen_address } = self else {
            return None;
        };
        let headers = request.headers();
        if let Some(name) = headers.keys().find(|name| is_proxy_header(name)) {
            return Some(Forwarded::Header(name.clone()));
        }
        let hosts = headers.get_all(header::HOST).iter();
        let foreign_host = hosts
            .map(|host| host.to_str().unwrap_or("?"))
            .chain(request.uri().host())
            .find(|host| !is_local(host, listen_address));
        if let Some(host) = foreign_host {
            return Some(Forwarded::Host(host.to_owned()));
        }
        if request.version() < Version::HTTP_11 {
            return Some(Forwarded::Http10);
        }
        let host = headers.get(header::HOST).and_then(|it| it.to_str().ok());
        match request.extensions().get::<Forwarded>()? {
            Forwarded::UnlessNamed { direct_address }
                if host.and_then(|it| name_of(it).parse().ok()) == Some(direct_address.ip()) =>
            {
                None
            }
            evidence => Some(evidence.clone()),
        }
    }

    /// Returns whether the client of a request has full access without a token.
    pub(super) fn trusts<B>(&self, request: &Request<B>) -> bool {
        !matches!(self, Trust::Nobody) && self.forwarded(request).is_none()
    }

    /// Returns the response to a forwarded request for a route that relies on the trust in local clients.
    pub(super) fn refusal<B>(&self, request: &Request<B>) -> Option<Response> {
        let forwarded = self.forwarded(request)?;
        let is_allowed = carries_own_proof(request.method(), request.uri().path());
        let consequence = "it answers only callbacks, webhooks and the live socket there";
        (!is_allowed).then(|| {
            (forwarded.redirect(request))
                .unwrap_or_else(|| problems::response(&forwarded.problem(consequence)))
        })
    }
}

impl Forwarded {
    /// Returns the evidence that applies to all requests of a connection to a node with a direct address. The server adds it to
    /// their extensions.
    pub(super) async fn of_connection(
        stream: &TcpStream,
        direct_address: SocketAddr,
    ) -> Option<Forwarded> {
        let (Ok(client), Ok(node)) = (stream.peer_addr(), stream.local_addr()) else {
            return Some(Forwarded::NoAccount);
        };
        let foreign = clients::foreign_user(client, node);
        if foreign.is_some() {
            return foreign;
        }
        if node == direct_address {
            return Some(Forwarded::UnlessNamed { direct_address });
        }
        // A relay may connect to the node before anybody connects to it.
        let is_isolated =
            stream.peek(&mut [0]).await.is_ok() && clients::is_isolated(client, node).await;
        (!is_isolated).then_some(Forwarded::Reachable { direct_address })
    }

    /// Sends a client that may be local to the direct address.
    pub(super) fn redirect<B>(&self, request: &Request<B>) -> Option<Response> {
        let Forwarded::Reachable { direct_address } = self else {
            return None;
        };
        let is_upgrade = request.headers().contains_key(header::UPGRADE);
        let scheme = if is_upgrade { "ws" } else { "http" };
        let target = request.uri().path_and_query().map_or("/", |it| it.as_str());
        let location = format!("{scheme}://{direct_address}{target}");
        let detail = format!(
            "the request may have come through a tunnel ({self}); this node has no access rules, so it answers \
             such a client only at http://{direct_address}"
        );
        let problem = Problem::new(307, "E-unsecured", "request redirected", detail).with_hint(
            "on the node's machine, follow the redirect or update the SDK; from another machine, the node needs \
             --secrets, or --open to give full access to everyone who can reach the tunnel",
        );
        Some(([(header::LOCATION, location)], problems::response(&problem)).into_response())
    }

    /// Returns the error for this request. `consequence` continues a sentence about the node.
    pub(super) fn problem(&self, consequence: &str) -> Problem {
        let detail = format!(
            "the request came through a proxy or a tunnel ({self}); this node has no access rules, so {consequence}"
        );
        Problem::new(403, "E-unsecured", "forwarded request rejected", detail).with_hint(
            "connect directly to the node's loopback address, as the user that runs it, or create access rules with \
             `troupe secrets new DIR --admin NAME` and pass --secrets DIR; --open gives full access to everyone who can \
             reach the proxy",
        )
    }
}

fn is_proxy_header(name: &HeaderName) -> bool {
    let name = name.as_str();
    PROXY_HEADERS.contains(&name) || PROXY_HEADER_PREFIXES.iter().any(|it| name.starts_with(it))
}

fn is_local(host: &str, listen_address: &str) -> bool {
    let name = name_of(host);
    is_loopback_name(name) || name.eq_ignore_ascii_case(name_of(listen_address))
}

/// Returns whether a host name or address, without a port, always means the machine that uses it.
pub fn is_loopback_name(name: &str) -> bool {
    let name = name.to_ascii_lowercase();
    if let Ok(address) = name.trim_matches(['[', ']']).parse::<IpAddr>() {
        // A connection to the unspecified address reaches the loopback interface.
        return address.to_canonical().is_loopback() || address.is_unspecified();
    }
    name == "localhost" || name.ends_with(".localhost")
}

/// Returns whether a route is authorized by its address, a signature or a user token. The router matches paths without
/// normalizing them, so these segments select the same routes there.
fn carries_own_proof(method: &Method, path: &str) -> bool {
    let segments: Vec<&str> = path.split('/').collect();
    match segments[..] {
        ["", "v1", "live"] => method == Method::GET,
        ["", "v1", "answers" | "webhooks", _] | ["", "v1", "ns", _, "webhooks", _] => {
            method == Method::POST
        }
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn local_clients() -> Trust {
        Trust::LocalClients {
            listen_address: "laptop:7070".into(),
        }
    }

    fn request(headers: &[(&str, &str)]) -> Request<()> {
        let mut request = Request::get("/v1/whoami");
        for (name, value) in headers {
            request = request.header(*name, *value);
        }
        request.body(()).unwrap()
    }

    #[test]
    fn only_names_of_the_loopback_address_are_local() {
        let is_trusted = |host: &str| local_clients().trusts(&request(&[("host", host)]));
        for host in [
            "127.0.0.1:7070",
            "127.0.1.1",
            "[::1]:7070",
            "0.0.0.0:7070",
            "LocalHost",
            "shop.localhost:7070",
            "laptop:7070",
        ] {
            assert!(is_trusted(host), "{host}");
        }
        for host in [
            "shop.example",
            "localhost.example",
            "upstream",
            "laptop.local",
            "192.0.2.7:7070",
            "",
        ] {
            assert!(!is_trusted(host), "{host}");
        }
    }

    #[test]
    fn a_proxy_that_replaces_the_host_is_recognized() {
        let host = ("host", "127.0.0.1:7070");
        for name in ["Forwarded", "X-Forwarded-Proto", "X-Real-IP", "Via"] {
            let forwarded = request(&[host, (name, "x")]);
            assert!(!local_clients().trusts(&forwarded), "{name}");
            assert!(Trust::Everybody.trusts(&forwarded), "{name}");
            assert!(Trust::Nobody.refusal(&forwarded).is_none(), "{name}");
        }
        let mut old = request(&[host]);
        *old.version_mut() = Version::HTTP_10;
        assert_eq!(local_clients().forwarded(&old), Some(Forwarded::Http10));
    }
}
