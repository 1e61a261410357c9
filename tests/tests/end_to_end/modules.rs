//! Tests scripts with several files: resolving imports, deploying over HTTP, and the file named in errors.

use std::path::Path;
use std::process::Command;

use serde_json::json;
use tests::cluster::{Cluster, HttpClient, Options, troupe, troupe_binary};
use tests::services::{Process, free_port};
use tests::wait::{TIMEOUT, until};

const MAIN: &str = r#"
import { amountOf } from "../lib/amounts.js";
export { Clerk } from "./clerk.js";
export const Till = act(() => withState(() => 0, sum => whileLoop(() => waitFor(m => true, m =>
  modifyState(sum, computeState([m], m => s => s + amountOf(m)))))), { daemon: true, key: m => m.till });
"#;
const CLERK: &str = "export const Clerk = act((self, { complete }) => complete('done'));";
const AMOUNTS: &str = "export const amountOf = m => {\n  return m.order.amount;\n};\n";

/// Writes the scripts to subdirectories of a temporary directory.
fn shop() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    for (name, text) in [
        ("flows/main.js", MAIN),
        ("flows/clerk.js", CLERK),
        ("lib/amounts.js", AMOUNTS),
    ] {
        write(directory.path(), name, text);
    }
    directory
}

fn write(directory: &Path, name: &str, text: &str) {
    let path = directory.join(name);
    std::fs::create_dir_all(path.parent().unwrap()).unwrap();
    std::fs::write(path, text).unwrap();
}

fn troupe_in(directory: &Path, arguments: &[&str]) -> tests::cluster::CommandOutput {
    let mut command = Command::new(troupe_binary());
    command
        .args(arguments)
        .current_dir(directory)
        .env("NO_COLOR", "1");
    tests::cluster::run(&mut command)
}

#[test]
fn imported_files_are_deployed_too() {
    let shop = shop();
    let cluster = Cluster::single(&Options::default());
    let url = cluster.any().url();
    troupe_in(shop.path(), &["check", "flows/main.js"]).expect_code(0);
    let deployed = troupe_in(
        shop.path(),
        &["deploy", "flows/main.js", "--url", &url, "--output", "json"],
    )
    .expect_code(0)
    .json();
    let program = &deployed["programs"][0];
    assert_eq!(program["file"], "flows/main.js");
    assert_eq!(
        program["modules"],
        json!(["lib/amounts.js", "flows/clerk.js"])
    );
    let node = cluster.any().http();
    let send =
        |message: serde_json::Value| node.post("/v1/workers/Till/messages?wait=turn", &message);
    send(json!({ "till": "a", "order": { "amount": 5 } })).expect(200);
    send(json!({ "till": "a" }));
    let instance = node.get("/v1/workers/Till/instances/a").expect(200).body;
    assert_eq!(instance["state"], json!([5]));
    let letters = node.get("/v1/dead-letters").expect(200).body.to_string();
    let location = r#""file":"lib/amounts.js","line":2"#;
    assert!(letters.contains(location), "{letters}");
    let ended = node
        .post("/v1/workers/Clerk/instances?wait=outcome", &json!({}))
        .body;
    assert!(ended.to_string().contains("done"), "{ended}");

    // The program hash does not depend on the directory.
    let moved = tempfile::tempdir().unwrap();
    for (name, text) in [
        ("deep/er/flows/main.js", MAIN),
        ("deep/er/flows/clerk.js", CLERK),
        ("deep/er/lib/amounts.js", AMOUNTS),
    ] {
        write(moved.path(), name, text);
    }
    let main = moved.path().join("deep/er/flows/main.js");
    let arguments = [
        "deploy",
        "deep/er/flows/main.js",
        "--url",
        &url,
        "--output",
        "json",
    ];
    let again = troupe_in(moved.path(), &arguments).expect_code(0).json();
    assert_eq!(again["programs"][0]["hash"], program["hash"]);
    let elsewhere = troupe(&["check", &main.display().to_string()]).expect_code(2);
    assert_import_is_outside_the_root(&elsewhere.stderr);
}

/// Writes a script in `app`, and above it an ES package that imports a CommonJS one.
fn project_with_packages() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let manifest = r#"{ "exports": { "node": "./node.js", "import": "./index.js" } }"#;
    let script = "import { cents } from 'money';
        export const FEE = cents(1);
        export const Price = act((self, { complete }) => complete(computeState([], () => FEE + cents(2))));";
    let test = "import { FEE, Price } from './price.js';
        import * as rates from 'rates';
        test('packages', () => expect([FEE, rates.factor, new Price().result]).toEqual([100, 100, 300]));";
    for (name, text) in [
        ("node_modules/money/package.json", manifest),
        (
            "node_modules/money/index.js",
            "import { factor } from 'rates'; export const cents = n => n * factor",
        ),
        (
            "node_modules/rates/index.js",
            "try { require('fs') } catch { module.exports = require('./table') }",
        ),
        ("node_modules/rates/table.json", r#"{ "factor": 100 }"#),
        ("app/price.js", script),
        ("app/price.test.js", test),
    ] {
        write(directory.path(), name, text);
    }
    directory
}

