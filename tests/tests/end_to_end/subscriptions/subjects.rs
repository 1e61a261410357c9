//! Tests `subscribe` on a plain subject under faults: it loses no message while a reader survives, and reports each gap.

use std::path::Path;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::time::Duration;

use serde_json::json;
use tests::cluster::{Cluster, Node, Options, troupe};
use tests::nats_client::NatsClient;
use tests::wait::{TIMEOUT, until};

/// Counts the numbers that it receives, and those that are skipped or do not ascend.
const TALLY: &str = r#"
import { actor } from "troupe";
export const Tally = actor(class {
  last = 0; skipped = 0; late = 0;
  add(number) {
    if (number > this.last) this.skipped += number - this.last - 1; else this.late++;
    this.last = number;
  }
  read() { return [this.last, this.skipped, this.late]; }
}, { key: () => "all", subscribe: "numbers" });
"#;

#[derive(Debug, PartialEq)]
struct Tally {
    last: u64,
    skipped: u64,
    late: u64,
}

fn tally(node: &Node) -> Option<Tally> {
    let path = "/v1/workers/Tally/instances/all/messages?wait=reply";
    let response = node
        .http()
        .post(path, &json!({ "type": "read", "args": [] }));
    let [last, skipped, late] = serde_json::from_value(response.body).ok()?;
    Some(Tally {
        last,
        skipped,
        late,
    })
}

fn has_metric(node: &Node, line: &str) -> bool {
    node.http()
        .get("/metrics")
        .text
        .lines()
        .any(|it| it == line)
}

/// Returns the index of the only node that reads the subject.
fn reader(cluster: &Cluster) -> usize {
    until("one node to read the subject", TIMEOUT, || {
        let reads = |at: &usize| has_metric(&cluster.nodes[*at], "troupe_subscriptions 1");
        let readers: Vec<usize> = (0..cluster.nodes.len()).filter(reads).collect();
        (readers.len() == 1).then(|| readers[0])
    })
}

fn publish(client: &mut NatsClient, number: u64) {
    let message = json!({ "type": "add", "args": [number] });
    client.publish("numbers", None, &message.to_string());
}

fn await_number(node: &Node, number: u64) -> Tally {
    until(&format!("the number {number}"), TIMEOUT, || {
        tally(node).filter(|it| it.last >= number)
    })
}

/// Publishes ascending numbers while `faults` runs, and returns the last. Its argument waits for further numbers to arrive.
fn while_publishing(port: u16, faults: impl FnOnce(&dyn Fn(&Node))) -> u64 {
    struct Stop<'a>(&'a AtomicBool);
    impl Drop for Stop<'_> {
        fn drop(&mut self) {
            self.0.store(true, Ordering::Relaxed);
        }
    }
    let (published, is_over) = (AtomicU64::new(0), AtomicBool::new(false));
    std::thread::scope(|scope| {
        scope.spawn(|| {
            let mut client = NatsClient::connect(port);
            while !is_over.load(Ordering::Relaxed) {
                publish(&mut client, published.fetch_add(1, Ordering::Relaxed) + 1);
                std::thread::sleep(Duration::from_millis(10));
            }
        });
        let _stop = Stop(&is_over);
        faults(&|node| {
            await_number(node, published.load(Ordering::Relaxed) + 5);
        });
    });
    published.into_inner()
}

pub(super) fn await_report(node: &Node, words: &str) -> String {
    until(&format!("doctor to report `{words}`"), TIMEOUT, || {
        let doctor = troupe(&["doctor", "--url", &node.url()]).stdout;
        doctor.contains(words).then_some(doctor)
    })
}

