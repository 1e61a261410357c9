//! Seeded property tests of payments. Their oracle is the intent of each program's author and the ledger of a bank, not
//! Troupe's rules for keys.
//!
//! `TROUPE_TEST_SEED=N` sets the first seed, and `TROUPE_TEST_CASES=N` the number of programs.

#[allow(
    dead_code,
    unreachable_pub,
    clippy::disallowed_methods,
    clippy::disallowed_types,
    reason = "it is shared with other crates' tests"
)]
#[path = "../../../../tests/src/budget.rs"]
mod budget;
mod driver;
mod random;
mod recorded;
mod stored;

/// The number of violations that are printed.
const EXAMPLES_MAX: usize = 12;

#[allow(
    clippy::disallowed_methods,
    reason = "the settings only select the seeds"
)]
pub(crate) fn setting(name: &str) -> Option<u64> {
    Some(std::env::var(name).ok()?.parse().expect(name))
}
