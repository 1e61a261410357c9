//! Finds the values whose names mark them as credentials.

use std::ops::Range;
use std::sync::LazyLock;

use regex::{Captures, Regex};

/// The endings of the names that mark a credential.
const NAME: &str = r"(?:(?:api|access|private|secret|account|subscription|auth|signing|license)[_ -]?key(?:[_ -]?id)?|token|secret|passw(?:or)?d|passphrase|pwd|_pass|\bsig|signature|credentials?|session[_-]?id|\bjwt|\bauth|authorization|cookie)";

/// The ways in which a name introduces its value. The match ends where the value begins.
const INTRODUCTIONS: [&str; 5] = [
    // JSON, an inspected value, a header, or source text.
    r#"(?<name>{name})(?<plural>s)?(?: (?:provided|supplied|given|used|value))?["']?[ \t]*(?:=>|[!=]==?|(?<colon>:)|=)\s*"#,
    // A list of pairs, or an object with a name and a value.
    r#"(?<paired>{name})["'],\s*(?:["']?value["']?:\s*)?"#,
    // A name and a value as attributes in XML, or as fields in YAML.
    r#"{name}["']?(?:\s+\w+="[^"]*")*?\s+value\s*[:=]\s*"#,
    r#"(?<element><[\w:-]*{name}(?:\s[^<>]*)?>|{name}["']>)"#,
    r"--[\w-]*{name}\s+",
];

/// The names whose values may have spaces, or be ordinary words.
const PHRASES: [&str; 5] = ["password", "passwd", "passphrase", "pwd", "secret"];

fn compile(pattern: &str) -> Regex {
    Regex::new(&pattern.replace("{name}", NAME)).expect("the pattern is valid")
}

static INTRODUCTION: LazyLock<Regex> =
    LazyLock::new(|| compile(&format!("(?i){}", INTRODUCTIONS.join("|"))));
/// A value that follows later: after a format specifier, or in a block of YAML.
static POSTPONED: LazyLock<Regex> =
    LazyLock::new(|| compile(r#"^(?:["']?(?:Bearer )?%[sdijoO](?-u:\b)|[|>][+-]?\r?\n)"#));
static NAME_AT_END: LazyLock<Regex> = LazyLock::new(|| compile("(?i){name}s?$"));
static MEASUREMENT: LazyLock<Regex> =
    LazyLock::new(|| compile("(?i)(?:tokens|(?:first|last|per|input|output)[_ .-]?token)$"));

/// Returns whether a number with the name of a credential is a count, or a figure such as the time to the first token.
pub(super) fn is_measurement(name: &str) -> bool {
    MEASUREMENT.is_match(name)
}

pub(super) fn is_credential(name: &str) -> bool {
    NAME_AT_END.is_match(name)
}

pub(super) fn find(text: &str) -> impl Iterator<Item = Range<usize>> {
    let mut at = 0;
    std::iter::from_fn(move || {
        let introduction = INTRODUCTION.captures_at(text, at)?;
        let start = introduction.get_match().end();
        let value = value_after(&introduction, text);
        at = start + value.end;
        Some(start + value.start..at)
    })
}

/// Returns the range of a value, counted from the end of its introduction.
fn value_after(introduction: &Captures<'_>, text: &str) -> Range<usize> {
    let rest = &text[introduction.get_match().end()..];
    let has = |group| introduction.name(group).is_some();
    let until = |ends: &[char]| rest.find(ends).unwrap_or(rest.len());
    if POSTPONED.is_match(rest) {
        return 0..rest.len();
    }
    if has("element") {
        return 0..rest.find("</").unwrap_or(rest.len());
    }
    if let Some(value) = quoted(rest).or_else(|| bracketed(rest)) {
        return value;
    }
    let name = introduction.name("name");
    let lowercase = name.map(|name| name.as_str().to_ascii_lowercase());
    let word = &rest[..until(&[' ', '\t', '\r', '\n', '"', '&'])];
    let word = word.trim_end_matches([':', ',', '.', ';', ')', '}', ']', '\'', '\\']);
    // A plural may be a count, as in `max_tokens: 100`.
    let is_count = has("plural") && word.starts_with(|it: char| it.is_ascii_digit());
    if has("paired") || is_count || !word.contains(char::is_alphanumeric) {
        return 0..0;
    }
    let is_in_sentence =
        |name: regex::Match<'_>| text[..name.start()].ends_with(' ') || name.as_str().contains(' ');
    match lowercase.as_deref() {
        Some("authorization" | "cookie") => 0..until(&['\r', '\n']),
        Some(name) if PHRASES.contains(&name) && has("colon") => {
            0..rest[..until(&['\r', '\n', '"'])]
                .trim_end_matches('\\')
                .len()
        }
        // In `invalid token: expired`, the colon is followed by a reason.
        _ if has("colon") && name.is_some_and(is_in_sentence) && is_ordinary_word(word) => 0..0,
        _ => 0..word.len(),
    }
}

fn is_ordinary_word(word: &str) -> bool {
    let rest = word.strip_prefix(char::is_alphabetic);
    word.len() <= 12 && rest.is_some_and(|rest| rest.chars().all(char::is_lowercase))
}

/// Returns the contents of the string with which a text begins, or all of it if the text has been shortened.
fn quoted(text: &str) -> Option<Range<usize>> {
    let quote = text.bytes().next().filter(|it| b"\"'`".contains(it))?;
    let mut is_escaped = false;
    let length = text.bytes().skip(1).position(|byte| {
        let is_end = byte == quote && !is_escaped;
        is_escaped = byte == b'\\' && !is_escaped;
        is_end
    });
    Some(1..length.map_or(text.len(), |length| length + 1))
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
            b'"' | b'\'' => at += quoted(&text[at..]).map_or(0, |string| string.end),
            _ => {}
        }
        at += 1;
    }
    Some(1..text.len())
}
