//! Generates and hashes client tokens. Only the hashes are stored.
//!
//! A token has 256 random bits, so an unsalted hash is sufficient. Its fixed prefix lets secret scanners find leaked
//! tokens.

use anyhow::{anyhow, ensure};
use cluster_raft::ports::{Entropy, SystemEntropy};

const PREFIX: &str = "troupe_";
/// The prefix of a hash in `access.toml`.
const HASHED: &str = "blake3:";

/// The hash of a token. Comparison takes constant time.
pub type Hash = blake3::Hash;

/// Generates a token.
#[must_use]
pub fn new() -> String {
    let mut bytes = [0; 32];
    SystemEntropy.fill(&mut bytes);
    let hex = transport::hex(&bytes);
    format!("{PREFIX}{hex}")
}

/// Hashes a token, ignoring surrounding whitespace.
#[must_use]
pub fn hash(token: &str) -> Hash {
    blake3::hash(token.trim().as_bytes())
}

/// Formats a hash for `access.toml`.
#[must_use]
pub fn format_hash(hash: &Hash) -> String {
    format!("{HASHED}{hash}")
}

/// Parses a hash from `access.toml`.
///
/// # Errors
/// If the prefix or the digits are invalid.
pub fn read_hash(text: &str) -> anyhow::Result<Hash> {
    let hex = text.strip_prefix(HASHED);
    ensure!(
        hex.is_some(),
        "expected a token hash (`{HASHED}…`), not a token; generate one with `troupe secrets token`"
    );
    Hash::from_hex(hex.unwrap_or_default())
        .map_err(|error| anyhow!("invalid token hash; expected 64 hexadecimal digits: {error}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_hash_of_a_token_is_kept() {
        let token = new();
        assert!(token.starts_with(PREFIX) && token.len() == PREFIX.len() + 64);
        assert_ne!(token, new());
        let kept = format_hash(&hash(&token));
        assert!(!kept.contains(&token[PREFIX.len()..]));
        assert_eq!(read_hash(&kept).unwrap(), hash(&format!("{token}\n")));
        assert!(read_hash("blake3:12").is_err());
    }
}
