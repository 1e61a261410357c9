//! Commands ask before they repeat or destroy, and files and keys mean what they show.

use super::*;

#[test]
fn a_restart_and_a_kill_change_nothing_without_consent() {
    let shop = Shop::with(SHOP);
    shop.troupe(r#"start Order --key 7 --input {"cents":5}"#)
        .expect_code(0);
    shop.call("Order/7 pack");
    shop.await_status("Order/7", "failed");
    shop.troupe("restart Order/7").expect_code(1).reports(&[
        "Ledger",
        "troupe resume Order/7",
        "--yes",
    ]);
    for command in [
        "kill Ledger/1",
        "kill --all Ledger",
        "batch kill Ledger/1",
        "batch restart Order/7",
        "batch erase --worker Order",
        "batch cancel --worker Order",
        "cancel --all Order",
    ] {
        shop.troupe(command).expect_code(1).reports(&["--yes"]);
    }
    assert_eq!(shop.call("Ledger/1 add 0"), 5);
    shop.await_status("Order/7", "failed");

    shop.troupe("kill Ledger/1 --yes").expect_code(0);
    assert_eq!(shop.call("Ledger/1 add 0"), 0);
}

#[test]
fn a_manifest_can_have_comments_and_a_file_of_variables_must_be_unicode() {
    let shop =
        Shop::with("import { actor } from 'troupe'; export const A = actor(class { a() {} });");
    let manifest = r#"{
      // A comment, and one that is text.
      "variables": { "URL": "https://shop.example/* a */", /* the last */ },
    }"#;
    std::fs::write(shop.1.path().join("troupe.project.json"), manifest).unwrap();
    let source = "import { actor } from 'troupe'; export const A = actor(class { a() { return process.env.URL; } });";
    shop.deploy(source).expect_code(0);
    assert_eq!(shop.call("A/1 a"), "https://shop.example/* a */");

    std::fs::write(shop.1.path().join("latin.env"), b"URL=K\xf6ln").unwrap();
    let refused = shop.troupe("deploy shop.js --env-file latin.env");
    refused.expect_code(1).reports(&["latin.env", "UTF-8"]);
}

#[test]
fn a_line_feed_in_a_label_forges_no_row() {
    let shop = Shop::with(
        r"import { actor } from 'troupe';
        export const Note = actor(class { text = 'a\nNote/forged'; touch() {} }, { labels: note => ({ text: note.text }) });",
    );
    shop.call("Note/1 touch");
    let listed = shop.troupe("list Note").expect_code(0).stdout;
    assert_eq!(listed.lines().count(), 2, "{listed}");
}

#[test]
fn a_label_is_sorted_by_its_type_and_found_by_its_text() {
    let shop = Shop::with(
        "import { actor } from 'troupe';
        export const Shop = actor(class { move(code) { this.code = code; } }, { labels: shop => ({ code: shop.code }) });",
    );
    let codes = ["01067", "10115", "9000"];
    let listed = |options: &str| {
        let page = shop
            .troupe(&format!("list Shop -o json {options}"))
            .expect_code(0)
            .json();
        let instances = page["instances"].as_array().unwrap().iter();
        Vec::from_iter(instances.map(|it| it["key"].as_str().unwrap().to_owned()))
    };
    for code in codes {
        shop.call(&format!("Shop/{code} move \"{code}\""));
    }
    assert_eq!(listed("--sort code"), codes);
    assert_eq!(listed("--where code=9000 --sort code"), ["9000"]);
    assert_eq!(listed(r#"--labels {"code":{"gte":10000}}"#), ["10115"]);
    assert_eq!(listed(r#"--labels {"code":{"gte":"2"}}"#), ["9000"]);

    for code in ["10115", "9000"] {
        shop.call(&format!("Shop/{code} move {code}"));
    }
    assert_eq!(listed("--sort code"), ["9000", "10115", "01067"]);
    assert_eq!(listed(r#"--labels {"code":{"gte":"9500"}}"#), ["10115"]);
    shop.troupe("list Shop --where code=9000.0")
        .expect_code(1)
        .reports(&["did you mean `code=9000`"]);
    shop.troupe("batch pause --where cod=9000 --yes")
        .expect_code(1)
        .reports(&["did you mean `code`"]);
    shop.call("Shop/01067 move 1067");
    for (conditions, cause) in [
        (r#"{"code":{"lt":"2027-01-01"}}"#, "is a number"),
        (r#"{"code":{"in":["9000.0"]}}"#, "did you mean `code=9000`"),
        (r#"{"code":{"gte":""}}"#, "is empty"),
        (r#"{"code":{"gte":9500},"code":{"lt":20000}}"#, "duplicate"),
    ] {
        let refused = shop.troupe(&format!("list Shop --labels {conditions}"));
        refused.expect_code(1).reports(&[cause]);
    }
}

#[test]
fn a_misspelt_label_or_code_is_refused_beside_a_worker_that_computes_its_labels() {
    let shop = Shop::with(
        "import { actor } from 'troupe';
        export const Order = actor(class { touch() {} }, { labels: () => ({ tenant: 'acme', vip: true }) });
        export const Note = actor(class { tags = { tenants: 2 }; touch() {} }, { labels: note => ({ ...note.tags }) });",
    );
    shop.call("Order/1 touch");
    shop.call("Note/1 touch");
    for (filter, advice) in [("tennant=acme", "`tenant`"), ("vip=1", "`vip=true`")] {
        let refused = shop.troupe(&format!("list --where {filter}"));
        refused.expect_code(1).reports(&[advice]);
    }
    for command in ["list --code e0305", "dead-letters list --code E03055"] {
        shop.troupe(command).expect_code(1).reports(&["`E0305`"]);
    }
    shop.troupe("list --code E0305").expect_code(0);
    for filter in ["tenants=3", "colour=red"] {
        shop.troupe(&format!("list --where {filter}"))
            .expect_code(0);
    }
}

#[test]
fn a_daemon_keeps_its_state_and_no_run_restarts_without_consent() {
    let shop = Shop::with(
        "export const Tally = act(() => withState(() => 0, count =>
          whileLoop(() => waitFor(() => true, () => modifyState(count, it => it + 1)))), { daemon: true });",
    );
    shop.troupe("send Tally/1 {}").expect_code(0);
    for command in [
        "kill Tally/1",
        "cancel Tally/1",
        "cancel --all Tally",
        "batch cancel --worker Tally",
        "deploy shop.js --restart",
        "migrate Tally --restart",
    ] {
        shop.troupe(command).expect_code(1).reports(&["--yes"]);
    }
    assert_eq!(shop.troupe("get Tally/1 -o json").json()["state"][0], 1);
}

#[test]
fn an_empty_filter_lists_nothing_and_a_key_forges_no_line() {
    let shop = Shop::with(
        "import { actor } from 'troupe';
        export const Note = actor(class { touch() {} }, { labels: () => ({ tenant: 'acme' }) });",
    );
    shop.call("Note/a\nforged touch");
    for filter in ["--key-prefix=", "--labels={}", "--where=tenant="] {
        shop.troupe(&format!("list Note {filter}")).expect_code(1);
    }
    let shown = shop.troupe("get Note/a\nforged").expect_code(0).stdout;
    assert!(
        shown.contains("a\\nforged") && !shown.contains("\nforged"),
        "{shown}"
    );
}
