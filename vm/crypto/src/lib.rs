//! Cryptographic primitives for scripts: bytes in, bytes out.
//!
//! Every result depends only on the arguments, which include a seed if the operation is random. Every operation pays a
//! [`Meter`] before it works, and returns an [`Error`] for bad input.

#![forbid(unsafe_code)]

pub mod aes;
mod curves;
pub mod derivation;
pub mod elliptic;
mod error;
pub mod formats;
mod generator;
mod hash;
mod key;
mod limits;
mod meter;
mod primes;
pub mod rsa;

pub use error::Error;
pub use hash::{Hash, are_equal};
pub use key::{Key, KeyType};
pub use meter::Meter;
