//! A hash of a byte string that can be computed from the hashes of its pieces, wherever it was split.
//!
//! The bytes are the coefficients of a polynomial, which is evaluated modulo the prime 2⁶¹ − 1. Like the other hashes
//! that replicas compare, it does not resist deliberate collisions. Its values are part of semantics version 4.

const PRIME: u64 = (1 << 61) - 1;

/// The point at which the polynomial is evaluated.
const BASE: u64 = 0x1e37_79b9_7f4a_7c15;

/// The number of bytes between two reductions.
const BLOCK_BYTES: usize = 256;

/// `BASE` to the powers from `BLOCK_BYTES` down to 0.
const POWERS: [u64; BLOCK_BYTES + 1] = {
    let mut powers = [1; BLOCK_BYTES + 1];
    let mut at = BLOCK_BYTES;
    while at > 0 {
        powers[at - 1] = multiply(powers[at], BASE);
        at -= 1;
    }
    powers
};

/// Returns the remainder of a number below 2¹²³.
const fn reduce(number: u128) -> u64 {
    let folded = (number as u64 & PRIME) + (number >> 61) as u64;
    let folded = (folded & PRIME) + (folded >> 61);
    if folded >= PRIME {
        folded - PRIME
    } else {
        folded
    }
}

const fn multiply(left: u64, right: u64) -> u64 {
    reduce(left as u128 * right as u128)
}

/// The hash of a byte string.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Digest {
    value: u64,
    /// `BASE` to the power of the length.
    scale: u64,
}

impl Digest {
    pub(super) const EMPTY: Digest = Digest { value: 0, scale: 1 };

    pub(super) fn of(bytes: &[u8]) -> Digest {
        let blocks = bytes.chunks(BLOCK_BYTES).map(|block| {
            let powers = &POWERS[BLOCK_BYTES - block.len()..];
            let terms = block.iter().zip(&powers[1..]);
            let terms = terms.map(|(byte, power)| u128::from(*byte) * u128::from(*power));
            Digest {
                value: reduce(terms.sum()),
                scale: powers[0],
            }
        });
        blocks.fold(Digest::EMPTY, Digest::then)
    }

    /// Returns the hash of this string followed by another.
    pub(super) const fn then(self, next: Digest) -> Digest {
        Digest {
            value: reduce(self.value as u128 * next.scale as u128 + next.value as u128),
            scale: multiply(self.scale, next.scale),
        }
    }

    /// Returns a hash whose sums, unlike those of `value`, do not cancel out.
    pub(super) fn finish(self) -> u128 {
        let both = u128::from(self.scale) << 64 | u128::from(self.value);
        crate::hash::record(&both.to_le_bytes())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_hash_is_the_value_of_the_polynomial_wherever_the_bytes_are_split() {
        let bytes: Vec<u8> = (0..700u32).map(|at| (at * at / 3) as u8).collect();
        let horner = |sum: u128, byte: &u8| {
            (sum * 0x1e37_79b9_7f4a_7c15 + u128::from(*byte)) % ((1 << 61) - 1)
        };
        let whole = Digest::of(&bytes);
        assert_eq!(u128::from(whole.value), bytes.iter().fold(0, horner));
        for at in 0..=bytes.len() {
            let (first, second) = bytes.split_at(at);
            assert_eq!(Digest::of(first).then(Digest::of(second)), whole);
        }
        assert_ne!(Digest::of(&[0, 1]).finish(), Digest::of(&[1]).finish());
    }
}
