//! Tests `troupe check`: automatic fixes, JSON output for editors, and comparison with an earlier version.

use std::os::unix::fs::PermissionsExt as _;

use serde_json::json;
use tests::cluster::troupe;

const BEFORE: &str = "import { double } from './lib.js';
export const Doubler = act(() => sequence(() => [
  waitFor(m => m.n > 0),
  send(outbox, readState(orderHandle, m => double(m.n))),
  complete,
]));
";
const AFTER: &str = "import { double } from './lib.js';
export const Doubler = act((self, { outbox, complete }) => sequence(() => [
  waitFor(m => m.n > 0, order => sequence(() => [
  send(outbox, readState(order, m => double(m.n))),
  complete()])),
]));
";
const LIBRARY: &str = "export const double = n => n * 2; // troupe-ignore W0003: no longer so\n";

fn directory() -> (tempfile::TempDir, String) {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("doubler.js"), BEFORE).unwrap();
    std::fs::write(directory.path().join("lib.js"), LIBRARY).unwrap();
    let file = directory.path().join("doubler.js").display().to_string();
    (directory, file)
}

#[test]
fn fixes_are_shown_or_written() {
    let (folder, file) = directory();
    let read = |name: &str| std::fs::read_to_string(folder.path().join(name)).unwrap();
    let mode = std::fs::Permissions::from_mode(0o640);
    std::fs::set_permissions(&file, mode).unwrap();
    troupe(&["check", &file]).expect_code(2);
    troupe(&["check", &file, "--dry-run"]).expect_code(2);
    let shown = troupe(&["check", &file, "--fix", "--dry-run"]).expect_code(0);
    for line in [
        "--- doubler.js",
        "-  complete,",
        "+  complete()])),",
        "--- lib.js",
    ] {
        assert!(
            shown.stdout.lines().any(|found| found == line),
            "{}",
            shown.stdout
        );
    }
    assert_eq!(
        (read("doubler.js").as_str(), read("lib.js").as_str()),
        (BEFORE, LIBRARY)
    );

    let fixed = troupe(&["check", &file, "--fix"]).expect_code(0);
    assert!(
        fixed.stdout.contains("doubler.js: 4 fixes"),
        "{}",
        fixed.stdout
    );
    assert!(
        fixed.stdout.contains("E0104 4:8 add the helper to"),
        "{}",
        fixed.stdout
    );
    assert!(
        fixed.stderr.contains("no errors, 0 lints"),
        "{}",
        fixed.stderr
    );
    assert_eq!(read("doubler.js"), AFTER);
    assert_eq!(read("lib.js"), "export const double = n => n * 2; \n");
    let mode = std::fs::metadata(&file).unwrap().permissions().mode();
    assert_eq!(mode & 0o777, 0o640);
    let names = std::fs::read_dir(folder.path()).unwrap().count();
    assert_eq!(names, 2, "a temporary file was left behind");

    let again = troupe(&["check", &file, "--fix"]).expect_code(0);
    assert_eq!(again.stdout, "nothing to fix\n");
    std::fs::write(&file, "export const Doubler = ;").unwrap();
    let wrong = troupe(&["check", &file, "--fix"]).expect_code(2);
    assert_eq!(
        wrong.stdout,
        "no automatic fixes are available; edit the files manually\n"
    );
}

