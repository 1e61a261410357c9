//! Tests unusual input such as encodings, deep nesting and large integers. It is either accepted and can be displayed,
//! or rejected with its cause.

use std::io::{Read, Write};
use std::net::TcpStream;

use serde_json::json;
use tests::cluster::{Cluster, Ended, HttpClient, Options, troupe};
use tests::wait::PATIENCE;

use crate::turn;

/// Stores and emits the first seven UTF-16 units of each string, which may end in a lone surrogate.
const TITLE: (&str, &str) = (
    "title.js",
    "export const Title = act((self, { outbox }) => withState(() => null, last => whileLoop(() => waitFor(() => true, m =>
  sequence(() => [modifyState(last, computeState([m], m => () => m.text ? m.text.slice(0, 7) : m)), send(outbox, readState(m, m => m.text ? m.text.slice(0, 7) : m))])))), { daemon: true });
export const Strict = act(() => whileLoop(() => waitFor(m => m.must.be, noop())), { daemon: true });
",
);

const PURSE: (&str, &str) = (
    "purse.js",
    "export const Purse = act(() => withState(() => 0, sum => whileLoop(() => waitFor(() => true, m =>
  modifyState(sum, computeState([m], m => n => n + m.amount))))), { daemon: true });
",
);

fn start(files: &[(&str, &str)]) -> (Cluster, HttpClient) {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(files);
    let node = cluster.any().http();
    (cluster, node)
}

fn shell(cluster: &Cluster, arguments: &[&str]) -> Ended {
    let url = cluster.any().url();
    troupe(&[arguments, &["--url", &url]].concat())
}

fn folder(files: &[(&str, &[u8])]) -> tempfile::TempDir {
    let folder = tempfile::tempdir().unwrap();
    for (name, bytes) in files {
        let path = folder.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, bytes).unwrap();
    }
    folder
}

/// Reads an event stream until it contains `text`.
fn stream_until(cluster: &Cluster, path: &str, text: &str) -> String {
    let url = cluster.any().url();
    let host = url.strip_prefix("http://").unwrap();
    let mut stream = TcpStream::connect(host).unwrap();
    stream.set_read_timeout(Some(PATIENCE)).unwrap();
    write!(
        stream,
        "GET {path} HTTP/1.1\r\nHost: {host}\r\nAccept: text/Event-Stream\r\n\r\n"
    )
    .unwrap();
    let mut said = String::new();
    while !said.contains(text) {
        let mut part = [0; 4096];
        let count = stream.read(&mut part).unwrap();
        assert!(count > 0, "the stream ended: {said}");
        said.push_str(&String::from_utf8_lossy(&part[..count]));
    }
    said
}

#[test]
fn what_was_accepted_can_be_shown_from_all_sides() {
    let _turn = turn();
    let (cluster, node) = start(&[TITLE]);
    let deep = format!("{}{}", "[".repeat(128), "]".repeat(128));
    let send = |name: &str, body: &str| {
        let path = format!("/v1/workers/{name}/messages?wait=turn");
        node.post_with(&path, &[], body).expect(200)
    };
    for body in ["{\"text\":\"before\"}", "{\"text\":\"Party 🎉 tonight\"}"] {
        send("Title", body);
    }
    let base = "/v1/workers/Title/instances/default";
    let half = "\"Party \\ud83c\"";
    let whole = |path: &str, text: &str| {
        let answer = node.get(path).expect(200);
        assert!(
            answer.text.contains(text),
            "no {text} in {path}: {}",
            answer.text
        );
    };
    whole(base, &format!("\"state\":[{half}]"));
    whole(&format!("{base}/outbox"), &format!("\"message\":{half}"));
    whole(&format!("{base}/outbox"), "\"message\":\"before\"");
    stream_until(&cluster, &format!("{base}/outbox"), half);
    send("Title", &deep);
    whole(base, &format!("\"state\":[{deep}]"));
    whole(&format!("{base}/outbox"), &deep);
    stream_until(&cluster, &format!("{base}/history"), &deep);
    for body in ["{\"text\":\"caf\\ud83d\"}", &deep, "{\"late\":1}"] {
        send("Strict", body);
    }
    let letters = ["caf\\ud83d", deep.as_str(), "{\"late\":1}"];
    letters
        .iter()
        .for_each(|text| whole("/v1/dead-letters", text));

    let said = |arguments: &[&str], texts: &[&str]| {
        shell(&cluster, arguments).expect_code(0).prints(texts);
    };
    said(&["get", "Title"], &[&deep]);
    said(&["outbox", "Title"], &["before", half, &deep]);
    said(&["history", "Title"], &["before", "[[[["]);
    said(&["history", "Title", "--output", "json"], &["before", "🎉"]);
    said(
        &["dead-letters", "list"],
        &["caf\\ud83d", "[[[[", "{\"late\":1}"],
    );
    let first = node.get("/v1/dead-letters").text;
    let number = |text: &str| {
        first
            .split(text)
            .nth(1)
            .unwrap()
            .split([',', '}'])
            .next()
            .unwrap()
    };
    let name = format!("{}/{}", number("\"shard\":"), number("\"number\":"));
    said(
        &["dead-letters", "show", &name],
        &["message  {\"text\":\"caf\\ud83d\"}"],
    );
}

