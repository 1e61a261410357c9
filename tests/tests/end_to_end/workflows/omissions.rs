//! A deploy takes nothing away that its source does not mention, and says so if a run stays behind.

use super::*;

const TILL: &str = "import { actor } from 'troupe';
export const Till = actor(class { bank() { return process.env.DRY_RUN ? 'none' : process.env.BANK; } });";

impl Shop {
    fn write(&self, name: &str, text: &str) {
        std::fs::write(self.1.path().join(name), text).unwrap();
    }
}

#[test]
fn a_value_from_a_file_is_neither_forgotten_nor_ignored() {
    let shop = Shop::with(TILL);
    shop.write(
        "troupe.project.json",
        r#"{ "variables": { "BANK": "sandbox" } }"#,
    );
    shop.write("live.env", "BANK=live\nUNUSED=1\n");
    shop.troupe("deploy shop.js --env-file live.env")
        .expect_code(0);
    shop.troupe("deploy shop.js")
        .expect_code(1)
        .reports(&["BANK", "--env-file"]);
    shop.write("dry.env", "BANK=live\nDRY_RUN=1\n");
    shop.troupe("deploy shop.js --env-file dry.env")
        .expect_code(1)
        .reports(&["process.env.DRY_RUN"]);
    assert_eq!(shop.call("Till/1 bank"), "live");

    shop.troupe("deploy shop.js --env BANK=sandbox")
        .expect_code(0);
    shop.write(
        "troupe.project.json",
        r#"{ "variables": { "BANK": "test" } }"#,
    );
    shop.troupe("deploy shop.js").expect_code(0);
    assert_eq!(shop.call("Till/1 bank"), "test");
}

#[test]
fn the_worker_of_another_project_is_not_replaced() {
    let shop = Shop::with(TILL);
    shop.write("troupe.project.json", r#"{ "name": "front" }"#);
    shop.troupe("deploy shop.js").expect_code(0);
    shop.write("troupe.project.json", r#"{ "name": "back" }"#);
    shop.troupe("deploy shop.js")
        .expect_code(1)
        .reports(&["Till belongs to the project front"]);
    shop.troupe("undeploy Till").expect_code(0);
    shop.troupe("deploy shop.js").expect_code(0);
}

#[test]
fn a_renamed_workflow_does_not_leave_its_schedule_running() {
    let source = "import { workflow } from 'troupe'; export const Billing = workflow(async () => 1, { schedule: '@yearly' });";
    let shop = Shop::with(source);
    let refused = shop
        .deploy(&source.replace("Billing", "Invoices"))
        .expect_code(1);
    refused.reports(&["Billing, whose schedule", "formerNames"]);
}

#[test]
fn waiting_runs_without_labels_are_counted_and_one_that_stays_fails_the_command() {
    let source = "import { sleep, workflow } from 'troupe';
export const Order = workflow(class { city = 'Bern'; async run() {
  await sleep('1d');
} }, {});";
    let shop = Shop::with(source);
    shop.troupe("start Order --key 7 --wait turn")
        .expect_code(0);
    let labelled = source.replace("{});", "{ labels: it => ({ city: it.city }) });");
    shop.deploy(&labelled)
        .expect_code(0)
        .reports(&["misses 1 of the running instances"]);

    shop.write("shop.js", &labelled.replace("await sleep('1d');", ""));
    shop.troupe("deploy shop.js --migrate").expect_code(1);
}
