//! The `[issuer.NAME]` tables of `access.toml`, and requests to an issuer.

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Duration;

use anyhow::{Context, ensure};
use serde::Deserialize;
use ureq::http::Response;

use crate::access::namespaces::check_secret_name;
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
    /// The file in the secrets directory that holds the client secret, unless the client is public.
    pub(super) secret: Option<String>,
    pub(super) scope: Option<String>,
    /// Further parameters of the authorization request.
    #[serde(default)]
    pub(super) parameters: BTreeMap<String, String>,
    #[serde(default)]
    pub(super) token: api::SignInToken,
    pub(super) label: Option<String>,
}

impl ConsoleClient {
    /// Reads the client secret, if the client has one. The error omits the file's name, because an operator may have
    /// written the secret in its place.
    pub(super) fn read_secret(&self, directory: &Path) -> Result<Option<String>, String> {
        let Some(file) = &self.secret else {
            return Ok(None);
        };
        match text_file::read(&directory.join(file)) {
            Ok(text) if !text.trim().is_empty() => Ok(Some(text.trim().to_owned())),
            _ => Err("the file that `console.secret` names is empty or missing from this node's secrets directory".to_owned()),
        }
    }

    fn check(&self) -> anyhow::Result<()> {
        ensure!(
            self.secret
                .iter()
                .all(|file| check_secret_name(file).is_ok()),
            "`console.secret` must be the name of a file, with only letters, digits, `-` and `_`"
        );
        ensure!(
            !self.parameters.contains_key("client_secret"),
            "`console.parameters` are public; save the client secret in a file, and name that in `console.secret`"
        );
        Ok(())
    }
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
        self.console.iter().try_for_each(ConsoleClient::check)?;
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
    pub(super) token_endpoint_auth_methods_supported: Option<Vec<String>>,
}

impl IssuerClient {
    pub(super) fn new(directory: &Path) -> IssuerClient {
        let authority = secrets::authority(directory);
        let authority = authority.and_then(|path| text_file::read_pem(&path).ok());
        IssuerClient(https_agent(
            FETCH_TIMEOUT,
            &authority.unwrap_or_default(),
            None,
        ))
    }

    pub(super) fn get(&self, url: &str) -> anyhow::Result<Response<ureq::Body>> {
        ensure!(is_safe(url), "`{url}` does not use HTTPS");
        let request = self.0.get(url).config().proxy(proxy::for_url(url));
        request.build().call().with_context(|| url.to_owned())
    }

    /// Posts a form, and returns the response whatever its status. A redirect is not followed, because the request has
    /// credentials.
    pub(super) fn post(
        &self,
        url: &str,
        authorization: Option<&str>,
        form: Vec<(String, String)>,
    ) -> anyhow::Result<Response<ureq::Body>> {
        ensure!(is_safe(url), "`{url}` does not use HTTPS");
        let config = self.0.post(url).config().proxy(proxy::for_url(url));
        let config = config.http_status_as_error(false).max_redirects(0);
        let mut request = config.build().header("accept", "application/json");
        if let Some(authorization) = authorization {
            request = request.header("authorization", authorization);
        }
        request.send_form(form).with_context(|| url.to_owned())
    }

    pub(super) fn discover(&self, issuer_url: &str) -> anyhow::Result<Discovered> {
        let base = issuer_url.trim_end_matches('/');
        let url = format!("{base}/.well-known/openid-configuration");
        let document = self.get(&url)?.body_mut().read_to_vec()?;
        serde_json::from_slice(&document)
            .with_context(|| format!("{url} is not a discovery document"))
    }
}
