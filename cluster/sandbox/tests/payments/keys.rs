//! Pins the keys that generated programs send under each frozen policy. A changed key could repeat a payment of a run
//! that is upgraded between two tries.

use vm::Semantics;

use crate::payments::generate::Script;
use crate::payments::world::World;
use crate::payments::{PROGRAMS_PER_SEED, setting};

/// The edition, the semantics version and the hash of the keys of 30 programs.
const POLICIES: [(u32, u32, &str); 5] = [
    (1, 4, "d75423358a557cd3"),
    (1, 5, "f1068a29fc575dff"),
    (2, 5, "448ba692bfcb478d"),
    (1, 6, "f1068a29fc575dff"),
    (2, 6, "448ba692bfcb478d"),
];

/// With `TROUPE_TEST_CASES`, it only prints hashes, which include the snapshots, for a comparison of two commits.
#[test]
fn the_keys_of_frozen_policies_never_change() {
    let cases = setting("TROUPE_TEST_CASES");
    let actual = POLICIES.map(|(edition, semantics, _)| {
        let [mut keys, mut snapshots] = [blake3::Hasher::new(), blake3::Hasher::new()];
        for seed in 0..cases.unwrap_or(30).div_ceil(PROGRAMS_PER_SEED) {
            let script = Script::generate(seed, edition, PROGRAMS_PER_SEED);
            let world = World::run(script, seed, Semantics::new(semantics), false);
            for key in &world.keys {
                keys.update(&key.0);
            }
            snapshots.update(world.snapshots.finalize().as_bytes());
        }
        let [keys, snapshots] =
            [keys, snapshots].map(|all| all.finalize().to_hex()[..16].to_owned());
        println!("edition {edition}, semantics {semantics}: keys {keys}, snapshots {snapshots}");
        keys
    });
    assert!(cases.is_some() || actual == POLICIES.map(|(.., expected)| expected));
}
