//! Computes signatures with secrets, whose values a worker never has: HMACs, and AWS Signature Version 4.

use base64::Engine as _;
use base64::engine::general_purpose::URL_SAFE_NO_PAD;
use cluster_raft::ports::http::{HttpError, HttpRequest, HttpResponse};
use object_store::aws::{AwsAuthorizer, AwsCredential};
use object_store::client::HttpRequestBody;
use ring::hmac;
use url::Url;

use super::policy::EgressPolicy;
use super::redirect::Hop;

/// The scheme of a request that the node answers itself.
pub(super) const SCHEME: &str = "secret:";

/// Answers `secret:NAME/HASH/DATA` with the HMAC of the Base64url data, in hexadecimal.
pub(super) fn answer_hmac(
    egress: &EgressPolicy,
    request: &HttpRequest,
) -> Result<HttpResponse, HttpError> {
    let invalid =
        || HttpError::Request("expected `secret:NAME/HASH/DATA`, with Base64url data".to_owned());
    let parts: Vec<&str> = request
        .url
        .trim_start_matches(SCHEME)
        .splitn(3, '/')
        .collect();
    let [name, hash, data] = parts[..] else {
        return Err(invalid());
    };
    let algorithm = match hash {
        "SHA-1" => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        "SHA-256" => hmac::HMAC_SHA256,
        "SHA-384" => hmac::HMAC_SHA384,
        "SHA-512" => hmac::HMAC_SHA512,
        _ => return Err(invalid()),
    };
    let data = URL_SAFE_NO_PAD.decode(data).map_err(|_| invalid())?;
    let secret = egress.secret(&request.namespace, name)?;
    secret.check_use(|rule| rule.hmac, "as the key of an HMAC", "hmac = true")?;
    let tag = hmac::sign(&hmac::Key::new(algorithm, secret.text.as_bytes()), &data);
    let digits = tag
        .as_ref()
        .iter()
        .flat_map(|byte| format!("{byte:02x}").into_bytes());
    Ok(HttpResponse {
        status: 200,
        url: format!("{SCHEME}{name}"),
        headers: Vec::new(),
        body: digits.collect(),
    })
}

/// Signs a request again if an SDK has signed it for AWS, and a rule names the real key for its host. The new signature
/// also has the current time, so a request that is resent after a failover has not expired.
pub(super) fn sign_for_aws(
    egress: &EgressPolicy,
    request: &HttpRequest,
    url: &Url,
    hop: &mut Hop,
) -> Result<(), HttpError> {
    let authorization = hop.headers.iter().find(|(name, _)| name == "authorization");
    let scope = authorization.and_then(|(_, value)| {
        value
            .to_str()
            .ok()?
            .strip_prefix("AWS4-HMAC-SHA256 Credential=")
    });
    let scope: Vec<&str> = scope.unwrap_or_default().splitn(5, '/').collect();
    let [key_id, _, region, service, _] = scope[..] else {
        return Ok(());
    };
    let Some(name) = egress.aws_secret(&request.namespace, url) else {
        return Ok(());
    };
    let secret = egress.secret(&request.namespace, &name)?;
    secret.check_host(url)?;
    let credential = AwsCredential {
        key_id: key_id.to_owned(),
        secret_key: secret.text,
        token: None,
    };
    let failed = |error: &dyn std::fmt::Display| {
        HttpError::Request(format!("cannot sign the request: {error}"))
    };
    let builder = hyper::Request::builder()
        .method(&hop.method)
        .uri(url.as_str());
    let mut signed =
        (builder.body(HttpRequestBody::from(hop.body.clone()))).map_err(|error| failed(&error))?;
    // Proxies may change other headers, and the signer accepts only ASCII.
    let is_signed =
        |name: &str| name.starts_with("x-amz-") || matches!(name, "content-type" | "content-md5");
    for (name, value) in hop
        .headers
        .iter()
        .filter(|(name, _)| is_signed(name.as_str()))
    {
        value.to_str().map_err(|error| failed(&error))?;
        signed.headers_mut().append(name, value.clone());
    }
    let authorizer = AwsAuthorizer::new(&credential, service, region);
    authorizer
        .try_authorize(&mut signed, None)
        .map_err(|error| failed(&error))?;
    hop.headers
        .retain(|(name, _)| !signed.headers().contains_key(name));
    let headers = signed.headers().iter().filter(|(name, _)| *name != "host");
    hop.headers
        .extend(headers.map(|(name, value)| (name.clone(), value.clone())));
    Ok(())
}
