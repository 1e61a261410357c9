//! The sizes that this crate accepts. They bound the work that one payment covers.

use std::ops::RangeInclusive;

/// The bits in an RSA modulus. Larger keys are rare, and their cost grows with the cube of the size.
pub(crate) const RSA_BITS: RangeInclusive<usize> = 512..=4096;

/// The bytes of memory that scrypt may use, which is enough for the common cost of 2¹⁷.
pub(crate) const SCRYPT_BYTES_MAX: u64 = 256 << 20;
