//! Tests incoming webhooks: signatures, redeliveries, body formats and Basic authentication.

use std::path::Path;
use std::time::{SystemTime, UNIX_EPOCH};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use ring::hmac;
use serde_json::{Value, json};
use tests::cluster::{Cluster, HttpClient, Options};
use tests::wait::{TIMEOUT, until};

use super::access::token;

const INBOX: &str = r#"
import { actor } from "troupe";

export const Inbox = actor(class {
  seen = [];
  webhook(delivery) { this.seen.push(delivery); }
  list() { return this.seen; }
}, { key: delivery => delivery.webhook });
"#;

const RULES: &str = r#"
[webhook.stripe]
worker = "default/Inbox"
scheme = "stripe"
secret = "stripe"

[webhook.github]
worker = "default/Inbox"
scheme = "github"
secret = ["gone", "github"]
key = { field = "repository.id" }
headers = ["X-Attempt"]
raw = true

[webhook.standard]
worker = "default/Inbox"
scheme = "standard"
secret = "standard"

[webhook.plain]
worker = "default/Inbox"
scheme = "token"
"#;

/// Creates the secrets directory. Returns the options of its nodes, and the administrator's `Authorization` header.
fn configure(directory: &Path) -> (Options, String) {
    let admin = token(directory, "ann", &["admin"]);
    let path = directory.join("access.toml");
    std::fs::write(&path, std::fs::read_to_string(&path).unwrap() + RULES).unwrap();
    std::fs::write(directory.join("stripe"), "whsec_old\r\nwhsec_new\r\n").unwrap();
    std::fs::write(directory.join("github"), "octocat\n").unwrap();
    let options = Options {
        settings: format!("secrets = {directory:?}\n"),
        ..Options::default()
    };
    (options, format!("Bearer {admin}"))
}

fn deploy(node: &HttpClient, admin: &str) {
    let files = json!({ "files": [{ "name": "inbox.js", "source": INBOX }] });
    let headers = [("Authorization", admin)];
    node.post_with("/v1/programs", &headers, &files.to_string())
        .expect(200);
}

