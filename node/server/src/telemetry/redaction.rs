//! Removes credentials from the texts that are sent to a collector.
//!
//! A script's secrets are placeholders and never appear here. This is for the credentials that reach a worker as data,
//! such as a signed URL in a message, or a token that a server repeats in an error.
//!
//! A credential is recognized by its own form, or by its name. After a name, the whole value is removed, however it is
//! quoted or nested.

use std::borrow::Cow;
use std::ops::Range;
use std::sync::LazyLock;

use opentelemetry::trace::Status;
use opentelemetry::{Array, Value};
use opentelemetry_sdk::trace::SpanData;
use regex::{Captures, Regex};

const REDACTED: &str = "REDACTED";

/// The length from which a text may have been shortened before it arrives here.
const CUT_BYTES_MIN: usize = 2000;

/// The endings of the names that mark a credential.
const NAME: &str = r"(?:(?:api|access|private|secret|account|subscription|auth|signing|license)[_ -]?key(?:[_ -]?id)?|token|secret|passw(?:or)?d|passphrase|pwd|_pass|\bsig|signature|credentials?|session[_-]?id|\bjwt|\bauth|authorization|cookie)";

/// Credentials that their form identifies. Group 1 is kept.
const FORMS: [&str; 11] = [
    // The user and password of a URL. A password may contain a slash, but a port and a path look the same.
    r#"(:\\*/\\*/)(?:[^/\s":]*:[^\s"@\d][^\s"]*|[^/\s"]+)(?<end>@)"#,
    r#"(?i)(%3A%2F%2F)[\w.-]*%3A[^\s"&]*(?<end>%40)"#,
    // The same in a data source name of Go, and in a command line of curl.
    r#"()[\w.-]+:[^\s"']+(?<end>@(?:tcp|unix)\()"#,
    r#"(\s(?:-u|--user|--proxy-user)[\s=]+\\*["']?)[^\s"':]*:[^\s"'\\]*"#,
    // Every parameter of a URL, because each provider has its own names for keys and signatures.
    r#"([?&#][\w.%\[\]-]+=)[^&\s"<>]*[^&\s"'<>:,.)\\]"#,
    // The webhooks of Slack and Discord, and Telegram's bots, have the credential in their path.
    r"(hooks\.slack\.com\\*/)(?:\w|\\*/)+",
    r"(/api\\*/webhooks\\*/\d+\\*/|/bot\d+:)[\w-]+",
    r"(\b(?i:bearer)\s+|\bBasic\s+)(?:[\w.~+/=-]*[\d.+/=_-][\w.~+/=-]{4,}|[\w.~+/=-]{16,}|[A-Za-z\d]{4,}[a-z\d][A-Z][\w+/=]*)",
    r"(-----BEGIN [A-Z ]*PRIVATE KEY-----)[^-]+",
    // Keys whose issuers mark them with a prefix, and JSON Web Tokens.
    r"()\b(?:[sr]k[_-]|whsec_|gh[pousr]_|github_pat_|glpat-|xox[a-z]-|A[KS]IA|AIza|SG\.)[\w.-]{15,}[\w-]",
    r"()\beyJ[\w-]+\.[\w-]+\.[\w-]*",
];

/// The ways in which a name introduces its value. The match ends where the value begins.
const INTRODUCTIONS: [&str; 4] = [
    // JSON at any depth of escaping, an inspected value, a header, or source text.
    r#"(?<name>{name})(?: (?:provided|supplied|given|used|value))?\\*["']?[ \t]*(?:=>|[!=]==?|(?<colon>:)|=|%3D)\s*"#,
    // A list of pairs, or an object with a name and a value.
    r#"(?<paired>{name})\\*["'],\s*(?:\\*["']?value\\*["']?:\s*)?"#,
    r"(?<element><[\w:-]*{name}(?:\s[^<>]*)?>)",
    r"--[\w-]*{name}\s+",
];

fn compile(pattern: &str) -> Regex {
    Regex::new(&pattern.replace("{name}", NAME)).expect("the pattern is valid")
}

