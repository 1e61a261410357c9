//! Tests the notes that commands print about killed or cancelled runs, and about queued or undeliverable messages.

use tests::cluster::{Cluster, Options, troupe};
use tests::wait::{TIMEOUT, until};

const SHOP: &str = "
export const Slow = act(() => saga(() => sequence(() => [
  compensate(noop(), delay('1h')),
  waitFor(m => m.paid),
])), { key: m => m.id });
const Child = act(() => waitFor(m => m.end));
export const Parent = act(() => spawn(Child, {}, { result: noop() }), { key: m => m.id });
export const Free = act(() => spawn(Child, {}, () => waitFor(m => m.end)), { key: m => m.id });
export const Keeps = act(() => waitFor(m => m.a, () => waitFor(m => m.b)), { key: m => m.id, others: 'keep' });
export const Job = act(() => sequence(() => [waitFor(m => m.id), delay('1h')]), { key: m => m.id, limit: { runs: 1 } });
";

#[test]
fn kill_and_cancel_report_unfinished_undos_and_children() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("shop.js", SHOP)]);
    let url = cluster.any().url();
    let run = |arguments: &[&str]| troupe(&[arguments, &["--url", &url]].concat());
    for worker in ["Slow", "Parent", "Free"] {
        run(&["start", worker, "--key", "a", "--wait", "turn"]).expect_code(0);
    }
    let cancelled = run(&["cancel", "Slow/a", "--within", "0s"]).expect_code(1);
    cancelled.prints(&["killed    Slow/a"]);
    let description = "1 step of its saga not undone";
    assert!(
        cancelled.stderr.contains(description),
        "{}",
        cancelled.stderr
    );
    let line = "shop.js:3 had not finished: compensate(noop(), delay('1h'))";
    assert!(cancelled.stderr.contains(line), "{}", cancelled.stderr);
    let awaited = run(&["kill", "Parent/a"]).expect_code(0);
    awaited.prints(&["was cancelled because the run was waiting for its result"]);
    assert!(
        !awaited.stdout.contains("keep running") && !awaited.stdout.contains("keeps running"),
        "{}",
        awaited.stdout
    );
    run(&["kill", "Free/a"])
        .expect_code(0)
        .prints(&["keeps running; stop it with `troupe cancel Child/~"]);
}

#[test]
fn queued_and_undeliverable_messages_are_reported() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("shop.js", SHOP)]);
    let url = cluster.any().url();
    let run = |arguments: &[&str]| troupe(&[arguments, &["--url", &url]].concat());
    let early = r#"{ "id": "a", "b": 1 }"#;
    run(&["send", "Keeps", early, "--wait", "turn"])
        .expect_code(0)
        .prints(&["status    kept"]);
    for job in ["a", "b"] {
        run(&["start", "Job", "--key", job]).expect_code(0);
        run(&["send", &format!("Job/{job}"), r#"{ "id": 1 }"#]).expect_code(0);
    }
    until("one job to wait for a slot", TIMEOUT, || {
        let shown = ["a", "b"].map(|job| run(&["get", &format!("Job/{job}")]).stdout);
        let queued = shown
            .iter()
            .filter(|one| one.contains("waits for a free slot"));
        (queued.count() == 1).then_some(())
    });
    // Try several keys, so that the instances fall on different shards.
    for id in ["k1", "k2", "k3", "k4"] {
        let message = format!(r#"{{ "id": "{id}" }}"#);
        let sent = run(&["send", "Free", &message, "--existing"]).expect_code(1);
        assert!(sent.stderr.contains("E-ended"), "{}", sent.stderr);
    }
    run(&["send", "Keeps", early, "--existing"]).expect_code(0);
}
