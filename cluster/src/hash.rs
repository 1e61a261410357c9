//! Fast, portable hashes for comparing replicas and placing addresses.
//!
//! The values are the same on every platform and in every format version. They do not resist deliberate collisions, so
//! program ids and clients' idempotency keys use BLAKE3 instead.

use transport::{Address, Namespace};
use xxhash_rust::xxh3::{Xxh3, xxh3_64_with_seed, xxh3_128};

pub(crate) fn record(bytes: &[u8]) -> u128 {
    xxh3_128(bytes)
}

/// Extends a hash chain.
pub(crate) fn linked(chain: &[u8; 16], tag: u8, bytes: &[u8]) -> [u8; 16] {
    let mut link = [0; 33];
    link[..16].copy_from_slice(chain);
    link[16] = tag;
    link[17..].copy_from_slice(&xxh3_128(bytes).to_le_bytes());
    xxh3_128(&link).to_le_bytes()
}

/// Hashes an address for in-memory lookup. The value must never be stored.
pub(crate) fn address(address: &Address) -> u64 {
    let name = name(address.namespace(), address.name());
    xxh3_64_with_seed(address.key().unwrap_or("").as_bytes(), name)
}

/// Hashes an instance key for placement, independently of its worker.
pub(crate) fn key(namespace: &Namespace, key: &str) -> u64 {
    xxh3_64_with_seed(key.as_bytes(), namespace_seed(namespace))
}

/// Hashes a name to find its home shard.
pub(crate) fn name(namespace: &Namespace, name: &str) -> u64 {
    // Invert the seed, so that a name and an equal key are placed independently.
    xxh3_64_with_seed(name.as_bytes(), !namespace_seed(namespace))
}

fn namespace_seed(namespace: &Namespace) -> u64 {
    xxh3_64_with_seed(namespace.as_str().as_bytes(), 0)
}

/// A hasher for a sequence of tagged, length-prefixed parts.
pub(crate) struct Parts(Xxh3);

impl Parts {
    pub(crate) fn new() -> Parts {
        Parts(Xxh3::new())
    }

    pub(crate) fn part(&mut self, tag: u8, bytes: &[u8]) {
        let mut head = [tag; 9];
        head[1..].copy_from_slice(&(bytes.len() as u64).to_le_bytes());
        self.0.update(&head);
        self.0.update(bytes);
    }

    pub(crate) fn finish(&self) -> [u8; 16] {
        self.0.digest128().to_le_bytes()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Logs, stores and shard maps depend on these values. Changing one requires a new format version.
    #[test]
    fn hashes_are_stable() {
        let mut parts = Parts::new();
        parts.part(1, b"part");
        let hashes = [
            record(b"record"),
            u128::from_le_bytes(linked(&[7; 16], b'h', b"record")),
            u128::from(key(&Namespace::default(), "a")),
            u128::from(name(&Namespace::default(), "Counter")),
            u128::from_le_bytes(parts.finish()),
        ];
        let known = [
            304668884138787855031857754478841042687,
            284929379667315003410243370010784138209,
            8079261290825051519,
            17003480342573450528,
            316805507742518279749176503373805828188,
        ];
        assert_eq!(hashes, known);
    }

    #[test]
    fn part_boundaries_affect_the_hash() {
        let (ab, a) = (Namespace::new("ab").unwrap(), Namespace::new("a").unwrap());
        assert_ne!(key(&ab, "c"), key(&a, "bc"));
        assert_ne!(key(&a, "b"), name(&a, "b"));
        let of = |first: &[u8], second: &[u8]| {
            let mut parts = Parts::new();
            parts.part(1, first);
            parts.part(1, second);
            parts.finish()
        };
        assert_ne!(of(b"ab", b"c"), of(b"a", b"bc"));
        assert_ne!(linked(&[0; 16], 1, b"x"), linked(&[0; 16], 2, b"x"));
        assert_ne!(linked(&[0; 16], 1, b"x"), linked(&[1; 16], 1, b"x"));
    }
}
