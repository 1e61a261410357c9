//! The `[issuer.NAME]` tables of `access.toml`, and requests to an issuer.

use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use serde::Deserialize;
use ureq::http::Response;

use crate::access::one_or_more::OneOrMore;
use crate::access::text_file;
use crate::https_client::https_agent;
use crate::{proxy, secrets};

const DEFAULT_AUDIENCE: &str = "troupe";
/// The timeout for requests to an issuer.
const FETCH_TIMEOUT: Duration = Duration::from_secs(5);

/// A trusted token issuer.
#[derive(Clone, Debug, Default, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Issuer {
    #[serde(skip)]
    pub(in crate::access) name: String,
    /// The issuer's URL, which must equal the `iss` claim.
    pub(super) url: String,
    /// A key set file in the secrets directory, used instead of fetching the keys.
    pub(super) keys: Option<String>,
    pub(super) audience: Option<OneOrMore>,
    pub(super) console: Option<ConsoleClient>,
}

/// The OAuth client as which the console signs its users in.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub(super) struct ConsoleClient {
    pub(super) client_id: String,
    pub(super) scope: Option<String>,
    #[serde(default)]
    pub(super) token: api::SignInToken,
    pub(super) label: Option<String>,
}

impl Issuer {
    /// Rejects an issuer that would be contacted over an insecure connection, or that accepts no audience.
    pub(in crate::access) fn check(&self) -> anyhow::Result<()> {
        ensure!(
            self.keys.is_some() || is_safe(&self.url),
            "`{}`: keys can only be fetched over https; alternatively set `keys` to a file that contains them",
            self.url
        );
        ensure!(
            self.console.is_none() || is_safe(&self.url),
            "`{}`: `console` requires an https URL",
            self.url
        );
        let audiences = self.audiences();
        ensure!(
            !audiences.is_empty() && audiences.iter().all(|audience| !audience.is_empty()),
            "`audience` and `console.client_id` must not be empty"
        );
        Ok(())
    }

    /// Returns the accepted values of `aud`. The audience of an ID token is always its client's id.
    pub(super) fn audiences(&self) -> Vec<String> {
        let configured = self.audience.clone();
        let mut audiences = configured.map_or_else(|| vec![DEFAULT_AUDIENCE.to_owned()], Vec::from);
        let console = self.console.as_ref();
        let console = console.filter(|console| console.token == api::SignInToken::Id);
        audiences.extend(console.map(|console| console.client_id.clone()));
        audiences
    }
}

/// Returns whether a URL is safe from tampering in transit: HTTPS, or HTTP to the local machine.
pub(super) fn is_safe(url: &str) -> bool {
    url::Url::parse(url).is_ok_and(|url| match (url.scheme(), url.host()) {
        ("https", _) => true,
        ("http", Some(url::Host::Ipv4(address))) => address.is_loopback(),
        ("http", Some(url::Host::Ipv6(address))) => address.is_loopback(),
        ("http", Some(url::Host::Domain(name))) => name == "localhost",
        _ => false,
    })
}

/// A blocking client for an issuer. It trusts the system's roots and `ca.crt`.
pub(super) struct IssuerClient(ureq::Agent);

/// The parts of an OpenID Connect discovery document that Troupe uses.
#[derive(Clone, Debug, Default, Deserialize)]
pub(super) struct Discovered {
    pub(super) jwks_uri: Option<String>,
    pub(super) authorization_endpoint: Option<String>,
    pub(super) token_endpoint: Option<String>,
    pub(super) end_session_endpoint: Option<String>,
}

impl IssuerClient {
    pub(super) fn new(directory: &Path) -> IssuerClient {
        let authority = secrets::authority(directory);
        let authority = authority.and_then(|path| text_file::read_pem(&path).ok());
        IssuerClient(https_agent(FETCH_TIMEOUT, &authority.unwrap_or_default()))
    }

    pub(super) fn get(&self, url: &str) -> anyhow::Result<Response<ureq::Body>> {
        ensure!(is_safe(url), "`{url}` does not use HTTPS");
        let request = self.0.get(url).config().proxy(proxy::for_url(url));
        request.build().call().with_context(|| url.to_owned())
    }

    pub(super) fn discover(&self, issuer_url: &str) -> anyhow::Result<Discovered> {
        let base = issuer_url.trim_end_matches('/');
        let url = format!("{base}/.well-known/openid-configuration");
        let document = self.get(&url)?.body_mut().read_to_vec()?;
        serde_json::from_slice(&document)
            .with_context(|| format!("{url} is not a discovery document"))
    }
}
