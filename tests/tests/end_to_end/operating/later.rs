//! Tests delayed messages, replies that are read later, and starts that deliver their message in any case.

use serde_json::{Value, json};
use tests::cluster::{Cluster, CommandOutput, Options, troupe};
use tests::wait::{TIMEOUT, until};

const ACCOUNT: (&str, &str) = (
    "account.js",
    r#"import { actor } from "troupe";
export const Account = actor(class {
  entries = [];
  add(entry) { this.entries.push(entry); return [...this.entries]; }
});
"#,
);

/// A command tree, since a start attaches to its run whatever the `config`.
const CART: (&str, &str) = (
    "cart.js",
    r#"
export const Cart = act((self, { config, complete }) => withState(() => [], items => whileLoop(() =>
  when(m => m === "close",
    () => complete({ config, items }),
    item => modifyState(items, computeState([item], item => items => [...items, item]))))));
"#,
);
const ANN: &str = "/v1/workers/Account/instances/ann/messages";

fn shop() -> Cluster {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[ACCOUNT, CART]);
    cluster
}

fn command(cluster: &Cluster, line: &str) -> CommandOutput {
    let url = cluster.any().url();
    let options = ["--url", &url, "--output", "json"];
    troupe(&line.split(' ').chain(options).collect::<Vec<_>>())
}

fn succeed(cluster: &Cluster, line: &str) -> Value {
    command(cluster, line).expect_code(0).json()
}

/// Sends a message, and returns its id.
fn send(cluster: &Cluster, arguments: &str) -> String {
    let accepted = succeed(cluster, &format!("send {arguments} --expect-reply"));
    accepted["message"].as_str().unwrap().to_owned()
}

#[test]
fn a_delayed_message_survives_a_crash_and_can_be_cancelled_until_it_is_due() {
    let mut cluster = shop();
    let reminder = send(&cluster, "Account/ann add reminder --delay 30d");
    let fee = "Account/ann add fee --delay 1s --idempotency-key fee";
    let id = send(&cluster, fee);
    assert_eq!(send(&cluster, fee), id);
    cluster.nodes[0].kill();
    cluster.nodes[0].restart();
    assert_eq!(
        succeed(&cluster, &format!("message {id} --reply")),
        json!(["fee"])
    );
    command(&cluster, &format!("message {id} --cancel"))
        .expect_code(1)
        .reports(&["E-not-delayed"]);

    let view = succeed(&cluster, &format!("message {reminder}"));
    assert_eq!(
        (&view["status"], view["due_ms"].is_u64()),
        (&json!("delayed"), true)
    );
    for _ in 0..2 {
        assert_eq!(
            succeed(&cluster, &format!("message {reminder} --cancel"))["status"],
            "withdrawn"
        );
    }
    command(&cluster, &format!("message {reminder} --reply"))
        .expect_code(1)
        .reports(&["withdrawn"]);
    assert_eq!(
        succeed(&cluster, "call Account/ann add last"),
        json!(["fee", "last"])
    );
    succeed(&cluster, "verify Account");
}

#[test]
fn delayed_messages_keep_their_order_and_their_parameters_are_checked() {
    let cluster = shop();
    let node = cluster.any().http();
    let add = |query: &str, entry: u32| {
        node.post(
            &format!("{ANN}?{query}"),
            &json!({ "type": "add", "args": [entry] }),
        )
    };
    let at_ms = add("delay_ms=1500", 0).expect(202).body["due_ms"].clone();
    for entry in 1..8 {
        add(&format!("at_ms={at_ms}"), entry).expect(202);
    }
    for query in [
        "at_ms=1800000000",
        "at_ms=1800000000000000",
        "delay_ms=1&at_ms=1",
        "delay_ms=1&wait=turn",
    ] {
        add(query, 9).expect_problem(400, "E-bad-request");
    }
    let entries = until("all messages", TIMEOUT, || {
        let entries =
            node.get("/v1/workers/Account/instances/ann").body["state"][0]["entries"].clone();
        (entries.as_array()?.len() == 8).then_some(entries)
    });
    assert_eq!(entries, json!([0, 1, 2, 3, 4, 5, 6, 7]));
}