#[test]
fn numbers_and_texts_arrive_as_they_were_sent() {
    let _turn = turn();
    let (cluster, node) = start(&[TITLE]);
    let path = "/v1/workers/Title/messages?wait=turn";
    node.post_with(path, &[], "\u{feff}{\"text\":\"marked\"}")
        .expect(200);
    let refused = node.post_with(path, &[], "{\"id\":3544790567247868102}");
    let refused = refused.expect_problem(400, "E-bad-body").text_of("detail");
    assert!(
        refused.contains("3544790567247868102 is beyond 2^53"),
        "{refused}"
    );
    let said = shell(&cluster, &["send", "Title", "{\"id\":3544790567247868102}"]);
    assert!(said.expect_code(1).stderr.contains("send it as a string"));
    let start = "{\"message\":{\"id\":9007199254740993}}";
    let start = node.post_with("/v1/workers/Title/instances", &[], start);
    start.expect_problem(400, "E-bad-body");
    let state = node
        .get("/v1/workers/Title/instances/default")
        .expect(200)
        .body;
    assert_eq!(state["state"], json!(["marked"]));
}

#[test]
fn a_request_is_known_again_with_its_properties_in_another_order() {
    let _turn = turn();
    let (_cluster, node) = start(&[PURSE]);
    let pay = |body: &str| {
        let key = [("Idempotency-Key", "pay-7")];
        node.post_with("/v1/workers/Purse/messages?wait=turn", &key, body)
    };
    pay("{\"from\":\"ann\",\"amount\":5}").expect(200);
    let again = pay("{\"amount\":5,\"from\":\"ann\"}").expect(200).body;
    assert_eq!(again["duplicate"], true, "{again}");
    pay("{\"amount\":6,\"from\":\"ann\"}").expect_problem(422, "E-idempotency-reused");
    let purse = node
        .get("/v1/workers/Purse/instances/default")
        .expect(200)
        .body;
    assert_eq!(purse["state"], json!([5]));
}

#[test]
fn a_namespace_is_what_was_typed() {
    let _turn = turn();
    let (cluster, node) = start(&[PURSE]);
    let scripts = folder(&[("purse.js", PURSE.1.as_bytes())]);
    let file = scripts.path().join("purse.js").display().to_string();
    let deploy = |namespace: &str| shell(&cluster, &["deploy", &file, "--namespace", namespace]);
    deploy("team a").expect_code(0);
    deploy("a%20b").expect_code(0);
    node.get("/v1/ns/team%20a/programs/Purse").expect(200);
    node.get("/v1/ns/a%2520b/programs/Purse").expect(200);
    node.get("/v1/ns/a%20b/programs/Purse").expect(404);
    let refused = deploy("team/shop").expect_code(1).stderr;
    assert!(
        refused.contains("a namespace must not hold '/'"),
        "{refused}"
    );
}

#[test]
fn messages_are_read_as_people_save_them() {
    let _turn = turn();
    let utf16 = "\u{feff}{\"amount\":2}\r\n{\"amount\":3}\r\n".encode_utf16();
    let utf16: Vec<u8> = utf16.flat_map(u16::to_le_bytes).collect();
    let scripts = folder(&[
        ("purse.js", PURSE.1.as_bytes()),
        (
            "lines.jsonl",
            b"\xef\xbb\xbf{\"amount\":2}\r\n{\"amount\":3}\r\n",
        ),
        ("notepad.jsonl", &utf16),
        (
            "pretty.json",
            b"{\n  \"amount\": 2\n}\n{\n  \"amount\": 3\n}\n",
        ),
        (
            "array.json",
            b"[\n  { \"amount\": 2 },\n  { \"amount\": 3 }\n]\n",
        ),
        (
            "ids.jsonl",
            b"{\"amount\":1}\n{\"amount\":1234567890123456789}\n",
        ),
    ]);
    let path = |name: &str| scripts.path().join(name).display().to_string();
    let run = |name: &str| troupe(&["run", &path("purse.js"), "--messages", &path(name)]);
    for name in ["lines.jsonl", "notepad.jsonl", "pretty.json", "array.json"] {
        run(name).expect_code(0).prints(&["\"state\":[5]"]);
    }
    let note = run("array.json").stderr;
    assert!(note.contains("each of its 2 items is a message"), "{note}");
    let refused = run("ids.jsonl").expect_code(2).stderr;
    assert!(
        refused.contains("line 2, column 11: the integer 1234567890123456789"),
        "{refused}"
    );
}

