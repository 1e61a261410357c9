//! Bulk changes refuse empty filters, start no queued run, and count only their effects.

use serde_json::json;

use super::*;

const SOURCE: &str = r#"import { actor, remote, sleep, start, step, workflow } from 'troupe';
export const Count = actor(class { total = 0; add(count) { return this.total += count; } });
export const Mail = workflow(async () => {
  await remote(Count, 1).add(1);
  await sleep('1h');
}, { limit: { runs: 2 } });
export const Campaign = workflow(async first => {
  for (let key = first; key < first + 70; key++) await start(Mail, key);
});
async function slowOnce(name) {
  let tries = 0;
  const options = { timeout: 50, rerun: true, retry: { backoff: '1h', most: '1h' } };
  return await step(name, async () => ++tries > 1 ? tries : await sleep('1h'), options);
}
export const Barrier = actor(class {
  isOpen = false;
  open() { return this.isOpen = true; }
  pass() { if (!this.isOpen) throw new Error('closed'); }
});
export const Visit = workflow(() => step('pass', () => remote(Barrier, 1).pass()));
export const Slow = workflow(() => slowOnce('slow'));
export const Loud = workflow(async () => { throw new Error('\x1b[31m50%\rdone', { cause: await Promise.resolve().then(() => null.bug).catch(bug => bug) }); });"#;

#[test]
fn an_empty_filter_changes_nothing() {
    let shop = Shop::with_options(SOURCE, &Options::default());
    assert_eq!(shop.call("Count/1 add 5"), 5);
    let node = shop.0.any().http();
    for filter in [
        json!({}),
        json!({ "key_prefix": null }),
        json!({ "worker": "Count", "key_prefix": "" }),
        json!({ "where": "tenant=" }),
        json!({ "code": " " }),
        json!({ "problem": "" }),
    ] {
        node.post(
            "/v1/batches",
            &json!({ "action": "kill", "filter": filter }),
        )
        .expect(400);
    }
    for filter in [json!({}), json!({ "to": "" }), json!({ "to": "Count/" })] {
        node.post("/v1/dead-letters/discard", &filter).expect(400);
        node.post("/v1/dead-letters/retry", &filter).expect(400);
    }
    for command in [
        "batch kill --yes --key-prefix=",
        "dead-letters discard --code=",
    ] {
        shop.troupe(command).expect_code(1).reports(&["is empty"]);
    }
    assert_eq!(shop.call("Count/1 add 0"), 5);
}

#[test]
fn a_batch_starts_no_queued_run_that_it_ends() {
    let shop = Shop::with_options(SOURCE, &Options::default());
    for (action, first, sent) in [("cancel", 100, 2), ("kill", 200, 4)] {
        shop.troupe(&format!(
            "start Campaign --key {first} --input {first} --wait outcome"
        ))
        .expect_code(0);
        let batch = format!("batch {action} --yes --worker Mail --status waiting");
        until("the queue", TIMEOUT, || {
            let preview = shop.troupe(&format!("{batch} --dry-run -o json")).json();
            (preview["selected"] == 70 && shop.call("Count/1 add 0") == sent).then_some(())
        });
        shop.troupe(&batch)
            .expect_code(0)
            .prints(&["70 succeeded, 0 failed"]);
        assert_eq!(shop.call("Count/1 add 0"), sent);
    }
}

#[test]
fn a_batch_counts_only_its_effects() {
    let shop = Shop::with_options(SOURCE, &Options::default());
    assert_eq!(shop.call("Count/1 add 0"), 0);
    shop.troupe("start Slow --key 1").expect_code(0);
    until("the backoff", TIMEOUT, || {
        (shop.troupe("problems -o json").json()["problems"][0]["status"] == "retrying")
            .then_some(())
    });
    shop.troupe("start Loud --key 1").expect_code(0);
    shop.await_status("Loud/1", "suspended");
    for (command, counts) in [
        ("pause Count/1", [1, 0, 0]),
        ("pause Count/1", [0, 1, 0]),
        ("resume Count/1 Slow/1", [1, 1, 0]),
        ("dismiss Count/1 Loud/1", [0, 2, 0]),
        ("retry Slow/1 Count/1 Loud/1", [1, 1, 1]),
        ("kill Loud/1", [1, 0, 0]),
        ("kill Loud/1", [0, 1, 0]),
        ("cancel Loud/1 Loud/2", [0, 1, 1]),
    ] {
        let batch = shop
            .troupe(&format!("batch {command} --yes -o json"))
            .json();
        let found = ["succeeded", "skipped", "failed"].map(|name| batch[name].as_u64().unwrap());
        assert_eq!(found, counts, "{command}");
    }
    shop.await_status("Slow/1", "completed");
}

