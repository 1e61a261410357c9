//! The HTTP client of the command line. It uses only the public API, and returns error responses as [`Problem`].

mod events;
mod redirects;
mod startup;
mod waits;

use std::io::Read;
use std::path::Path;
use std::sync::Arc;
use std::sync::atomic::AtomicU64;
use std::time::Duration;

use anyhow::{Context, anyhow, bail, ensure};
use api::Problem;
use serde::Serialize;
use serde::de::DeserializeOwned;
use server::access::text_file;
use server::config::expand_home;
use ureq::http::HeaderValue;

use crate::arguments::ClientArguments;
use crate::authority::tls_config;
pub use events::Event;
pub use waits::is_transient;

/// The response timeout. It exceeds the time that a node holds a request open, so that the node responds first.
const TIMEOUT: Duration = Duration::from_secs(70);
/// The timeout for migrations, which take minutes for a million instances.
const MIGRATION_TIMEOUT: Duration = Duration::from_secs(3600);

const UNPARSABLE: &str = "cannot parse the node's response; it may run a different version";

/// An HTTP client that sends all requests to one node.
#[derive(Clone)]
pub struct Client {
    agent: ureq::Agent,
    url: String,
    namespace: String,
    /// The preference that requests with a body state.
    preference: &'static str,
    /// The length of a long poll, which shrinks to fit the timeout of a proxy.
    wait_ms: Arc<AtomicU64>,
}

/// The environment variable with the path of this client's token file.
const TOKEN_FILE: &str = "TROUPE_TOKEN_FILE";

/// Adds the token to a request. The file is read each time because tokens may be rotated.
fn with_token(
    mut request: ureq::http::Request<ureq::SendBody<'_>>,
    next: ureq::middleware::MiddlewareNext<'_>,
) -> Result<ureq::http::Response<ureq::Body>, ureq::Error> {
    if let Some(path) = std::env::var_os(TOKEN_FILE).filter(|path| !path.is_empty()) {
        let mut value = bearer(Path::new(&path)).map_err(|why| {
            let path = path.to_string_lossy();
            ureq::Error::Other(format!("the token file `{path}` ({TOKEN_FILE}) {why}").into())
        })?;
        value.set_sensitive(true);
        request.headers_mut().insert("authorization", value);
    }
    next.handle(request)
}

/// Builds the `Authorization` header from a token file. Errors never quote the file's content.
fn bearer(path: &Path) -> Result<HeaderValue, String> {
    let unreadable = |error: &dyn std::fmt::Display| format!("cannot be read: {error}");
    let path = expand_home(path).map_err(|error| unreadable(&error))?;
    let text = text_file::read(&path).map_err(|error| unreadable(&error))?;
    let token = text.trim();
    if token.is_empty() {
        return Err("is empty".to_owned());
    }
    let is_token = |byte: u8| byte.is_ascii_graphic() && !matches!(byte, b'"' | b'\'');
    let value = HeaderValue::try_from(format!("Bearer {token}")).ok();
    value
        .filter(|_| token.bytes().all(is_token))
        .ok_or_else(|| {
            "must contain only the token, without quotes, spaces or extra lines".to_owned()
        })
}

impl Client {
    /// Creates a client with the default timeout.
    #[must_use]
    pub fn new(arguments: &ClientArguments) -> Client {
        Client::with_timeout(arguments, TIMEOUT)
    }

    /// Creates a client whose requests can last as long as a migration, also behind a proxy.
    #[must_use]
    pub fn for_migration(arguments: &ClientArguments) -> Client {
        Client {
            preference: api::KEEP_ALIVE,
            ..Client::with_timeout(arguments, MIGRATION_TIMEOUT)
        }
    }

    /// Creates a client with the given response timeout.
    #[must_use]
    pub fn with_timeout(arguments: &ClientArguments, timeout: Duration) -> Client {
        let proxy = server::proxy::for_url(&arguments.url);
        let config = ureq::Agent::config_builder()
            .http_status_as_error(false)
            .timeout_connect(Some(Duration::from_secs(3)))
            .timeout_recv_response(Some(timeout))
            .user_agent(concat!("troupe/", env!("CARGO_PKG_VERSION")))
            .tls_config(tls_config(
                &arguments.url,
                proxy.as_ref(),
                arguments.authority.as_ref(),
            ))
            .proxy(proxy)
            .middleware(with_token);
        let config = if redirects::is_loopback(&arguments.url) {
            config.max_redirects(0)
        } else {
            config
        };
        Client {
            agent: config.build().into(),
            url: arguments.url.trim_end_matches('/').to_owned(),
            namespace: arguments.namespace.clone(),
            preference: waits::SHORT_WAIT,
            wait_ms: Arc::new(AtomicU64::new(waits::WAIT_MS_MAX)),
        }
    }