#[test]
fn an_erasure_and_a_kill_of_all_instances_discard_delayed_messages() {
    let cluster = shop();
    let [erased, other] =
        ["ann", "anna"].map(|key| send(&cluster, &format!("Account/{key} add 1 --delay 1d")));
    assert_eq!(succeed(&cluster, "erase Account/ann")["dead_letters"], 1);
    let status = |id: &str| succeed(&cluster, &format!("message {id}"))["status"].clone();
    assert_eq!(
        (status(&erased), status(&other)),
        (json!("withdrawn"), json!("delayed"))
    );

    let killed = send(&cluster, "Account/bob add 1 --delay 3s");
    succeed(&cluster, "kill --yes --all Account");
    // On a slow machine, the message may have been delivered before the kill. It must not start a run afterwards.
    until("the delay to end", TIMEOUT, || {
        (status(&killed) != "delayed").then_some(())
    });
    assert_eq!(succeed(&cluster, "call Account/bob add 2"), json!([2]));
}

#[test]
fn a_queued_message_is_known_before_its_turn() {
    let cluster = shop();
    succeed(&cluster, "pause --all Account");
    let id = send(&cluster, "Account/ann add 1");
    assert_eq!(
        succeed(&cluster, &format!("message {id}"))["status"],
        "accepted"
    );
    succeed(&cluster, "resume --all Account");
    assert_eq!(
        succeed(&cluster, &format!("message {id} --reply")),
        json!([1])
    );
}

#[test]
fn concurrent_starts_deliver_each_message_once_to_one_run() {
    let cluster = shop();
    let node = cluster.any().http();
    let start = |query: &str, number: u32, message: Value| {
        let body = json!({ "key": "a", "config": number, "message": message }).to_string();
        let path = format!("/v1/workers/Cart/instances?deliver=true{query}");
        node.post_with(&path, &[("Idempotency-Key", &number.to_string())], &body)
    };
    let add = |number: u32| {
        start("&if_exists=attach", number, json!(number))
            .expect(202)
            .body
    };
    let starts: Vec<Value> = std::thread::scope(|scope| {
        let threads: Vec<_> = (0..8)
            .map(|number| scope.spawn(move || add(number)))
            .collect();
        threads.into_iter().map(|it| it.join().unwrap()).collect()
    });
    let creators: Vec<usize> = (0..8).filter(|at| starts[*at]["created"] == true).collect();
    assert_eq!(creators.len(), 1, "{starts:?}");
    for (number, first) in (0..).zip(&starts) {
        let retry = add(number);
        assert_eq!(
            (&retry["created"], &retry["first"]),
            (&first["created"], &first["first"])
        );
        assert_eq!(retry["run"], starts[creators[0]]["run"]);
    }
    let closed = succeed(
        &cluster,
        r#"start Cart --key a --attach --deliver --message "close" --wait outcome"#,
    );
    let result = &closed["outcome"]["result"];
    let mut items: Vec<u64> = serde_json::from_value(result["items"].clone()).unwrap();
    items.sort_unstable();
    assert_eq!(
        (items, &result["config"]),
        ((0..8).collect(), &json!(creators[0]))
    );

    start("&if_exists=attach", 8, json!(8)).expect_problem(409, "E-ended");
    assert_eq!(start("", 9, json!(9)).expect(202).body["created"], true);
}

#[test]
fn the_message_of_a_start_gets_a_reply_in_both_cases() {
    let cluster = shop();
    let node = cluster.any().http();
    for (entry, expected) in [(1, json!([1])), (2, json!([1, 2]))] {
        let body = json!({ "key": "a", "message": { "type": "add", "args": [entry] } }).to_string();
        let path = "/v1/workers/Account/instances?deliver=true&if_exists=attach";
        let id = node
            .post_with(path, &[("Troupe-Expect-Reply", "true")], &body)
            .text_of("first");
        assert_eq!(
            node.get(&format!("/v1/messages/{id}?wait=reply")).body["reply"],
            expected
        );
    }
}
