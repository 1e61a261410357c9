//! The keys that a store may hold. A split narrows the range, and a snapshot resets it.

use bytes::Bytes;

use super::range::Range;
use super::{KEY_BYTES_MAX, Layer, StoreError};

/// The keys strictly between `after` and `until`. The default contains every key.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct KeyRange {
    /// The split key below the range, or empty.
    pub after: Bytes,
    /// The split key above the range.
    pub until: Option<Bytes>,
}

impl KeyRange {
    /// Returns whether the range contains every key.
    pub fn is_whole(&self) -> bool {
        self.after.is_empty() && self.until.is_none()
    }

    /// Returns whether the range contains `key`.
    pub fn contains(&self, key: &[u8]) -> bool {
        *key > *self.after && self.until.as_ref().is_none_or(|until| *key < **until)
    }

    /// Returns the halves below and above `at`, or `None` if the range has no keys above `at`.
    ///
    /// # Errors
    ///
    /// `Limit` or `Io` if `at` is not a valid split key, or is not above the start of the range.
    pub fn split(&self, at: &[u8]) -> Result<Option<(KeyRange, KeyRange)>, StoreError> {
        if !(2..=KEY_BYTES_MAX).contains(&at.len()) {
            return Err(StoreError::Limit {
                part: "split key",
                bytes: at.len(),
                bytes_min: 2,
                bytes_max: KEY_BYTES_MAX,
            });
        }
        if at.iter().all(|byte| *byte == 0) || *at <= *self.after {
            return Err(split_error(format!("no key is below {at:02x?}")));
        }
        if !self.contains(at) {
            return Ok(None);
        }
        let at = Bytes::copy_from_slice(at);
        let lower = KeyRange {
            after: self.after.clone(),
            until: Some(at.clone()),
        };
        let upper = KeyRange {
            after: at,
            until: self.until.clone(),
        };
        Ok(Some((lower, upper)))
    }

    /// Checks that a unit changes only keys of this range.
    ///
    /// # Errors
    ///
    /// `Io`, which names a key outside the range.
    pub fn check(&self, unit: &Layer) -> Result<(), StoreError> {
        if self.is_whole() {
            return Ok(());
        }
        let first = unit.iter().next();
        let last = unit.range(&Range::backward(b"", None, 1)).next();
        let mut ends = first.into_iter().chain(last).map(|(key, _)| key.bytes());
        match ends.find(|key| !self.contains(key)) {
            None => Ok(()),
            Some(key) => Err(StoreError::Io {
                operation: "commit",
                reason: format!("key {:02x?} belongs to another group since a split", &*key).into(),
            }),
        }
    }
}

/// Checks the preconditions of a split: the open `unit` is empty, and the split key has no value.
///
/// # Errors
///
/// `Io`, which names the violated precondition.
pub fn check_split(unit: &Layer, value_at_split: Option<&Bytes>) -> Result<(), StoreError> {
    if !unit.is_empty() {
        return Err(split_error("it has uncommitted changes".to_owned()));
    }
    match value_at_split {
        Some(_) => Err(split_error("the split key has a value".to_owned())),
        None => Ok(()),
    }
}

fn split_error(reason: String) -> StoreError {
    StoreError::Io {
        operation: "split a group",
        reason: reason.into(),
    }
}
