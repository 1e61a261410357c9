//! Replaces known secrets in text, also where JSON, a URL or HTML has escaped their characters.

use std::borrow::Cow;
use std::collections::BTreeMap;
use std::sync::{Arc, LazyLock};

use bytes::Bytes;

pub(crate) const REDACTED: &str = "[secret]";
/// The forms of `=`, after which a value belongs to a link's query.
const EQUALS: [&[u8]; 2] = [b"=", b"\\u003d"];

/// A shorter start of a secret reveals little, and is often a public prefix.
const START_BYTES_MIN: usize = 16;
/// The same before an ellipsis, which shows that the text was cut there.
const CUT_BYTES_MIN: usize = 4;

static ASCII_FORMS: LazyLock<Vec<Vec<String>>> =
    LazyLock::new(|| (0..128).map(|byte| forms(char::from(byte))).collect());

/// Returns the ways in which writers spell a character. None of them escapes letters and digits.
fn forms(one: char) -> Vec<String> {
    let mut forms = vec![one.to_string()];
    if one.is_ascii_alphanumeric() {
        return forms;
    }
    let (code, bytes) = (u32::from(one), one.to_string().into_bytes());
    let units = one.encode_utf16(&mut [0; 2]).to_vec();
    let letter = [('\n', 'n'), ('\r', 'r'), ('\t', 't')]
        .into_iter()
        .find(|it| it.0 == one);
    // JSON within JSON doubles the backslashes, and adds one to a quotation mark. This covers five levels.
    for count in [1, 2, 3, 4, 7, 8, 15, 16, 31] {
        let slashes = "\\".repeat(count);
        forms.push(format!("{slashes}{}", letter.map_or(one, |it| it.1)));
        if count.is_power_of_two() {
            forms.push(
                units
                    .iter()
                    .map(|unit| format!("{slashes}u{unit:04x}"))
                    .collect(),
            );
        }
    }
    for percent in ["%", "%25"] {
        forms.push(
            bytes
                .iter()
                .map(|byte| format!("{percent}{byte:02x}"))
                .collect(),
        );
    }
    forms.extend([
        format!("&#{code};"),
        format!("&#{code:03};"),
        format!("&#x{code:x};"),
        format!("\\x{code:02x}"),
    ]);
    let named = [
        ('&', "&amp;"),
        ('<', "&lt;"),
        ('>', "&gt;"),
        ('"', "&quot;"),
        ('\'', "&apos;"),
        (' ', "+"),
        ('+', " "),
    ];
    forms.extend(
        named
            .iter()
            .filter(|it| it.0 == one)
            .map(|it| it.1.to_owned()),
    );
    forms
}

struct Secret {
    value: String,
    /// What replaces it in a link.
    in_links: Option<String>,
    /// The number of letters and digits with which it starts.
    plain: usize,
    /// Whether its start is replaced too, where a message has been shortened.
    hides_start: bool,
}

enum Match {
    Whole(usize),
    /// The text ends within what may be the secret.
    Start,
    None,
}

impl Secret {
    /// Matches the start of a text.
    fn at_start_of(&self, text: &[u8]) -> Match {
        let plain = self.value.as_bytes()[..self.plain].iter();
        let shared = plain
            .zip(text)
            .take_while(|(own, other)| own == other)
            .count();
        let shortened = |end: usize| {
            let is_end = text
                .get(end)
                .is_none_or(|next| !next.is_ascii_alphanumeric() && !b"+/=-_%".contains(next));
            // The cut may be within a percent-encoded character.
            let escape = if text.get(end) == Some(&b'%') { 2 } else { 0 };
            let is_cut = || {
                (end..=end + escape).any(|at| {
                    text.get(at..)
                        .is_some_and(|it| it.starts_with("…".as_bytes()))
                })
            };
            if self.hides_start
                && (end >= START_BYTES_MIN && is_end || end >= CUT_BYTES_MIN && is_cut())
            {
                Match::Whole(end)
            } else {
                Match::None
            }
        };
        if shared < self.plain {
            return if shared == text.len() && !self.hides_start {
                Match::Start
            } else {
                shortened(shared)
            };
        }
        // One form can be the start of another, as `%` is of `%25`, so several ends are followed.
        let (mut ends, mut is_cut, mut reached) = (vec![shared], false, shared);
        for one in self.value[shared..].chars() {
            let Some(last) = ends.last() else { break };
            reached = *last;
            let forms = ASCII_FORMS
                .get(one as usize)
                .map_or_else(|| Cow::Owned(forms(one)), Cow::Borrowed);
            for end in std::mem::take(&mut ends) {
                for form in forms.iter().map(String::as_bytes) {
                    let part = &text[end..text.len().min(end + form.len())];
                    let expected = &form[..part.len()];
                    if part == expected || form.len() > 2 && part.eq_ignore_ascii_case(expected) {
                        is_cut |= part.len() < form.len();
                        ends.extend((part.len() == form.len()).then_some(end + form.len()));
                    }
                }
            }
            ends.sort_unstable();
            ends.dedup();
        }
        match ends.last() {
            Some(end) => Match::Whole(*end),
            None if is_cut && !self.hides_start => Match::Start,
            None => shortened(reached),
        }
    }
}

