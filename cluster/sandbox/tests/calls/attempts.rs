//! Tests that the `attempts` and `backoff` of a tree's call hold if a service dies, hangs or stays silent.

use super::*;

pub(super) const POLICIES: [&str; 2] = [
    "retry: { attempts: 3, backoff: 500 }",
    "retry: { attempts: 3, backoff: 500, unless: e => false }",
];

fn caller(options: &str) -> String {
    format!(
        "export const Main = act((self, {{ complete }}) => call(Job, 1, reply => complete(reply), {{ {options} }}))"
    )
}

/// Checks that the retries start exactly at these times, with the key of the first attempt.
pub(super) fn assert_retries(world: &mut World, times_ms: &[u64]) {
    for at_ms in times_ms {
        let before = world.requests().len();
        assert_eq!(world.at(at_ms - 1).requests().len(), before, "{at_ms}");
        assert_eq!(world.at(*at_ms).requests().len(), before + 1, "{at_ms}");
        assert_eq!(world.requests()[before].key, world.requests()[0].key);
    }
}

#[test]
fn an_attempt_whose_process_dies_counts() {
    for policy in POLICIES {
        let script = caller(&format!("timeout: '1m', {policy}"));
        let mut world = World::new(&script, |_| Some(working(2000))).fail_over();
        assert_retries(&mut world, &[2500, 5000]);
        let result = world.at(7000).result();
        assert!(
            result.starts_with("E0330") && result.contains("did not reply"),
            "{result}"
        );
    }
}

#[test]
fn silence_is_retried_without_a_timeout() {
    let mut world = World::new(&caller(POLICIES[0]), |_| None);
    assert_retries(&mut world, &[30_500, 61_000]);
}

#[test]
fn a_cancelled_call_is_not_retried() {
    let script = caller(&format!("timeout: 2000, {}", POLICIES[0]));
    let mut world = World::new(&script, |_| None);
    let main = address("Main/1");
    world.at(2100).sandbox.stop(&main, true).unwrap();
    assert_eq!(world.at(99_000).requests().len(), 1);
}
