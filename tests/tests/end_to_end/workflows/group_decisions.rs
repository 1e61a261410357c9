//! An operator previews the requests of many suspended runs, and decides for all of them at once.

use serde_json::{Value, json};
use tests::cluster::HttpClient;

use super::*;

/// Both payments of a run stop at the same line, with the same error.
const PAYOUT: &str = "import { instanceKey, step, workflow } from 'troupe';
const pay = () => fetch(`http://BANK/${instanceKey()}`, { method: 'PUT' }).then(it => it.ok ? it.json() : Promise.reject(new Error('refused')));
export const Payout = workflow(async () => {
  const paid = [];
  while (paid.length < 2) paid.push(await step('pay', pay, { repeat: true, retry: false }));
  return paid;
});";

/// Starts a bank that rejects the idempotency keys of `/rejected`, and otherwise fails.
fn bank() -> (HttpServer, Options) {
    let bank = HttpServer::start(|request| {
        let (status, body) = match request.path.as_str() {
            "/rejected" => (400, "the idempotency key was used with other parameters"),
            _ => (500, ""),
        };
        let length = body.len();
        Some(format!(
            "HTTP/1.1 {status} No\r\ncontent-length: {length}\r\nconnection: close\r\n\r\n{body}"
        ))
    });
    let options = Options {
        settings: format!("shards = 4\nhttp_allow = [\"{}\"]\n", bank.host()),
        ..Options::default()
    };
    (bank, options)
}

fn keys_of(bank: &HttpServer, run: &str) -> Vec<String> {
    let requests = bank
        .requests()
        .into_iter()
        .filter(|it| it.path[1..] == *run);
    requests
        .map(|it| it.header("idempotency-key").unwrap().to_owned())
        .collect()
}

fn suspend(shop: &Shop, key: &str) {
    shop.troupe(&format!("start Payout --key {key}"))
        .expect_code(0);
    shop.await_status(&format!("Payout/{key}"), "suspended");
}

/// Returns the arguments of the command that a preview has printed.
fn confirmation(preview: &CommandOutput) -> String {
    let (_, words) = preview.stdout.rsplit_once("  troupe ").unwrap();
    format!("{} -o json", words.trim().replace('\'', ""))
}

fn counts(batch: &Value) -> [u64; 3] {
    ["selected", "succeeded", "failed"].map(|name| batch[name].as_u64().unwrap())
}

fn finished(node: &HttpClient, id: &str) -> Value {
    until("the end of the batch", 4 * TIMEOUT, || {
        let job = node.try_get(&format!("/v1/batches/{id}")).ok()?;
        (job.status == 200 && job.body["status"] != "running").then_some(job.body)
    })
}

#[test]
fn a_decision_reaches_only_the_previewed_suspensions() {
    let (bank, options) = bank();
    let source = PAYOUT.replace("BANK", &bank.host());
    let shop = Shop::with_options(&source, &options);
    for key in ["killed", "moved", "restarted", "same"] {
        suspend(&shop, key);
    }
    let preview = shop
        .troupe("resume Payout --at shop.js:5 --answer 1")
        .expect_code(0);
    let confirm = confirmation(&preview);
    preview.prints(&["Payout/same", "returned status 500", "4 requests"]);

    suspend(&shop, "late");
    for words in [
        "kill Payout/killed",
        "resume Payout/moved --answer 2",
        "restart Payout/restarted --yes",
    ] {
        shop.troupe(words);
    }
    let await_all = || {
        for key in ["moved", "restarted", "same"] {
            shop.await_status(&format!("Payout/{key}"), "suspended");
        }
    };
    await_all();
    shop.troupe(&confirm.replace("Payout", "Other"))
        .expect_code(1)
        .reports(&["not a preview of Other"]);
    assert_eq!(
        counts(&shop.troupe(&confirm).expect_code(1).json()),
        [4, 1, 3]
    );
    await_all();
    assert_eq!(
        counts(&shop.troupe(&confirm).expect_code(1).json()),
        [4, 0, 4]
    );

    let confirm = confirmation(&shop.troupe("resume Payout --suspended --answer 3"));
    shop.deploy(&source.replace("return paid", "return paid.join()"))
        .expect_code(0);
    assert_eq!(
        counts(&shop.troupe(&confirm).expect_code(0).json()),
        [4, 4, 0]
    );
    assert_eq!(
        shop.await_status("Payout/same", "completed")["result"],
        "1,3"
    );
    assert_eq!(
        shop.await_status("Payout/moved", "completed")["result"],
        "2,3"
    );

    shop.await_status("Payout/late", "suspended");
    shop.await_status("Payout/restarted", "suspended");
    let confirm = confirmation(&shop.troupe("resume Payout --suspended --fail unwanted"));
    assert_eq!(counts(&shop.troupe(&confirm).json()), [2, 2, 0]);
    shop.await_status("Payout/late", "failed");
    shop.troupe("resume Payout --suspended --resend")
        .expect_code(1)
        .reports(&["waits for a decision"]);
}

