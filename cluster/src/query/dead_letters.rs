//! Reads and counts dead letters.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use transport::Namespace;
use vm::Intent;

use crate::codes;
use crate::keys::{self, QueryError, decode, number_of};
use crate::limits::{PAGE_BYTES_MAX, PAGE_ROWS_MAX};
use crate::record::DeadLetter;
use crate::store::StateRead;

/// Returns up to `limit` dead letters, starting at number `from`.
pub fn dead_letters(
    reader: &dyn StateRead,
    from: u64,
    limit: usize,
) -> Result<Vec<(u64, DeadLetter)>, QueryError> {
    let limit = limit.min(PAGE_ROWS_MAX);
    let page = super::page(
        reader,
        &keys::dead_letter(from),
        Some(&[keys::DEAD_LETTER + 1]),
        limit,
    )?;
    page.iter()
        .map(|(key, bytes)| Ok((number_of(key)?, decode(key, bytes)?)))
        .collect()
}

/// Returns the dead letter with this number.
pub fn dead_letter(reader: &dyn StateRead, number: u64) -> Result<Option<DeadLetter>, QueryError> {
    let key = keys::dead_letter(number);
    match reader.get(&key)? {
        Some(bytes) => decode(&key, &bytes).map(Some),
        None => Ok(None),
    }
}

/// How long a service is expected to recognize an idempotency key.
const KEY_LIFETIME_MS: u64 = 23 * 60 * 60 * 1000;

/// Returns whether a service may have performed the request of a letter, and may perform a retry at `now_ms` too.
#[must_use]
pub fn may_repeat(letter: &DeadLetter, now_ms: u64) -> bool {
    let message = &letter.message;
    let has_key = matches!(
        message.intent,
        Intent::Step(_) | Intent::Repeat(_) | Intent::OneWay(Some(_), _)
    );
    let has_reached_service =
        has_key && letter.step.is_none() && letter.cause.code != codes::SERVICE_FULL;
    let is_forgotten = now_ms >= message.stamp.time.millis() + KEY_LIFETIME_MS;
    has_reached_service && (is_forgotten || letter.cause.code == codes::OUTCOME_UNKNOWN)
}

/// The maximum number of dead letters that a count reads in one shard.
const COUNTED_MAX: usize = 5_000;

/// Selects the dead letters of a namespace that match all given fields.
#[derive(Clone, Debug, Default, Serialize, Deserialize)]
pub struct LetterFilter {
    /// The namespace.
    pub namespace: Namespace,
    /// The recipient: a worker's name, or `NAME/KEY`.
    pub to: Option<String>,
    /// The error code.
    pub code: Option<String>,
    /// The earliest time, in milliseconds of shard time.
    pub since_ms: Option<u64>,
    /// The first time that is excluded.
    pub before_ms: Option<u64>,
}

impl LetterFilter {
    /// Returns whether the filter selects a dead letter.
    #[must_use]
    pub fn matches(&self, letter: &DeadLetter) -> bool {
        let to = &letter.message.to;
        let is_to = |wanted: &String| to.name() == wanted || to.to_string() == *wanted;
        *to.namespace() == self.namespace
            && self.to.as_ref().is_none_or(is_to)
            && self
                .code
                .as_ref()
                .is_none_or(|code| *code == letter.cause.code)
            && self.since_ms.is_none_or(|since| letter.time_ms >= since)
            && self.before_ms.is_none_or(|before| letter.time_ms < before)
    }
}

/// The numbers of matching dead letters.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct LetterCounts {
    /// The number for each worker name and error code.
    pub groups: BTreeMap<(String, String), u64>,
    /// Whether older dead letters were not examined.
    pub is_more: bool,
}

/// Counts the matching dead letters among the shard's newest.
pub fn count_dead_letters(
    reader: &dyn StateRead,
    filter: &LetterFilter,
) -> Result<LetterCounts, QueryError> {
    let mut counts = LetterCounts::default();
    let mut until = vec![keys::DEAD_LETTER + 1];
    let (mut letters, mut bytes, mut batch) = (0, 0, 2);
    loop {
        let page = reader.scan_back(&[keys::DEAD_LETTER], Some(&until), batch)?;
        let Some((last, _)) = page.last() else {
            return Ok(counts);
        };
        until = last.to_vec();
        for (key, value) in &page {
            let letter: DeadLetter = decode(key, value)?;
            let is_older = filter.since_ms.is_some_and(|since| letter.time_ms < since);
            if is_older || letters == COUNTED_MAX || bytes >= PAGE_BYTES_MAX {
                counts.is_more = !is_older;
                return Ok(counts);
            }
            (letters, bytes) = (letters + 1, bytes + value.len());
            if filter.matches(&letter) {
                let group = (letter.message.to.name().to_owned(), letter.cause.code);
                *counts.groups.entry(group).or_default() += 1;
            }
        }
        // Each letter may be large, so batches grow only as far as the average size allows.
        batch = (4 * batch)
            .min(PAGE_BYTES_MAX / 16 * letters / bytes.max(1))
            .clamp(1, PAGE_ROWS_MAX);
    }
}