    /// Sends a `GET` request to `path` under `/v1`.
    ///
    /// # Errors
    /// Fails if the node is unreachable or returns an error.
    pub fn get<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<T> {
        read(self.send_idempotent(path, &|url| self.agent.get(url).call())?)
    }

    /// Fetches `/metrics`.
    pub fn metrics(&self) -> anyhow::Result<String> {
        let address = format!("{}/metrics", self.url);
        let sent = redirects::send(&|url| self.agent.get(url).call(), &address);
        let mut response = sent.map_err(|error| self.unreachable(&error))?;
        if response.status().is_success() {
            Ok(response.body_mut().read_to_string()?)
        } else {
            Err(problem(&mut response))
        }
    }

    /// Sends a `POST` request with a JSON body to `path` under `/v1`.
    pub fn post<B: Serialize, T: DeserializeOwned>(
        &self,
        path: &str,
        body: &B,
        idempotency_key: Option<&str>,
    ) -> anyhow::Result<T> {
        read(self.send(path, &|url| {
            self.post_request(url, idempotency_key).send_json(body)
        })?)
    }

    fn post_request(
        &self,
        url: &str,
        idempotency_key: Option<&str>,
    ) -> ureq::RequestBuilder<ureq::typestate::WithBody> {
        let request = self.agent.post(url).header("Prefer", self.preference);
        match idempotency_key {
            Some(key) => request.header("Idempotency-Key", key),
            None => request,
        }
    }

    /// Sends a `DELETE` request to `path` under `/v1`.
    pub fn delete<T: DeserializeOwned>(&self, path: &str) -> anyhow::Result<T> {
        read(self.send(path, &|url| self.agent.delete(url).call())?)
    }

    /// Sends a `POST` request to `path` under `/v1` and streams the response body.
    pub fn download(&self, path: &str) -> anyhow::Result<impl Read + use<>> {
        let response = self.send(path, &|url| self.agent.post(url).send_empty())?;
        Ok(response.into_body().into_reader())
    }

    /// Like [`Client::get`], but streams the response body, whose size is not limited.
    pub fn get_stream(&self, path: &str) -> anyhow::Result<impl Read + use<>> {
        let response = self.send_idempotent(path, &|url| self.agent.get(url).call())?;
        Ok(response.into_body().into_reader())
    }

    fn address(&self, path: &str) -> anyhow::Result<String> {
        check_segments(path)?;
        let is_of_cluster = path.starts_with("/cluster") || path == "/whoami";
        if self.namespace == "default" || is_of_cluster {
            return Ok(format!("{}/v1{path}", self.url));
        }
        ensure!(
            !self.namespace.is_empty(),
            "the namespace is empty; pass a value to --namespace, or set or unset TROUPE_NAMESPACE"
        );
        Ok(format!(
            "{}/v1/ns/{}{path}",
            self.url,
            segment(&self.namespace)
        ))
    }

    fn unreachable(&self, error: &ureq::Error) -> anyhow::Error {
        let text = error.to_string();
        if text.contains(TOKEN_FILE) {
            return anyhow!(text);
        }
        if text.contains("certificate") {
            return anyhow!(
                "cannot verify the certificate of {}: {error}\nhint: pass the signing CA's certificate with \
                 --authority; the node's certificate must cover this address and must not be the CA certificate \
                 itself (docs/operate/security.md)",
                self.url
            );
        }
        if let Some(proxy) = self.agent.config().proxy() {
            return anyhow!(
                "no response from {} through the proxy {}:{}: {error}\nhint: to connect directly, add the node's \
                 host to NO_PROXY",
                self.url,
                proxy.host(),
                proxy.port()
            );
        }
        anyhow!(
            "no response from {}: {error}\nhint: start a node with `troupe dev`, or select one with --url or \
             TROUPE_URL",
            self.url
        )
    }
}

/// Rejects a path with an empty segment, which the node could only report as an unknown route. The usual cause is an
/// unset shell variable, as in `Order/$ID`.
fn check_segments(path: &str) -> anyhow::Result<()> {
    let path = path.split('?').next().unwrap_or_default();
    let segments: Vec<&str> = path.split('/').skip(1).collect();
    match segments[..] {
        ["workers", "", ..] => bail!("the worker name is empty; expected NAME or NAME/KEY"),
        ["workers", _, "instances", "", ..] | ["workers", _, "", ..] => {
            bail!("the key after the `/` is empty; expected NAME or NAME/KEY")
        }
        _ if segments.contains(&"") => bail!("a name or id is empty in `{path}`"),
        _ => Ok(()),
    }
}