static FORM_EXPRESSIONS: LazyLock<[Regex; FORMS.len()]> = LazyLock::new(|| FORMS.map(compile));
static INTRODUCTION: LazyLock<Regex> =
    LazyLock::new(|| compile(&format!("(?i){}", INTRODUCTIONS.join("|"))));
/// The start of a URL that ends the text, and may have lost the `@` behind its password.
static CUT_AUTHORITY: LazyLock<Regex> =
    LazyLock::new(|| compile(r#"(:\\*/\\*/|%3A%2F%2F)[^\s"@]*$"#));
static POSTPONED: LazyLock<Regex> =
    LazyLock::new(|| compile(r#"^(?:\\*["']?(?:Bearer )?%[sdijoO](?-u:\b)|[|>][+-]?\r?\n)"#));
static NAME_AT_END: LazyLock<Regex> = LazyLock::new(|| compile("(?i){name}$"));

/// Replaces what looks like a credential with `REDACTED`, as OpenTelemetry's conventions do.
pub(super) fn redact(text: &str) -> Cow<'_, str> {
    // Most texts are short names, which no pattern matches.
    if text.len() < 16 && !text.contains([':', '=', '/', '>', ',']) {
        return Cow::Borrowed(text);
    }
    let mut text = Cow::Borrowed(text);
    let cut = (text.len() >= CUT_BYTES_MIN).then(|| &*CUT_AUTHORITY);
    for expression in cut.into_iter().chain(&*FORM_EXPRESSIONS) {
        if let Cow::Owned(changed) = expression.replace_all(&text, "${1}REDACTED${end}") {
            text = Cow::Owned(changed);
        }
    }
    redact_named_values(&text).map_or(text, Cow::Owned)
}

/// Replaces each value whose name marks it as a credential. Returns `None` if there is none.
fn redact_named_values(text: &str) -> Option<String> {
    let (mut redacted, mut copied, mut at) = (String::new(), 0, 0);
    while let Some(found) = INTRODUCTION.captures_at(text, at) {
        at = found.get_match().end();
        let value = value_after(&found, text);
        if !value.is_empty() {
            redacted.extend([&text[copied..at + value.start], REDACTED]);
            at += value.end;
            copied = at;
        }
    }
    (copied > 0).then(|| redacted + &text[copied..])
}

/// Returns the range of a value, counted from the end of its introduction.
fn value_after(introduction: &Captures<'_>, text: &str) -> Range<usize> {
    let rest = &text[introduction.get_match().end()..];
    let until = |ends: &[char]| rest.find(ends).unwrap_or(rest.len());
    // The value follows later, after a format specifier of `console.log` or in a block of YAML.
    if POSTPONED.is_match(rest) {
        return 0..rest.len();
    }
    if introduction.name("element").is_some() {
        return 0..rest.find("</").unwrap_or(rest.len());
    }
    if let Some(value) = quoted(rest).or_else(|| bracketed(rest)) {
        return value;
    }
    if introduction.name("paired").is_some() {
        return 0..0;
    }
    let name = introduction.name("name");
    let is_named = |names: &[&str]| {
        name.is_some_and(|name| {
            names
                .iter()
                .any(|it| name.as_str().eq_ignore_ascii_case(it))
        })
    };
    if is_named(&["authorization", "cookie"]) {
        return 0..until(&['\r', '\n']);
    }
    let word = &rest[..until(&[' ', '\t', '\r', '\n', '"', '\'', '\\', '&'])];
    let word = word.trim_end_matches([':', ',', '.', ';', ')', '}', ']']);
    // In `invalid token: expired`, the colon is followed by a reason. Only a password can be an ordinary word.
    let is_reason = introduction.name("colon").is_some()
        && name
            .is_some_and(|name| text[..name.start()].ends_with(' ') || name.as_str().contains(' '))
        && !is_named(&["password", "passwd", "passphrase", "pwd", "secret"])
        && is_ordinary_word(word);
    match is_reason || !word.contains(char::is_alphanumeric) {
        true => 0..0,
        false => 0..word.len(),
    }
}

fn is_ordinary_word(word: &str) -> bool {
    let rest = word.strip_prefix(char::is_alphabetic);
    word.len() <= 12 && rest.is_some_and(|rest| rest.chars().all(char::is_lowercase))
}

/// Returns the contents of the string with which a text begins. Its quotes may be escaped, as in nested JSON.
fn quoted(text: &str) -> Option<Range<usize>> {
    let escapes = text.bytes().take_while(|byte| *byte == b'\\').count();
    let quote = *text
        .as_bytes()
        .get(escapes)
        .filter(|it| b"\"'`".contains(it))?;
    let (start, mut slashes) = (escapes + 1, 0);
    for (at, byte) in text.bytes().enumerate().skip(start) {
        // Each level of nesting doubles the backslashes of the contents, and adds one to a quote.
        if byte == quote && slashes % (2 * escapes + 2) == escapes {
            return Some(start..at - escapes);
        }
        slashes = if byte == b'\\' { slashes + 1 } else { 0 };
    }
    // The text has been shortened.
    Some(start..text.len())
}

/// Returns the contents of the object or list with which a text begins.
fn bracketed(text: &str) -> Option<Range<usize>> {
    text.strip_prefix(['{', '['])?;
    let (mut depth, mut at) = (0, 0);
    while let Some(byte) = text.as_bytes().get(at) {
        match byte {
            b'{' | b'[' => depth += 1,
            b'}' | b']' if depth == 1 => return Some(1..at),
            b'}' | b']' => depth -= 1,
            b'"' | b'\'' | b'\\' => {
                let escapes = text[at..].bytes().take_while(|it| *it == b'\\').count();
                at += quoted(&text[at..])
                    .map_or(escapes - usize::from(escapes > 0), |it| it.end + escapes);
            }
            _ => {}
        }
        at += 1;
    }
    Some(1..text.len())
}

/// Returns whether the name of an attribute that a script has set says that its value is a credential.
fn is_credential(name: &str) -> bool {
    let is_own = ["troupe.", "exception.", "http.re"]
        .iter()
        .any(|it| name.starts_with(it));
    (!is_own || name.contains(".header.")) && NAME_AT_END.is_match(name)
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
        // A number is a measurement, such as the time to the first token.
        let is_text = matches!(attribute.value, Value::String(_) | Value::Array(_));
        if is_text && is_credential(attribute.key.as_str()) {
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
            r#"{"secret":{«"value":"a"»}} {"name":"password","value":"«a»"}"#,
            r#"{"password":{«"old":"a}b","new":{"x":[1]}»},"user":"ann"}"#,
            r#"{\"token\":\"«a\\\"b»\",\"user\":\"ann\"} {\"auth\":{«\"a\":\"}\"»}} end"#,
            r#"Authorization: «Digest username="a", response="b"»"#,
            r#"redis://«:hunter2»@cache:6379 sent Basic «dXNlcjpwYXNz» <Secret id="1">«a<b»</Secret>"#,
            r#"wrong password: «hunter» and AccountKey=«abc+/=» and cut {"token":"«é\»"#,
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
    fn other_text_is_kept() {
        for text in [
            "#0 Bank charge step=refresh_token key=new",
            "Unexpected token: <, and max_tokens: 4096",
            "API key: missing; write to mailto:ann@example.org, or run sort -u names.txt",
            "GET https://shop.example/users/ann@example.org/orders/pi_3MtwBwLkdIwHu7ix28a3tqPa",
            "GET https://shop.example:8443/users/ann@example.org",
            "invalid token: expired 5 minutes ago, bad signature: Mismatch",
            r#"missing: "token", reason unknown; Basic authentication is required"#,
            "the bearer token is missing; is task-0123456789abcdef0 done?",
        ] {
            assert_eq!(redact(text), text);
        }
    }
}
