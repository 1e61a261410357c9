//! Tests the releases of a project: their list, rollbacks, and the completion of an interrupted deploy.

use std::process::{Command, Stdio};

use serde_json::{Value, json};
use tests::cluster::troupe_binary;
use tests::wait::{TIMEOUT, until};

use super::{MANIFEST, Shop, TILL};

impl Shop {
    fn releases(&self) -> Value {
        self.cluster
            .any()
            .http()
            .get("/v1/releases")
            .expect(200)
            .body["releases"]
            .take()
    }

    fn write_till(&self, factor: u32) {
        let source = TILL.replace("+= cents", &format!("+= cents * {factor}"));
        self.write("shop/workers/till.js", &source);
    }
}

#[test]
fn a_rollback_restores_the_workers_and_webhooks_of_a_release_once() {
    let shop = Shop::new();
    shop.write_job("shop/workers/jobs.js", "Billing");
    shop.expect("shop", "deploy", 0, "shop is at release 1");
    shop.write_till(10);
    shop.expect("shop", "deploy workers/till.js", 0, "release 2");
    let undone = "records no release; `troupe rollback` would undo the earlier release 2, and restore release 1";
    shop.expect("shop", "deploy", 0, undone);
    shop.write_till(100);
    shop.write_job("shop/workers/jobs.js", "Report");
    let webhook = r#""webhooks": { "paid": { "worker": "Till", "type": "add", "scheme": "stripe", "secret": "HOOK" } }, "entries""#;
    shop.write(
        "shop/troupe.project.json",
        &MANIFEST.replace(r#""entries""#, webhook),
    );
    shop.expect("shop", "deploy --prune", 0, "release 3");
    shop.expect("", "call Till/a add 1", 0, "100 EUR");
    shop.expect(
        "",
        "rollback --dry-run",
        0,
        "would roll shop back to release 2",
    );
    assert_eq!(shop.releases()[0]["webhooks"], json!(["paid"]));
    assert_eq!(shop.releases()[0]["running"], json!({ "Till": 1 }));

    for _ in 0..2 {
        shop.expect(
            "shop",
            "rollback --idempotency-key once",
            0,
            "back to release 2; the current release is 4",
        );
    }
    assert_eq!(shop.workers(), "Billing Till");
    assert_eq!(shop.releases()[0]["webhooks"], json!([]));
    shop.expect("", "call Till/a add 1", 0, "110 EUR");
    shop.expect("", "rollback --project shop", 0, "back to release 1");
    shop.expect("", "call Till/a add 1", 0, "111 EUR");
    shop.expect("", "rollback", 1, "no previous release");
    shop.expect("", "rollback --project other", 1, "no releases");
    shop.expect("", "rollback --to 3", 0, "undeploys Billing");
    shop.expect("", "releases", 0, "current, rollback to 3");
}

#[test]
fn a_rollback_leaves_the_earlier_runs_of_an_unchanged_worker() {
    // Unlike an actor, a workflow does not follow a deploy.
    let tab = "import { until, workflow } from 'troupe';
        export const Till = workflow(class {
          cents = 0;
          async run() { await until(() => false); }
          add(cents) { return `${this.cents += cents} EUR`; }
        });";
    let shop = Shop::new();
    shop.write("shop/workers/till.js", tab);
    shop.expect("shop", "deploy", 0, "release 1");
    shop.expect("", "start Till --key a", 0, "");
    shop.expect("", "call Till/a add 1", 0, "1 EUR");
    shop.write(
        "shop/workers/till.js",
        &tab.replace("+= cents", "+= cents * 10"),
    );
    shop.expect("shop", "deploy", 0, "release 2");
    shop.write_job("shop/workers/jobs.js", "Billing");
    shop.expect("shop", "deploy", 0, "release 3");
    shop.expect("", "rollback", 0, "back to release 2");
    shop.expect("", "call Till/a add 1", 0, "2 EUR");
}

#[test]
fn a_return_to_earlier_code_fails_while_an_actor_cannot_follow() {
    let shop = Shop::new();
    let good = "import { actor, sleep, workflow } from 'troupe';
        export const Order = workflow(async () => { await sleep('1d'); });
        export const Till = actor(class { sum = 0; add() { return this.sum += 1; } }, {});";
    let bad = good.replace(
        "{})",
        "{ version: 2, migrate: old => ({ sum: old.sum * 100 }) })",
    );
    for source in [good, &bad] {
        shop.write("shop/workers/till.js", source);
        shop.expect("shop", "deploy", 0, "Till");
        shop.expect("", "call Till/a add", 0, "1");
    }
    shop.run("", "start Order --key 1 --wait turn")
        .expect_code(0);
    shop.write("shop/workers/till.js", good);
    let stranded = "keeps running in 1 instance of Till";
    let revert = shop.run("shop", "deploy").expect_code(1);
    revert.reports(&[stranded, "1 instance of Order still runs release 2"]);
    shop.expect("", "rollback --to 1", 1, stranded);
    assert_eq!(shop.releases()[1]["running"], json!({ "Till": 1 }));
}

#[test]
fn a_deploy_that_a_crash_interrupts_completes_by_itself() {
    let mut shop = Shop::new();
    shop.expect("shop", "deploy", 0, "Till");
    for key in 0..8 {
        shop.expect("", &format!("call Till/{key} add 1"), 0, "1 EUR");
    }
    shop.write_till(10);
    let http = shop.cluster.any().http();
    let before = http.get("/v1/programs").body;
    let mut deploy = Command::new(troupe_binary())
        .args(["deploy", "--migrate"])
        .current_dir(shop.directory.path().join("shop"))
        .env("TROUPE_URL", shop.cluster.any().url())
        .stdout(Stdio::null())
        .stderr(Stdio::null())
        .spawn()
        .unwrap();
    // The names change with the commit, before any instance moves.
    until("the commit", TIMEOUT, || {
        (http.get("/v1/programs").body != before).then_some(())
    });
    shop.cluster.nodes[0].kill();
    deploy.wait().unwrap();
    shop.cluster.nodes[0].restart();
    until("the completion", TIMEOUT, || {
        let release = shop.releases()[0].take();
        (release["number"] == 2
            && release["in_progress"] == false
            && release["running"]["Till"] == 8)
            .then_some(())
    });
    shop.expect("", "call Till/0 add 1", 0, "11 EUR");
}

#[test]
fn an_actor_that_is_imported_and_called_is_not_pruned() {
    let shop = Shop::new();
    let imports = "import { actor, remote, workflow } from 'troupe';";
    let stock = format!(
        "{imports} export const Stock = actor(class {{ n = 0; add() {{ return ++this.n; }} }});"
    );
    let order = |path: &str| {
        format!(
            "{imports} import {{ Stock }} from '{path}';
            export const Order = workflow(async () => remote(Stock, 1).add());"
        )
    };
    shop.expect("shop", "deploy", 0, "release 1");
    shop.write("shop/workers/stock.js", &stock);
    shop.write("shop/workers/order.js", &order("./stock.js"));
    shop.expect("shop", "deploy", 0, "release 2");
    shop.expect("", "call Stock/1 add", 0, "1");
    shop.expect("", "rollback", 1, "if you deploy the actor again");
    shop.expect("shop", "deploy", 0, "release 4");

    std::fs::remove_file(shop.directory.path().join("shop/workers/stock.js")).unwrap();
    shop.write("shop/workers/lib/stock.js", &stock);
    shop.write("shop/workers/order.js", &order("./lib/stock.js"));
    for line in ["deploy", "deploy --prune"] {
        shop.expect("shop", line, 0, "lib/stock.js to `entries`");
    }
    assert_eq!(shop.workers(), "Order Stock Till");
    shop.expect("", "call Stock/1 add", 0, "2");
}
