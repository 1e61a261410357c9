//! Tests deploys that rename or remove an actor.

use std::process::Command;

use serde_json::json;
use tests::cluster::{Cluster, Options, troupe_binary};

const SCRIPT: &str = "import { actor, remote, step } from 'troupe';
export const NAME = actor(class {
  cents = 100;
  async pay(key) {
    await step('pay', () => { this.cents += 100; }, { key });
    return `paid ${this.cents}`;
  }
}, { OPTIONS });
export const Till = actor(class {
  byValue(key) { return remote(NAME, 'default').pay(key); }
  byName(name, key) { return remote(name, 'default').pay(key); }
});";

struct Shop {
    directory: tempfile::TempDir,
    cluster: Cluster,
}

impl Shop {
    /// Deploys `Account`, and pays once. The shard of the key `default` depends on the worker's name.
    fn new() -> Shop {
        let shop = Shop {
            directory: tempfile::tempdir().unwrap(),
            cluster: Cluster::single(&Options::default()),
        };
        let manifest = json!({ "name": "shop", "entries": ["shop.js"] });
        shop.write("troupe.project.json", &manifest.to_string());
        shop.define("Account", "");
        shop.expect("deploy", 0, "Account");
        shop.expect("call Till/a byValue 1", 0, "paid 200");
        shop
    }

    fn write(&self, file: &str, text: &str) {
        std::fs::write(self.directory.path().join(file), text).unwrap();
    }

    fn define(&self, name: &str, options: &str) {
        self.write(
            "shop.js",
            &SCRIPT.replace("NAME", name).replace("OPTIONS", options),
        );
    }

    #[track_caller]
    fn expect(&self, line: &str, code: i32, text: &str) {
        let mut command = Command::new(troupe_binary());
        command
            .args(line.split(' '))
            .current_dir(self.directory.path());
        command.env("TROUPE_URL", self.cluster.any().url());
        let output = tests::cluster::run(&mut command).expect_code(code);
        let printed = output.stdout + &output.stderr;
        assert!(printed.contains(text), "{line}: {printed}");
    }
}

#[test]
fn all_names_reach_the_same_instances_before_and_after_a_rollback() {
    let shop = Shop::new();
    shop.define("Wallet", "");
    shop.expect("deploy --prune", 1, r#"`formerNames: ["Account"]`"#);
    shop.define("Wallet", "formerNames: ['Account']");
    shop.expect("deploy", 0, "Account becomes Wallet");
    for call in [
        "Wallet/default pay",
        "Account/default pay",
        "Till/a byValue",
        r#"Till/a byName "Wallet""#,
        r#"Till/a byName "Account""#,
    ] {
        shop.expect(&format!("call {call} 1"), 0, "paid 200");
    }
    shop.expect("releases", 0, "1 Wallet");
    shop.expect("list Account", 0, "Wallet/default");

    shop.define("Wallet", "");
    shop.expect("deploy --prune", 1, "under its first name Account");
    shop.define("Purse", "formerNames: ['Wallet']");
    shop.expect("deploy", 1, r#"`formerNames: ["Account", "Wallet"]`"#);
    shop.define("Account", "formerNames: []");
    shop.expect("deploy", 1, "would take over its instances");

    shop.expect("rollback", 0, "Wallet becomes Account");
    shop.expect(r#"call Till/a byName "Wallet" 2"#, 0, "paid 300");
    shop.expect("get Wallet/default", 0, "instance  Account/default");
}

#[test]
fn a_rename_hides_no_instances_and_a_removal_reports_them() {
    let shop = Shop::new();
    shop.expect("send Account/default pay 2 --delay 1d", 0, "");
    shop.define("Wallet", "");
    shop.expect("deploy", 1, "`formerNames: []`");
    shop.define("Wallet", "formerNames: []");
    shop.expect("deploy", 0, "Wallet");
    shop.expect("call Wallet/default pay 1", 0, "paid 200");
    shop.expect(
        "undeploy Account",
        0,
        "1 running instance and 1 delayed message",
    );
    shop.define("Wallet", "formerNames: ['Account']");
    shop.expect("deploy --prune", 1, "Wallet has data of its own");
    shop.expect(
        "rollback --to 1",
        1,
        "removing Wallet leaves 1 running instance",
    );
}