/// A set of secrets. A clone shares them.
#[derive(Clone, Default)]
pub(crate) struct Redactor {
    /// By the first bytes of their forms. The longest is first, because one can contain another.
    secrets: Arc<BTreeMap<u8, Vec<Arc<Secret>>>>,
    /// The keys of `secrets`, as bits.
    starts: [u128; 2],
    /// The end of the body so far, if it may be the start of a secret.
    held: Vec<u8>,
    /// The bytes that `part` has returned last.
    previous: Vec<u8>,
}

impl Redactor {
    /// Adds a secret. As the value of a query parameter it becomes `in_links`, if that is given.
    pub(crate) fn add(&mut self, value: &str, in_links: Option<String>) {
        self.insert(value, in_links, false);
    }

    /// Adds a secret of which a shortened text may have only the start. It is not found across the parts of a body.
    pub(crate) fn add_with_start(&mut self, value: &str) {
        self.insert(value, None, true);
    }

    fn insert(&mut self, value: &str, in_links: Option<String>, hides_start: bool) {
        let secret = Arc::new(Secret {
            value: value.to_owned(),
            in_links,
            plain: value.bytes().take_while(u8::is_ascii_alphanumeric).count(),
            hides_start,
        });
        for first in value
            .chars()
            .take(1)
            .flat_map(forms)
            .map(|form| form.as_bytes()[0])
        {
            self.starts[usize::from(first / 128)] |= 1 << (first % 128);
            let secrets = Arc::make_mut(&mut self.secrets).entry(first).or_default();
            match secrets.iter_mut().find(|known| known.value == value) {
                Some(known) if secret.in_links.is_some() => *known = Arc::clone(&secret),
                Some(_) => {}
                None => secrets.push(Arc::clone(&secret)),
            }
            secrets.sort_by_key(|secret| std::cmp::Reverse(secret.value.len()));
        }
    }

    /// Returns the redacted start of a text if it has a secret, and the range of the text that follows unchanged. Unless
    /// the text is whole, that range ends before a possible start of a secret.
    fn scan(&self, text: &[u8], is_whole: bool) -> (Vec<u8>, std::ops::Range<usize>) {
        let (mut redacted, mut copied, mut at) = (Vec::new(), 0, 0);
        let is_start = |byte: &u8| self.starts[usize::from(byte / 128)] >> (byte % 128) & 1 == 1;
        while let Some(skipped) = text[at..].iter().position(is_start) {
            at += skipped;
            let mut next = at + 1;
            for secret in self.secrets.get(&text[at]).into_iter().flatten() {
                match secret.at_start_of(&text[at..]) {
                    Match::Whole(length) => {
                        let before = [&self.previous, &text[at.saturating_sub(6)..at]].concat();
                        let is_value = EQUALS
                            .iter()
                            .any(|it| before.to_ascii_lowercase().ends_with(it));
                        let replacement = secret.in_links.as_deref().filter(|_| is_value);
                        redacted.extend_from_slice(&text[copied..at]);
                        redacted.extend_from_slice(replacement.unwrap_or(REDACTED).as_bytes());
                        (copied, next) = (at + length, at + length);
                        break;
                    }
                    Match::Start if !is_whole => return (redacted, copied..at),
                    Match::Start | Match::None => {}
                }
            }
            at = next;
        }
        (redacted, copied..text.len())
    }

