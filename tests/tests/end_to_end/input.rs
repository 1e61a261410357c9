//! Tests unusual input such as encodings, deep nesting and large integers. It is either accepted and can be displayed,
//! or rejected with its cause.

use std::io::{Read, Write};
use std::net::TcpStream;

use serde_json::json;
use tests::cluster::{Cluster, CommandOutput, HttpClient, Options, troupe};
use tests::wait::TIMEOUT;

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

fn shell(cluster: &Cluster, arguments: &[&str]) -> CommandOutput {
    let url = cluster.any().url();
    troupe(&[arguments, &["--url", &url]].concat())
}

fn directory(files: &[(&str, &[u8])]) -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    for (name, bytes) in files {
        let path = directory.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, bytes).unwrap();
    }
    directory
}

/// Reads an event stream until it contains `text`.
fn stream_until(cluster: &Cluster, path: &str, text: &str) -> String {
    let url = cluster.any().url();
    let host = url.strip_prefix("http://").unwrap();
    let mut stream = TcpStream::connect(host).unwrap();
    stream.set_read_timeout(Some(TIMEOUT)).unwrap();
    write!(
        stream,
        "GET {path} HTTP/1.1\r\nHost: {host}\r\nAccept: text/Event-Stream\r\n\r\n"
    )
    .unwrap();
    let mut output = String::new();
    while !output.contains(text) {
        let mut part = [0; 4096];
        let count = stream.read(&mut part).unwrap();
        assert!(count > 0, "the stream ended: {output}");
        output.push_str(&String::from_utf8_lossy(&part[..count]));
    }
    output
}

#[test]
fn every_accepted_value_can_be_displayed() {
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

    let assert_prints = |arguments: &[&str], texts: &[&str]| {
        shell(&cluster, arguments).expect_code(0).prints(texts);
    };
    assert_prints(&["get", "Title"], &[&deep]);
    assert_prints(&["outbox", "Title"], &["before", half, &deep]);
    assert_prints(&["history", "Title"], &["before", "[[[["]);
    assert_prints(&["history", "Title", "--output", "json"], &["before", "🎉"]);
    assert_prints(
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
    assert_prints(
        &["dead-letters", "show", &name],
        &["message  {\"text\":\"caf\\ud83d\"}"],
    );
}

#[test]
fn numbers_and_strings_arrive_unchanged() {
    let (cluster, node) = start(&[TITLE]);
    let path = "/v1/workers/Title/messages?wait=turn";
    node.post_with(path, &[], "\u{feff}{\"text\":\"marked\"}")
        .expect(200);
    let rejected = node.post_with(path, &[], "{\"id\":3544790567247868102}");
    let rejected = rejected.expect_problem(400, "E-bad-body").text_of("detail");
    assert!(
        rejected.contains("3544790567247868102 is beyond 2^53"),
        "{rejected}"
    );
    let output = shell(&cluster, &["send", "Title", "{\"id\":3544790567247868102}"]);
    assert!(output.expect_code(1).stderr.contains("send it as a string"));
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
fn idempotency_ignores_the_order_of_properties() {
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
fn a_namespace_is_taken_literally() {
    let (cluster, node) = start(&[PURSE]);
    let scripts = directory(&[("purse.js", PURSE.1.as_bytes())]);
    let file = scripts.path().join("purse.js").display().to_string();
    let deploy = |namespace: &str| shell(&cluster, &["deploy", &file, "--namespace", namespace]);
    deploy("team a").expect_code(0);
    deploy("a%20b").expect_code(0);
    node.get("/v1/ns/team%20a/programs/Purse").expect(200);
    node.get("/v1/ns/a%2520b/programs/Purse").expect(200);
    node.get("/v1/ns/a%20b/programs/Purse").expect(404);
    let rejected = deploy("team/shop").expect_code(1).stderr;
    assert!(
        rejected.contains("a namespace must not hold '/'"),
        "{rejected}"
    );
}

#[test]
fn message_files_are_read_in_common_formats() {
    let utf16 = "\u{feff}{\"amount\":2}\r\n{\"amount\":3}\r\n".encode_utf16();
    let utf16: Vec<u8> = utf16.flat_map(u16::to_le_bytes).collect();
    let scripts = directory(&[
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
    let rejected = run("ids.jsonl").expect_code(2).stderr;
    assert!(
        rejected.contains("line 2, column 11: the integer 1234567890123456789"),
        "{rejected}"
    );
}

#[test]
fn a_deploy_reports_replaced_workers_and_outdated_instances() {
    let basket =
        "export const Cart = act(() => whileLoop(() => waitFor(() => true)), { key: m => m.id });";
    let offer = "export const Cart = act(() => whileLoop(() => waitFor(() => true)));";
    let cluster = Cluster::single(&Options::default());
    let node = cluster.any().http();
    let scripts = directory(&[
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
    let output = deploy(&["offers.js"]).expect_code(0).stderr;
    for text in [
        "Cart from baskets.js was replaced by Cart from offers.js",
        "Cart no longer has the option `key`",
        "2 running instances of Cart stay on the older program",
    ] {
        assert!(output.contains(text), "no `{text}` in {output}");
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
    let folder = directory(&[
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
        let output = format!("{}{}", ended.stdout, ended.stderr);
        assert!(output.contains(cause), "{arguments:?}: {output}");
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
    let folder = directory(&[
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