#[test]
fn a_subject_loses_nothing_through_transfers_a_split_a_deploy_and_a_rolling_restart() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.deploy(&[("tally.js", TALLY)]);
    // The first number directly follows the deploy.
    let last = while_publishing(cluster.bus().port(), |await_more| {
        let http = cluster.nodes[0].http();
        for to in ["node-2", "node-3", "node-1"] {
            until("the transfer", TIMEOUT, || {
                let transfer = http.post("/v1/cluster/shards/0/transfer", &json!({ "to": to }));
                (transfer.status == 200).then_some(())
            });
            await_more(&cluster.nodes[0]);
        }
        until("the split", TIMEOUT, || {
            let split = http.post("/v1/cluster/split", &json!({ "groups": 2 }));
            (split.status == 200).then_some(())
        });
        let changed = TALLY.replace("  read()", "  reset() { this.last = 0; }\n  read()");
        cluster.deploy(&[("tally.js", &changed)]);
        for _ in 0..2 {
            let stopped = reader(&cluster);
            cluster.nodes[stopped].stop();
            cluster.nodes[stopped].restart();
            await_more(&cluster.nodes[stopped]);
        }
    });
    let (skipped, late) = (0, 0);
    assert_eq!(
        await_number(cluster.any(), last),
        Tally {
            last,
            skipped,
            late
        }
    );
    await_report(cluster.any(), "another node took over");
    assert!(has_metric(cluster.any(), "troupe_subscription_gaps 0"));
}

#[test]
fn a_reader_that_hangs_is_replaced_and_its_gap_is_reported() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.deploy(&[("tally.js", TALLY)]);
    let hung = reader(&cluster);
    let other = (hung + 1) % 3;
    let last = while_publishing(cluster.bus().port(), |await_more| {
        until("another node to lead", TIMEOUT, || {
            let to = json!({ "to": format!("node-{}", other + 1) });
            let transfer = cluster.nodes[other]
                .http()
                .post("/v1/cluster/shards/0/transfer", &to);
            (transfer.status == 200).then_some(())
        });
        await_more(&cluster.nodes[other]);
        cluster.nodes[hung].pause();
        await_more(&cluster.nodes[other]);
        // It now receives the whole backlog, which it must not deliver.
        cluster.nodes[hung].resume();
        assert_ne!(reader(&cluster), hung);
        await_more(&cluster.nodes[other]);
    });
    let tally = await_number(&cluster.nodes[other], last);
    assert!(tally.skipped > 0 && tally.late == 0, "{tally:?}");
    let doctor = await_report(&cluster.nodes[other], "no node was reading the subject");
    for words in [
        "Tally may have lost messages of `numbers` between 2",
        "subscribe to a stream",
    ] {
        assert!(doctor.contains(words), "{doctor}");
    }
}

#[test]
#[cfg(target_os = "linux")]
fn a_reader_whose_disk_hangs_hands_over() {
    let directory = tempfile::tempdir().unwrap();
    let library = directory.path().join("flush_delay.so");
    let source = concat!(env!("CARGO_MANIFEST_DIR"), "/operations/flush_delay.c");
    let mut compiler = std::process::Command::new("cc");
    compiler.args(["-shared", "-fPIC", source, "-o"]);
    assert!(compiler.arg(&library).status().unwrap().success());
    let delay_file = |at: usize| directory.path().join(format!("delay-{at}"));
    let mut cluster = Cluster::start(3, &Options::default());
    for (at, node) in cluster.nodes.iter_mut().enumerate() {
        let variables = [
            ("LD_PRELOAD", &library),
            ("FLUSH_DELAY_FILE", &delay_file(at)),
        ];
        (node.variables)
            .extend(variables.map(|(name, path)| (name.to_owned(), path.display().to_string())));
        node.stop();
        node.restart();
    }
    cluster.deploy(&[("tally.js", TALLY)]);
    let stalled = reader(&cluster);
    let port = cluster.bus().port();
    let other = &cluster.nodes[(stalled + 1) % 3];
    let last = while_publishing(port, |await_more| {
        await_more(other);
        std::fs::write(delay_file(stalled), "3600000").unwrap();
        until("another node to read the subject", TIMEOUT, || {
            (reader(&cluster) != stalled).then_some(())
        });
        await_more(other);
    });
    let tally = await_number(other, last);
    assert_eq!((tally.skipped, tally.late), (0, 0));
    assert!(has_metric(other, "troupe_subscription_gaps 0"));
    std::fs::remove_file(delay_file(stalled)).unwrap();
}

