//! The edits that a class of edition 1 refuses, unlike an actor.

use super::check;

fn class(definition: &str) -> String {
    format!("export const W = act({definition});")
}

#[test]
#[rustfmt::skip]
fn a_class_takes_no_random_field_and_no_earlier_version() {
    check(class, &[
        ["class { n = 0 }", "class { n = 0; id = Math.random() }", "", "|", "stays: randomness is not available"],
        ["class { n = 0 }, { version: 2 }", "class { n = 0 }", "", "|", "stays: later version"],
        ["class { n = 0 }, { version: 2 }", "class { n = 0 }, { migrate: old => old }", "back", "|", "stays: later version"],
    ]);
}
