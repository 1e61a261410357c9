//! Reads the sources of stored programs whose API no longer compiles.

mod explicit_keys;

pub use explicit_keys::explicit_keys;
