//! Recognises OAuth tokens in replies, and replaces them in the views of the HTTP API.

use std::collections::BTreeSet;
use std::sync::LazyLock;

use cluster::record::{HistoryRecord, TurnInput};
use memchr::memmem;
use regex::Regex;
use serde::Serialize;
use serde::de::DeserializeOwned;
use serde_json::Value;

use crate::gateway::GatewayError;
use crate::known_secrets::PRIVATE_BYTES_MIN;
use crate::redaction::Redactor;

/// The fields of a token response in OAuth 2.0 and OpenID Connect. Many providers and SDKs write them in camel case.
const FIELD: &str = "(?i-u:(?:access|refresh|id)_?token)";
/// A part of every such name, as a stored body has it in ASCII and in UTF-16.
const STORED_PARTS: [&[u8]; 2] = [b"oken", b"o\0k\0e\0n"];
/// The length of the start by which a token is found in a text that has shortened it.
const START_BYTES: usize = 48;

static MENTION: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(FIELD).expect("the pattern is valid"));
static NAME: LazyLock<Regex> =
    LazyLock::new(|| Regex::new(&format!("^{FIELD}$")).expect("the pattern is valid"));

/// The values of tokens.
#[derive(Clone, Default)]
pub(crate) struct IssuedTokens(BTreeSet<String>);

impl IssuedTokens {
    /// Adds the tokens in the reply that a step has received.
    pub(crate) fn add_step(&mut self, step: &HistoryRecord) {
        if let TurnInput::Reply { body, .. } = &step.input
            && STORED_PARTS
                .iter()
                .any(|part| memmem::find(body.bytes(), part).is_some())
            && let Ok(reply) = body.data()
        {
            self.add_document(&reply.to_json());
        }
    }

    /// Returns the tokens in the body of a response.
    pub(crate) fn in_response(body: &[u8]) -> IssuedTokens {
        let mut tokens = IssuedTokens::default();
        if memmem::find(body, STORED_PARTS[0]).is_some() {
            tokens.add_document(&String::from_utf8_lossy(body));
        }
        tokens
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Adds the tokens in JSON or in a form.
    fn add_document(&mut self, text: &str) {
        if !MENTION.is_match(text) {
            return;
        }
        if let Ok(value) = serde_json::from_str(text) {
            self.add_reply(&value);
            return;
        }
        for (name, value) in url::form_urlencoded::parse(text.trim().as_bytes()) {
            if NAME.is_match(&name) {
                self.add(&value);
            }
        }
    }

    pub(super) fn add_reply(&mut self, reply: &Value) {
        match reply {
            // The body of a response to `fetch` is text.
            Value::String(text) => self.add_document(text),
            Value::Array(items) => items.iter().for_each(|item| self.add_reply(item)),
            Value::Object(fields) => {
                for (name, value) in fields {
                    match value.as_str() {
                        Some(token) if NAME.is_match(name) => self.add(token),
                        _ => self.add_reply(value),
                    }
                }
            }
            _ => {}
        }
    }

    /// Adds the bearer token of a request, whose origin history may no longer show.
    pub(crate) fn add_request(&mut self, json: &str) {
        let request: Value = serde_json::from_str(json).unwrap_or_default();
        for (name, value) in request["headers"].as_object().into_iter().flatten() {
            self.add_header(name, value.as_str().unwrap_or_default());
        }
    }

    pub(crate) fn add_header(&mut self, name: &str, value: &str) {
        if name.eq_ignore_ascii_case("authorization")
            && let Some((scheme, token)) = value.split_once(' ')
            && scheme.eq_ignore_ascii_case("bearer")
        {
            self.add(token);
        }
    }

    fn add(&mut self, token: &str) {
        // Replacing a number or the punctuation of JSON would make a view invalid.
        let is_plain = |byte: u8| byte.is_ascii_graphic() && !br#""\{}[],"#.contains(&byte);
        if token.len() >= PRIVATE_BYTES_MIN
            && token.bytes().all(is_plain)
            && token.parse::<f64>().is_err()
            && !token.contains(vm::placeholder::MARKER)
        {
            self.0.insert(token.to_owned());
        }
    }

    /// Hides these tokens in spans and logs from now on.
    pub(crate) fn remember(&self) {
        self.values().for_each(crate::recent_tokens::remember);
    }

    pub(crate) fn extend(&mut self, other: IssuedTokens) {
        self.0.extend(other.0);
    }

    pub(super) fn values(&self) -> impl ExactSizeIterator<Item = &str> {
        self.0.iter().map(String::as_str)
    }

    /// Returns a view with `[secret]` in place of each token.
    pub(crate) fn hide<T: Serialize + DeserializeOwned>(&self, view: T) -> Result<T, GatewayError> {
        if self.0.is_empty() {
            return Ok(view);
        }
        let failed = |error: serde_json::Error| GatewayError::Unavailable {
            detail: format!("cannot hide the tokens in the response: {error}"),
            unknown: false,
        };
        let text = serde_json::to_string(&view).map_err(failed)?;
        // A redactor is slow with thousands of tokens that start alike, so it gets only those that may occur.
        let mut redactor = Redactor::default();
        for token in self.values().filter(|token| may_occur(token, &text)) {
            redactor.add_with_start(token);
        }
        serde_json::from_str(&redactor.text(&text)).map_err(failed)
    }
}

/// Returns whether a text may have a token in any form. No escape changes letters and digits.
pub(super) fn may_occur(token: &str, text: &str) -> bool {
    let runs = token.split(|it: char| !it.is_ascii_alphanumeric());
    let longest = runs.max_by_key(|run| run.len()).unwrap_or_default();
    let start = &token[..token.len().min(START_BYTES)];
    [longest, start]
        .iter()
        .any(|part| memmem::find(text.as_bytes(), part.as_bytes()).is_some())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_token_is_found_in_each_form_of_a_response() {
        const TOKEN: &str = "1//0g-Zq8Lm2Xv9Tb4Nc7=";
        for body in [
            json!({ "access_token": TOKEN }),
            json!({ "AuthenticationResult": { "IdToken": TOKEN } }),
            json!(r#"{"refresh_token":"1\/\/0g-Zq8Lm2Xv9Tb4Nc7\u003d"}"#),
            json!("access_token=1%2F%2F0g-Zq8Lm2Xv9Tb4Nc7%3D&token_type=bearer"),
        ] {
            let mut tokens = IssuedTokens::default();
            tokens.add_reply(&json!({ "status": 200, "body": body }));
            let shown = tokens
                .hide(json!([body, format!("Bearer {TOKEN}")]))
                .unwrap();
            assert!(!shown.to_string().contains("Zq8Lm2"), "{shown}");
        }
    }

    #[test]
    fn other_values_are_shown() {
        let reply = json!({
            "next_page_token": "Zq8Lm2Xv9Tb4Nc7Rk1",
            "access_token": "1234567890123456",
            "total": 1_234_567_890_123_456_u64,
        });
        let mut tokens = IssuedTokens::default();
        tokens.add_reply(&reply);
        assert_eq!(tokens.hide(reply.clone()).unwrap(), reply);
    }
}
