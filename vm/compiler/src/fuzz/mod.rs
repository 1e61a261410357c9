//! Fuzz tests for programs, heaps, source text, regular expressions and encoded values. Each input must be rejected or
//! run within its limits, without a panic.
//!
//! `TROUPE_TEST_SEED` sets the random seed (default 0), which is printed. `TROUPE_FUZZ_ROUNDS` multiplies the number of
//! iterations.

mod heaps;
mod patterns;
mod programs;
mod sources;
mod values;

/// Returns `usual` multiplied by `TROUPE_FUZZ_ROUNDS`.
#[expect(
    clippy::disallowed_methods,
    reason = "the number of iterations is configurable"
)]
fn rounds(usual: usize) -> usize {
    let rounds = std::env::var("TROUPE_FUZZ_ROUNDS").ok();
    usual * rounds.and_then(|rounds| rounds.parse().ok()).unwrap_or(1)
}
