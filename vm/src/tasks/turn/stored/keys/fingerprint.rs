//! Computes the hashes by which requests are compared. Keys derive from them, so they never change.

use xxhash_rust::xxh3::{xxh3_64, xxh3_64_with_seed};

use crate::protocol::HTTP_FIELDS;
use crate::tasks::table::Fingerprint;
use crate::tasks::turn::randomness::{DIGITS_MIN, Draws};
use js::data::{Address, Data};

/// A number counts as a timestamp from this long before the turn until an hour after it. That is longer than a
/// backup is useful, and not a round period that a script would add to the time.
const RECENT_MS: f64 = 47.3 * 24.0 * HOUR_MS;
const HOUR_MS: f64 = 3_600_000.0;

/// Keeps small numbers from counting as times if the clock of a test is near 1970.
const EARLIEST_MS: f64 = 9e11;

/// The number of words of one message that are compared with the random values of the turn.
const LOOKUPS_MAX: u32 = 32;

/// The shapes of `toISOString()`, as it is and in a form body. `0` stands for any digit.
const DATE_SHAPES: [&str; 2] = ["0000-00-00T00:00:00.000Z", "0000-00-00T00%3A00%3A00.000Z"];
const UUID_SHAPE: &str = "xxxxxxxx-xxxx-xxxx-xxxx-xxxxxxxxxxxx";

/// Returns the hash of the operation that a request asks for, without its arguments.
pub(super) fn kind_of(to: &Address, message: &Data) -> u32 {
    let mut hash = xxh3_64(to.name.as_bytes());
    let mut add = |text: &str| hash = xxh3_64_with_seed(text.as_bytes(), hash);
    let text = |name: &str| message.property(name)?.as_text()?.as_ascii();
    if to.name == "Http" {
        add(text("method").unwrap_or_default());
        let url = text("url").and_then(|url| url.split('?').next());
        // After the host, a segment with a digit is likely to be an id.
        let segments = url.unwrap_or_default().split('/').enumerate();
        segments
            .filter(|(at, segment)| *at < 3 || !segment.bytes().any(|byte| byte.is_ascii_digit()))
            .for_each(|(_, segment)| add(segment));
    } else if let Some(method) = text("type") {
        add(method);
    } else if let Data::Object(object) = message {
        let names = object.properties().keys();
        names.filter_map(|name| name.as_ascii()).for_each(add);
    }
    hash as u32
}

/// Writes a message without the values that would differ if its turn ran again.
pub(super) struct Masker<'a> {
    now_ms: f64,
    draws: Option<&'a mut Draws>,
    generated: &'a [u64],
    lookups: u32,
    out: Vec<u8>,
    fingerprint: &'a mut Fingerprint,
}

