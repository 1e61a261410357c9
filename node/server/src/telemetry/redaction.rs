//! Removes credentials from the texts that are sent to a collector.
//!
//! A script's secrets are placeholders and never appear here. This is for the credentials that reach a worker as data,
//! such as a signed URL in a message, or a token that a server repeats in an error.

use std::borrow::Cow;
use std::sync::LazyLock;

use opentelemetry::Value;
use opentelemetry::trace::Status;
use opentelemetry_sdk::trace::SpanData;
use regex::Regex;

/// The names that mark a credential.
const NAME: &str = "(?:(?:api|access|private|secret)[_-]?key|token|secret|passw(?:or)?d|pwd|_pass|\\bsig|signature|authorization|cookie)";
/// The separator after such a name in JSON, in a list of pairs, in an inspected value or in source text.
const ASSIGN: &str = r#"(?:\\?["']?\s*(?:=>|[!=]==?|[:=])|\\?["'],)\s*"#;

/// In each pattern, group 1 is kept, and the rest of the match is the credential.
const PATTERNS: [&str; 18] = [
    // The user and password of a URL. A password may contain a slash, but a port and a path look the same.
    r#"(://)(?:[^/\s"':]+:[^\s"'@\d][^\s"']*|[^/\s"']+)(?<end>@)"#,
    // Every parameter of a URL, because each provider has its own names for keys and signatures.
    r#"([?&#][\w.%\[\]-]+=)[^&\s"'<>]*[^&\s"'<>:,.)\\]"#,
    // The webhooks of Slack and Discord, and Telegram's bots, have the credential in their path.
    r"(hooks\.slack\.com/)[\w/]+",
    r"(/api/webhooks/\d+/|/bot\d+:)[\w-]+",
    r#"(?i)((?:authorization|cookie)\s*[:=]\s*)[^"'\\\s\[=>][^\r\n]*"#,
    r"(?i)(\bbearer\s+)[\w.~+/=-]{8,}",
    r#"(?i)({name}",\s*"value":\s*")(?:[^"\\]|\\.)+"#,
    r"(?i)({name}{assign}\{)[^}]+",
    // A value in a list, in quotes, in escaped quotes, in an element, and without delimiters.
    r"(?i)({name}{assign}\[)[^\]]+",
    r#"(?i)({name}{assign}")(?:[^"\\]|\\.)+"#,
    r"(?i)({name}{assign}')(?:[^'\\]|\\.)+",
    r#"(?i)({name}{assign}\\")(?:[^"\\]|\\[^"])+"#,
    r"(?i)(<[\w:-]*{name}>)[^<]+",
    r#"(?i)({name}\s*[:=]\s*)[^\s"'\\&\[=>][^\s"'\\&]{2,}[^\s"'\\&:,.;)]"#,
    r#"(?i)(--[\w-]*{name}\s+|{name}%3D)[^\s"'\\&]+"#,
    r"(-----BEGIN [A-Z ]*PRIVATE KEY-----)[^-]+",
    // Keys whose issuers mark them with a prefix, and JSON Web Tokens.
    r"()\b(?:[sr]k[_-]|whsec_|gh[pousr]_|github_pat_|xox[a-z]-|A[KS]IA|AIza)[\w-]{16,}",
    r"()\beyJ[\w-]+\.[\w-]+\.[\w-]*",
];

static EXPRESSIONS: LazyLock<Vec<Regex>> = LazyLock::new(|| {
    let compile = |pattern: &&str| {
        Regex::new(&pattern.replace("{name}", NAME).replace("{assign}", ASSIGN))
            .expect("the patterns are valid")
    };
    PATTERNS.iter().map(compile).collect()
});

/// Replaces what looks like a credential with `REDACTED`, as OpenTelemetry's conventions do.
pub(super) fn redact(text: &str) -> Cow<'_, str> {
    let mut text = Cow::Borrowed(text);
    // Most texts are short names, which no pattern matches.
    if text.len() < 16 && !text.contains([':', '=', '/', '>', ',']) {
        return text;
    }
    for expression in &*EXPRESSIONS {
        if let Cow::Owned(changed) = expression.replace_all(&text, "${1}REDACTED${end}") {
            text = Cow::Owned(changed);
        }
    }
    text
}

/// Returns whether the name of an attribute that a script has set says that its value is a credential.
fn is_credential(name: &str) -> bool {
    let last = name.rsplit('.').next().unwrap_or_default().as_bytes();
    let ends_with = |end: &&str| {
        last.len() >= end.len()
            && last[last.len() - end.len()..].eq_ignore_ascii_case(end.as_bytes())
    };
    [
        "authorization",
        "cookie",
        "api-key",
        "api_key",
        "apikey",
        "token",
        "secret",
        "password",
    ]
    .iter()
    .any(ends_with)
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
        if is_credential(attribute.key.as_str()) {
            attribute.value = "REDACTED".into();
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
            "Authorization: «Basic dXNlcjpwYXNz»",
            r#"{"set-cookie":"«id=1; Secure»","x-api-key": "«two words»"}"#,
            r#"body {\"client_secret\":\"«abc»\"}"#,
            "rejected Bearer «abc.def-123», password=«hunter2», token: «12345678».",
            r#"Cookie: «theme="dark"; sid=1»"#,
            r#"{"secret":{«"value":"a"»}} {"name":"password","«value»":"«a»"}"#,
            "Incorrect API key provided: «sk-proj-0123456789abcdef»",
            r#"{"set-cookie":[«"sid=1","b=2"»],"password":"«a\"b»","secretKey":"«c»"}"#,
            r#"[["authorization","«Basic abc»"]] {"private_key":"«x\ny»"}"#,
            r#"Map {"password" => "«abc»"} <password>«abc»</password> m.token === '«abc»'"#,
            "postgres://«bob:a/b»@db/x postgres://«bob:p@ss/x»@db/x",
            "Uid=sa;Pwd=«abcd»; DB_PASS=«abcd» mysql --password «abc» %3Ftoken%3D«abc» sig=«abcd»",
            "«eyJhbGciOiJIUzI1NiJ9.eyJzdWIiOiIxIn0.c2ln» has expired",
        ] {
            let expected = marked.replace_all(case, "REDACTED");
            assert_eq!(redact(&case.replace(['«', '»'], "")), expected);
        }
    }

    #[test]
    fn other_text_is_kept() {
        for text in [
            "#0 Bank charge step=refresh_token key=new",
            "Unexpected token: <, and max_tokens: 4096",
            "GET https://shop.example/users/ann@example.org/orders/pi_3MtwBwLkdIwHu7ix28a3tqPa",
            "GET https://shop.example:8443/users/ann@example.org",
            "the bearer token is missing; is task-0123456789abcdef0 done?",
        ] {
            assert_eq!(redact(text), text);
        }
    }
}