#[test]
fn editors_get_locations_and_fixes() {
    let (folder, file) = directory();
    let found = troupe(&["check", &file, "--output", "json"])
        .expect_code(2)
        .json();
    assert_eq!((&found["errors"], &found["lints"]), (&json!(2), &json!(0)));
    let first = &found["diagnostics"][0];
    assert_eq!(first["file"], "doubler.js");
    assert_eq!(first["code"], "E0104");
    assert_eq!(first["severity"], "error");
    assert_eq!(
        first["start"],
        json!({ "line": 4, "column": 8, "offset": BEFORE.find("outbox").unwrap() })
    );
    let edit = &first["fix"]["edits"][0];
    assert_eq!(edit["text"], "(self, { outbox })");
    let start = edit["start"]["offset"].as_u64().unwrap() as usize;
    let end = edit["end"]["offset"].as_u64().unwrap() as usize;
    assert_eq!(&BEFORE[start..end], "()");

    std::fs::write(&file, AFTER).unwrap();
    let main = folder.path().join("main.js");
    std::fs::write(&main, "export { Doubler } from './doubler.js';").unwrap();
    let main = main.display().to_string();
    let found = troupe(&["check", &file, &main, "--output", "json"])
        .expect_code(0)
        .json();
    assert_eq!(found["workers"], json!(["Doubler", "Doubler"]));
    let lints = found["diagnostics"].as_array().unwrap();
    assert_eq!(
        lints.len(),
        1,
        "a shared import is reported once: {lints:?}"
    );
    assert_eq!(
        (&lints[0]["file"], &lints[0]["code"]),
        (&json!("lib.js"), &json!("W0014"))
    );
}

#[test]
fn types_are_printed() {
    for (arguments, name) in [
        (&["types"] as &[&str], "troupe.d.ts"),
        (&["types", "--testing"], "troupe-testing.d.ts"),
    ] {
        let printed = troupe(arguments).expect_code(0).stdout;
        let file = tests::cluster::repository()
            .join("vm/compiler/types")
            .join(name);
        assert!(
            printed == std::fs::read_to_string(file).unwrap(),
            "the binary's {name} differs from the repository's"
        );
    }
}

#[test]
fn waits_are_compared_with_an_earlier_version() {
    let directory = tempfile::tempdir().unwrap();
    let write = |name: &str, text: &str| {
        let path = directory.path().join(name);
        std::fs::write(&path, text).unwrap();
        path.display().to_string()
    };
    let before = "export const Order = act((self, { complete }) => withState(() => ({ n: 0 }), page => sequence(() => [
  waitFor(m => m.type === 'PAID'),
  waitFor(m => m.type === 'DONE'),
  complete(page)])));
export const Former = act(() => waitFor(m => m.x));
";
    let old = write("old.js", before);
    let waits = |new: &str| {
        let new = write("new.js", new);
        let checked = troupe(&["check", &new, "--against", &old, "--output", "json"]);
        let value: serde_json::Value =
            serde_json::from_str(&checked.expect_code(1).stdout).unwrap();
        value["waits"].clone()
    };
    let moved = "export const Order = act((self, { complete }) => withState(() => ({ n: 0 }), page => sequence(() => [

  waitFor(m => m.type === 'PAID'),
  complete(page)])));
";
    let found = waits(moved);
    let continues = json!({ "worker": "Order", "at": "old.js:2", "text": "waitFor(m => m.type === 'PAID'),",
        "to": "new.js:3", "why": null, "accept": null, "remedy": null });
    let gone = json!({ "worker": "Order", "at": "old.js:3", "text": "waitFor(m => m.type === 'DONE'),",
        "to": null, "why": "no wait in the new script is an unambiguous match", "accept": null,
        "remedy": "give the new line of this wait with --place 3=LINE, or restart the run with --restart" });
    let former = json!({ "worker": "Former", "at": "", "text": "", "to": null,
        "why": "the new program has no worker `Former`", "accept": null, "remedy": null });
    assert_eq!(found, json!([continues, gone, former]));
    let shape = &waits(&before.replace("n: 0", "n: 0, m: 0"))[0];
    assert_eq!(
        shape["why"],
        "the initial value of the state `page` has different properties in the new script"
    );
    assert_eq!(shape["accept"], "shape");

    let new = directory.path().join("new.js").display().to_string();
    let shown = troupe(&["check", &new, "--against", &old]).expect_code(1);
    for word in [
        "old.js:2  waitFor(",
        "increase its `version`",
        "--accept shape",
    ] {
        assert!(shown.stderr.contains(word), "{}", shown.stderr);
    }
    let broken = write("broken.js", "act(");
    let rejected = troupe(&["check", &new, "--against", &broken]).expect_code(1);
    assert!(
        rejected
            .stderr
            .contains("`broken.js` because it does not compile"),
        "{}",
        rejected.stderr
    );
}