#[test]
fn a_batch_continues_failed_workflows_only_if_it_selects_them() {
    let shop = Shop::with_options(SOURCE, &Options::default());
    shop.troupe("start Visit --key 1").expect_code(0);
    shop.await_status("Visit/1", "failed");
    assert_eq!(shop.call("Barrier/1 open"), true);
    let refused = shop.troupe("batch resume --worker Visit -o json").json();
    let message = refused["failures"][0]["message"].as_str().unwrap();
    assert!(message.contains("--status failed"), "{refused}");

    let view = || {
        shop.0
            .any()
            .http()
            .get("/v1/workers/Visit/instances/1?details=true")
            .body
    };
    assert_eq!(view()["can_continue"], true);
    shop.troupe("pause --all Visit").expect_code(0);
    shop.troupe("resume Visit/1").expect_code(1);
    let paused = view();
    assert_eq!(paused["status"], "failed");
    assert_eq!(paused["is_worker_paused"], true);
    shop.troupe("resume --all Visit").expect_code(0);

    shop.troupe("batch resume --worker Visit --status failed")
        .expect_code(0);
    shop.await_status("Visit/1", "completed");
}

#[test]
fn text_is_escaped_for_people_and_exact_for_programs() {
    let shop = Shop::with_options(SOURCE, &Options::default());
    shop.troupe("start Loud --key a|b").expect_code(0);
    shop.await_status("Loud/a|b", "suspended");
    let escaped = r"\u001b[31m50%\rdone";
    shop.troupe("get Loud/a|b")
        .prints(&[escaped, "troupe resume 'Loud/a|b'"]);
    shop.troupe("problems").prints(&[escaped]);
    shop.troupe("resume Loud/a|b").reports(&[escaped]);
    let view = shop.troupe("get Loud/a|b -o json").json();
    assert_eq!(view["error"]["message"], "Error: \x1b[31m50%\rdone");
}

#[test]
fn a_batch_erases_only_the_ended_runs_that_it_has_selected() {
    let shop = Shop::with_options(SOURCE, &Options::default());
    let node = shop.0.any().http();
    let run_and_kill = |key: &str| {
        assert_eq!(shop.call(&format!("Count/{key} add 1")), 1);
        shop.troupe(&format!("kill --yes Count/{key}"))
            .expect_code(0);
    };
    run_and_kill("ended");
    run_and_kill("again");
    assert_eq!(shop.call("Count/running add 1"), 1);
    let preview = shop.troupe("batch erase --worker Count --dry-run -o json");
    run_and_kill("again");

    let request = json!({ "action": "erase", "selection": preview.json()["id"] });
    let started = node.post("/v1/batches", &request).expect(202).body;
    let path = format!("/v1/batches/{}", started["id"].as_str().unwrap());
    let batch = until("the batch", TIMEOUT, || {
        Some(node.get(&path).expect(200).body).filter(|batch| batch["status"] != "running")
    });
    let counts = ["succeeded", "skipped", "failed"].map(|name| batch[name].as_u64());
    assert_eq!(counts, [Some(1); 3], "{batch}");
    for (key, status) in [("ended", 404), ("again", 200), ("running", 200)] {
        let path = format!("/v1/workers/Count/instances/{key}");
        node.get(&path).expect(status);
    }
}

#[test]
fn a_batch_erases_the_dead_letters_of_its_instances_only() {
    let shop = Shop::with_options(SOURCE, &Options::default());
    for key in ["erased", "kept"] {
        shop.troupe(&format!("send Barrier/{key} pass"))
            .expect_code(0);
    }
    let node = shop.0.any().http();
    let letters = || node.get("/v1/dead-letters").expect(200).body.to_string();
    until("both dead letters", TIMEOUT, || {
        let letters = letters();
        (letters.contains("Barrier/erased") && letters.contains("Barrier/kept")).then_some(())
    });
    shop.troupe("kill --yes Barrier/erased").expect_code(0);

    shop.troupe("batch erase --yes --worker Barrier --key-prefix erased")
        .expect_code(0);
    let letters = letters();
    assert!(
        !letters.contains("Barrier/erased") && letters.contains("Barrier/kept"),
        "{letters}"
    );
}