/// Returns the messages that an instance has received, once there are at least `count`.
fn seen(node: &HttpClient, admin: &str, key: &str, count: usize) -> Vec<Value> {
    let path = format!("/v1/workers/Inbox/instances/{key}/messages?wait=reply");
    until("the deliveries", TIMEOUT, || {
        let list = node.post_with(&path, &[("Authorization", admin)], r#"{"type":"list"}"#);
        list.body
            .as_array()
            .filter(|list| list.len() >= count)
            .cloned()
    })
}

fn mac(secret: &str, text: &str) -> Vec<u8> {
    let key = hmac::Key::new(hmac::HMAC_SHA256, secret.as_bytes());
    hmac::sign(&key, text.as_bytes()).as_ref().to_vec()
}

fn now_s() -> u64 {
    SystemTime::now()
        .duration_since(UNIX_EPOCH)
        .unwrap()
        .as_secs()
}

fn stripe_signature(secret: &str, at_s: u64, body: &str) -> String {
    let tag = transport::hex(&mac(secret, &format!("{at_s}.{body}")));
    format!("t={at_s},v1={},v1={tag},v0=00", "0".repeat(64))
}

#[test]
fn signed_deliveries_arrive_once_and_others_never() {
    let directory = tempfile::tempdir().unwrap();
    let (options, admin) = configure(directory.path());
    let mut cluster = Cluster::single(&options);
    deploy(&cluster.any().http(), &admin);
    stripe_deliveries(&mut cluster, &admin);
    let node = cluster.any().http();
    github_deliveries(&node, &admin);
    standard_deliveries(&node, &admin, directory.path());
}

#[test]
fn a_project_can_use_only_the_secrets_of_its_namespace() {
    let directory = tempfile::tempdir().unwrap();
    let (options, admin) = configure(directory.path());
    let path = directory.path().join("access.toml");
    let rules = std::fs::read_to_string(&path).unwrap() + "[namespace.shop.secrets]\nstripe = {}\n";
    std::fs::write(path, rules).unwrap();
    let cluster = Cluster::single(&options);
    let node = cluster.any().http();
    let deploy = |namespace: &str, project: &str, worker: &str| {
        let manifest = json!({ "name": project, "webhooks": {
            "pay": { "worker": worker, "scheme": "stripe", "secret": "stripe" },
            "sms": { "worker": worker, "scheme": "token" },
        } });
        let request = json!({
            "files": [{ "name": "inbox.js", "source": INBOX.replace("Inbox", worker) }],
            "modules": [{ "name": "troupe.project.json", "source": manifest.to_string() }],
        });
        node.post_with(
            &format!("/v1/ns/{namespace}/programs"),
            &[("Authorization", &admin)],
            &request.to_string(),
        )
    };
    let signature = stripe_signature("whsec_new", now_s(), "{}");
    let post = |path: &str| node.post_with(path, &[("Stripe-Signature", &signature)], "{}");
    deploy("shop", "a", "Inbox").expect(200);
    deploy("other", "a", "Inbox").expect(200);
    post("/v1/ns/shop/webhooks/pay").expect(200);
    post("/v1/ns/shop/webhooks/sms").expect(401);
    post("/v1/ns/other/webhooks/pay").expect_problem(503, "E-webhook-secret");
    post("/v1/webhooks/pay").expect(404);
    assert!(
        deploy("shop", "b", "Other")
            .expect(400)
            .text
            .contains("already has a webhook")
    );
}

fn stripe_deliveries(cluster: &mut Cluster, admin: &str) {
    let stripe = |cluster: &Cluster, signature: &str, body: &str| {
        let headers = [("Stripe-Signature", signature)];
        cluster
            .any()
            .http()
            .post_with("/v1/webhooks/stripe", &headers, body)
    };
    let event =
        r#"{ "id": "evt_1", "type": "paid", "n": 4611686018427400123, "pending_webhooks": 2 }"#;
    let signed = |secret: &str, at_s: u64| stripe_signature(secret, at_s, event);
    for (signature, body, status, code) in [
        (
            signed("whsec_other", now_s()),
            event,
            401,
            "E-webhook-signature",
        ),
        (
            signed("whsec_new", now_s()),
            r#"{"id":"forged"}"#,
            401,
            "E-webhook-signature",
        ),
        ("v1=00".to_owned(), event, 401, "E-webhook-signature"),
        (
            signed("whsec_new", now_s() - 3600),
            event,
            400,
            "E-webhook-stale",
        ),
        (
            signed("whsec_new", now_s() + 3600),
            event,
            400,
            "E-webhook-stale",
        ),
    ] {
        stripe(cluster, &signature, body).expect_problem(status, code);
    }
    let first = stripe(cluster, &signed("whsec_old", now_s()), event)
        .expect(200)
        .body;
    assert_eq!(first["duplicate"], false);
    let log = cluster.nodes[0].output();
    assert!(log.contains("webhook refused") && !log.contains("whsec_") && !log.contains("forged"));

    cluster.nodes[0].kill();
    cluster.nodes[0].restart();
    let changed = event.replace(": 2", ": 1");
    let signature = stripe_signature("whsec_new", now_s() + 1, &changed);
    let again = stripe(cluster, &signature, &changed).expect(200).body;
    assert_eq!(
        again,
        json!({ "message": first["message"], "duplicate": true })
    );
    let node = cluster.any().http();
    let body =
        json!({ "id": "evt_1", "type": "paid", "n": "4611686018427400123", "pending_webhooks": 2 });
    assert_eq!(
        seen(&node, admin, "stripe", 1),
        [
            json!({ "type": "webhook", "webhook": "stripe", "id": "evt_1", "event": "paid", "headers": {}, "body": body })
        ]
    );
}

fn github_deliveries(node: &HttpClient, admin: &str) {
    let post = |id: &str, attempt: &str, content_type: &str, body: &str| {
        let signature = format!("sha256={}", transport::hex(&mac("octocat", body)));
        let headers = [
            ("X-Hub-Signature-256", signature.as_str()),
            ("X-GitHub-Delivery", id),
            ("X-GitHub-Event", "push"),
            ("X-Attempt", attempt),
            ("Content-Type", content_type),
        ];
        node.post_with("/v1/webhooks/github", &headers, body)
    };
    let (json, form) = ("application/json", "application/x-www-form-urlencoded");
    let event = "{\"repository\":  {\"id\": 7}}\n";
    post("a", "1", json, event).expect(200);
    assert_eq!(
        post("a", "2", json, event).expect(200).body["duplicate"],
        true
    );
    post(
        "b",
        "1",
        form,
        "payload=%7B%22repository%22%3A%7B%22id%22%3A7%7D%7D",
    )
    .expect(200);
    let keyless = post("c", "1", json, "{}").expect_problem(400, "E-bad-body");
    assert!(keyless.text.contains("repository.id"), "{}", keyless.text);
    let [first, second] = &seen(node, admin, "7", 2)[..] else {
        panic!("a redelivery reached the worker");
    };
    assert_eq!(
        (&first["event"], &first["raw"]),
        (&json!("push"), &json!(event))
    );
    assert_eq!(first["headers"], json!({ "x-attempt": "1" }));
    assert_eq!(first["body"], second["body"]);
}

fn standard_deliveries(node: &HttpClient, admin: &str, directory: &Path) {
    let post = |prefix: &str, signed_id: &str, id: &str| {
        let at_s = now_s().to_string();
        let tag = BASE64.encode(mac("key bytes", &format!("{signed_id}.{at_s}.[1]")));
        let [id_name, time_name, tag_name] =
            ["id", "timestamp", "signature"].map(|name| format!("{prefix}-{name}"));
        let tags = format!("v1a,AAAA v1,{tag}");
        let headers = [(&*id_name, id), (&time_name, &at_s), (&tag_name, &tags)];
        node.post_with("/v1/webhooks/standard", &headers, "[1]")
    };
    post("webhook", "m1", "m1").expect_problem(503, "E-webhook-secret");
    let secret = format!("whsec_{}", BASE64.encode("key bytes"));
    std::fs::write(directory.join("standard"), secret).unwrap();
    post("webhook", "m1", "m1").expect(200);
    assert_eq!(post("svix", "m1", "m1").expect(200).body["duplicate"], true);
    post("webhook", "m1", "m2").expect_problem(401, "E-webhook-signature");
    assert_eq!(seen(node, admin, "standard", 1).len(), 1);
}

#[test]
fn a_token_is_a_password_for_senders_but_not_for_browsers() {
    let directory = tempfile::tempdir().unwrap();
    let (options, admin) = configure(directory.path());
    let basic = |token: &str| format!("Basic {}", BASE64.encode(format!("any:{token}")));
    let sender = basic(&token(directory.path(), "sms", &["operate default/Inbox"]));
    let other = basic(&token(directory.path(), "other", &["send default/Other"]));
    let cluster = Cluster::single(&options);
    let node = cluster.any().http();
    deploy(&node, &admin);
    let (path, from_page) = ("/v1/webhooks/plain", ("Sec-Fetch-Site", "same-origin"));
    let is_challenged = |headers: &[(&str, &str)]| {
        let mut headers = node
            .post_with(path, headers, "{}")
            .expect(401)
            .headers
            .into_iter();
        headers.any(|(name, value)| name == "www-authenticate" && value.starts_with("Basic realm"))
    };
    assert!(is_challenged(&[]) && !is_challenged(&[from_page, ("Authorization", &sender)]));
    node.post_with(path, &[("Authorization", &other)], "{}")
        .expect(403);
    let credentials = [("Authorization", sender.as_str())];
    node.post_with("/v1/workers/Inbox/pause", &credentials, "")
        .expect(401);
    node.post_with(
        "/v1/workers/Inbox/instances/a/messages",
        &credentials,
        r#"{"type":"list"}"#,
    )
    .expect(202);

    let post = |headers: &[(&str, &str)], body: &str| {
        node.post_with(path, &[&credentials, headers].concat(), body)
    };
    let multipart = [("Content-Type", "multipart/form-data; boundary=b")];
    let form = "--b\r\nContent-Disposition: form-data; name=\"to\"\r\n\r\nJörg\r\n\
                --b\r\nContent-Disposition: form-data; name=\"file\"; filename=\"a.txt\"\r\n\
                Content-Type: text/plain\r\n\r\nhi\r\n--b--\r\n";
    post(&multipart, form).expect(200);
    post(&multipart, &form[..form.len() - 9]).expect_problem(400, "E-bad-body");
    for media_type in [
        "application/json",
        "application/vnd.shop+JSON; charset=utf-8",
    ] {
        post(&[("Content-Type", media_type)], r#"{"fee":NaN}"#).expect_problem(400, "E-bad-body");
    }
    post(&[("Content-Encoding", "br")], "\u{b}\u{3}").expect_problem(400, "E-bad-body");
    let attributes = [
        ("ce-specversion", "1.0"),
        ("ce-id", "1"),
        ("ce-source", "/K%C3%B6ln"),
        ("ce-type", "made"),
    ];
    post(&attributes, r#"{"n":1}"#).expect(200);
    let event = json!({
        "specversion": "1.0", "id": "1", "source": "/Köln", "type": "made",
        "datacontenttype": "application/json", "data": { "n": 1 },
    });
    assert_eq!(
        post(&[], &event.to_string()).expect(200).body["duplicate"],
        true
    );
    let seen = seen(&node, &admin, "plain", 2);
    let file = json!({ "filename": "a.txt", "type": "text/plain", "base64": "aGk=" });
    assert_eq!(seen[0]["body"], json!({ "to": "Jörg", "file": file }));
    assert_eq!(
        (&seen[1]["event"], &seen[1]["body"]),
        (&json!("made"), &event)
    );
}
