//! Validates JSON Web Tokens from external issuers, such as OIDC providers and Kubernetes.
//!
//! A token must have an expiry time and a signature from an issuer listed in `access.toml`. Its audience and other
//! claims are checked by each entry's [`Requirement`].

mod discovery;
mod exchange;
mod issuer;
mod keys;
mod requirement;
mod signatures;

use std::path::Path;
use std::time::Instant;

use jsonwebtoken::errors::ErrorKind;
use jsonwebtoken::{DecodingKey, Validation, dangerous, decode, decode_header};

pub(super) use discovery::Providers;
pub(super) use exchange::exchange;
pub use exchange::{ExchangeError, TokenResponse};
pub(super) use issuer::Issuer;
pub(super) use requirement::{Claims, Requirement, quoted};
pub(super) use signatures::install;

#[derive(Debug, Default)]
pub(super) struct Checker(keys::Keys);

impl Checker {
    /// Returns the claims of a token.
    ///
    /// # Errors
    /// If it is malformed or not currently valid. The message is for the log, and never contains the token.
    pub(super) async fn claims(
        &self,
        directory: &Path,
        issuers: &[Issuer],
        token: &str,
    ) -> Result<Claims, String> {
        signatures::install();
        let claims: Claims = dangerous::insecure_decode_claims(token)
            .map_err(|_| "it is neither a token in access.toml nor a signed JWT")?;
        let url = claims.get("iss").ok_or("it has no `iss` claim")?;
        let issuer = issuers.iter().find(|known| *url == known.url);
        let issuer = issuer.ok_or_else(|| format!("no [issuer] has the url {}", quoted(url)))?;
        let header = decode_header(token).map_err(|_| "its header is not valid")?;
        if !signatures::ALGORITHMS.contains(&header.alg) {
            let algorithm = header.alg;
            return Err(format!(
                "its algorithm is {algorithm:?}, but must be RS256, ES256 or EdDSA"
            ));
        }
        let id = header.kid.ok_or("its header has no key id (`kid`)")?;
        let key = self.0.find(directory, issuer, &id, Instant::now()).await?;
        let mut validation = Validation::new(header.alg);
        validation.set_issuer(&[&issuer.url]);
        validation.set_required_spec_claims(&["exp", "iss"]);
        validation.validate_aud = false;
        validation.validate_nbf = true;
        let checked = DecodingKey::from_jwk(&key).and_then(|key| decode(token, &key, &validation));
        let time = |name: &str| {
            let seconds = claims.get(name).and_then(|value| value.as_i64());
            let time = seconds.and_then(|seconds| chrono::DateTime::from_timestamp(seconds, 0));
            time.map_or_else(|| "an invalid time".to_owned(), |time| time.to_string())
        };
        checked
            .map(|token| token.claims)
            .map_err(|error| match error.kind() {
                ErrorKind::ExpiredSignature => format!("it expired at {}", time("exp")),
                ErrorKind::ImmatureSignature => format!("it is not valid before {}", time("nbf")),
                ErrorKind::MissingRequiredClaim(name) => format!("it has no `{name}` claim"),
                ErrorKind::InvalidClaimFormat(name) => format!("its `{name}` claim is not valid"),
                _ => format!(
                    "its signature does not match the key {} of [issuer.{}]",
                    quoted(&id.into()),
                    issuer.name
                ),
            })
    }
}

/// Checks the expiry again by the cluster's time, because this machine's clock may be behind.
pub(super) fn require_unexpired(claims: Claims, now_ms: u64) -> Result<Claims, String> {
    let earliest_s = (now_ms / 1_000).saturating_sub(Validation::default().leeway);
    match claims.get("exp").and_then(|it| it.as_f64()) {
        Some(expires_s) if expires_s >= earliest_s as f64 => Ok(claims),
        _ => Err(
            "it has expired by the cluster's time, although not by this node's clock".to_owned(),
        ),
    }
}

#[cfg(test)]
mod tests;
