//! Validates JSON Web Tokens from external issuers, such as OIDC providers and Kubernetes.
//!
//! A token must have the audience `troupe`, an expiry time, and a signature from an issuer listed in `access.toml`.

mod keys;
mod signatures;

use std::collections::BTreeMap;
use std::path::Path;
use std::time::Instant;

use anyhow::ensure;
use jsonwebtoken::{DecodingKey, Validation, dangerous, decode, decode_header};
use serde::Deserialize;
use serde_json::Value;

const AUDIENCE: &str = "troupe";

pub(super) type Claims = BTreeMap<String, Value>;

/// A trusted token issuer.
#[derive(Clone, Debug, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Issuer {
    /// The issuer's URL, which must equal the `iss` claim.
    pub(super) url: String,
    /// A key set file in the secrets directory, used instead of fetching the keys.
    pub(super) keys: Option<String>,
}

impl Issuer {
    /// Rejects an issuer whose keys would be fetched over an insecure connection.
    pub(super) fn check(&self) -> anyhow::Result<()> {
        ensure!(
            self.keys.is_some() || keys::is_safe(&self.url),
            "`{}`: keys can only be fetched over https; alternatively set `keys` to a file that contains them",
            self.url
        );
        Ok(())
    }
}

#[derive(Debug, Default)]
pub(super) struct Checker(keys::Keys);

impl Checker {
    /// Returns the claims of a token; `None` if it is malformed or not currently valid.
    pub(super) async fn claims(
        &self,
        directory: &Path,
        issuers: &[Issuer],
        token: &str,
    ) -> Option<Claims> {
        signatures::install();
        let header = decode_header(token).ok()?;
        let claims: Claims = dangerous::insecure_decode_claims(token).ok()?;
        let issuer = claims.get("iss")?.as_str()?;
        let issuer = issuers.iter().find(|known| known.url == issuer)?;
        let key = self
            .0
            .find(directory, issuer, &header.kid?, Instant::now())
            .await?;
        if !signatures::ALGORITHMS.contains(&header.alg) {
            return None;
        }
        let mut validation = Validation::new(header.alg);
        validation.set_audience(&[AUDIENCE]);
        validation.set_issuer(&[&issuer.url]);
        validation.set_required_spec_claims(&["exp", "aud", "iss"]);
        validation.validate_nbf = true;
        let checked = decode::<Claims>(token, &DecodingKey::from_jwk(&key).ok()?, &validation);
        checked.ok().map(|token| token.claims)
    }
}

/// Returns whether a token has all required claims. An array claim matches if it contains the required value.
pub(super) fn claims_match(required: &Claims, claims: &Claims) -> bool {
    required
        .iter()
        .all(|(name, required)| match claims.get(name) {
            Some(Value::Array(values)) => values.contains(required),
            claims => claims == Some(required),
        })
}

#[cfg(test)]
mod tests;
