//! Tests `troupe restart` and its HTTP route.

use serde_json::json;
use tests::cluster::{Cluster, Options, troupe};

const PURSE: (&str, &str) = (
    "purse.js",
    "export const Purse = act(() => withState(() => 0, sum => whileLoop(() => waitFor(() => true, m =>
  modifyState(sum, computeState([m], m => n => n + m.amount.cents))))), { daemon: true });
",
);

#[test]
fn a_bad_message_that_waited_does_not_make_a_restart_fail() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[PURSE]);
    let url = cluster.any().url();
    let shell = |arguments: &[&str]| troupe(&[arguments, &["--url", &url]].concat());
    let pay = r#"{ "amount": { "cents": 5 } }"#;
    shell(&["send", "Purse", pay]).expect_code(0);
    shell(&["pause", "Purse/default"]).expect_code(0);
    shell(&["send", "Purse", "{}"]).expect_code(0);
    let restarted = shell(&["restart", "Purse/default"]).expect_code(0);
    restarted.prints(&["restarted Purse/default", "waiting", "state     5"]);
}

#[test]
fn a_request_that_is_repeated_with_its_key_restarts_once() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[PURSE]);
    let node = cluster.any().http();
    let restart = |key: &str| {
        let path = "/v1/workers/Purse/instances/default/restart";
        let answer = node.post_with(path, &[("Idempotency-Key", key)], &json!({}).to_string());
        answer.expect(200).body["run"].clone()
    };
    let first = restart("monday");
    assert_eq!(restart("monday"), first);
    assert_ne!(restart("tuesday"), first);
}
