//! Tests that commands return complete results, or report that they are partial.

use serde_json::json;
use tests::cluster::{Cluster, Options, troupe};

const ITEM: (&str, &str) = (
    "item.js",
    "export const Item = act(() => whileLoop(() => waitFor(m => m.item.id)), { key: m => m.key })",
);

#[test]
fn verify_reports_sampling() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[ITEM]);
    let (node, url) = (cluster.any().http(), cluster.any().url());
    for key in ["a", "b", "c"] {
        let message = json!({ "key": key, "item": { "id": 1 } });
        node.post("/v1/workers/Item/messages?wait=turn", &message)
            .expect(200);
    }
    let verify = |more: &[&str]| troupe(&[&["verify", "Item", "--url", &url], more].concat());
    let all = verify(&["--sample", "3", "--output", "json"]).expect_code(0);
    assert_eq!(all.json()["sampled"], false);
    let sample = verify(&["--sample", "2"]).expect_code(0);
    sample.prints(&["2 instances", "there are more"]);
    verify(&["--sample", "2", "--complete"]).expect_code(1);
}

#[test]
fn dead_letters_beyond_the_size_of_a_page_are_listed() {
    const LETTERS: usize = 32;
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[ITEM]);
    let node = cluster.any().http();
    let message = format!(r#"{{"key":"a","text":"{}"}}"#, "x".repeat(600_000));
    for _ in 0..LETTERS {
        node.post_with("/v1/workers/Item/messages?wait=turn", &[], &message);
    }
    let listed = troupe(&["dead-letters", "list", "--url", &cluster.any().url()]).expect_code(0);
    assert_eq!(listed.stdout.matches("Item/a").count(), LETTERS);
}
