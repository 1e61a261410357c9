//! Removes credentials from the texts that are sent to a collector.
//!
//! A script's secrets are placeholders and never appear here. This is for the credentials that reach a worker as data,
//! such as a signed URL in a message, or a token that a server repeats in an error.
//!
//! A credential is recognized by its own form, by its name, or by its place in a URL. No search knows about escapes: a text is searched
//! again after each level of them has been decoded, and whatever any level finds is removed from the original.

mod escapes;
mod forms;
mod names;
mod paths;

use std::borrow::Cow;
use std::ops::Range;

use opentelemetry::trace::Status;
use opentelemetry::{Array, Value};
use opentelemetry_sdk::trace::SpanData;

use escapes::Decoded;

const REDACTED: &str = "REDACTED";

/// The length from which a text may have been shortened before it arrives here.
const CUT_BYTES_MIN: usize = 2000;
/// The number of levels of escapes that are decoded.
const LEVELS_MAX: usize = 5;

/// Replaces what looks like a credential with `REDACTED`, as OpenTelemetry's conventions do.
pub(super) fn redact(text: &str) -> Cow<'_, str> {
    match crate::recent_tokens::redact_for_telemetry(text) {
        Cow::Borrowed(text) => redact_by_form(text),
        Cow::Owned(text) => redact_by_form(&text).into_owned().into(),
    }
}

fn redact_by_form(text: &str) -> Cow<'_, str> {
    // Most texts are short names, which no pattern matches.
    let has_scheme = || text.contains("earer ") || text.contains("asic ");
    if text.len() < 16 && !text.contains([':', '=', '/', '>', ',', '%', '-']) && !has_scheme() {
        return Cow::Borrowed(text);
    }
    let may_be_cut = text.len() >= CUT_BYTES_MIN;
    let levels = std::iter::successors(Some(Decoded::of(text)), Decoded::next_level);
    let mut found = Vec::new();
    for level in levels.take(LEVELS_MAX + 1) {
        let ranges = forms::find(level.text(), may_be_cut).chain(names::find(level.text()));
        let ranges = ranges.chain(paths::find(level.text()));
        found.extend(ranges.map(|range| level.in_original(range)));
    }
    replace(text, found)
}

/// Replaces each group of overlapping ranges once.
fn replace(text: &str, mut ranges: Vec<Range<usize>>) -> Cow<'_, str> {
    ranges.retain(|range| !range.is_empty());
    ranges.sort_by_key(|range| range.start);
    let (mut redacted, mut copied) = (String::new(), None);
    for range in ranges {
        if copied.is_none_or(|copied| copied < range.start) {
            redacted.extend([&text[copied.unwrap_or(0)..range.start], REDACTED]);
        }
        copied = copied.max(Some(range.end));
    }
    copied.map_or(Cow::Borrowed(text), |at| (redacted + &text[at..]).into())
}

/// Returns whether the name of an attribute that a script has set says that its value is a credential.
fn is_credential(name: &str) -> bool {
    let is_own = ["troupe.", "exception.", "http.re"]
        .iter()
        .any(|it| name.starts_with(it));
    (!is_own || name.contains(".header.")) && names::is_credential(name)
}

/// Returns whether an attribute holds an id, an address or a constant.
fn is_identifier(name: &str) -> bool {
    let of_troupe = name.strip_prefix("troupe.");
    of_troupe.is_some_and(|it| {
        matches!(
            it,
            "instance" | "key" | "run" | "target" | "worker" | "message.id"
        )
    }) || ["messaging.", "rpc.", "server.", "peer."]
        .iter()
        .any(|prefix| name.starts_with(prefix))
}

pub(super) fn redact_span(span: &mut SpanData) {
    if let Status::Error { description } = &mut span.status {
        *description = redact(description).into_owned().into();
    }
    let names = span.events.events.iter_mut().map(|event| &mut event.name);
    for name in names.chain([&mut span.name]) {
        if let Cow::Owned(changed) = redact(name) {
            *name = changed.into();
        }
    }
    let of_events = span
        .events
        .events
        .iter_mut()
        .flat_map(|event| &mut event.attributes);
    for attribute in span.attributes.iter_mut().chain(of_events) {
        let name = attribute.key.as_str();
        let is_harmless = || match attribute.value {
            Value::Bool(_) => true,
            Value::I64(_) | Value::F64(_) => names::is_measurement(name),
            _ => false,
        };
        if is_credential(name) && !is_harmless() {
            attribute.value = REDACTED.into();
        }
        if let Value::Array(Array::String(texts)) = &mut attribute.value {
            for text in texts {
                if let Cow::Owned(changed) = redact(text.as_str()) {
                    *text = changed.into();
                }
            }
        }
        // Ids and addresses stay as they are, so that a search finds them.
        if let Value::String(text) = &attribute.value
            && !is_identifier(attribute.key.as_str())
            && let Cow::Owned(changed) = redact(text.as_str())
        {
            attribute.value = changed.into();
        }
    }
}

#[cfg(test)]
mod tests {
    use regex::Regex;

    use super::*;

