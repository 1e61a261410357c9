//! Tests transfers between accounts whose turns take long enough for their shards to run on several threads.

use std::sync::atomic::{AtomicUsize, Ordering};

use serde_json::{Value, json};
use tests::cluster::{Cluster, HttpClient, Options, troupe};
use tests::wait::{TIMEOUT, until};

const ACCOUNTS: usize = 12;
const TRANSFERS: usize = 16;

/// Each account numbers its transfers, so the recipient notices one that is lost, repeated or out of order.
const BANK: &str = r#"import { actor, remote } from "troupe";

const audit = rows => Array.from({ length: rows }, (_, row) => ({ row })).filter(({ row }) => row % 2).length;

export const Account = actor(class {
  cents = 0;
  sent = 0;
  received = [];
  transfer(to, cents) {
    audit(cents % 4 ? 500 : 5000);
    this.cents -= cents;
    remote(Account, to, { wait: false }).deposit(cents, this.sent++);
  }
  deposit(cents, number) {
    audit(500);
    this.cents += cents;
    this.received.push(number);
  }
  statement() { return { cents: this.cents, received: this.received }; }
});
"#;

fn call(node: &HttpClient, account: usize, message: &Value) -> Value {
    let path = format!("/v1/workers/Account/instances/{account}/messages?wait=reply");
    let (body, key) = (message.to_string(), format!("{account}-{}", message["id"]));
    let headers = [("Idempotency-Key", key.as_str())];
    let headers = &headers[..usize::from(!message["id"].is_null())];
    until("a reply", 2 * TIMEOUT, || {
        let response = node.try_post(&path, headers, &body).ok()?;
        (response.status == 200).then_some(response.body)
    })
}

#[test]
fn transfers_arrive_once_and_in_order_when_the_leader_is_killed() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.deploy(&[("bank.js", BANK)]);
    let leader = cluster.leader_of_shard(0);
    let (node, done) = (cluster.nodes[(leader + 1) % 3].http(), AtomicUsize::new(0));
    std::thread::scope(|scope| {
        for account in 0..ACCOUNTS {
            let (node, done) = (&node, &done);
            scope.spawn(move || {
                for id in 0..TRANSFERS {
                    let args = json!([((account + 1) % ACCOUNTS).to_string(), account + 1]);
                    call(
                        node,
                        account,
                        &json!({ "type": "transfer", "args": args, "id": id }),
                    );
                    done.fetch_add(1, Ordering::Relaxed);
                }
            });
        }
        until("half of the transfers", 4 * TIMEOUT, || {
            (done.load(Ordering::Relaxed) >= ACCOUNTS * TRANSFERS / 2).then_some(())
        });
        #[cfg(target_os = "linux")]
        assert_uses_helper_threads(cluster.nodes[leader].process().id());
        cluster.nodes[leader].kill();
        cluster.nodes[leader].restart();
    });
    for account in 0..ACCOUNTS {
        let statement = until("all deposits", TIMEOUT, || {
            let statement = call(&node, account, &json!({ "type": "statement" }));
            (statement["received"].as_array()?.len() >= TRANSFERS).then_some(statement)
        });
        let sender = (account + ACCOUNTS - 1) % ACCOUNTS;
        let cents = (sender as i64 - account as i64) * TRANSFERS as i64;
        let received: Vec<usize> = (0..TRANSFERS).collect();
        assert_eq!(statement, json!({ "cents": cents, "received": received }));
    }
    cluster.await_equal_replicas(4 * TIMEOUT);
    let verified = troupe(&["verify", "Account", "--url", &cluster.any().url()]);
    verified.expect_code(0).prints(&["all as recorded"]);
}

/// The helper threads start with the first parallel entry, which a machine with one core never proposes.
#[cfg(target_os = "linux")]
fn assert_uses_helper_threads(process: u32) {
    let threads = std::fs::read_dir(format!("/proc/{process}/task")).unwrap();
    let mut names =
        threads.filter_map(|it| std::fs::read_to_string(it.ok()?.path().join("comm")).ok());
    assert_eq!(
        names.any(|name| name.starts_with("apply-helper")),
        std::thread::available_parallelism().unwrap().get() > 1
    );
}
