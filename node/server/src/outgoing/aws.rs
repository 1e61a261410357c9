//! Signs a request again that an SDK has signed for AWS with the placeholder of a secret access key.
//!
//! The new signature also has the current time, so a request that is resent after a failover has not expired.

use std::time::SystemTime;

use aws_credential_types::Credentials;
use aws_sigv4::http_request::{
    PayloadChecksumKind, PercentEncodingMode, SignableBody, SignableRequest, SigningSettings,
    UriPathNormalizationMode,
};
use aws_sigv4::sign::v4::SigningParams;
use cluster_raft::ports::http::{HttpError, HttpRequest};
use hyper::header::{HeaderName, HeaderValue};
use percent_encoding::{AsciiSet, NON_ALPHANUMERIC, percent_decode_str, percent_encode};
use url::Url;

use super::policy::EgressPolicy;
use super::redirect::Hop;

const PAYLOAD: &str = "x-amz-content-sha256";
/// The headers that the signer computes.
const COMPUTED: [&str; 3] = ["authorization", "x-amz-date", PAYLOAD];

/// What the SDK's `Authorization` header says.
struct Scope<'h> {
    key_id: &'h str,
    region: &'h str,
    service: &'h str,
    signed_headers: Vec<&'h str>,
}

impl Scope<'_> {
    fn parse(header: &str) -> Option<Scope<'_>> {
        let fields = header.strip_prefix("AWS4-HMAC-SHA256 ")?.split(',');
        let field = |name| fields.clone().find_map(|it| it.trim().strip_prefix(name));
        let [key_id, _, region, service, _] = Vec::from_iter(field("Credential=")?.split('/'))[..]
        else {
            return None;
        };
        let signed_headers = field("SignedHeaders=")
            .unwrap_or_default()
            .split(';')
            .collect();
        Some(Scope {
            key_id,
            region,
            service,
            signed_headers,
        })
    }
}

fn failed(reason: impl std::fmt::Display) -> HttpError {
    HttpError::Request(format!("cannot sign the request for AWS: {reason}"))
}

pub(super) fn sign(
    egress: &EgressPolicy,
    request: &HttpRequest,
    url: &Url,
    hop: &mut Hop,
) -> Result<(), HttpError> {
    let Some(scope) = header(hop, "authorization").and_then(Scope::parse) else {
        return Ok(());
    };
    let Some(name) = select(egress, request, url, scope.key_id)? else {
        return Ok(());
    };
    let secret = egress.secret(&request.namespace, &name)?;
    secret.check_host(url)?;
    let computed = signature_headers(&scope, secret.text, url, hop)?;
    hop.headers
        .retain(|(name, _)| !COMPUTED.contains(&name.as_str()));
    hop.headers.extend(computed);
    Ok(())
}

fn header<'h>(hop: &'h Hop, wanted: &str) -> Option<&'h str> {
    let (_, value) = hop.headers.iter().find(|(name, _)| name == wanted)?;
    value.to_str().ok()
}

/// Returns the name of the secret that belongs to an access key id. The SDK has the real key of any other id.
fn select(
    egress: &EgressPolicy,
    request: &HttpRequest,
    url: &Url,
    key_id: &str,
) -> Result<Option<String>, HttpError> {
    let mut secrets = egress.aws_secrets(&request.namespace, url);
    if let Some((name, _)) = secrets.iter().find(|(_, id)| id.as_deref() == Some(key_id)) {
        return Ok(Some(name.clone()));
    }
    // A session token that is no secret of the node comes from a role that the worker has assumed.
    let is_assumed = |(name, value): &(String, String)| {
        name == "x-amz-security-token" && vm::placeholder::find(value).is_none()
    };
    secrets.retain(|_, id| id.is_none() && !request.headers.iter().any(is_assumed));
    if secrets.len() > 1 {
        return Err(failed(
            "several secrets have `aws = true` for this host; replace `true` with the access key id of each",
        ));
    }
    Ok(secrets.into_keys().next())
}

/// Returns the path that S3 verifies: the object's key, encoded again. Only the official SDKs already send that form.
fn canonical_s3_path(path: &str) -> String {
    const ESCAPED: &AsciiSet = &NON_ALPHANUMERIC
        .remove(b'/')
        .remove(b'-')
        .remove(b'.')
        .remove(b'_')
        .remove(b'~');
    let key = Vec::from_iter(percent_decode_str(&path.replace('+', " ")));
    percent_encode(&key, ESCAPED).to_string()
}

fn signature_headers(
    scope: &Scope<'_>,
    key: String,
    url: &Url,
    hop: &Hop,
) -> Result<Vec<(HeaderName, HeaderValue)>, HttpError> {
    let mut settings = SigningSettings::default();
    let mut url = url.clone();
    if scope.service == "s3" || scope.service.starts_with("s3-") {
        url.set_path(&canonical_s3_path(url.path()));
        settings.percent_encoding_mode = PercentEncodingMode::Single;
        settings.uri_path_normalization_mode = UriPathNormalizationMode::Disabled;
    }
    let mode = header(hop, PAYLOAD);
    if mode.is_some() {
        settings.payload_checksum_kind = PayloadChecksumKind::XAmzSha256;
    }
    let payload = match mode {
        Some(mode) if mode.starts_with("STREAMING-AWS4") => {
            return Err(failed("the SDK has signed each chunk of its body"));
        }
        Some(mode) if mode.contains("UNSIGNED") => SignableBody::Precomputed(mode.to_owned()),
        _ => SignableBody::Bytes(&hop.body),
    };
    let mut headers = Vec::new();
    for (name, value) in hop
        .headers
        .iter()
        .filter(|(name, _)| !COMPUTED.contains(&name.as_str()))
    {
        if name.as_str().starts_with("x-amz-") || scope.signed_headers.contains(&name.as_str()) {
            headers.push((
                name.as_str(),
                std::str::from_utf8(value.as_bytes()).map_err(failed)?,
            ));
        }
    }
    let identity = Credentials::new(scope.key_id, key, None, None, "troupe").into();
    let parameters = SigningParams::builder()
        .identity(&identity)
        .region(scope.region)
        .name(scope.service);
    let parameters = parameters
        .time(SystemTime::now())
        .settings(settings)
        .build()
        .map_err(failed)?;
    let request = SignableRequest::new(
        hop.method.as_str(),
        url.as_str(),
        headers.into_iter(),
        payload,
    )
    .map_err(failed)?;
    let signed = aws_sigv4::http_request::sign(request, &parameters.into()).map_err(failed)?;
    let typed = |(name, value): (&str, &str)| {
        Ok((
            name.parse().map_err(failed)?,
            value.parse().map_err(failed)?,
        ))
    };
    signed.output().headers().map(typed).collect()
}

#[cfg(test)]
mod tests {
    #[test]
    fn an_object_key_is_signed_in_one_form() {
        let canonical = "/b/%281%29//a%3Db%20%2B%C3%A9~.txt";
        for path in ["/b/(1)/%2Fa=b+%2b%c3%a9~.txt", canonical] {
            assert_eq!(super::canonical_s3_path(path), canonical);
        }
    }
}
