//! The conformance suite that every state store adapter must pass, through `store_conformance!`.
//!
//! A failure of a randomized case reports its seed. Adapters on disk test crashes of a whole process themselves.
#![expect(
    clippy::unwrap_used,
    reason = "a suite of tests, compiled for tests only"
)]

mod crashes;
mod random;
mod reads;
mod replaces;
mod splits;
mod units;

use std::collections::BTreeMap;

use bytes::Bytes;

use super::{GroupId, Pair, StateRead, StateStore, StoreError, StoreProvider};
pub use crashes::*;
pub use random::*;
pub use reads::*;
pub use replaces::*;
pub use splits::*;
pub use units::*;

/// An adapter under test: the stores of one node that can crash.
pub trait Subject {
    /// Returns the node's stores; after a crash, those of the restarted node.
    fn stores(&self) -> &dyn StoreProvider;

    /// Crashes the node while the stores in `open` are open, and restarts it. If the adapter can choose which units
    /// survive, `seed` decides.
    fn crash(&mut self, open: Vec<Box<dyn StateStore>>, seed: u64);
}

/// Generates one test per case for an adapter, from a function that creates a [`Subject`] and one that returns the seed
/// for randomized cases.
#[macro_export]
macro_rules! store_conformance {
    ($make:expr, $seed:expr) => {
        $crate::store_conformance!(@plain $make;
            units_are_visible_at_once_and_whole
            an_open_unit_can_be_rolled_back
            a_rejected_commit_leaves_the_unit_open
            deletes_hide_lower_layers
            scans_merge_all_layers_in_order
            empty_and_odd_ranges
            pages_of_a_view_cover_it_all
            views_do_not_see_later_writes
            flushed_units_survive_a_reopening
            a_replacement_is_all_or_nothing
            a_replacement_switches_readers_but_not_views
            a_replacement_survives_a_crash
            groups_are_independent
            a_removed_group_is_closed_and_empty
            set_aside_content_is_retained_and_read_only
            a_closed_store_can_be_reopened
            a_split_moves_the_upper_keys_to_the_child
            a_split_narrows_readers_but_not_views
            a_split_never_overwrites_a_group
            a_repeated_split_changes_nothing
            halves_and_empty_stores_can_split
            the_halves_of_a_split_are_independent
            invalid_splits_and_foreign_keys_are_rejected
        );
        $crate::store_conformance!(@seeded $make, $seed;
            a_crash_leaves_a_prefix_of_the_units
            random_work_equals_the_model
        );
    };
    (@plain $make:expr; $($case:ident)*) => {
        $(#[test] fn $case() { $crate::store::conformance::$case(&mut $make()); })*
    };
    (@seeded $make:expr, $seed:expr; $($case:ident)*) => {
        $(#[test] fn $case() { $crate::store::conformance::$case(&mut $make(), $seed()); })*
    };
}

/// The expected content of a store, as a plain map.
pub(crate) type Model = BTreeMap<Bytes, Bytes>;

const GROUP: GroupId = GroupId(1);

fn bytes(text: &str) -> Bytes {
    Bytes::copy_from_slice(text.as_bytes())
}

fn pair(key: &str, value: &str) -> Pair {
    (bytes(key), bytes(value))
}

fn put(store: &mut dyn StateStore, key: &str, value: &str) {
    store.put(key.as_bytes(), bytes(value));
}

/// Returns all pairs, and checks that a backward scan agrees.
fn content(read: &(impl StateRead + ?Sized)) -> Vec<Pair> {
    let pairs = read.scan(b"", None, usize::MAX).unwrap();
    let mut back = read.scan_back(b"", None, usize::MAX).unwrap();
    back.reverse();
    assert_eq!(pairs, back, "both directions see the same");
    pairs
}

fn source(pairs: &[Pair]) -> impl Iterator<Item = Result<Pair, StoreError>> {
    pairs.iter().cloned().map(Ok)
}

/// Random numbers from a seed (splitmix64).
pub struct Random(u64);

impl Random {
    /// Creates a deterministic generator from `seed`.
    pub fn new(seed: u64) -> Self {
        Self(seed)
    }

    /// Returns the next number below `bound`.
    pub fn below(&mut self, bound: u64) -> u64 {
        super::memory::next_random(&mut self.0) % bound
    }
}
