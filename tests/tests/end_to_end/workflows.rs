//! Tests workflows and actors through the command line: starts, deploys without flags, and runs that continue.

use std::collections::BTreeSet;
use std::process::Command;
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use tests::cluster::{Cluster, CommandOutput, Options, run, troupe_binary};
use tests::services::HttpServer;
use tests::wait::{TIMEOUT, until};

mod availability;
mod backoffs;
mod bulk;
mod callers;
mod divided_turns;
mod group_decisions;
mod hosts;
mod live;
mod methods;
mod moves;
mod omissions;
mod rehearsals;
mod reverts;
mod stuck;
mod surprises;
mod tables;
mod waiting;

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
    fn with(source: &str) -> Shop {
        Shop::with_options(source, &Options::default())
    }

    fn with_options(source: &str, options: &Options) -> Shop {
        let shop = Shop(Cluster::single(options), tempfile::tempdir().unwrap());
        shop.deploy(source).expect_code(0);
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

    /// Writes the package `client`.
    fn install(&self, code: &str) {
        let package = self.1.path().join("node_modules/client");
        std::fs::create_dir_all(&package).unwrap();
        let manifest = r#"{ "name": "client", "type": "module" }"#;
        std::fs::write(package.join("package.json"), manifest).unwrap();
        std::fs::write(package.join("index.js"), code).unwrap();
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
    let mut shop = Shop::with(SHOP);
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
    let shop = Shop::with(SHOP);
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

#[test]
fn a_deploy_checks_the_methods_that_schedules_call() {
    let source = "import { actor, schedule } from 'troupe';
export const Plan = actor(class { begin() { schedule.set('due', { every: '1h', method: 'bill' }); } bill() {} });";
    let shop = Shop::with(source);
    shop.call("Plan/1 begin");
    let refused = shop
        .deploy(&source.replace("bill", "invoice"))
        .expect_code(1);
    refused.reports(&["E-deploy-undecided", "calls `bill`"]);
}

#[test]
fn cancel_ends_a_workflow_that_is_a_class() {
    let shop = Shop::with(SHOP);
    shop.troupe(r#"start Order --key 7 --input {"cents":5}"#)
        .expect_code(0);
    shop.troupe("cancel Order/7").expect_code(0);
    shop.await_status("Order/7", "cancelled");
}

#[test]
fn a_refused_request_can_be_corrected_and_resumed() {
    let source = "import { FinalError, actor, remote, step, workflow } from 'troupe';
export const Carrier = actor(class { ship(zip) { if (zip.length < 5) throw new FinalError('bad zip'); return zip; } });
export const Parcel = workflow(zip => step('ship', () => remote(Carrier, 1).ship(String(zip))));";
    let shop = Shop::with(source);
    shop.troupe("start Parcel --key 1 --input 123")
        .expect_code(0);
    shop.await_status("Parcel/1", "failed");
    shop.deploy(&source.replace("String(zip)", "String(zip).padStart(5, '0')"))
        .expect_code(0);
    shop.troupe("resume Parcel/1").expect_code(0);
    assert_eq!(
        shop.await_status("Parcel/1", "completed")["result"],
        "00123"
    );
}

#[test]
fn every_json_value_is_a_valid_input() {
    let shop = Shop::with(
        "import { actor, remote, workflow } from 'troupe';
export const Keys = actor(class { of(value) { return { $keys: Object.keys(value) }; } });
export const Echo = workflow(input => remote(Keys, 1).of(input));",
    );
    let keys = |keys: &[&str]| serde_json::json!({ "$keys": keys });
    assert_eq!(
        shop.call(r#"Keys/1 of {"$address":5}"#),
        keys(&["$address"])
    );
    shop.troupe(r#"start Echo --key 1 --input {"$ref":"a"}"#)
        .expect_code(0);
    assert_eq!(
        shop.await_status("Echo/1", "completed")["result"],
        keys(&["$ref"])
    );
}

#[test]
fn an_actor_follows_a_package_that_has_left_a_timer() {
    let source = "import { actor, step } from 'troupe';
import { request } from 'client';
export const Caller = actor(class { ask() { return step('ask', request); } });";
    let shop = Shop::with(SHOP);
    for version in [1, 2] {
        let code = format!(
            "export function request() {{ setTimeout(() => {version}, 3_600_000); return {version}; }}"
        );
        shop.install(&code);
        shop.deploy(source).expect_code(0);
        assert_eq!(shop.call("Caller/1 ask"), version);
    }
    shop.troupe("replay Caller/1").expect_code(0);
}

#[test]
fn a_write_in_doubt_keeps_its_key_when_a_deploy_changes_its_step() {
    let is_up = Arc::new(AtomicBool::new(false));
    let bank = HttpServer::start({
        let is_up = Arc::clone(&is_up);
        let response = "HTTP/1.1 200 OK\r\ncontent-length: 0\r\n\r\n";
        move |_| is_up.load(Ordering::SeqCst).then(|| response.to_owned())
    });
    let edits = [
        ("Renamed", "step('charge', charge, { retry })"),
        (
            "Nested",
            "step('all', () => step('pay', charge, { retry }))",
        ),
        (
            "Looped",
            "forEach([1], () => step('pay', charge, { retry }))",
        ),
        ("Keyed", "step('pay', charge, { retry, key: 1 })"),
    ];
    let source = |is_edited: bool| {
        let actors = edits.map(|(name, edited)| {
            let original = "step('pay', charge, { retry })";
            let pay = if is_edited { edited } else { original };
            format!(
                "export const {name} = actor(class {{ n = 0; async pay() {{ await {pay}; this.n++; }} paid() {{ return this.n; }} }});"
            )
        });
        format!(
            "import {{ actor, forEach, instanceKey, step }} from 'troupe';
const retry = {{ attempts: Infinity, backoff: 200, most: 5000 }};
const charge = async () => (await fetch(`http://{}/${{instanceKey()}}`, {{ method: 'PUT' }})).status;
{}",
            bank.host(),
            actors.join("\n")
        )
    };
    let keys = |name: &str| -> BTreeSet<String> {
        let requests = bank.requests().into_iter();
        requests
            .filter(|request| request.path[1..] == *name)
            .map(|request| request.header("idempotency-key").unwrap().to_owned())
            .collect()
    };
    let options = Options {
        settings: format!("http_allow = [\"{}\"]\n", bank.host()),
        ..Options::default()
    };
    let shop = Shop::with_options(&source(false), &options);
    for (name, _) in edits {
        shop.troupe(&format!("send {name}/{name} pay"))
            .expect_code(0);
        until("the charge", TIMEOUT, || keys(name).pop_first());
    }

    until("the cause of the retries", TIMEOUT, || {
        shop.troupe("get Keyed/Keyed")
            .stdout
            .contains("step \"pay\": PUT")
            .then_some(())
    });
    shop.deploy(&source(true)).expect_code(0);
    is_up.store(true, Ordering::SeqCst);
    for (name, _) in edits {
        assert_eq!(shop.call(&format!("{name}/{name} paid")), 1);
        assert_eq!(keys(name).len(), 1, "{name}");
    }
}

#[test]
fn a_resume_sends_the_corrected_request_although_a_package_retries() {
    let source = "import { FinalError, actor, remote, step, workflow } from 'troupe';
import { retrying } from 'client';
export const Bank = actor(class { funds = 0; add(cents) { this.funds += cents; }
  charge(cents) { if (cents > this.funds) throw new FinalError('declined'); return cents; } });
export const Order = workflow(cents => step('pay', () => retrying(it => remote(Bank, 1).charge(it), cents * 100)));";
    let shop = Shop::with(SHOP);
    shop.install(
        "export async function retrying(send, body) {
  for (;;) try { return await send(body); } catch (error) { if (!error.passing) throw error; }
}",
    );
    shop.deploy(source).expect_code(0);
    shop.troupe("start Order --key 1 --input 5").expect_code(0);
    shop.await_status("Order/1", "failed");
    shop.troupe("send Bank/1 add 1000").expect_code(0);
    shop.deploy(&source.replace(" * 100", "")).expect_code(0);
    shop.troupe("resume Order/1").expect_code(0);
    assert_eq!(shop.await_status("Order/1", "completed")["result"], 5);
}

#[test]
fn a_waiting_command_says_why_its_instance_has_stalled() {
    let broken = SHOP.replace("await until(", "cents.a.b; await until(");
    let shop = Shop::with(&broken);
    shop.call("Stock/1 add 1");
    shop.troupe("pause Stock/1").expect_code(0);
    let waits = [
        (
            r#"start Order --key 7 --input {"cents":5} --wait outcome"#,
            "is suspended: [E0301] TypeError",
        ),
        ("result Order/7 --wait", "troupe resume Order/7"),
        ("call Stock/1 add 1", "Stock/1, which is paused"),
    ];
    let log = shop.1.path().join("log");
    let commands = waits.map(|(words, note)| {
        let mut command = Command::new(troupe_binary());
        command
            .env("TROUPE_URL", shop.0.any().url())
            .args(words.split(' '));
        let _ = std::fs::remove_file(&log);
        let child = command.stderr(std::fs::File::create(&log).unwrap()).spawn();
        until(note, TIMEOUT, || {
            std::fs::read_to_string(&log)
                .unwrap()
                .contains(note)
                .then_some(())
        });
        child.unwrap()
    });
    shop.troupe("resume Stock/1").expect_code(0);
    shop.deploy(SHOP).expect_code(0);
    shop.troupe("resume Order/7").expect_code(0);
    shop.call("Order/7 pack");
    for mut command in commands {
        assert!(command.wait().unwrap().success());
    }
}

#[test]
fn a_bad_message_leaves_the_calls_and_children_of_a_workflow_alone() {
    let shop = Shop::with(
        "import { actor, remote, saga, spawn, step, workflow } from 'troupe';
export const Bank = actor(class { cents = 0; add(cents) { return this.cents += cents; } });
const charge = () => saga(async () => {
  await step('charge', () => remote(Bank, 1).add(5), { undo: () => remote(Bank, 1).add(-5) });
  await step('ship', () => remote(Bank, 'slow').add(1));
});
const Payment = workflow(async () => await charge());
export const Order = workflow(class {
  async run({ inChild }) { await (inChild ? spawn(Payment) : charge()); }
  note({ text }) { this.text = text; }
});",
    );
    shop.call("Bank/slow add 0");
    shop.troupe("pause Bank/slow").expect_code(0);
    for key in [true, false] {
        shop.troupe(&format!(
            r#"start Order --key {key} --input {{"inChild":{key}}}"#
        ))
        .expect_code(0);
        for method in ["unknown", "note"] {
            shop.troupe(&format!("send Order/{key} {method}"))
                .expect_code(0);
        }
    }
    shop.troupe("resume Bank/slow").expect_code(0);
    for key in [true, false] {
        shop.troupe(&format!("result Order/{key} --wait"))
            .expect_code(0);
    }
    assert_eq!(shop.call("Bank/1 add 0"), 10);
    let problems = shop.troupe("problems").stdout;
    assert!(!problems.contains("unresolved"), "{problems}");
}

#[test]
fn a_decision_is_applied_or_refused_after_a_fix_of_its_step() {
    const OFFER: &str = "import { service, step, workflow } from 'troupe';
        export const Offer = workflow(async () => await step('ask', () => service('Bank').ask(), { timeout: 200, OPTIONS }));";
    let offer = |options| OFFER.replace("OPTIONS", options);
    let shop = Shop::with(&offer("retry: { attempts: 1 }"));
    for key in ["1", "2"] {
        shop.troupe(&format!("start Offer --key {key}"))
            .expect_code(0);
        shop.await_status(&format!("Offer/{key}"), "suspended");
    }

    shop.deploy(&offer("retry: { attempts: 1 }, otherwise: () => 0"))
        .expect_code(0);
    shop.troupe("resume Offer/1 --answer 7").expect_code(0);
    assert_eq!(shop.await_status("Offer/1", "completed")["result"], 7);

    shop.deploy(&offer("retry: { attempts: 5 }")).expect_code(0);
    let refused = shop.troupe("resume Offer/2 --answer 7").expect_code(1);
    refused.reports(&["E-not-resumed", "without a decision"]);
    shop.troupe("resume Offer/2").expect_code(0);
}
