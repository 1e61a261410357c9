//! Tests edition 3 through the command line: starts, deploys without flags, and runs that continue.

use std::process::Command;

use tests::cluster::{Cluster, CommandOutput, Options, run, troupe_binary};
use tests::wait::{TIMEOUT, until};

const SHOP: &str =
    "import { FinalError, actor, remote, sleep, step, until, upgrade, workflow } from 'troupe';
export const Stock = actor(class {
  count = 0;
  add(count) { return this.count += count; }
  take() { if (this.count === 0) throw new FinalError('sold out'); return --this.count; }
});
export const Ledger = actor(class { cents = 0; add(cents) { return this.cents += cents; } });
export const Order = workflow(class {
  async run({ cents }) {
    await step('charge', () => remote(Ledger, 1).add(cents));
    await until(() => this.isPacked, { timeout: '1d' });
    await step('ship', () => remote(Stock, 1).take(), { timeout: '1h' });
    return 'first';
  }
  pack() { this.isPacked = true; }
});
export const Ticker = workflow(async () => {
  for (let round = 0; ; round++) {
    await upgrade();
    if (round > 0 && 'first' !== 'fir' + 'st') return round;
    await sleep(100);
  }
});
";

struct Shop(Cluster, tempfile::TempDir);

impl Shop {
    fn new() -> Shop {
        let shop = Shop(
            Cluster::single(&Options::default()),
            tempfile::tempdir().unwrap(),
        );
        shop.deploy(SHOP).expect_code(0);
        shop
    }

    fn troupe(&self, words: &str) -> CommandOutput {
        let mut command = Command::new(troupe_binary());
        command.env("TROUPE_URL", self.0.any().url());
        run(command.current_dir(self.1.path()).args(words.split(' ')))
    }

    fn deploy(&self, source: &str) -> CommandOutput {
        std::fs::write(self.1.path().join("shop.js"), source).unwrap();
        self.troupe("deploy shop.js")
    }

    fn call(&self, words: &str) -> serde_json::Value {
        self.troupe(&format!("call {words}")).expect_code(0).json()
    }

    fn await_status(&self, address: &str, status: &str) -> serde_json::Value {
        until(status, TIMEOUT, || {
            let view = self.troupe(&format!("get {address} -o json")).json();
            (view["status"] == status).then_some(view)
        })
    }
}

#[test]
fn a_failed_run_continues_on_the_deployed_code_after_a_restart_of_its_node() {
    let mut shop = Shop::new();
    let start = r#"start Order --key 7 --input {"cents":5}"#;
    shop.troupe(start).expect_code(0);
    shop.troupe(start).expect_code(0);
    let other = shop.troupe(&start.replace('5', "6")).expect_code(1);
    other.reports(&["E-start-conflict"]);
    shop.call("Order/7 pack");
    shop.await_status("Order/7", "failed");
    shop.0.nodes[0].kill();
    shop.0.nodes[0].restart();

    shop.call("Stock/1 add 1");
    shop.deploy(&SHOP.replace("'first'", "'second'"))
        .expect_code(0);
    shop.troupe("resume Order/7").expect_code(0);
    assert_eq!(
        shop.await_status("Order/7", "completed")["result"],
        "second"
    );
    assert_eq!(shop.call("Ledger/1 add 0"), 5);
    shop.troupe("replay Order/7").expect_code(0);
}

#[test]
fn a_deploy_moves_actors_and_loops_but_needs_a_decision_for_a_renamed_field() {
    let shop = Shop::new();
    shop.call("Stock/1 add 3");
    shop.troupe("start Ticker --key 1").expect_code(0);
    let renamed = SHOP
        .replace("'first'", "'second'")
        .replace("  count = 0", "  left = 0")
        .replace("this.count", "this.left");
    let refused = shop.deploy(&renamed).expect_code(1);
    refused.reports(&["E-deploy-undecided", "formerly"]);
    shop.await_status("Ticker/1", "waiting");

    let decided = renamed.replace(
        "left; }\n})",
        "left; }\n}, { formerly: { left: 'count' } })",
    );
    shop.deploy(&decided).expect_code(0);
    assert_eq!(shop.call("Stock/1 take"), 2);
    shop.await_status("Ticker/1", "completed");
}