    #[test]
    fn credentials_are_removed() {
        // Each case has the credential between « and ».
        let marked = Regex::new("«[^»]*»").unwrap();
        for case in [
            "GET https://files.example/a.pdf?Expires=«1»&Signature=«c2ln%2B==»: status 500",
            "cannot connect to postgres://«app:p@ss»@db.example:5432/shop",
            "see https://app.example/done#access_token=«abc».",
            "POST https://hooks.slack.com/«services/T01/B02/abcDEF» failed",
            "https://chat.example/api/webhooks/12/«a-b_c» and /bot12:«AAb-c»/send",
            "https://app.example/reset/«Zq8Lm2Xv9Tb4Nc7Rk1»/confirm returned status 500",
            "POST ping.example/«0f8fad5b-d9cb-469f-a165-70867728950e»: timed out",
            r#"{"url":"https:\/\/rpc.example\/v2\/«kq3-x_Zq8Lm2Xv9Tb4Nc»"}"#,
            "/hooks/«qzkxwvjhgfdmnbplrtcs»",
            "Authorization: «Basic dXNlcjpwYXNz»",
            r#"{"set-cookie":"«id=1; Secure»","x-api-key": "«two words»"}"#,
            r#"body {\"client_secret\":\"«abc»\"}"#,
            "rejected Bearer «abc.def-123», password=«hunter2», token: «12345678».",
            r#"{"got":"Bearer «LEAKh7z»"} sent Bearer «dev123». Then bearer «a.b», and Bearer «changeme»"#,
            "password: «two words»\nuser: ann",
            r#"{"tokens":[«"abc"»],"max_tokens":100,"api_keys":{«"live":"abc"»}}"#,
            "{&quot;password&quot;:&quot;«a&amp;b»&quot;,&#34;token&#x22;:&quot;«c»&quot;}",
            r#"state=%7B%22secret%22%3A%22«a%20b»%22%7D {"hook":"\u0022token\u0022:\u0022«abc»\u0022"}"#,
            r#"Cookie: «theme="dark"; sid=1»"#,
            r#"{"secret":{«"value":"a"»}} {"name":"password","value":"«a»"}"#,
            r#"{"password":{«"old":"a}b","new":{"x":[1]}»},"user":"ann"}"#,
            r#"{\"token\":\"«a\\\"b»\",\"user\":\"ann\"} {\"auth\":{«\"a\":\"}\"»}} end"#,
            r#"Authorization: «Digest username="a", response="b"»"#,
            r#"redis://«:hunter2»@cache:6379 sent Basic «dXNlcjpwYXNz» <Secret id="1">«a<b»</Secret>"#,
            r#"wrong password: «hunter»" and AccountKey=«abc+/=» and cut {"token":"«é\»"#,
            "Incorrect API key provided: «sk-proj-0123456789abcdef»",
            r#"{"set-cookie":[«"sid=1","b=2"»],"password":"«a\"b»","secretKey":"«c»"}"#,
            r#"[["authorization","«Basic abc»"]] {"private_key":"«x\ny»"}"#,
            r#"Map {"password" => "«abc»"} <password>«abc»</password> m.token === '«abc»'"#,
            "postgres://«bob:a/b»@db/x postgres://«bob:p@ss/x»@db/x",
            "Uid=sa;Pwd=«abcd»; DB_PASS=«abcd» mysql --password «abc» %3Ftoken%3D«abc» sig=«abcd»",
            r#"{"url":"https:\/\/«app:pw»@pay.example\/x","hook":"https:\\/\\/hooks.slack.com\\/«T01\\/ab»"}"#,
            "next=https%3A%2F%2F«app%3Apw»%40pay.example «app:p@ss»@tcp(db:3306)/shop",
            "'postgres://«admin:it's»@db.example/x?q=«o'brien»' failed",
            "user=%s token=«%s ann abc»",
            "password: «|\n  abc»",
            "bearer «Ab34x»",
            r#"<property name="password" value="«abc»"/> <add key='ApiKey' value='«abc»'/>"#,
            r#"<entry key="db.password">«abc»</entry> <input name="token" type="hidden" value="«abc»">"#,
            "- name: DB_PASSWORD\n  value: «abc»\n- name: DB_USER\n  value: ann",
            "jdbc:oracle:thin:«lab/abc»@//db:1521/x",
            "curl -u «app:pw» --user '«app:pw»' https://pay.example",
            "API key: «a1b2c3d4», Invalid API key provided: «a1b2c3d4». Access key id: «A1b2»",
            "«eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.c2ln» has expired",
        ] {
            let expected = marked.replace_all(case, "REDACTED");
            assert_eq!(redact(&case.replace(['«', '»'], "")), expected);
        }
    }

    #[test]
    fn a_url_that_was_cut_before_its_host_loses_its_password() {
        let start = "long ".repeat(CUT_BYTES_MIN);
        assert_eq!(
            redact(&format!("{start}postgres://app:1pass")),
            format!("{start}postgres://REDACTED")
        );
    }

    #[test]
    fn a_number_is_a_credential_unless_its_name_is_that_of_a_measurement() {
        for name in [
            "ai.usage.inputTokens",
            "gen_ai.time_to_first_token",
            "cost.perToken",
        ] {
            assert!(
                names::is_credential(name) && names::is_measurement(name),
                "{name}"
            );
        }
        for name in ["otp.token", "user.password"] {
            assert!(
                names::is_credential(name) && !names::is_measurement(name),
                "{name}"
            );
        }
    }

    #[test]
    fn other_text_is_kept() {
        for text in [
            "#0 Bank charge step=refresh_token key=new",
            "Unexpected token: <, and max_tokens: 4096, 100%25 of C:\\new &amp; old",
            "API key: missing; write to mailto:ann@example.org, or run sort -u names.txt",
            "GET https://shop.example/users/ann@example.org/orders/1234567890/shipping-addresses",
            "POST https://ai.example/v1beta/models/gemini-1.5-flash:streamGenerateContent",
            "GET https://files.example/2026-01-31/Annual%20Report%202025.pdf",
            "GET https://shop.example:8443/users/ann@example.org",
            "invalid token: expired 5 minutes ago, bad signature: Mismatch",
            r#"missing: "token", reason unknown; Basic authentication is required"#,
            "use Basic auth. A Bearer Token is required",
            "the bearer token is missing; is task-0123456789abcdef0 done?",
        ] {
            assert_eq!(redact(text), text);
        }
    }
}
