//! Size limits of keys and values, which all adapters share, and helpers for key ranges.

use super::StoreError;
pub use crate::limits::{KEY_BYTES_MAX, VALUE_BYTES_MAX};

/// Checks that a pair is within the limits. A deletion has no value.
///
/// # Errors
///
/// `Limit`, which names the key or the value.
pub fn check_pair(key: &[u8], value: Option<&[u8]>) -> Result<(), StoreError> {
    if key.is_empty() || key.len() > KEY_BYTES_MAX {
        return Err(StoreError::Limit {
            part: "key",
            bytes: key.len(),
            bytes_min: 1,
            bytes_max: KEY_BYTES_MAX,
        });
    }
    match value {
        Some(value) if value.len() > VALUE_BYTES_MAX => Err(StoreError::Limit {
            part: "value",
            bytes: value.len(),
            bytes_min: 0,
            bytes_max: VALUE_BYTES_MAX,
        }),
        _ => Ok(()),
    }
}

/// Returns the smallest key above `key`, at which a scan continues.
pub fn successor(key: &[u8]) -> Vec<u8> {
    let mut next = Vec::with_capacity(key.len() + 1);
    next.extend_from_slice(key);
    next.push(0);
    next
}

/// Returns the smallest key above all keys with this prefix, or `None` if there is none.
pub fn prefix_end(prefix: &[u8]) -> Option<Vec<u8>> {
    let last = prefix.iter().rposition(|byte| *byte != u8::MAX)?;
    let mut end = prefix[..=last].to_vec();
    end[last] += 1;
    Some(end)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn prefix_end_is_above_the_prefix_and_nothing_else() {
        assert_eq!(prefix_end(b"ab"), Some(b"ac".to_vec()));
        assert_eq!(prefix_end(b"a\xff\xff"), Some(b"b".to_vec()));
        assert_eq!(prefix_end(b"\xff\xff"), None);
        assert_eq!(prefix_end(b""), None);
    }

    #[test]
    fn limits_name_the_side_that_is_outside() {
        assert!(matches!(
            check_pair(b"", None),
            Err(StoreError::Limit { part: "key", .. })
        ));
        assert!(matches!(
            check_pair(b"k", Some(&vec![0; VALUE_BYTES_MAX + 1])),
            Err(StoreError::Limit { part: "value", .. })
        ));
        assert_eq!(check_pair(&[1; KEY_BYTES_MAX], Some(b"")), Ok(()));
    }
}