#[test]
fn a_group_gets_new_keys_only_with_the_flag() {
    let (bank, options) = bank();
    let shop = Shop::with_options(&PAYOUT.replace("BANK", &bank.host()), &options);
    suspend(&shop, "rejected");
    suspend(&shop, "unavailable");
    let keys_after = |flags: &str| {
        let preview = shop.troupe(&format!("resume Payout --suspended {flags}"));
        shop.troupe(&confirmation(&preview)).expect_code(0);
        ["rejected", "unavailable"].map(|run| {
            shop.await_status(&format!("Payout/{run}"), "suspended");
            BTreeSet::from_iter(keys_of(&bank, run)).len()
        })
    };
    assert_eq!(keys_after("--resend"), [1, 1]);
    assert_eq!(keys_after("--resend --renew-keys"), [2, 1]);
    assert_eq!(keys_of(&bank, "unavailable").len(), 3);
}

#[test]
fn a_batch_decides_only_for_the_selection_of_a_preview() {
    let (bank, options) = bank();
    let shop = Shop::with_options(&PAYOUT.replace("BANK", &bank.host()), &options);
    suspend(&shop, "rejected");
    let node = shop.0.any().http();
    let resend = json!({ "action": "resend" });
    let mut listed = json!({ "action": "resume", "instances": ["Payout/rejected", "Payout/none"], "dry_run": true });
    let plain = node.post("/v1/batches", &listed).expect(202).text_of("id");
    listed["decision"] = resend.clone();
    let preview = node.post("/v1/batches", &listed).expect(202).text_of("id");
    assert_eq!(counts(&finished(&node, &preview)), [1, 0, 0]);
    for invalid in [
        json!({ "action": "resume", "decision": resend, "filter": { "since_ms": 0 } }),
        json!({ "action": "resume", "decision": resend, "selection": plain }),
        json!({ "action": "kill", "decision": resend, "selection": preview }),
        json!({ "action": "resume", "selection": preview }),
        json!({ "action": "resume", "renew_keys": true, "selection": plain }),
    ] {
        node.post("/v1/batches", &invalid).expect(400);
    }
}

#[test]
fn a_job_that_another_node_continues_decides_once_and_counts_every_run() {
    const RUNS: u64 = 120;
    let (bank, options) = bank();
    let mut cluster = Cluster::start(3, &options);
    cluster.deploy(&[("shop.js", &PAYOUT.replace("BANK", &bank.host()))]);
    let await_suspensions = |node: &HttpClient| {
        until("the suspensions", 4 * TIMEOUT, || {
            let page = node.try_get("/v1/instances/counts").ok()?.body;
            (page["workers"][0]["statuses"]["suspended"] == RUNS).then_some(())
        });
    };
    let node = cluster.nodes[0].http();
    for key in 0..RUNS {
        node.post(
            "/v1/workers/Payout/instances?wait=turn",
            &json!({ "key": key.to_string() }),
        )
        .expect(200);
    }
    await_suspensions(&node);
    let decision = json!({ "action": "answer", "value": 1 });
    let request = json!({ "action": "resume", "decision": decision, "filter": { "since_ms": 0 }, "dry_run": true });
    let preview = node.post("/v1/batches", &request).expect(202).text_of("id");
    finished(&node, &preview);
    let runs = format!("/v1/batches/{preview}/runs");
    let cursor = node.get(&runs).expect(200).text_of("next");
    let rest = node.get(&format!("{runs}?cursor={cursor}")).body;
    assert_eq!(rest["runs"].as_array().unwrap().len(), 20);

    let request = json!({ "action": "resume", "decision": decision, "selection": preview });
    let id = node.post("/v1/batches", &request).expect(202).text_of("id");
    until("the first decision", TIMEOUT, || {
        let page = node.get(&format!("{runs}?limit=1")).expect(200).body;
        page["runs"][0]["request"].is_null().then_some(())
    });
    cluster.nodes.iter_mut().for_each(|node| node.kill());
    cluster.nodes[1..].iter_mut().for_each(|node| node.start());
    cluster.nodes[1].await_ready();
    let node = cluster.nodes[1].http();
    assert_eq!(counts(&finished(&node, &id)), [RUNS, RUNS, 0]);
    // A run that had got the answer twice would have completed.
    await_suspensions(&node);
    for key in 0..RUNS {
        assert_eq!(
            BTreeSet::from_iter(keys_of(&bank, &key.to_string())).len(),
            2,
            "{key}"
        );
    }
}
