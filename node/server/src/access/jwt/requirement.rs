//! The `jwt` field of a client in `access.toml`: the issuer, audience and claims that a token must have.

use std::collections::BTreeMap;

use anyhow::{Context, ensure};
use serde_json::Value;

use super::issuer::Issuer;
use crate::access::one_or_more::OneOrMore;

pub(in crate::access) type Claims = BTreeMap<String, Value>;

#[derive(Clone, Debug)]
pub(in crate::access) struct Requirement {
    issuer_url: String,
    /// The token must have one of these audiences.
    audiences: Vec<String>,
    claims: Claims,
}

impl Requirement {
    pub(in crate::access) fn read(
        mut claims: Claims,
        issuers: &BTreeMap<String, Issuer>,
    ) -> anyhow::Result<Requirement> {
        let name = claims.remove("issuer");
        let name = name.as_ref().and_then(|name| name.as_str());
        let name = name.context("`jwt` needs `issuer`, the name of an `[issuer.…]`")?;
        let issuer = issuers.get(name);
        let issuer = issuer.with_context(|| format!("[issuer.{name}] is not defined"))?;
        let own = claims
            .remove("aud")
            .map(serde_json::from_value::<OneOrMore>);
        let own = own.transpose().ok();
        let own = own.context("`aud` must be a string or an array of strings")?;
        // GitHub, Google and Kubernetes let any user request any audience.
        ensure!(
            !claims.is_empty(),
            "`jwt` needs a claim such as `sub`, because `aud` can be requested by any user of {name}; to accept them \
             all, add `iss = \"{}\"`",
            issuer.url
        );
        Ok(Requirement {
            issuer_url: issuer.url.clone(),
            audiences: own.map_or_else(|| issuer.audiences(), Vec::from),
            claims,
        })
    }

    pub(in crate::access) fn has_issuer_of(&self, token: &Claims) -> bool {
        token.get("iss").is_some_and(|url| *url == self.issuer_url)
    }

    pub(in crate::access) fn is_met_by(&self, token: &Claims) -> bool {
        self.has_issuer_of(token) && self.has_audience(token) && self.unmet(token).is_none()
    }

    /// Describes what a token of the right issuer lacks, without the values of its claims other than `aud`.
    pub(in crate::access) fn explain(&self, token: &Claims) -> String {
        match self.unmet(token).filter(|_| self.has_audience(token)) {
            Some((name, value)) if token.contains_key(name) => format!("`{name}` to match {value}"),
            Some((name, _)) => format!("the claim `{name}`, which the token lacks"),
            None => format!(
                "the audience {}, but `aud` is {}",
                self.audiences.join(" or "),
                token.get("aud").map_or_else(|| "absent".to_owned(), quoted)
            ),
        }
    }

    fn has_audience(&self, token: &Claims) -> bool {
        let has = |audience: &String| match token.get("aud") {
            Some(Value::Array(all)) => all.iter().any(|one| one == audience),
            one => one.is_some_and(|one| one == audience),
        };
        self.audiences.iter().any(has)
    }

    fn unmet(&self, token: &Claims) -> Option<(&String, &Value)> {
        let mut claims = self.claims.iter();
        claims.find(|(name, required)| !token.get(*name).is_some_and(|has| matches(required, has)))
    }
}

/// Returns whether a claim has the required value. A required table or array lists what the claim must contain, and
/// matches nothing if it is empty. An array claim matches if one of its elements does.
fn matches(required: &Value, claim: &Value) -> bool {
    match (required, claim) {
        (Value::Array(all), _) => !all.is_empty() && all.iter().all(|one| matches(one, claim)),
        (_, Value::Array(elements)) => elements.iter().any(|element| matches(required, element)),
        (Value::Object(fields), _) => {
            let has = |(name, required)| {
                claim
                    .get::<&String>(name)
                    .is_some_and(|has| matches(required, has))
            };
            !fields.is_empty() && fields.iter().all(has)
        }
        _ => required == claim,
    }
}

/// Formats a value from a token for the log: escaped, and of bounded length.
pub(in crate::access) fn quoted(value: &Value) -> String {
    const CHARACTERS_MAX: usize = 200;
    value.to_string().chars().take(CHARACTERS_MAX).collect()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn an_audience_alone_admits_nobody() {
        let issuer = toml::from_str(r#"url = "https://sso.example""#).unwrap();
        let issuers = BTreeMap::from([("sso".to_owned(), issuer)]);
        let read = |claims| Requirement::read(serde_json::from_value(claims).unwrap(), &issuers);
        assert!(read(json!({ "issuer": "sso", "aud": "api" })).is_err());
        assert!(
            read(json!({ "issuer": "sso", "aud": "api", "iss": "https://sso.example" })).is_ok()
        );
    }

    #[test]
    fn tables_and_arrays_list_what_a_claim_must_contain() {
        let claim = json!({ "roles": ["a", "b"], "pod": { "name": "x" }, "orgs": [{ "id": 1 }], "ok": true });
        for required in [
            json!({ "roles": "a" }),
            json!({ "roles": ["b", "a"], "ok": true }),
            json!({ "pod": { "name": "x" }, "orgs": { "id": 1 } }),
        ] {
            assert!(matches(&required, &claim), "{required}");
        }
        for required in [
            json!({}),
            json!({ "roles": [] }),
            json!({ "roles": ["a", "c"] }),
            json!({ "pod": "x" }),
            json!({ "pod.name": "x" }),
            json!({ "ok": "true" }),
            json!({ "roles": "a", "other": 1 }),
        ] {
            assert!(!matches(&required, &claim), "{required}");
        }
    }
}