#[test]
fn packages_work_in_every_command() {
    let project = project_with_packages();
    let app = project.path().join("app");
    troupe_in(&app, &["check", "price.js"]).expect_code(0);
    troupe_in(&app, &["test"]).expect_code(0);
    let ran = troupe_in(&app, &["run", "price.js"]).expect_code(0);
    assert!(ran.stdout.contains("300"), "{}", ran.stdout);

    let cluster = Cluster::single(&Options::default());
    let url = cluster.any().url();
    let deploy = |directory: &Path, file: &str| {
        let arguments = ["deploy", file, "--url", &url, "--output", "json"];
        let deployed = troupe_in(directory, &arguments).expect_code(0).json();
        deployed["programs"][0]["hash"].clone()
    };
    assert_eq!(
        deploy(&app, "price.js"),
        deploy(project.path(), "app/price.js")
    );
    let node = cluster.any().http();
    let ended = node.post("/v1/workers/Price/instances?wait=outcome", &json!({}));
    assert_eq!(ended.body["outcome"]["result"], 300, "{}", ended.body);
}

/// If the working directory does not contain the script, imports cannot leave the script's own directory.
fn assert_import_is_outside_the_root(text: &str) {
    assert!(
        text.contains("E0123") && text.contains("main.js:2:26"),
        "{text}"
    );
}

#[test]
fn the_typescript_example_runs() {
    let file = tests::cluster::repository().join("examples/orders/orders.ts");
    let file = file.display().to_string();
    let checked = troupe(&["check", &file]).expect_code(0);
    assert!(
        checked.stderr.contains("2 workers: no errors, 0 lints"),
        "{}",
        checked.stderr
    );
    let directory = tempfile::tempdir().unwrap();
    let run = |count: u32| {
        let messages = directory.path().join("messages.jsonl");
        let order = json!({ "type": "PLACE", "order": "o-1", "item": "apples", "count": count, "cents": 250 });
        std::fs::write(&messages, order.to_string()).unwrap();
        troupe(&[
            "run",
            &file,
            "--worker",
            "Order",
            "--messages",
            &messages.display().to_string(),
        ])
    };
    let ended = run(3).expect_code(0);
    assert!(
        ended.stdout.contains("3 apples for €7.50"),
        "{}",
        ended.stdout
    );
    assert!(
        ended.stdout.ends_with(
            "{\"status\":\"completed\",\"result\":{\"order\":\"o-1\",\"left\":7},\"state\":[]}\n"
        ),
        "{}",
        ended.stdout
    );
    let ended = run(11).expect_code(1);
    assert!(
        ended.stdout.contains("there are not 11 apples left"),
        "{}",
        ended.stdout
    );
}

#[test]
fn a_pattern_may_name_files_that_others_import() {
    let shop = shop();
    let files = ["flows/main.js", "lib/amounts.js"];
    let checked = troupe_in(shop.path(), &["check", files[0], files[1]]).expect_code(0);
    assert!(
        checked.stderr.contains("2 files, 2 workers"),
        "{}",
        checked.stderr
    );
    let alone = troupe_in(shop.path(), &["check", files[1]]).expect_code(2);
    assert!(alone.stderr.contains("E0209"), "{}", alone.stderr);
    let cluster = Cluster::single(&Options::default());
    let url = cluster.any().url();
    let arguments = [
        "deploy", files[1], files[0], "--url", &url, "--output", "json",
    ];
    let deployed = troupe_in(shop.path(), &arguments).expect_code(0).json();
    assert_eq!(deployed["programs"].as_array().unwrap().len(), 1);
}

/// An entry file that only re-exports workers, plus the other files that a `*.ts` glob would match: the imported files,
/// a test and type declarations.
const REEXPORTS: [(&str, &str); 5] = [
    (
        "index.ts",
        "export * from './till';\nexport { Clerk } from './staff/clerk';\n",
    ),
    (
        "till.ts",
        "import type { Sale } from './sale';\nexport const Till = act<Sale>((self, { complete }) => waitFor((m: Sale) => m.cents > 0, sale => complete(sale)));\n",
    ),
    ("staff/clerk.ts", CLERK),
    ("sale.d.ts", "export type Sale = { cents: number };\n"),
    (
        "index.test.ts",
        "import { Clerk, Till } from './index';
test('both', async () => {
  const till = new Till();
  await till.processMessage({ cents: 5 });
  expect([till.result, new Clerk().result]).toEqual([{ cents: 5 }, 'done']);
});
",
    ),
];

