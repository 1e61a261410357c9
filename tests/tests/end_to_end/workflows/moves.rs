//! Tests when actors follow deploys, and which program they follow.

use super::Shop;

/// `pay` stays busy until the test opens `Gate/1`.
fn till(field: &str, price: u32, options: &str) -> String {
    format!(
        "import {{ actor, remote, until }} from 'troupe';
export const Gate = actor(class {{
  isOpen = false;
  async pass() {{ await until(() => this.isOpen); }}
  open() {{ return this.isOpen = true; }}
}}, {{ concurrent: ['pass'] }});
export const Till = actor(class {{
  {field} = 0;
  async pay() {{ await remote(Gate, 1).pass(); this.{field} += {price}; }}
  sum() {{ return this.{field}; }}
}}, {{ {options} }});"
    )
}

#[test]
fn a_busy_method_finishes_on_its_code_and_its_actor_then_takes_each_conversion() {
    let mut shop = Shop::with(&till("euros", 1, ""));
    shop.troupe("send Till/1 pay").expect_code(0);
    shop.troupe("send Till/1 pay").expect_code(0);
    let to_cents = "version: 2, migrate: old => ({ cents: old.euros * 100 })";
    let deployed = shop.deploy(&till("cents", 20, to_cents)).expect_code(0);
    assert!(
        deployed.stdout.contains("`troupe migrate Till`"),
        "{}",
        deployed.stdout
    );
    // The check sees the field that the actor will have after its method.
    let refused = shop.deploy(&till("total", 3, "version: 2")).expect_code(1);
    refused.reports(&["E-deploy-undecided", "cents"]);
    let renamed = till("total", 3, "version: 2, formerly: { total: 'cents' }");
    shop.deploy(&renamed).expect_code(0);
    shop.0.nodes[0].kill();
    shop.0.nodes[0].restart();
    shop.call("Gate/1 open");
    assert_eq!(shop.call("Till/1 sum"), 103);
    shop.troupe("replay Till/1").expect_code(0);
}

#[test]
fn only_a_migration_reaches_a_busy_method() {
    let shop = Shop::with(&till("euros", 1, ""));
    shop.troupe("send Till/1 pay").expect_code(0);
    shop.deploy(&till("euros", 2, "")).expect_code(0);
    shop.troupe("migrate Till").expect_code(0);
    // A method of `Gate` is still running, which must not keep the next one in the old code.
    let last =
        till("euros", 3, "").replace("return this.isOpen = true", "this.isOpen = true; return 7");
    shop.deploy(&last).expect_code(0);
    assert_eq!(shop.call("Gate/1 open"), 7);
    assert_eq!(shop.call("Till/1 sum"), 2);
}

#[test]
fn an_imported_copy_does_not_capture_the_instances_of_an_actor() {
    let imports = "import { actor, remote, workflow } from 'troupe';";
    let shelf = "export const Shelf = actor(class { price() { return 500; } });";
    let order = "export const Order = workflow(async () => remote(Shelf, 1).price());";
    let shop = Shop::with(&[imports, shelf, order].join("\n"));
    shop.call("Shelf/1 price");
    let write = |file: &str, text: &str| {
        std::fs::write(shop.1.path().join(file), format!("{imports}\n{text}")).unwrap();
    };
    write(
        "shop.js",
        &format!("import {{ Shelf }} from './shelf.js';\n{order}"),
    );
    write("shelf.js", &shelf.replace("500", "5"));
    shop.troupe("deploy shop.js").expect_code(0);
    assert_eq!(shop.call("Shelf/1 price"), 500);
    shop.troupe("deploy shelf.js").expect_code(0);
    assert_eq!(shop.call("Shelf/1 price"), 5);
    shop.troupe("rollback Shelf").expect_code(0);
    assert_eq!(shop.call("Shelf/1 price"), 500);
}

#[test]
fn a_rollback_fails_while_a_concurrent_method_keeps_others_in_the_reverted_code() {
    let good = till("euros", 1, "");
    let shop = Shop::with(&good);
    let bad = good.replace(
        "async pass() {",
        "async pass() { this.isOpen = Date.now() < 0;",
    );
    shop.deploy(&bad).expect_code(0);
    shop.troupe("send Gate/1 pass --wait turn").expect_code(0);
    let rollback = shop.troupe("rollback Gate").expect_code(1);
    rollback.reports(&["1 instance of Gate", "`concurrent`"]);
}

#[test]
fn a_keyed_step_of_a_deleted_actor_needs_its_former_name() {
    let source = "import { actor, deleteSelf, step } from 'troupe';
export const Cart = actor(class {
  async close(key) { deleteSelf(); return await step('pay', () => 1, { key }); }
});";
    let shop = Shop::with(source);
    shop.call("Cart/1 close 7");
    shop.await_status("Cart/1", "completed");
    let refused = shop
        .deploy(&source.replace("'pay'", "'charge'"))
        .expect_code(1);
    refused.reports(&["formerly: \"pay\""]);
}

#[test]
fn a_keyed_step_of_a_workflow_needs_formerly_even_if_another_worker_keeps_its_name() {
    let source = |name: &str, options: &str| {
        format!(
            "import {{ step, workflow }} from 'troupe';
export const Order = workflow(async () => step('{name}', () => 1, {{ key: 'a', {options} }}));
export const Invoice = workflow(async () => step('charge', () => 1, {{ key: 'a' }}));"
        )
    };
    let shop = Shop::with(&source("charge", ""));
    shop.troupe("start Order --key 1 --wait turn")
        .expect_code(0);
    let refused = shop.deploy(&source("collect", "")).expect_code(1);
    refused.reports(&["in Order, the keyed step \"collect\" is new"]);
    shop.deploy(&source("collect", "formerly: 'charge'"))
        .expect_code(0);
}

#[test]
fn the_history_of_an_idle_actor_keeps_one_copy_for_many_deploys() {
    let script = |release: u32| {
        format!(
            "import {{ actor }} from 'troupe';
export const Notes = actor(class {{
  text = '';
  write() {{ this.text = Array.from({{ length: 5000 }}, () => crypto.randomUUID()).join(); }}
  read() {{ return [this.text.length, {release}]; }}
}});"
        )
    };
    let shop = Shop::with(&script(0));
    shop.call("Notes/1 write");
    for release in 1..=4 {
        shop.deploy(&script(release)).expect_code(0);
    }
    let metrics = shop.0.nodes[0].http().get("/metrics").text;
    let sizes = metrics
        .lines()
        .filter(|it| it.starts_with("troupe_history_bytes") && !it.contains("_max"));
    let bytes: f64 = sizes
        .map(|it| it.rsplit(' ').next().unwrap().parse::<f64>().unwrap())
        .sum();
    assert!((185_000.0..370_000.0).contains(&bytes), "{bytes}");
    assert_eq!(shop.call("Notes/1 read"), serde_json::json!([184_999, 4]));
    shop.troupe("replay Notes/1").expect_code(0);
}