impl<'a> Masker<'a> {
    pub(super) fn new(
        fingerprint: &'a mut Fingerprint,
        now_ms: u64,
        draws: Option<&'a mut Draws>,
        generated: &'a [u64],
    ) -> Masker<'a> {
        Masker {
            now_ms: now_ms as f64,
            draws,
            generated,
            lookups: 0,
            out: Vec::with_capacity(128),
            fingerprint,
        }
    }

    /// Sets the fingerprint's `content`, `random` and `has_time`.
    pub(super) fn hash(mut self, to: &Address, message: &Data) {
        self.address(to);
        if to.name == "Http" {
            let fields = HTTP_FIELDS.iter().filter_map(|name| message.property(name));
            fields.for_each(|field| self.value(field));
        } else {
            self.value(&message.to_plain());
        }
        self.fingerprint.content = xxh3_64_with_seed(&self.out, self.fingerprint.headers);
    }

    /// Omits a generated key, which a restored cluster generates differently.
    fn address(&mut self, address: &Address) {
        let key = address.key.as_deref().filter(|key| !key.starts_with('~'));
        for part in [&address.name, key.unwrap_or_default()] {
            self.out.extend_from_slice(part.as_bytes());
            self.out.push(b'/');
        }
    }

    fn value(&mut self, value: &Data) {
        match value {
            Data::Number(number) | Data::Date(number) if self.is_time(*number) => {}
            Data::Number(number) => self.out.extend_from_slice(&number.to_le_bytes()),
            Data::Text(text) => self.text(text),
            Data::Address(address) => self.address(address),
            Data::Array(array) => {
                self.out.push(b'[');
                array.items().iter().for_each(|item| self.value(item));
            }
            Data::Object(object) => {
                self.out.push(b'{');
                for (name, value) in object.properties().iter() {
                    self.text(name);
                    self.out.push(b':');
                    self.value(value);
                }
            }
            other => self.out.extend(other.encode()),
        }
        self.out.push(0xff);
    }

    /// Returns whether a number is a recent time in seconds or milliseconds.
    fn is_time(&mut self, number: f64) -> bool {
        let recent = (self.now_ms - RECENT_MS).max(EARLIEST_MS)..self.now_ms + HOUR_MS;
        let is_time = recent.contains(&number) || recent.contains(&(number * 1000.0));
        let is_now = number == self.now_ms || (number * 1000.0 - self.now_ms).abs() < 1000.0;
        self.fingerprint.has_time |= is_time && is_now;
        is_time
    }

    fn text(&mut self, text: &js::text::Text) {
        match text.as_ascii() {
            Some(text) if text.len() < 10 => self.out.extend_from_slice(text.as_bytes()),
            Some(text) => self.words(text),
            None => self.words(&text.to_string_lossy()),
        }
    }

    fn words(&mut self, mut rest: &str) {
        while let Some(start) = find_candidate(rest.as_bytes()) {
            self.out.extend_from_slice(&rest.as_bytes()[..start]);
            rest = &rest[start..];
            let word = &rest[..rest.bytes().take_while(u8::is_ascii_alphanumeric).count()];
            let masked = self.masked_length(word, rest);
            if masked.is_none() {
                self.out.extend_from_slice(word.as_bytes());
            }
            rest = &rest[masked.unwrap_or(word.len())..];
        }
        self.out.extend_from_slice(rest.as_bytes());
    }

    /// Returns the length of the time or random value with which `rest` starts. `word` is its first word.
    fn masked_length(&mut self, word: &str, rest: &str) -> Option<usize> {
        if let Some(date) = DATE_SHAPES.iter().find_map(|shape| prefix(rest, shape)) {
            // Dates of this shape sort like their times.
            let plain = Some(date.replace("%3A", ":"));
            let at = |offset_ms: f64| js::text::date::iso_time(self.now_ms + offset_ms);
            self.fingerprint.has_time |= plain == at(0.0);
            return (at(-RECENT_MS)..at(HOUR_MS))
                .contains(&plain)
                .then_some(date.len());
        }
        let number = word.parse::<u64>().ok();
        if number.is_some_and(|number| self.is_time(number as f64)) {
            return Some(word.len());
        }
        self.drawn_length(word, rest)
            .or_else(|| self.generated_length(rest))
    }

    /// Writes the position of a UUID from an earlier turn in its place.
    fn generated_length(&mut self, rest: &str) -> Option<usize> {
        let uuid = prefix(rest, UUID_SHAPE)?;
        let tail = u64::from_str_radix(uuid.rsplit('-').next()?, 16).ok()?;
        let at = self.generated.iter().position(|known| *known == tail)?;
        self.out.extend([0xfe, at as u8]);
        Some(uuid.len())
    }

    fn drawn_length(&mut self, word: &str, rest: &str) -> Option<usize> {
        let draws = self.draws.as_mut().filter(|_| self.lookups < LOOKUPS_MAX)?;
        let is_hex = word.len() >= DIGITS_MIN && word.bytes().all(|byte| byte.is_ascii_hexdigit());
        let random = prefix(rest, UUID_SHAPE).or(is_hex.then_some(word))?;
        self.lookups += 1;
        draws.find_hex(random)?;
        self.fingerprint.random = xxh3_64_with_seed(random.as_bytes(), self.fingerprint.random);
        Some(random.len())
    }
}

/// Returns the position of the first word that starts with four hexadecimal digits, as every masked value does.
fn find_candidate(text: &[u8]) -> Option<usize> {
    const DIGITS: usize = 4;
    const BLOCK: usize = 32;
    let is_hex = |byte: u8| (byte.wrapping_sub(b'0') < 10) | ((byte | 0x20).wrapping_sub(b'a') < 6);
    let are_digits = |bytes: &[u8]| bytes.iter().fold(true, |all, byte| all & is_hex(*byte));
    // A block is tested without an early exit, so that the compiler uses vector instructions.
    let has_digits = |block: &[u8; BLOCK + DIGITS - 1]| {
        (0..BLOCK).fold(false, |found, at| {
            found | are_digits(&block[at..at + DIGITS])
        })
    };
    let is_candidate = |start: &usize| {
        text.get(*start..start + DIGITS).is_some_and(are_digits)
            && !text[..*start].last().is_some_and(u8::is_ascii_alphanumeric)
    };
    (0..text.len())
        .step_by(BLOCK)
        .filter(|from| text[*from..].first_chunk().is_none_or(has_digits))
        .find_map(|from| (from..text.len().min(from + BLOCK)).find(is_candidate))
}

/// Returns the start of a text if it has a shape.
fn prefix<'a>(text: &'a str, shape: &str) -> Option<&'a str> {
    let fits = |(byte, wanted): (u8, u8)| match wanted {
        b'0' => byte.is_ascii_digit(),
        b'x' => byte.is_ascii_hexdigit(),
        _ => byte == wanted,
    };
    let start = text.get(..shape.len())?;
    start.bytes().zip(shape.bytes()).all(fits).then_some(start)
}

#[cfg(test)]
mod tests {
    use super::find_candidate;

    #[test]
    fn a_candidate_is_found_at_every_position_of_a_block() {
        for before in 0..100 {
            for after in [0, 1, 40] {
                let find = |word: &[u8]| {
                    find_candidate(&[&vec![b' '; before], word, &vec![b' '; after]].concat())
                };
                assert_eq!(find(b"xbeef abc 09aF"), Some(before + 10));
                for byte in 0..=u8::MAX {
                    assert_eq!(
                        find(&[b'a', b'1', byte, b'F']),
                        byte.is_ascii_hexdigit().then_some(before)
                    );
                }
            }
        }
    }
}
