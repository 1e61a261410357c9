//! Tests the project manifest: its variables in every command, and deploys that rename or remove workers.

mod releases;

use std::process::Command;

use serde_json::json;
use tests::cluster::{Cluster, CommandOutput, Options, troupe_binary};

const MANIFEST: &str = r#"{
    "name": "shop", "entries": ["workers/*.js"], "variables": { "TAX": "0", "UNIT": "EUR" },
    "environments": { "live": { "variables": { "TAX": "19" } } }
}"#;
const TILL: &str = "import { actor } from 'troupe';
    export const TAX = process.env.TAX;
    export const Till = actor(class {
      cents = 0;
      add(cents) { return `${this.cents += cents} ${process.env.UNIT} ${TAX}`; }
    }, { labels: till => ({ cents: till.cents }) });";

struct Shop {
    directory: tempfile::TempDir,
    cluster: Cluster,
}

impl Shop {
    fn new() -> Shop {
        let shop = Shop {
            directory: tempfile::tempdir().unwrap(),
            cluster: Cluster::single(&Options::default()),
        };
        shop.write("shop/troupe.project.json", MANIFEST);
        shop.write("shop/workers/till.js", TILL);
        shop
    }

    fn write(&self, name: &str, text: &str) {
        let path = self.directory.path().join(name);
        std::fs::create_dir_all(path.parent().unwrap()).unwrap();
        std::fs::write(path, text).unwrap();
    }

    fn write_job(&self, file: &str, name: &str) {
        self.write(
            file,
            &format!("import {{ workflow }} from 'troupe'; export const {name} = workflow(async () => 1, {{ schedule: '@yearly' }});"),
        );
    }

    fn run(&self, directory: &str, line: &str) -> CommandOutput {
        let mut command = Command::new(troupe_binary());
        command
            .args(line.split(' '))
            .current_dir(self.directory.path().join(directory));
        tests::cluster::run(command.env("TROUPE_URL", self.cluster.any().url()))
    }

    #[track_caller]
    fn expect(&self, directory: &str, line: &str, code: i32, text: &str) {
        let output = self.run(directory, line).expect_code(code);
        let printed = output.stdout + &output.stderr;
        assert!(printed.contains(text), "{line}: {printed}");
    }

    fn workers(&self) -> String {
        let page = self.run("", "list --deployed -o json").json();
        let workers = page["workers"].as_array().unwrap().iter();
        workers
            .map(|worker| worker["name"].as_str().unwrap())
            .collect::<Vec<_>>()
            .join(" ")
    }
}

#[test]
fn the_manifest_applies_however_a_script_is_compiled() {
    let shop = Shop::new();
    let test = "import { TAX, Till } from './till.js';
        test('tax', async () => expect([TAX, await new Till().call({ type: 'add', args: [1] })]).toEqual(['19', '1 EUR 19']));";
    shop.write("shop/workers/till.test.js", test);
    shop.expect("shop/workers", "test --environment live", 0, "1 passed");
    shop.expect("shop", "check --environment life", 2, "defines live");
    shop.expect("", "check", 2, "required");
    let program =
        |directory, line| shop.run(directory, line).expect_code(0).json()["programs"][0].clone();
    let whole = program("shop", "deploy -o json");
    assert_eq!(whole["workers"][0]["model"], "actor");
    assert_eq!(
        program("shop/workers", "deploy till.js -o json")["hash"],
        whole["hash"]
    );
    assert_eq!(
        program("", "deploy shop/workers/till.js -o json")["hash"],
        whole["hash"]
    );

    let node = shop.cluster.any().http();
    let version = node
        .get(&format!(
            "/v1/programs/Till/versions/{}",
            whole["hash"].as_str().unwrap()
        ))
        .expect(200)
        .body;
    let again = json!({ "files": version["files"], "modules": [version["manifest"]] });
    assert_eq!(
        node.post("/v1/programs", &again).expect(200).body["programs"][0]["hash"],
        whole["hash"]
    );

    shop.expect("", "call Till/a add 5", 0, "5 EUR 0");
    shop.expect("shop", "deploy --environment live", 0, "Till");
    shop.expect("", "call Till/a add 5", 0, "10 EUR 19");
    shop.expect("shop", "deploy", 1, "--environment live");
    shop.expect("", "cancel Till/a --within 1s", 0, "keeps its fields");
    shop.expect("", "call Till/a add 0", 0, "10 EUR 19");
}

#[test]
fn a_deploy_notices_renamed_and_removed_workers() {
    let shop = Shop::new();
    shop.write_job("shop/workers/jobs.js", "Billing");
    shop.write_job("other/workers/jobs.js", "Other");
    shop.write(
        "other/troupe.project.json",
        &MANIFEST.replace("shop", "other"),
    );
    shop.expect("shop", "deploy", 0, "Billing");
    shop.expect("other", "deploy --prune", 0, "Other");
    shop.expect("shop", "deploy workers/till.js --prune", 0, "Till");
    std::fs::remove_file(shop.directory.path().join("shop/workers/jobs.js")).unwrap();
    shop.write_job("shop/workers/invoices.js", "Invoices");
    shop.expect("shop", "deploy", 1, "the schedule of Billing");
    shop.expect(
        "shop",
        "deploy --prune --dry-run",
        0,
        "would undeploy Billing",
    );
    assert_eq!(shop.workers(), "Billing Other Till");
    shop.expect("shop", "deploy --prune", 0, "undeployed Billing");
    assert_eq!(shop.workers(), "Invoices Other Till");
    assert!(!shop.run("", "schedules").stdout.contains("Billing"));

    shop.write_job("a/index.js", "First");
    shop.write_job("b/index.js", "Second");
    shop.expect("", "deploy a/index.js", 0, "First");
    assert!(!shop.run("", "deploy b/index.js").stderr.contains("First"));
    shop.write_job("a/index.js", "Third");
    shop.expect("", "deploy a/index.js", 1, "First, whose schedule would");
    shop.expect("", "deploy a/index.js --prune", 1, "belongs to no project");
    shop.expect("", "undeploy First", 0, "");
    shop.expect("", "deploy a/index.js", 0, "Third");
}

#[test]
fn a_comparison_in_a_label_filter_is_rejected() {
    let shop = Shop::new();
    shop.expect("shop", "deploy", 0, "Till");
    shop.expect("", "call Till/a add 5", 0, "5");
    for command in ["list Till", "list", "batch kill --yes --worker Till"] {
        for filter in ["cents>=3", "cents<=9", "cents!=3", "cents==5"] {
            shop.expect(
                "",
                &format!("{command} --where {filter}"),
                1,
                "only equality",
            );
        }
    }
    shop.expect("", "list Till --where cents=5", 0, "Till/a");
}
