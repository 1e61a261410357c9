//! Forwards the console's token requests to an issuer, and adds the client secret, which the browser never receives.
//!
//! Anyone can send such a request, so only grants that need a user's code or refresh token are forwarded, and only the
//! standard fields of the response are returned.

use std::collections::BTreeMap;
use std::path::Path;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Map, Value};
use tokio::sync::Semaphore;
use url::form_urlencoded;

use super::discovery::Providers;
use super::issuer::{Discovered, Issuer, IssuerClient};

const REQUEST_BYTES_MAX: usize = 32 << 10;
const RESPONSE_BYTES_MAX: u64 = 256 << 10;
const RESPONSE_FIELDS: [&str; 8] = [
    "access_token",
    "token_type",
    "expires_in",
    "refresh_token",
    "id_token",
    "scope",
    "error",
    "error_description",
];

/// Bounds the concurrent requests to issuers, each of which occupies a thread.
static PERMITS: Semaphore = Semaphore::const_new(16);

/// The reason why an issuer's response is not available.
#[derive(Debug, thiserror::Error)]
pub enum ExchangeError {
    /// The issuer does not exist, or its console client is public.
    #[error("there is no identity provider of this name whose console client has a secret")]
    UnknownProvider,
    /// The request is not one that the console sends.
    #[error("{0}")]
    Invalid(String),
    /// The secret or the issuer is unavailable.
    #[error("{0}")]
    Unavailable(String),
}

/// An issuer's response to a token request: tokens, or an OAuth error.
#[derive(Debug)]
pub struct TokenResponse {
    /// Whether the issuer granted the request.
    pub is_granted: bool,
    /// The standard fields of the response.
    pub fields: Map<String, Value>,
}

type Form = Vec<(String, String)>;

/// Sends `request`, a URL-encoded form, to the token endpoint of an issuer.
pub(in crate::access) async fn exchange(
    providers: &Providers,
    directory: &Path,
    issuer: &Issuer,
    request: &[u8],
) -> Result<TokenResponse, ExchangeError> {
    let console = issuer.console.as_ref();
    let console = console.ok_or(ExchangeError::UnknownProvider)?;
    let secret = console.read_secret(directory);
    let secret = secret.map_err(ExchangeError::Unavailable)?;
    let secret = secret.ok_or(ExchangeError::UnknownProvider)?;
    let form = grant(request).map_err(ExchangeError::Invalid)?;
    let found = providers.discovered(directory, issuer).await;
    let found = found.map_err(ExchangeError::Unavailable)?;
    let busy = |_| ExchangeError::Unavailable("too many sign-ins are in progress".to_owned());
    let permit = PERMITS.try_acquire().map_err(busy)?;
    let (directory, id) = (directory.to_owned(), console.client_id.clone());
    let sent = tokio::task::spawn_blocking(move || {
        let _permit = permit;
        send(&IssuerClient::new(&directory), &found, &id, &secret, form)
    });
    let response = sent.await.unwrap_or_else(|error| Err(error.into()));
    response.map_err(|error| ExchangeError::Unavailable(format!("{error:#}")))
}

/// Returns the fields to forward. A code needs its PKCE verifier, which binds it to the browser that requested it.
fn grant(request: &[u8]) -> Result<Form, String> {
    if request.len() > REQUEST_BYTES_MAX {
        return Err(format!("the request exceeds {REQUEST_BYTES_MAX} bytes"));
    }
    let fields: BTreeMap<String, String> = form_urlencoded::parse(request).into_owned().collect();
    let names: &[&str] = match fields.get("grant_type").map(String::as_str) {
        Some("authorization_code") => &["grant_type", "code", "code_verifier", "redirect_uri"],
        Some("refresh_token") => &["grant_type", "refresh_token"],
        _ => return Err("`grant_type` must be authorization_code or refresh_token".to_owned()),
    };
    let field = |name: &&str| match fields.get(*name) {
        Some(value) if !value.is_empty() => Ok(((*name).to_owned(), value.clone())),
        _ => Err(format!("the request has no `{name}`")),
    };
    names.iter().map(field).collect()
}

fn send(
    client: &IssuerClient,
    found: &Discovered,
    id: &str,
    secret: &str,
    mut form: Form,
) -> anyhow::Result<TokenResponse> {
    let encode = |text: &str| form_urlencoded::byte_serialize(text.as_bytes()).collect::<String>();
    let credentials = BASE64.encode(format!("{}:{}", encode(id), encode(secret)));
    // Issuers differ in how they decode Basic credentials, so the form is safer if they accept both.
    let mut methods = found.token_endpoint_auth_methods_supported.iter().flatten();
    let authorization = if methods.any(|method| method == "client_secret_post") {
        form.push(("client_id".to_owned(), id.to_owned()));
        form.push(("client_secret".to_owned(), secret.to_owned()));
        None
    } else {
        Some(format!("Basic {credentials}"))
    };
    let url = found.token_endpoint.as_deref().unwrap_or_default();
    let mut response = client.post(url, authorization.as_deref(), form)?;
    let status = response.status();
    let body = response.body_mut().with_config().limit(RESPONSE_BYTES_MAX);
    let mut fields: Map<String, Value> =
        serde_json::from_slice(&body.read_to_vec()?).unwrap_or_default();
    let is_refusal = matches!(status.as_u16(), 400 | 401 | 403) && fields.contains_key("error");
    anyhow::ensure!(
        is_refusal || status.as_u16() == 200 && !fields.is_empty(),
        "{url} responded with status {status}, and with neither tokens nor an OAuth error"
    );
    // An error message may quote the request.
    let secrets = [secret.to_owned(), encode(secret), credentials];
    let reveals = |text: &str| secrets.iter().any(|secret| text.contains(secret.as_str()));
    fields.retain(|name, value| {
        let is_safe = value.is_number() || value.as_str().is_some_and(|text| !reveals(text));
        is_safe && RESPONSE_FIELDS.contains(&name.as_str())
    });
    Ok(TokenResponse {
        is_granted: !is_refusal,
        fields,
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_grants_of_a_user_are_forwarded() {
        let form = grant(b"grant_type=refresh_token&refresh_token=a%2Bb&scope=admin").unwrap();
        let values: Vec<&str> = form.iter().map(|(_, value)| value.as_str()).collect();
        assert_eq!(values, ["refresh_token", "a+b"]);
        grant(b"grant_type=client_credentials").unwrap_err();
        let error = grant(b"grant_type=authorization_code&code=1&redirect_uri=x").unwrap_err();
        assert_eq!(error, "the request has no `code_verifier`");
    }
}
