//! Tests that a request returns only data of workers that its client may read, and only while the permission lasts.

use std::io::{Read, Write};
use std::net::TcpStream;

use serde_json::{Value, json};
use tests::cluster::{Cluster, Response};
use tests::wait::{TIMEOUT, until};

use super::access::{start_secured, token};

/// A value that must not leak. It appears in the state and replies of `Account/private`, and in the state of `Audit`.
const SECRET: &str = "CH93-PRIVATE";

const BANK: &str = "
export const Account = act(() => withState(() => null, iban => whileLoop(() => waitFor(m => m.account, m => sequence(() => [
  modifyState(iban, computeState([m], m => old => m.iban ?? old)),
  reply(m, computeState(iban, iban => ({ iban }))),
])))), { daemon: true, key: m => m.account });
const Audit = act(() => withState(() => ['CH93', 'PRIVATE'].join('-'), () => waitFor(m => m.never)));
export const Payment = act(() => waitFor(m => m.account, m => sequence(() => [
  spawn(Audit),
  call(Account, m),
  waitFor(m => m.never),
])), { key: m => m.id });
";

struct Client<'a>(&'a Cluster, String);

impl Client<'_> {
    fn call(&self, method: &str, path: &str, body: &Value) -> Response {
        let bearer = format!("Bearer {}", self.1);
        let node = self.0.any().http();
        node.call_with(
            method,
            path,
            &[("Authorization", &bearer)],
            &body.to_string(),
        )
    }

    fn get(&self, path: &str) -> Response {
        self.call("GET", path, &Value::Null)
    }

    fn post(&self, path: &str, body: &Value) -> Response {
        self.call("POST", path, body)
    }

    fn await_status(&self, path: &str, status: u16) {
        until("the rules to be reloaded", TIMEOUT, || {
            (self.get(path).status == status).then_some(())
        });
    }

    /// Sends a request without waiting for its response.
    fn open(&self, request: &str, body: &str) -> TcpStream {
        let url = self.0.any().url();
        let host = url.trim_start_matches("http://");
        let mut stream = TcpStream::connect(host).unwrap();
        stream.set_read_timeout(Some(TIMEOUT)).unwrap();
        let (token, length) = (&self.1, body.len());
        write!(
            stream,
            "{request} HTTP/1.1\r\nHost: {host}\r\nAuthorization: Bearer {token}\r\nAccept: text/event-stream\r\n\
             Connection: close\r\nContent-Length: {length}\r\n\r\n{body}"
        )
        .unwrap();
        stream
    }
}

/// Deploys the bank, and returns the id of the message that gave an account its secret.
fn open_bank(admin: &Client<'_>) -> String {
    let files = json!({ "files": [{ "name": "bank.js", "source": BANK }] });
    admin.post("/v1/programs", &files).expect(200);
    let private = json!({ "account": "private", "iban": SECRET });
    let sent = admin.post("/v1/workers/Account/messages?wait=turn", &private);
    let payment = json!({ "id": "1", "account": "public" });
    admin
        .post("/v1/workers/Payment/messages?wait=turn", &payment)
        .expect(200);
    until("the payment to be booked", TIMEOUT, || {
        let payment = admin.get("/v1/workers/Payment/instances/1").body;
        (payment["step"] == 3).then_some(())
    });
    sent.expect(200).text_of("message")
}

#[test]
fn a_permission_covers_all_names_of_a_renamed_worker() {
    let (cluster, directory, admin) = start_secured();
    let clients = [("Account", 200), ("Wallet", 200), ("Other", 403)].map(|(name, status)| {
        let permission = format!("read default/{name}");
        let token = token(directory.path(), &name.to_lowercase(), &[&permission]);
        (Client(&cluster, token), status)
    });
    let source = "import { actor } from 'troupe';
        export const Purse = actor(class { add() {} }, { formerNames: ['Account', 'Wallet'] });";
    let files = json!({ "files": [{ "name": "purse.js", "source": source }] });
    Client(&cluster, admin)
        .post("/v1/programs", &files)
        .expect(200);
    for (client, status) in clients {
        client.await_status("/v1/whoami", 200);
        for name in ["Account", "Wallet", "Purse"] {
            client
                .get(&format!("/v1/workers/{name}/instances"))
                .expect(status);
        }
    }
}