fn read<T: DeserializeOwned>(mut response: ureq::http::Response<ureq::Body>) -> anyhow::Result<T> {
    if response.body().mime_type() == Some(events::MEDIA_TYPE) {
        return events::kept_alive(&mut response);
    }
    json(&mut response).context(UNPARSABLE)
}

/// Decodes from a string, as events do, because each kind of input compiles another decoder for every type.
fn json<T: DeserializeOwned>(response: &mut ureq::http::Response<ureq::Body>) -> anyhow::Result<T> {
    let body = response.body_mut().with_config().limit(64 << 20);
    Ok(serde_json::from_str(&body.read_to_string()?)?)
}

fn problem(response: &mut ureq::http::Response<ureq::Body>) -> anyhow::Error {
    let status = response.status();
    match json::<Problem>(response) {
        Ok(problem) => anyhow::Error::new(problem),
        Err(_) if status.is_server_error() => waits::ProxyError(status).into(),
        Err(_) => anyhow!("the node returned {status}"),
    }
}

/// Appends the query parameters that have a value to a path.
#[must_use]
pub fn with_query<'a>(
    path: &str,
    parameters: impl IntoIterator<Item = (&'a str, Option<String>)>,
) -> String {
    let mut path = path.to_owned();
    for (name, value) in parameters {
        if let Some(value) = value {
            let separator = if path.contains('?') { '&' } else { '?' };
            path.push_str(&format!("{separator}{name}={}", segment(&value)));
        }
    }
    path
}

/// Percent-encodes a path segment, except for unreserved characters (RFC 3986, section 2.3).
#[must_use]
pub fn segment(text: &str) -> String {
    let mut out = String::with_capacity(text.len());
    for byte in text.bytes() {
        if byte.is_ascii_alphanumeric() || b"-._~".contains(&byte) {
            out.push(char::from(byte));
        } else {
            out.push_str(&format!("%{byte:02X}"));
        }
    }
    out
}

/// Splits `NAME/KEY`; a key may contain further slashes.
#[must_use]
pub fn instance(text: &str) -> (&str, Option<&str>) {
    match text.split_once('/') {
        Some((name, key)) => (name, Some(key)),
        None => (text, None),
    }
}

/// Returns the API path for messages to `NAME` or `NAME/KEY`.
#[must_use]
pub fn messages_path(text: &str) -> String {
    match instance(text) {
        (name, None) => format!("/workers/{}/messages", segment(name)),
        (_, Some(_)) => format!("{}/messages", instance_path(text)),
    }
}

/// Returns the API path of an instance. `NAME` alone means `NAME/default`.
#[must_use]
pub fn instance_path(text: &str) -> String {
    let (name, key) = instance(text);
    format!(
        "/workers/{}/instances/{}",
        segment(name),
        segment(key.unwrap_or("default"))
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn token_file_accepts_editor_encodings_and_rejects_extra_text() {
        let file = tempfile::NamedTempFile::new().unwrap();
        let read = |bytes: &[u8]| {
            std::fs::write(file.path(), bytes).unwrap();
            bearer(file.path())
        };
        for saved in [
            &b"abc\n"[..],
            b"\xef\xbb\xbfabc\r\n",
            b"\xff\xfea\0b\0c\0\r\0\n\0",
        ] {
            assert_eq!(read(saved).unwrap(), "Bearer abc");
        }
        assert_eq!(read(b"\r\n").unwrap_err(), "is empty");
        for saved in [&b"\"abc\""[..], b"Bearer abc", b"abc\ndef"] {
            assert!(read(saved).unwrap_err().contains("only the token"));
        }
    }

    #[test]
    fn an_empty_name_or_key_is_named() {
        let why = |path: &str| check_segments(path).unwrap_err().to_string();
        assert!(why(&instance_path("Order/")).contains("key"));
        assert!(why(&format!("{}/history", instance_path("Order/"))).contains("key"));
        assert!(why(&instance_path("/1")).contains("worker name"));
        assert!(why("/messages//trace").contains("empty"));
        check_segments(&format!("{}?cursor=0:a//", instance_path("Order//"))).unwrap();
    }

    #[test]
    fn segments_are_percent_encoded() {
        assert_eq!(segment("user 1/ä"), "user%201%2F%C3%A4");
        assert_eq!(
            instance_path("Counter"),
            "/workers/Counter/instances/default"
        );
        assert_eq!(
            instance_path("Counter/a/b"),
            "/workers/Counter/instances/a%2Fb"
        );
    }
}
