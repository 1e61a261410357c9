//! Creates instance keys, either from script values or for spawned children.

use js::data::{Data, describe};
use js::error::ScriptError;
use js::semantics;
use js::semantics::Semantics;

/// Converts a non-empty string or a safe integer to an instance key.
pub fn key_text(value: &Data) -> Result<String, ScriptError> {
    key_text_for(value, semantics::LATEST)
}

/// Like [`key_text`], under a given semantics version.
pub(crate) fn key_text_for(value: &Data, semantics: Semantics) -> Result<String, ScriptError> {
    match value {
        Data::Text(text) if !text.is_empty() => return Ok(text.to_string()),
        Data::Number(number)
            if number.fract() == 0.0 && number.abs() <= 9_007_199_254_740_991.0 =>
        {
            return Ok(format!("{}", *number as i64));
        }
        _ => {}
    }
    Err(ScriptError::bad_key(&describe(value), semantics))
}

const CHILD_KEY_PREFIX: char = '~';

/// Returns the key of child number `spawn` of a run: `~` and 32 hexadecimal digits.
pub(crate) fn child_key(run: &[u8; 16], spawn: u64) -> String {
    let mut hasher = blake3::Hasher::new_derive_key("troupe child key 1");
    hasher.update(run);
    hasher.update(&spawn.to_le_bytes());
    let hash = hasher.finalize().to_hex();
    format!("{CHILD_KEY_PREFIX}{}", &hash.as_str()[..32])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_error_for_a_bad_key_follows_the_semantics_version() {
        let message = |version| key_text_for(&Data::Null, version).unwrap_err().message;
        for version in 1..=3 {
            assert_eq!(
                message(Semantics::new(version)),
                "a key has to be a string that is not empty or an integer, got null"
            );
        }
        assert_eq!(
            message(Semantics::new(4)),
            "a key must be a non-empty string or an integer, got null"
        );
    }
}
