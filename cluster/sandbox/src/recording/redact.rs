//! Redacts personal data in a recording by replacing it with data of the same shape.
//!
//! A string found at one of the given paths is replaced everywhere, including in keys and inside other strings. Equal
//! values stay equal, and the unchanged scripts must behave the same with the redacted data.

use std::collections::BTreeMap;

use aho_corasick::{AhoCorasick, MatchKind};
use serde_json::Value;

use super::replay::{Programs, Replay};
use super::{Input, Outcome, RecordedValue, Recording, RecordingError};

/// Minimum length at which a redacted string is also replaced inside words.
const SUBSTRING_MIN_LEN: usize = 6;
/// Maximum number of attempts to generate a replacement that is not already in use.
const TRIES: u64 = 20;

/// Redacts the values at the given paths. `email` matches that property anywhere, and `customer.email` matches it
/// inside any `customer`. Paths pass through arrays.
///
/// # Errors
/// Fails if a path matches nothing, the scripts' behaviour depends on the redacted values, or the recording holds the
/// heap of a run.
pub fn redact(
    recording: &mut Recording,
    patterns: &[String],
    programs: &Programs<'_>,
) -> Result<(), RecordingError> {
    let mut steps = recording.steps.iter();
    if let Some(step) = steps.find(|step| step.input.in_progress().is_some()) {
        return Err(RecordingError::NotRedacted(format!(
            "the recording of {} begins in the middle of a run and holds its heap, in which data cannot be hidden; \
             record from the start of the run, or without --hide",
            step.of
        )));
    }
    let mut replacements = Replacements::default();
    for pattern in patterns {
        let path = parts(pattern);
        let before = replacements.count;
        visit_values(recording, &mut |recorded| {
            replacements.collect(&recorded.0, &mut Vec::new(), &path);
        });
        if replacements.count == before {
            return Err(RecordingError::NotRedacted(format!(
                "no value in the recording matches `{pattern}`; expected a property path such as `email` or \
                 `customer.email`"
            )));
        }
    }
    apply(
        recording,
        &Redactor::new(&replacements, patterns)?,
        programs,
    )
}

/// Redacts these strings wherever they occur, except in the [heap](super::RunInProgress::heap) of a run.
///
/// # Errors
/// Fails if the scripts' behaviour depends on the strings, or one is inside an encoded value.
pub fn redact_texts(
    recording: &mut Recording,
    texts: &[&str],
    programs: &Programs<'_>,
) -> Result<(), RecordingError> {
    let mut replacements = Replacements::default();
    for text in texts {
        let other = replacement_for(text, &replacements.texts);
        replacements
            .texts
            .entry((*text).to_owned())
            .or_insert(other);
    }
    apply(recording, &Redactor::new(&replacements, &[])?, programs)
}

/// Replaces the values, and checks that the scripts still behave as recorded.
fn apply(
    recording: &mut Recording,
    redactor: &Redactor<'_>,
    programs: &Programs<'_>,
) -> Result<(), RecordingError> {
    if let Some(step) = recording
        .steps
        .iter()
        .find(|step| inherits_objects(&step.input))
    {
        return Err(RecordingError::NotRedacted(format!(
            "cannot hide data in the encoded objects that {} inherits at step {}; record a run that did not restart",
            step.of, step.step
        )));
    }
    let mut encoded = None;
    visit_values(recording, &mut |recorded| {
        let shown = recorded.readable();
        let text = shown.to_string();
        if recorded.0.get("$value").is_some() && redactor.text(&text) != text {
            encoded = Some(shown);
        }
        redactor.value(&mut recorded.0, &mut Vec::new());
    });
    if let Some(value) = encoded {
        return Err(RecordingError::NotRedacted(format!(
            "cannot hide data inside a value that has no JSON representation: {value}"
        )));
    }
    map_names(recording, &|text| redactor.text(text));
    let mut same = recording.clone();
    Replay::new(programs).record(&mut same)?;
    for (step, now) in recording.steps.iter_mut().zip(&same.steps) {
        step.left.clone_from(&now.left);
    }
    match recording.difference(programs)? {
        None => Ok(()),
        Some(difference) => Err(RecordingError::NotRedacted(format!(
            "the scripts depend on the hidden data and would behave differently: {}",
            difference.description
        ))),
    }
}

