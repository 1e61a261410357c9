//! Pins the keys that generated programs send under each frozen policy. A changed key could repeat a payment of a run
//! that is upgraded between two tries.

use vm::Semantics;

use crate::payments::stored::PROGRAMS_PER_SEED;
use crate::payments::stored::generate::Script;
use crate::payments::stored::world::World;

/// The edition, the semantics version and the hash of the keys of 30 programs.
const POLICIES: [(u32, u32, &str); 5] = [
    (1, 4, "d75423358a557cd3"),
    (1, 5, "f1068a29fc575dff"),
    (2, 5, "448ba692bfcb478d"),
    (1, 6, "f1068a29fc575dff"),
    (2, 6, "448ba692bfcb478d"),
];

#[test]
fn the_keys_of_frozen_policies_never_change() {
    for (edition, semantics, expected) in POLICIES {
        let mut keys = blake3::Hasher::new();
        for seed in 0..3 {
            let script = Script::generate(seed, edition, PROGRAMS_PER_SEED);
            let world = World::run(script, seed, Semantics::new(semantics), false);
            for key in &world.keys {
                keys.update(&key.0);
            }
        }
        let actual = &keys.finalize().to_hex()[..16];
        assert_eq!(actual, expected, "edition {edition}, semantics {semantics}");
    }
}
