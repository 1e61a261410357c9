//! Computes HMACs and comparisons with secrets, whose values a worker never has.

use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD, URL_SAFE_NO_PAD};
use cluster_raft::ports::http::{HttpError, HttpRequest, HttpResponse};
use ring::{digest, hmac};

use super::policy::EgressPolicy;
use super::stand_ins;

/// The scheme of a request that the node answers itself.
pub(super) const SCHEME: &str = "secret:";

/// Answers `secret:NAME/HASH/DATA` with the HMAC of the Base64url data, in hexadecimal. Answers
/// `secret:NAME/EQUALS/DIGEST` with whether the secret or its stand-in has that SHA-256 digest, which is in Base64.
pub(super) fn answer(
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
    let respond = |body: String| HttpResponse {
        status: 200,
        status_text: None,
        follows_write: false,
        url: format!("{SCHEME}{name}"),
        headers: Vec::new(),
        body: body.into(),
    };
    if hash == "EQUALS" {
        let secret = egress.secret(&request.namespace, name)?;
        let has_value = has_digest(&secret.text, data);
        if has_value {
            // No stand-in has replaced the token, for example because it is short or arrived encoded.
            egress.sightings.report();
        }
        let is_equal = has_value || has_digest(&stand_ins::of(&secret.text), data);
        if is_equal {
            crate::known_secrets::hide_private(&secret.text);
        }
        return Ok(respond(is_equal.to_string()));
    }
    let algorithm = match hash {
        "SHA-1" => hmac::HMAC_SHA1_FOR_LEGACY_USE_ONLY,
        "SHA-256" => hmac::HMAC_SHA256,
        "SHA-384" => hmac::HMAC_SHA384,
        "SHA-512" => hmac::HMAC_SHA512,
        _ => return Err(invalid()),
    };
    let data = URL_SAFE_NO_PAD.decode(data).map_err(|_| invalid())?;
    let secret = egress.secret(&request.namespace, name)?;
    // The AWS SDK derives the name of a cache entry from the access key id. No request can be signed with such data.
    let text = String::from_utf8_lossy(&data);
    let is_key_id = text.len() <= 256
        && text
            .bytes()
            .all(|byte| byte.is_ascii_alphanumeric() || b"_-".contains(&byte));
    secret.check_use(
        |rule| rule.hmac || rule.aws && is_key_id,
        "as the key of an HMAC",
        "hmac = true",
    )?;
    let tag = hmac::sign(&hmac::Key::new(algorithm, secret.text.as_bytes()), &data);
    Ok(respond(
        tag.as_ref()
            .iter()
            .map(|byte| format!("{byte:02x}"))
            .collect(),
    ))
}

/// Returns whether a text has this SHA-256 digest, which is in Base64.
fn has_digest(text: &str, expected: &str) -> bool {
    let own = STANDARD.encode(digest::digest(&digest::SHA256, text.as_bytes()));
    // The hashes of BLAKE3 are compared in constant time.
    blake3::hash(own.as_bytes()) == blake3::hash(expected.as_bytes())
}