fn inherits_objects(input: &Input) -> bool {
    let Input::Restart { states, .. } = input else {
        return false;
    };
    let mut names = states.iter().map(|state| state.name.as_deref());
    names.any(|name| name == Some(vm::KeptState::DETAILS))
}

/// The values to redact and their replacements.
#[derive(Default)]
struct Replacements {
    texts: BTreeMap<String, String>,
    numbers: BTreeMap<String, String>,
    count: u64,
}

impl Replacements {
    /// Collects the values at `path`. `at` is the path of `value`.
    fn collect<'v>(&mut self, value: &'v Value, at: &mut Vec<&'v str>, path: &[&str]) {
        let (known, text) = match value {
            Value::Object(properties) => {
                for (key, value) in properties {
                    at.push(key);
                    self.collect(value, at, path);
                    at.pop();
                }
                return;
            }
            Value::Array(items) => {
                return items.iter().for_each(|item| self.collect(item, at, path));
            }
            Value::String(text) if !text.is_empty() => (&mut self.texts, text.clone()),
            Value::Number(number) => (&mut self.numbers, number.to_string()),
            _ => return,
        };
        if is_below(at, path) {
            self.count += 1;
            if !known.contains_key(&text) {
                let other = replacement_for(&text, known);
                known.insert(text, other);
            }
        }
    }
}

struct Redactor<'a> {
    found: &'a Replacements,
    hidden: Vec<&'a str>,
    others: Vec<&'a str>,
    search: AhoCorasick,
    paths: Vec<Vec<&'a str>>,
}

impl<'a> Redactor<'a> {
    fn new(
        found: &'a Replacements,
        patterns: &'a [String],
    ) -> Result<Redactor<'a>, RecordingError> {
        let hidden: Vec<&str> = found.texts.keys().map(String::as_str).collect();
        let search = AhoCorasick::builder()
            .match_kind(MatchKind::LeftmostLongest)
            .build(&hidden);
        Ok(Redactor {
            found,
            hidden,
            others: found.texts.values().map(String::as_str).collect(),
            search: search.map_err(|error| RecordingError::NotRedacted(error.to_string()))?,
            paths: patterns.iter().map(|pattern| parts(pattern)).collect(),
        })
    }

    /// Replaces numbers at the paths, and redacted strings anywhere.
    fn value(&self, value: &mut Value, at: &mut Vec<String>) {
        match value {
            Value::Object(properties) => {
                for (key, mut value) in std::mem::take(properties) {
                    at.push(key);
                    self.value(&mut value, at);
                    let key = at.pop().unwrap_or_default();
                    properties.insert(self.text(&key), value);
                }
            }
            Value::Array(items) => items.iter_mut().for_each(|item| self.value(item, at)),
            Value::String(text) => *text = self.text(text),
            Value::Number(number) => {
                let at: Vec<&str> = at.iter().map(String::as_str).collect();
                let is_hidden = self.paths.iter().any(|path| is_below(&at, path));
                let other = self.found.numbers.get(&number.to_string());
                if let Some(other) = other.filter(|_| is_hidden) {
                    *value = serde_json::from_str(other).unwrap_or_default();
                }
            }
            _ => {}
        }
    }

    /// Replaces the redacted strings within `text`. Strings shorter than `SUBSTRING_MIN_LEN` match only whole words.
    fn text(&self, text: &str) -> String {
        let is_letter = |letter: Option<char>| letter.is_some_and(char::is_alphanumeric);
        let (mut out, mut done, mut from) = (String::new(), 0, 0);
        while let Some(found) = self.search.find(&text[from..]) {
            let (start, end) = (from + found.start(), from + found.end());
            let which = found.pattern().as_usize();
            let is_word = !is_letter(text[..start].chars().next_back())
                && !is_letter(text[end..].chars().next());
            if is_word || self.hidden[which].len() >= SUBSTRING_MIN_LEN {
                out.push_str(&text[done..start]);
                out.push_str(self.others[which]);
                (done, from) = (end, end);
            } else {
                from = start + text[start..].chars().next().map_or(1, char::len_utf8);
            }
        }
        out + &text[done..]
    }
}