#[test]
fn no_route_returns_data_of_a_worker_that_the_client_may_not_read() {
    let (cluster, directory, admin) = start_secured();
    let admin = Client(&cluster, admin);
    let permissions = ["read default/Payment", "read other"];
    let support = Client(&cluster, token(directory.path(), "support", &permissions));
    let id = open_bank(&admin);
    support.await_status("/v1/whoami", 200);
    let payment = "/v1/workers/Payment/instances/1";
    let fork = json!({ "at": "1", "for_ms": 60_000, "replace": { "2": { "id": "1", "account": "private" } }, "live": true });
    let requests = [
        ("POST", format!("{payment}/fork"), fork.clone(), 200),
        ("POST", format!("{payment}/recording"), json!({}), 200),
        (
            "GET",
            format!("/v1/messages/{id}?wait=reply"),
            json!({}),
            403,
        ),
        (
            "POST",
            "/v1/ns/other/recordings".into(),
            json!({ "story": id }),
            404,
        ),
        (
            "POST",
            "/v1/ns/other/moments".into(),
            json!({ "story": id }),
            404,
        ),
    ];
    for (method, path, body, status) in requests {
        let whole = admin
            .call(method, &path, &body)
            .expect(200)
            .body
            .to_string();
        assert!(whole.contains(SECRET), "{path}: {whole}");
        let limited = support
            .call(method, &path, &body)
            .expect(status)
            .body
            .to_string();
        assert!(!limited.contains(SECRET), "{path}: {limited}");
    }
    let forked = support.post(&format!("{payment}/fork"), &fork).body;
    assert!(
        forked["warnings"]
            .to_string()
            .contains("read default/Account"),
        "{forked:#}"
    );
    // The requests to a service come from any worker, even if it has the name of the permitted one.
    support.get("/v1/services/Payment/requests").expect(403);
    // A cursor is a store key. Listing `Payment` from this forged one would include `Account`, so it must be rejected.
    support
        .get("/v1/workers/Payment/instances?cursor=0:A")
        .expect_problem(400, "E-bad-request");
    support
        .post("/v1/workers/Payment/query", &json!({ "cursor": "0:A" }))
        .expect_problem(400, "E-bad-request");
    support
        .post(
            "/v1/workers/Payment/query",
            &json!({ "cursor": "0:Payment" }),
        )
        .expect(200);
}

#[test]
fn streams_and_long_polls_end_when_their_permission_is_revoked() {
    let (cluster, directory, admin) = start_secured();
    let admin = Client(&cluster, admin);
    let permissions = ["operate default/Payment", "read default/Account"];
    let support = Client(&cluster, token(directory.path(), "support", &permissions));
    open_bank(&admin);
    support.await_status("/v1/whoami", 200);
    let payment = "/v1/workers/Payment/instances/1";
    let sent = support.post(&format!("{payment}/messages?wait=turn"), &json!({}));
    let id = sent.expect(200).text_of("message");
    let poll = support.open(&format!("GET /v1/messages/{id}?wait=outcome"), "");
    let send = support.open(
        &format!("POST {payment}/messages?wait=outcome"),
        "{\"waits\":true}",
    );
    let stream = support.open(&format!("GET {payment}/history"), "");
    let mut kept = support.open("GET /v1/workers/Account/instances/public/history", "");
    read_until(&mut stream.try_clone().unwrap(), "waits");

    let path = directory.path().join("access.toml");
    let rules = std::fs::read_to_string(&path).unwrap();
    let rules = format!(
        "\u{feff}{}",
        rules.replace("\"operate default/Payment\", ", "")
    );
    std::fs::write(&path, rules).unwrap();
    support.await_status(payment, 403);
    let late = json!({ "account": "public", "note": "after-revocation" });
    admin
        .post(&format!("{payment}/messages?wait=turn"), &late)
        .expect(200);
    admin
        .post("/v1/workers/Account/messages?wait=turn", &late)
        .expect(200);

    let rest = |mut stream: TcpStream| {
        let mut text = String::new();
        stream.read_to_string(&mut text).expect("the response ends");
        text
    };
    assert!(!rest(stream).contains("after-revocation"));
    assert!(rest(poll).contains("E-not-allowed"));
    assert!(rest(send).contains("E-outcome-unknown"));
    read_until(&mut kept, "after-revocation");
}

fn read_until(stream: &mut TcpStream, wanted: &str) {
    let (mut text, mut buffer) = (String::new(), [0; 4096]);
    while !text.contains(wanted) {
        let length = stream.read(&mut buffer).unwrap();
        assert_ne!(length, 0, "the stream ended without `{wanted}`: {text}");
        text.push_str(&String::from_utf8_lossy(&buffer[..length]));
    }
}

#[test]
fn an_erasure_needs_the_permission_for_each_worker() {
    let (cluster, directory, admin) = start_secured();
    open_bank(&Client(&cluster, admin));
    let client = |name: &str, may: &[&str]| {
        let client = Client(&cluster, token(directory.path(), name, may));
        client.await_status("/v1/whoami", 200);
        client
    };
    let erase = |client: &Client<'_>, query: &str| {
        let path = format!("/v1/workers/Payment/instances/1/erase?force=true{query}");
        client.post(&path, &Value::Null)
    };
    erase(&client("deployer", &["deploy default"]), "").expect(403);
    let clerk = client("clerk", &["erase default/Payment"]);
    erase(&clerk, "&copies=true").expect(403);
    let hidden = erase(&clerk, "&dry_run=true").expect(200);
    assert!(hidden.body["partial"] == true && !hidden.text.contains("Account"));
    let officer = client("officer", &["erase default"]);
    let listed = erase(&officer, "&dry_run=true").expect(200);
    assert_eq!(listed.body["recipients"], json!(["Account/public"]));
    assert_eq!(erase(&clerk, "").expect(200).body["killed"], true);
}