#[test]
fn a_deploy_says_what_it_replaces_and_what_goes_on() {
    let _turn = turn();
    let basket =
        "export const Cart = act(() => whileLoop(() => waitFor(() => true)), { key: m => m.id });";
    let offer = "export const Cart = act(() => whileLoop(() => waitFor(() => true)));";
    let cluster = Cluster::single(&Options::default());
    let node = cluster.any().http();
    let scripts = folder(&[
        ("baskets.js", basket.as_bytes()),
        ("offers.js", offer.as_bytes()),
    ]);
    let path = |name: &str| scripts.path().join(name).display().to_string();
    let deploy = |files: &[&str]| {
        let files: Vec<String> = files.iter().map(|name| path(name)).collect();
        let files: Vec<&str> = files.iter().map(String::as_str).collect();
        shell(&cluster, &[&["deploy"][..], &files[..]].concat())
    };
    let both = deploy(&["baskets.js", "offers.js"]).expect_code(1).stderr;
    assert!(
        both.contains("`baskets.js` and `offers.js` both define a worker `Cart`"),
        "{both}"
    );
    let first = deploy(&["baskets.js"]).expect_code(0).stderr;
    assert!(!first.contains("Cart"), "{first}");
    for id in ["ann", "bob"] {
        let path = "/v1/workers/Cart/messages?wait=turn";
        node.post(path, &json!({ "id": id })).expect(200);
    }
    let said = deploy(&["offers.js"]).expect_code(0).stderr;
    for text in [
        "Cart from baskets.js was replaced by Cart from offers.js",
        "Cart no longer has the option `key`",
        "2 running instances of Cart stay on the older program",
    ] {
        assert!(said.contains(text), "no `{text}` in {said}");
    }
    assert!(
        !deploy(&["offers.js"])
            .expect_code(0)
            .stderr
            .contains("no longer has the option")
    );
}

#[test]
fn mistakes_in_files_and_options_are_named_with_their_cause() {
    let worker = |options: &str| format!("export default act(() => noop(), {{ {options} }});");
    let (zone, subject) = (
        worker("schedule: '0\u{a0}6 * * *'"),
        worker("subscribe: 'orders.f\u{fc}r'"),
    );
    let folder = folder(&[
        ("zone.js", zone.as_bytes()),
        ("subject.js", subject.as_bytes()),
        ("data/orders.json", b"{\n  \"a\": 1,\n}"),
        ("data/data.test.js", b"import orders from './orders.json';"),
    ]);
    let path = |name: &str| folder.path().join(name).display().to_string();
    for (arguments, cause) in [
        (["check", &path("zone.js")], "U+00A0"),
        (["check", &path("subject.js")], "U+00FC"),
        (["test", &path("data/data.test.js")], "orders.json:3:1"),
        (["list", "--url="], "the URL is empty"),
    ] {
        let ended = troupe(&arguments);
        let said = format!("{}{}", ended.stdout, ended.stderr);
        assert!(said.contains(cause), "{arguments:?}: {said}");
    }
}

#[test]
fn tests_name_workers_as_scripts_do() {
    let main = "import { Account } from './account.js'; export { Account };
export const Order = act((self, { complete }) => call(Account, {}, a => call(Prices, a, complete)));";
    let names = "test('names', () => {
  const order = new Order();
  order.answer(Account, () => 1);
  order.reply(Prices, 2);
  expect(order.result).toBe(2);
  expect(worker(Account, 'a')).toEqual(worker('Account', 'a'));
  expect(new Account().status).toBe('waiting');
});";
    let accent = "import Cafe from './cafe\u{301}.js';
test('accent', () => expect(new Cafe().address.split('/')[0]).toBe('caf\u{e9}'));";
    let folder = folder(&[
        (
            "account.js",
            b"export const Account = act(() => waitFor(m => true), { daemon: true });",
        ),
        ("order.js", main.as_bytes()),
        ("names.test.js", names.as_bytes()),
        (
            "cafe\u{301}.js",
            b"export default act(() => waitFor(m => true));",
        ),
        ("accent.test.js", accent.as_bytes()),
    ]);
    troupe(&["test", folder.path().to_str().unwrap()]).expect_code(0);
}