fn parts(pattern: &str) -> Vec<&str> {
    pattern.split('.').collect()
}

/// Returns whether the property path `at` contains `path` as consecutive segments.
fn is_below(at: &[&str], path: &[&str]) -> bool {
    (path.len()..=at.len()).any(|end| at[..end].ends_with(path))
}

/// Returns an unused random string of the same shape as `text`: letters replace letters and digits replace digits. The
/// result reveals only the shape of `text`, not its content.
fn replacement_for(text: &str, known: &BTreeMap<String, String>) -> String {
    let first = known.len() as u64 * TRIES;
    let tries = (first..first + TRIES).map(|number| shaped(text, number));
    let mut last = String::new();
    for other in tries {
        last = other;
        if last != text && !known.values().any(|taken| *taken == last) {
            break;
        }
    }
    last
}

fn shaped(text: &str, number: u64) -> String {
    let mut random = blake3::Hasher::new()
        .update(b"hidden")
        .update(&number.to_le_bytes())
        .finalize_xof();
    let mut below = |count: u8| {
        let mut byte = [0];
        random.fill(&mut byte);
        byte[0] % count
    };
    let letters = text.chars().enumerate().map(|(at, letter)| match letter {
        'a'..='z' => char::from(b'a' + below(26)),
        'A'..='Z' => char::from(b'A' + below(26)),
        // A number must not start with zero.
        '0'..='9' if at == 0 => char::from(b'1' + below(9)),
        '0'..='9' => char::from(b'0' + below(10)),
        letter if letter.is_alphabetic() => 'x',
        letter => letter,
    });
    letters.collect()
}

fn visit_values(recording: &mut Recording, visit: &mut dyn FnMut(&mut RecordedValue)) {
    for step in &mut recording.steps {
        match &mut step.input {
            Input::Start { config, .. } => visit(config),
            Input::Restart { config, states, .. } => {
                visit(config);
                states.iter_mut().for_each(|state| visit(&mut state.value));
            }
            Input::Message { message, .. }
            | Input::Reply { message, .. }
            | Input::Progress { message, .. }
            | Input::Told { message, .. } => visit(message),
            Input::Timer { .. } | Input::End | Input::Cancel => {}
        }
        if let Outcome::Completed(result) = &mut step.outcome {
            visit(result);
        }
        step.sent
            .iter_mut()
            .for_each(|sent| visit(&mut sent.message));
    }
    let states = recording.instances.iter_mut();
    let states = states.flat_map(|ended| &mut ended.state);
    states.for_each(|state| visit(&mut state.value));
}

/// Applies `other` to every address and error message in the recording.
fn map_names(recording: &mut Recording, other: &dyn Fn(&str) -> String) {
    let change = |text: &mut String| *text = other(text);
    for step in &mut recording.steps {
        change(&mut step.of);
        match &mut step.input {
            Input::Start { outbox: text, .. }
            | Input::Restart { outbox: text, .. }
            | Input::Message { from: text, .. }
            | Input::Reply { from: text, .. }
            | Input::Progress { from: text, .. }
            | Input::Told { from: text, .. } => text.iter_mut().for_each(change),
            Input::Timer { .. } | Input::End | Input::Cancel => {}
        }
        if let Outcome::Failed { message, .. } = &mut step.outcome {
            change(message);
        }
        step.sent.iter_mut().for_each(|sent| change(&mut sent.to));
    }
    let instances = recording.instances.iter_mut();
    instances.for_each(|ended| change(&mut ended.instance));
}
