//! Tests that the examples' recorded regression tests pass, and that they fail when a bug is injected into a script.

use std::process::Command;

use tests::cluster::{CommandOutput, repository, run, troupe_binary};

/// A recorded test file, the script that it tests, a fragment of that script, and the fragment's buggy replacement.
type Bug = (&'static str, &'static str, &'static str, &'static str);

const TRANSFERS: &str = "transfer/two-transfers.test.js";
const ALERT: &str = "fraud/alert.test.js";
const SOLD_OUT: &str = "orders/sold-out.test.js";

const DAILY: &str = "report/daily.test.js";
const WATCHED: &str = "exposure/watched.test.js";

const BUGS: [Bug; 15] = [
    (
        TRANSFERS,
        "transfer/transfer.js",
        "amount: t.amount",
        "amount: t.amount + 1",
    ),
    (
        TRANSFERS,
        "transfer/transfer.js",
        "=== \"TRANSFER_CONFIRMED\"),",
        "!== \"TRANSFER_CONFIRMED\"),",
    ),
    (
        TRANSFERS,
        "transfer/ledger.js",
        "amount => -amount",
        "amount => amount",
    ),
    (
        TRANSFERS,
        "transfer/ledger.js",
        "account: e.to",
        "account: e.account",
    ),
    (TRANSFERS, "transfer/ledger.js", "1_000_000", "100_000_000"),
    (
        TRANSFERS,
        "transfer/notification.js",
        "failures: c.failures + 1",
        "failures: c.failures",
    ),
    (
        ALERT,
        "fraud/monitor.js",
        "ALERT_ABOVE = 10",
        "ALERT_ABOVE = 100",
    ),
    (ALERT, "fraud/monitor.js", "score = before + ", "score = "),
    (ALERT, "fraud/alerts.js", "s.raised + 1", "s.raised + 2"),
    (
        SOLD_OUT,
        "orders/stock.ts",
        "s.left >= o.count",
        "s.left > 0",
    ),
    (
        SOLD_OUT,
        "orders/stock.ts",
        "s.left - o.count",
        "s.left - 1",
    ),
    (SOLD_OUT, "orders/orders.ts", "p.count * p.cents", "p.cents"),
    (DAILY, "report/aggregator.js", "day: m.day", "day: 1"),
    (DAILY, "report/report.js", "lines: [", "lines: [\"draft\","),
    (
        WATCHED,
        "exposure/exposure.js",
        "type: \"BELOW\"",
        "type: \"UNDER\"",
    ),
];

fn test(directory: &std::path::Path, file: &str) -> CommandOutput {
    run(Command::new(troupe_binary())
        .current_dir(directory)
        .args(["test", file]))
}

fn examples() -> tempfile::TempDir {
    let directory = tempfile::tempdir().unwrap();
    let examples = repository().join("examples");
    for part in ["transfer", "fraud", "orders", "report", "exposure"] {
        std::fs::create_dir(directory.path().join(part)).unwrap();
        for file in std::fs::read_dir(examples.join(part)).unwrap() {
            let file = file.unwrap();
            std::fs::copy(
                file.path(),
                directory.path().join(part).join(file.file_name()),
            )
            .unwrap();
        }
    }
    directory
}

#[test]
fn recordings_of_the_examples_fail_for_each_bug_in_their_scripts() {
    let directory = examples();
    for recording in [TRANSFERS, ALERT, SOLD_OUT, DAILY, WATCHED] {
        test(directory.path(), recording).expect_code(0);
    }
    for (recording, script, right, wrong) in BUGS {
        let path = directory.path().join(script);
        let source = std::fs::read_to_string(&path).unwrap();
        assert!(source.contains(right), "{script} has no `{right}`");
        std::fs::write(&path, source.replacen(right, wrong, 1)).unwrap();
        let ended = test(directory.path(), recording).expect_code(1);
        assert!(ended.stdout.contains('✗'), "`{wrong}`: {}", ended.stdout);
        std::fs::write(&path, source).unwrap();
    }
}