#[test]
fn a_reader_that_disappears_just_before_a_removal_leaves_a_gap() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.deploy(&[("tally.js", TALLY)]);
    let hung = reader(&cluster);
    let other = (hung + 1) % 3;
    cluster.nodes[hung].pause();
    let source = TALLY.replace(r#", subscribe: "numbers""#, "");
    let files = json!({ "files": [{ "name": "tally.js", "source": source }] });
    until("the removal", TIMEOUT, || {
        (cluster.nodes[other]
            .http()
            .post("/v1/programs", &files)
            .status
            == 200)
            .then_some(())
    });
    await_report(&cluster.nodes[other], "no node was reading the subject");
}

#[test]
fn a_removal_that_no_reader_has_finished_is_reported_after_a_restart() {
    let mut cluster = Cluster::start(1, &Options::default());
    cluster.deploy(&[("tally.js", TALLY)]);
    reader(&cluster);
    // A paused restore has the record of a reader, but no reader, like a node that has crashed during a removal.
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("one.backup").display().to_string();
    troupe(&["backup", "--to", &file, "--url", &cluster.any().url()]).expect_code(0);
    cluster.nodes[0].kill();
    cluster.nodes[0].lose_data();
    let data = cluster.nodes[0].data().display().to_string();
    troupe(&["restore", &file, "--data", &data]).expect_code(0);
    cluster.nodes[0].restart();
    cluster.deploy(&[("tally.js", &TALLY.replace(r#", subscribe: "numbers""#, ""))]);
    cluster.nodes[0].kill();
    cluster.nodes[0].restart();
    await_report(cluster.any(), "no node was reading the subject");
}

#[test]
fn a_handover_among_equal_messages_is_reported() {
    let mut cluster = Cluster::start(3, &Options::default());
    cluster.deploy(&[("tally.js", TALLY)]);
    let stopped = reader(&cluster);
    let mut client = NatsClient::connect(cluster.bus().port());
    std::thread::scope(|scope| {
        let stopping = scope.spawn(|| cluster.nodes[stopped].stop());
        while !stopping.is_finished() {
            publish(&mut client, 1);
            std::thread::sleep(Duration::from_millis(50));
        }
    });
    let other = &cluster.nodes[(stopped + 1) % 3];
    await_report(other, "may have lost messages");
    until("the gap to count", TIMEOUT, || {
        (!has_metric(other, "troupe_subscription_gaps 0")).then_some(())
    });
}

#[test]
fn each_kind_of_gap_is_reported_and_outlasts_a_restart() {
    let mut cluster = Cluster::start(1, &Options::default());
    cluster.deploy(&[("tally.js", TALLY)]);
    reader(&cluster);
    // A time without a subscription is no gap.
    cluster.deploy(&[("tally.js", &TALLY.replace(r#", subscribe: "numbers""#, ""))]);
    until("the subscription to end", TIMEOUT, || {
        has_metric(cluster.any(), "troupe_subscriptions 0").then_some(())
    });
    cluster.deploy(&[("tally.js", TALLY)]);
    reader(&cluster);
    let mut client = NatsClient::connect(cluster.bus().port());
    client.write_raw(b"PUB numbers 1\r\n\xff\r\n");
    await_report(cluster.any(), "has lost 1 message");
    assert!(has_metric(cluster.any(), "troupe_subscription_gaps 1"));
    cluster.bus().kill();
    cluster.bus().restart();
    await_report(cluster.any(), "connection to NATS was lost");
    cluster.nodes[0].kill();
    cluster.nodes[0].restart();
    await_report(cluster.any(), "no node was reading the subject");
    assert!(has_metric(cluster.any(), "troupe_subscription_gaps 3"));

    let flood = b"PUB numbers 1\r\n1\r\n".repeat(2 * transport::limits::SUBSCRIPTION_CAPACITY);
    let mut client = NatsClient::connect(cluster.bus().port());
    client.write_raw(&flood);
    await_report(
        cluster.any(),
        "arrived faster than the cluster accepted them",
    );
}

/// Writes a configuration of NATS that rejects subscriptions to `subject`, and returns the options that use it.
fn deny(file: &Path, subject: &str) -> Options {
    let user = format!(
        "{{ user: all, password: all, permissions: {{ subscribe: {{ deny: {subject} }} }} }}"
    );
    let text = format!("no_auth_user: all\nauthorization {{ users: [{user}] }}");
    std::fs::write(file, text).unwrap();
    Options {
        bus: vec!["-c".to_owned(), file.display().to_string()],
        ..Options::default()
    }
}

/// Waits for the gap of a rejection to end later than `after`, and returns its end.
fn await_rejection_gap(node: &Node, after: &str) -> String {
    until("the gap of a rejection", TIMEOUT, || {
        let doctor = troupe(&["doctor", "--url", &node.url()]).stdout;
        let (before, _) = doctor.split_once(": the NATS server rejected the subscription")?;
        let (_, end) = before.rsplit_once(' ')?;
        (end > after).then(|| end.to_owned())
    })
}

#[test]
fn a_subscription_that_nats_had_rejected_leaves_a_gap() {
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("nats.conf");
    let mut cluster = Cluster::start(1, &deny(&file, "numbers"));
    cluster.deploy(&[("tally.js", TALLY)]);
    await_report(cluster.any(), "receives nothing from `numbers`");
    let end = await_rejection_gap(cluster.any(), "");
    deny(&file, "others");
    cluster.bus().reload();
    await_rejection_gap(cluster.any(), &end);
}

#[test]
fn a_handover_keeps_the_gap_of_a_rejection_that_has_not_ended() {
    let directory = tempfile::tempdir().unwrap();
    let mut cluster = Cluster::start(3, &deny(&directory.path().join("nats.conf"), "numbers"));
    cluster.deploy(&[("tally.js", TALLY)]);
    let end = await_rejection_gap(cluster.any(), "");
    let stopped = reader(&cluster);
    cluster.nodes[stopped].stop();
    let other = &cluster.nodes[(stopped + 1) % 3];
    await_rejection_gap(other, &end);
}

#[test]
fn a_gap_is_stored_before_the_next_message_is_delivered() {
    let mut cluster = Cluster::start(1, &Options::default());
    let other = TALLY.replace("Tally", "Other").replace("numbers", "others");
    cluster.deploy(&[("tally.js", TALLY), ("other.js", &other)]);
    until("both readers", TIMEOUT, || {
        has_metric(cluster.any(), "troupe_subscriptions 2").then_some(())
    });
    let mut client = NatsClient::connect(cluster.bus().port());
    // The periodic recording pauses after this gap, so it cannot store the next one in time.
    client.write_raw(b"PUB others 1\r\n\xff\r\n");
    until("the first gap", TIMEOUT, || {
        has_metric(cluster.any(), "troupe_subscription_gaps 1").then_some(())
    });
    client.write_raw(b"PUB numbers 1\r\n\xff\r\n");
    publish(&mut client, 1);
    await_number(cluster.any(), 1);
    assert!(has_metric(cluster.any(), "troupe_subscription_gaps 2"));
}

#[test]
fn a_reader_that_stops_counts_the_backlog_that_it_cannot_commit_and_still_hands_over() {
    const BURST: u64 = 30_000;
    let options = Options {
        settings: "shutdown_grace_seconds = 0\n".to_owned(),
        ..Options::default()
    };
    let mut cluster = Cluster::start(3, &options);
    let slow = "add(number) { for (let step = 0; step < 20000; step++) {}";
    cluster.deploy(&[("tally.js", &TALLY.replace("add(number) {", slow))]);
    let stopped = reader(&cluster);
    let mut client = NatsClient::connect(cluster.bus().port());
    (1..=BURST).for_each(|number| publish(&mut client, number));
    cluster.nodes[stopped].stop();
    publish(&mut client, BURST + 1);
    let other = &cluster.nodes[(stopped + 1) % 3];
    // The worker must first get through the slow messages that were committed.
    let Tally { skipped, late, .. } = until("the last number", 5 * TIMEOUT, || {
        tally(other).filter(|it| it.last > BURST)
    });
    assert!(skipped > 1 && late == 0);
    await_report(other, &format!("has lost {skipped} messages"));
    assert!(has_metric(other, "troupe_subscription_gaps 1"));
}
