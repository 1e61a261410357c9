//! Tests that a node rejects requests from foreign web pages, and hides data from other namespaces.

use serde_json::json;
use tests::cluster::{Cluster, Options};

use crate::scripts::COUNTER;

const PICKY: &str = "export const Picky = act(() => waitFor(m => m.item.id, () => noop()));";

#[test]
fn web_pages_neither_deploy_nor_read() {
    let cluster = Cluster::single(&Options::default());
    let node = cluster.any().http();
    let files = json!({ "files": [{ "name": COUNTER.0, "source": COUNTER.1 }] }).to_string();
    let page = [
        ("Origin", "https://page.example"),
        ("Content-Type", "text/plain"),
    ];
    node.post_with("/v1/programs", &page, &files)
        .expect_problem(403, "E-foreign-page");
    let own = cluster.any().url();
    node.post_with("/v1/programs", &[("Origin", &own)], &files)
        .expect(200);
    let rebound = [("Host", "page.example")];
    node.post_with("/v1/workers/Counter/messages", &rebound, "{}")
        .expect_problem(403, "E-foreign-host");
}

#[test]
fn an_id_reveals_nothing_in_another_namespace() {
    let cluster = Cluster::single(&Options::default());
    let node = cluster.any().http();
    let files = json!({ "files": [{ "name": "picky.js", "source": PICKY }] });
    node.post("/v1/ns/shop/programs", &files).expect(200);
    let sent = node.post("/v1/ns/shop/workers/Picky/messages?wait=turn", &json!({}));
    let id = sent.body["message"].as_str().unwrap().to_owned();
    let trace = format!("messages/{id}/trace");
    node.get(&format!("/v1/ns/shop/{trace}")).expect(200);
    node.get(&format!("/v1/{trace}"))
        .expect_problem(404, "E-not-found");
    let known = |path: &str| node.get(path).expect(200).body["status"].clone();
    assert_eq!(known(&format!("/v1/messages/{id}")), "unknown");
    assert_ne!(known(&format!("/v1/ns/shop/messages/{id}")), "unknown");

    let letters = node.get("/v1/ns/shop/dead-letters").expect(200);
    let letter = &letters.body["dead_letters"][0];
    let path = format!("dead-letters/{}/{}", letter["shard"], letter["number"]);
    node.delete(&format!("/v1/{path}"))
        .expect_problem(404, "E-unknown-dead-letter");
    node.post(&format!("/v1/{path}/retry"), &json!({}))
        .expect_problem(404, "E-unknown-dead-letter");
    node.delete(&format!("/v1/ns/shop/{path}")).expect(200);
}