#[test]
fn an_entry_may_consist_of_reexports() {
    let directory = tempfile::tempdir().unwrap();
    for (name, text) in REEXPORTS {
        write(directory.path(), name, text);
    }
    let all = ["index.test.ts", "index.ts", "sale.d.ts", "till.ts"];
    let checked = troupe_in(directory.path(), &["check", "index.ts"]).expect_code(0);
    assert!(
        checked.stderr.contains("1 file, 2 workers"),
        "{}",
        checked.stderr
    );
    troupe_in(directory.path(), &[&["check"], &all[..]].concat()).expect_code(0);
    troupe_in(directory.path(), &["test"])
        .expect_code(0)
        .prints(&["1 passed in 1 file"]);

    let address = format!("127.0.0.1:{}", free_port());
    let log = directory.path().join("log");
    let mut dev = Command::new(troupe_binary());
    dev.arg("dev")
        .args(all)
        .args(["--http", &address])
        .current_dir(directory.path())
        .env("NO_COLOR", "1");
    let mut process = Process::start(&mut dev, &log);
    until("the deploy of both workers", TIMEOUT, || {
        let output = std::fs::read_to_string(&log).unwrap();
        assert!(!output.contains("error"), "{output}");
        output.contains("deployed Till, Clerk").then_some(())
    });
    assert!(
        process
            .terminate(TIMEOUT)
            .is_some_and(|status| status.success())
    );
}

#[test]
fn http_takes_the_files_of_a_program() {
    let cluster = Cluster::single(&Options::default());
    let node = cluster.any().http();
    let file = |name: &str, source: &str| json!({ "name": name, "source": source });
    let body = json!({
        "files": [file("flows/main.js", MAIN), file("flows/clerk.js", CLERK)],
        "modules": [file("lib/amounts.js", AMOUNTS)],
    });
    let problem = node
        .post("/v1/programs", &body)
        .expect_problem(400, "E-bad-request");
    assert!(
        problem.body.to_string().contains("Clerk"),
        "two files define it"
    );
    let body = json!({
        "files": [file("flows/main.js", MAIN)],
        "modules": [file("lib/amounts.js", AMOUNTS), file("./flows/clerk.js", CLERK)],
    });
    node.post("/v1/programs", &body).expect(200);
    let body = json!({ "files": [file("flows/main.js", MAIN)], "modules": [file("flows/clerk.js", CLERK)] });
    let problem = node
        .post("/v1/programs", &body)
        .expect_problem(422, "E-script");
    let text = problem.body.to_string();
    assert!(
        text.contains("E0120") && text.contains("flows/main.js:2:26"),
        "{text}"
    );
    let body = json!({ "files": [file("a.js", CLERK), file("./a.js", CLERK)] });
    node.post("/v1/programs", &body)
        .expect_problem(400, "E-bad-request");
}

#[test]
fn dev_deploys_again_when_an_imported_file_changes() {
    let shop = shop();
    let address = format!("127.0.0.1:{}", free_port());
    let mut dev = Command::new(troupe_binary());
    dev.args(["dev", "flows/main.js", "--http", &address])
        .current_dir(shop.path())
        .env("NO_COLOR", "1");
    let mut process = Process::start(&mut dev, &shop.path().join("log"));
    let output = |process: &Process| {
        std::fs::read_to_string(shop.path().join("log")).unwrap_or(process.last_output())
    };
    until("the first deploy", TIMEOUT, || {
        output(&process)
            .contains("deployed Clerk, Till")
            .then_some(())
    });
    let node = HttpClient::new(&format!("http://{address}"));
    let add = json!({ "till": "a", "order": { "amount": 5 } });
    node.post("/v1/workers/Till/messages?wait=turn", &add)
        .expect(200);
    write(
        shop.path(),
        "lib/amounts.js",
        "export const amountOf = m => m.order.",
    );
    until("the error of the imported file", TIMEOUT, || {
        output(&process).contains("lib/amounts.js:1:").then_some(())
    });
    write(
        shop.path(),
        "lib/amounts.js",
        "import { factor } from './factor.js';\nexport const amountOf = m => m.order.amount * factor;",
    );
    until("the error about the missing file", TIMEOUT, || {
        output(&process).contains("E0120").then_some(())
    });
    write(shop.path(), "lib/factor.js", "export const factor = 100;");
    until("the second deploy", TIMEOUT, || {
        (output(&process).matches("deployed Clerk, Till").count() == 2).then_some(())
    });
    let other = json!({ "till": "b", "order": { "amount": 5 } });
    node.post("/v1/workers/Till/messages?wait=turn", &other)
        .expect(200);
    let state =
        |key: &str| node.get(&format!("/v1/workers/Till/instances/{key}")).body["state"].clone();
    assert_eq!(
        state("b"),
        json!([500]),
        "new instances run the new program"
    );
    assert!(
        process
            .terminate(TIMEOUT)
            .is_some_and(|status| status.success())
    );
}