    pub(crate) fn text<'t>(&self, text: &'t str) -> Cow<'t, str> {
        match self.scan(text.as_bytes(), true) {
            (_, rest) if rest.start == 0 => Cow::Borrowed(text),
            (start, rest) => Cow::Owned(String::from_utf8_lossy(&start).into_owned() + &text[rest]),
        }
    }

    pub(crate) fn bytes(&self, body: Bytes) -> Bytes {
        if self.secrets.is_empty() {
            return body;
        }
        match self.scan(&body, true) {
            (_, rest) if rest.start == 0 => body,
            (start, rest) => [&start, &body[rest]].concat().into(),
        }
    }

    /// Redacts the next part of a body. It keeps back an end that the following part could complete to a secret.
    pub(crate) fn part(&mut self, part: Bytes) -> Bytes {
        if self.secrets.is_empty() {
            return part;
        }
        let joined = [&std::mem::take(&mut self.held), &part[..]].concat();
        let (mut redacted, rest) = self.scan(&joined, false);
        self.held = joined[rest.end..].to_vec();
        redacted.extend_from_slice(&joined[rest]);
        self.previous
            .extend_from_slice(&redacted[redacted.len().saturating_sub(6)..]);
        self.previous.drain(..self.previous.len().saturating_sub(6));
        redacted.into()
    }

    /// Returns what `part` has kept back, at the end of the body.
    pub(crate) fn rest(&mut self) -> Bytes {
        let held = std::mem::take(&mut self.held);
        self.bytes(held.into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_secret_is_redacted_in_each_form_wherever_the_body_is_split() {
        let body = r"a k/k+1=z, k/k/k+1=z k\/k\u002B1\u003dz k\\\/k+1=z k%2fk%2B1%3Dz k&#x2F;k&#43;1=z ?key=k%2Fk%2B1%3Dz&page=2 k/k";
        let expected =
            "a [secret], k/[secret] [secret] [secret] [secret] [secret] ?key=LINK&page=2 k/k";
        for size in 1..=body.len() {
            let mut redactor = Redactor::default();
            redactor.add("k/k+1=z", Some("LINK".to_owned()));
            assert_eq!(redactor.text(body), expected);
            let parts = body.as_bytes().chunks(size);
            let mut all =
                Vec::from_iter(parts.flat_map(|part| redactor.part(Bytes::copy_from_slice(part))));
            all.extend(redactor.rest());
            assert_eq!(String::from_utf8(all).unwrap(), expected, "{size}");
        }
    }

    #[test]
    fn the_start_of_a_secret_is_hidden_only_where_the_text_was_shortened() {
        let mut redactor = Redactor::default();
        ["0123456789abcdefghijklmn", "key_0123456789abcdefXYZ"]
            .iter()
            .for_each(|it| redactor.add_with_start(it));
        let text = "'0123456789abcdefg…' key_0123456789abcd at 0123456789abcdefOTHER 01234 0123456789abcdefghij";
        assert_eq!(
            redactor.text(text),
            "'[secret]…' [secret] at 0123456789abcdefOTHER 01234 [secret]"
        );
    }

    #[test]
    fn a_secret_is_found_in_nested_json() {
        let (mut redactor, mut text) = (Redactor::default(), "a\"b\\c\nd".to_owned());
        redactor.add(&text, None);
        for _ in 0..5 {
            text = serde_json::to_string(&text).unwrap();
            assert_eq!(
                redactor.text(&text).trim_matches(['"', '\\']),
                "[secret]",
                "{text}"
            );
        }
    }

    #[test]
    fn a_secret_can_start_with_an_escape_and_contain_another() {
        let mut redactor = Redactor::default();
        ["ü-key", "\"ü-key\"\n%"]
            .iter()
            .for_each(|it| redactor.add(it, None));
        assert_eq!(
            redactor.text(r#"\"\u00fc-key\"\n%25 %C3%BC-key ü-Key"#),
            "[secret] [secret] ü-Key"
        );
    }
}
