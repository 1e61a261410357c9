//! Tests that an operator can see why a service call is stuck, and can retry it, supply its reply, or fail it.

use super::*;

const ORDER: (&str, &str) = (
    "order.js",
    r#"
export const Order = act((self, { config, complete }) =>
  call(Http, { url: config, ok: true }, complete, { timeout: "1h", retry: { attempts: 9, backoff: "1h" } }));
"#,
);

#[test]
fn a_stuck_call_is_shown_and_can_be_retried_answered_or_failed() {
    let server = HttpServer::start(|_| {
        Some("HTTP/1.1 503 Busy\r\ncontent-length: 11\r\n\r\nmaintenance".to_owned())
    });
    let cluster = Cluster::single(&allowing(&server));
    cluster.deploy(&[ORDER]);
    let node = cluster.any().http();
    let path = |key: &str| format!("/v1/workers/Order/instances/{key}");
    let call_after = |key: &str, attempts: u64| {
        until("a failed attempt", TIMEOUT, || {
            let call = node.get(&path(key)).expect(200).body["calls"][0].clone();
            (call["attempts"] == attempts).then_some(call)
        })
    };
    let order = |key: &str, call: &Value, order: &str, body: Value| {
        let id = call["id"].as_str().unwrap();
        node.post(&format!("{}/calls/{id}/{order}", path(key)), &body)
    };
    for key in ["a", "b"] {
        let start = json!({ "key": key, "config": format!("http://{}/", server.host()) });
        node.post("/v1/workers/Order/instances?wait=turn", &start)
            .expect(200);
    }

    let call = call_after("a", 1);
    assert_eq!(call["status"], "backing-off");
    assert!(call["next_retry_ms"].is_u64(), "{call}");
    let message = call["last_error"]["message"].as_str().unwrap();
    assert!(message.contains("503") && message.contains("maintenance"));
    order("a", &call, "retry", Value::Null).expect(200);
    call_after("a", 2);
    let answered = order("a", &call, "answer", json!({ "body": 7 })).expect(200);
    assert_eq!(answered.body["result"], json!({ "body": 7 }));
    order("a", &call, "answer", json!(8)).expect(404);

    let other = call_after("b", 1);
    order("b", &call, "fail", json!({})).expect(404);
    let failed = order("b", &other, "fail", json!({ "message": "gone" })).expect(200);
    assert_eq!(failed.body["error"]["message"], "gone");
    assert_eq!(server.requests().len(), 3);
}
