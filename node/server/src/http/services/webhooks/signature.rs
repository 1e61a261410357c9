//! Verifies the HMAC-SHA256 signatures of Stripe, GitHub and Standard Webhooks, in constant time.

use std::time::Duration;

use api::Problem;
use axum::http::HeaderMap;
use base64::Engine as _;
use base64::engine::general_purpose::{STANDARD as BASE64, STANDARD_NO_PAD};
use ring::hmac;

use crate::access::webhooks::Scheme;

/// Why a delivery is not authentic. The messages are sent to the caller, so they reveal nothing about secrets.
#[derive(Debug, PartialEq, Eq, thiserror::Error)]
pub(super) enum SignatureError {
    #[error("the request has no `{0}` header")]
    Missing(&'static str),
    #[error("the `{0}` header does not have the form that the scheme requires")]
    Malformed(&'static str),
    #[error("the signature does not match the body and any of the webhook's secrets")]
    Mismatch,
    #[error(
        "the signed timestamp differs from the node's clock by {age_s} s, but at most {max_s} s are allowed"
    )]
    Stale { age_s: u64, max_s: u64 },
}

impl SignatureError {
    pub(super) fn problem(&self) -> Problem {
        let detail = self.to_string();
        match self {
            SignatureError::Stale { .. } => {
                Problem::new(400, "E-webhook-stale", "stale webhook timestamp", detail).with_hint(
                    "check the node's clock; a provider signs each retry with a new timestamp",
                )
            }
            _ => Problem::new(
                401,
                "E-webhook-signature",
                "invalid webhook signature",
                detail,
            )
            .with_hint(
                "check `scheme` and the value of `secret`, and that no proxy changes the body",
            ),
        }
    }
}

/// The signatures in the headers of a request.
#[derive(Debug)]
pub(super) struct Signatures {
    /// The signed text that precedes the body.
    prefix: String,
    /// During a rotation, a provider signs with several secrets.
    tags: Vec<Vec<u8>>,
    /// The signed time, in Unix seconds.
    timestamp_s: Option<u64>,
}

impl Signatures {
    /// Parses the headers of a scheme. Returns `None` if the scheme has no signatures.
    pub(super) fn read(
        scheme: Scheme,
        headers: &HeaderMap,
    ) -> Result<Option<Signatures>, SignatureError> {
        match scheme {
            Scheme::Stripe => stripe(headers).map(Some),
            Scheme::Github => github(headers).map(Some),
            Scheme::Standard => standard(headers).map(Some),
            Scheme::Token => Ok(None),
        }
    }

    /// Checks that one signature was made with one of `keys`, and then that it is recent.
    pub(super) fn verify(
        &self,
        keys: &[hmac::Key],
        body: &[u8],
        now_s: u64,
        tolerance: Duration,
    ) -> Result<(), SignatureError> {
        let is_signer = |key: &hmac::Key| {
            let mut context = hmac::Context::with_key(key);
            context.update(self.prefix.as_bytes());
            context.update(body);
            // The body is hashed once, however many signatures there are. `blake3::Hash` compares in constant time.
            let expected = blake3::hash(context.sign().as_ref());
            self.tags.iter().any(|tag| blake3::hash(tag) == expected)
        };
        if !keys.iter().any(is_signer) {
            return Err(SignatureError::Mismatch);
        }
        let age_s = self.timestamp_s.map_or(0, |at_s| at_s.abs_diff(now_s));
        let max_s = tolerance.as_secs();
        if age_s <= max_s {
            Ok(())
        } else {
            Err(SignatureError::Stale { age_s, max_s })
        }
    }
}

/// Converts the text of a secret to a key. Returns `None` if it is empty or not valid in the scheme.
pub(super) fn key(scheme: Scheme, secret: &str) -> Option<hmac::Key> {
    let bytes = match scheme {
        Scheme::Standard => {
            let encoded = secret.strip_prefix("whsec_").unwrap_or(secret);
            STANDARD_NO_PAD.decode(encoded.trim_end_matches('=')).ok()?
        }
        _ => secret.as_bytes().to_vec(),
    };
    (!bytes.is_empty()).then(|| hmac::Key::new(hmac::HMAC_SHA256, &bytes))
}

fn header<'h>(headers: &'h HeaderMap, name: &'static str) -> Result<&'h str, SignatureError> {
    let value = headers.get(name).ok_or(SignatureError::Missing(name))?;
    let text = value.to_str().ok().filter(|text| !text.is_empty());
    text.ok_or(SignatureError::Malformed(name))
}

fn hex(text: &str) -> Option<Vec<u8>> {
    // Any 32 bytes are a valid `blake3::Hash`.
    Some(blake3::Hash::from_hex(text).ok()?.as_bytes().to_vec())
}

/// `Stripe-Signature: t=SECONDS,v1=HEX,v1=HEX`, over `SECONDS.BODY`.
fn stripe(headers: &HeaderMap) -> Result<Signatures, SignatureError> {
    const NAME: &str = "stripe-signature";
    let items = header(headers, NAME)?.split(',').map(str::trim);
    let timestamp = items.clone().find_map(|item| item.strip_prefix("t="));
    let timestamp = timestamp.unwrap_or_default();
    Ok(Signatures {
        prefix: format!("{timestamp}."),
        tags: items
            .filter_map(|item| hex(item.strip_prefix("v1=")?))
            .collect(),
        timestamp_s: Some(
            timestamp
                .parse()
                .map_err(|_| SignatureError::Malformed(NAME))?,
        ),
    })
}

/// `X-Hub-Signature-256: sha256=HEX`, over the body alone.
fn github(headers: &HeaderMap) -> Result<Signatures, SignatureError> {
    const NAME: &str = "x-hub-signature-256";
    let tag = header(headers, NAME)?.strip_prefix("sha256=").and_then(hex);
    Ok(Signatures {
        prefix: String::new(),
        tags: vec![tag.ok_or(SignatureError::Malformed(NAME))?],
        timestamp_s: None,
    })
}

/// Returns the names of the id, timestamp and signature headers of a Standard Webhooks request.
pub(super) fn standard_headers(headers: &HeaderMap) -> [&'static str; 3] {
    if headers.contains_key("svix-signature") && !headers.contains_key("webhook-signature") {
        ["svix-id", "svix-timestamp", "svix-signature"]
    } else {
        ["webhook-id", "webhook-timestamp", "webhook-signature"]
    }
}

/// `webhook-signature: v1,BASE64 v1,BASE64`, over `ID.SECONDS.BODY`.
fn standard(headers: &HeaderMap) -> Result<Signatures, SignatureError> {
    let [id, time, signature] = standard_headers(headers);
    let items = header(headers, signature)?.split(' ');
    let tags = items.filter_map(|item| BASE64.decode(item.strip_prefix("v1,")?).ok());
    let (id, timestamp) = (header(headers, id)?, header(headers, time)?);
    Ok(Signatures {
        prefix: format!("{id}.{timestamp}."),
        tags: tags.collect(),
        timestamp_s: Some(
            timestamp
                .parse()
                .map_err(|_| SignatureError::Malformed(time))?,
        ),
    })
}
