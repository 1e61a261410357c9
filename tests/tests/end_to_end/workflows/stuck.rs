//! An operator sees why instances wait, and ends their deadlocks.

use serde_json::json;

use super::*;

const SOURCE: &str = "import { actor, allMethodsFinished, call, instanceKey, remote, resultOf, saga, schedule, sleep, spawn, step, until, workflow } from 'troupe';
export const User = actor(class {
  hits = 0;
  async ring(next) {
    schedule.set('hit', { every: '1d' });
    await until(() => this.isReady);
    await saga(() => step('hit', () => remote(User, next).hit(), { undo: () => {} }));
  }
  self() { return remote(User, instanceKey()).hit(); }
  async child() { const child = spawn(Visit, instanceKey()); child.catch(() => {}); await child; }
  async closing() { await resultOf(Closing, 1); }
  async result() { await resultOf(Visit, instanceKey()); }
  async method() { await remote(Desk, 1).visit(instanceKey()); }
  async timed() { await call(`User/${instanceKey()}`, { type: 'hit' }, { timeout: '1h' }); }
  async open() { await remote(User, instanceKey()).nap(); }
  async ignored() { remote(User, instanceKey()).hit(); await new Promise(wake => { this.wake = wake; }); }
  async nap() { await sleep('1h'); }
  go() { this.isReady = true; }
  hit() { return ++this.hits; }
}, { concurrent: ['go', 'nap'] });
export const Visit = workflow(async key => { await remote(User, key).hit(); });
export const Desk = workflow(class {
  async run() { await sleep('1h'); }
  async visit(key) { await remote(User, key).hit(); }
}, { limit: { runs: 1 } });
export const Closing = workflow(class {
  async run() { await until(() => this.isCalled); await until(allMethodsFinished); }
  async visit() { this.isCalled = true; await remote(User, 'closing').hit(); }
});
export const Nest = workflow(async () => { await spawn(Nest); }, { limit: { runs: 1 } });
export const Broken = workflow(async input => { await sleep(1); return input.missing.field; });
export const Ticket = actor(class {
  open(length) { this.subject = 'x'.repeat(length); }
}, { labels: it => ({ subject: it.subject, status: 'open' }) });";

impl Shop {
    fn run_all(&self, commands: &str) {
        for command in commands.split("; ") {
            self.troupe(command).expect_code(0);
        }
    }

    fn await_users(&self, state: &str, expected: &str) {
        until(&format!("{state}: {expected}"), TIMEOUT, || {
            let page = self
                .troupe(&format!("list User --status {state} -o json"))
                .json();
            let keys: BTreeSet<&str> = page["instances"]
                .as_array()?
                .iter()
                .filter_map(|it| it["key"].as_str())
                .collect();
            (keys == expected.split_whitespace().collect::<BTreeSet<_>>()).then_some(())
        });
    }
}

#[test]
fn only_real_cycles_are_reported_and_unblock_ends_them() {
    let shop = Shop::with(SOURCE);
    shop.run_all("start Desk --key 1; start Nest --key 1");
    for way in [
        "timed", "open", "ignored", "self", "child", "result", "method",
    ] {
        shop.run_all(&format!("send User/{way} {way} --wait turn"));
    }
    shop.run_all("start Visit --key result --input \"result\"");
    shop.run_all(
        "send User/closing closing --wait turn; start Closing --key 1; send Closing/1 visit",
    );
    shop.await_users("deadlocked", "self child result method closing");
    shop.troupe("problems")
        .prints(&["E0380", "`troupe unblock User/"]);
    for way in ["timed", "open", "ignored"] {
        shop.troupe(&format!("unblock User/{way}"))
            .expect_code(1)
            .reports(&["not in a deadlock"]);
    }
    shop.run_all("unblock User/self; unblock User/child; unblock User/result; unblock User/method; unblock User/closing; unblock Nest/1");
    shop.await_users("idle", "self child result method closing");
    shop.await_status("Nest/1", "failed");
    shop.await_status("Closing/1", "completed");
    assert!(!shop.troupe("problems").stdout.contains("deadlocked"));
}

#[test]
fn a_cycle_is_found_after_a_failover_and_the_refused_call_never_runs() {
    let mut shop = Shop(
        Cluster::start(3, &Options::default()),
        tempfile::tempdir().unwrap(),
    );
    shop.deploy(SOURCE).expect_code(0);
    shop.run_all("send User/a ring b; send User/b ring c; send User/c ring a; call User/a go; call User/b go; call User/c go");
    let leader = shop.0.leader_of("User", "a");
    shop.0.nodes[leader].kill();
    shop.0.nodes[leader].start();
    shop.await_users("deadlocked", "a b c");
    shop.troupe("unblock User/a")
        .prints(&["a call of User/a, which User/b has not run"]);
    shop.await_users("idle", "a b c");
    assert_eq!(
        ["a", "b", "c"].map(|key| shop.call(&format!("User/{key} hit"))),
        [2, 1, 2].map(|hits| json!(hits))
    );
}

#[test]
fn queues_early_messages_bad_labels_and_suspensions_are_visible() {
    let shop = Shop::with(SOURCE);
    shop.run_all("start Desk --key 1; start Desk --key 2; send Desk/3 visit a; start Broken --key 1; call Ticket/1 open 300");
    shop.await_status("Broken/1", "suspended");
    let shown = shop.troupe("get Broken/1").stdout;
    assert!(
        shown.contains("waits for an operator") && !shown.contains("a timer"),
        "{shown}"
    );
    shop.troupe("list Desk")
        .prints(&["sleeping", "queued", "a slot of its `limit`"]);
    shop.troupe("list --where status=open")
        .prints(&["Ticket/1", "idle"]);
    shop.troupe("problems").prints(&["bad-label", "Ticket/1"]);
    shop.troupe("problems")
        .reports(&["1 run queued", "1 message waiting for a start"]);
    let metrics = shop.0.any().http().get("/metrics").text;
    assert!(metrics.contains(r#"worker="Desk",state="queued"} 1"#));
    assert!(metrics.contains(r#"early_messages{namespace="default",worker="Desk"} 1"#));

    shop.run_all("call Ticket/1 open 3; start Desk --key 3; pause Desk/1");
    assert!(!shop.troupe("problems").stdout.contains("bad-label"));
    let counts = shop.troupe("list Desk --count -o json").json();
    assert_eq!(counts["workers"][0]["wait_states"], json!({ "queued": 2 }));
    assert!(counts["workers"][0]["early_messages"].is_null());
}
