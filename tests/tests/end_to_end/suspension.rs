//! Tests a leader that is suspended (`SIGSTOP`) for longer than its read lease. After it resumes, it must serve no
//! stale reads, and messages sent to it must be applied at most once.

use std::sync::atomic::{AtomicU64, Ordering};

use serde_json::json;
use tests::cluster::{Cluster, Elections, HttpClient, Options};
use tests::wait::{TIMEOUT, until};

use crate::scripts::COUNTER;

const CLIENTS: usize = 10;
const PATH: &str = "/v1/workers/Counter/instances/a";

fn add(client: &HttpClient) -> Option<()> {
    let add = json!({ "type": "add", "name": "a", "amount": 1 });
    let path = "/v1/workers/Counter/messages?wait=turn";
    let answer = client.try_post(path, &[], &add.to_string()).ok()?;
    (answer.status == 200).then_some(())
}

fn sum(client: &HttpClient) -> Option<u64> {
    let answer = client.try_get(PATH).ok().filter(|one| one.status == 200)?;
    answer.body["state"][0]["sum"].as_u64()
}

#[test]
fn a_suspended_leader_serves_no_stale_reads() {
    let options = Options {
        elections: Elections::Production,
        ..Options::default()
    };
    let mut cluster = Cluster::start(3, &options);
    cluster.deploy(&[COUNTER]);
    let acknowledged = AtomicU64::new(0);
    let first = cluster.any().http();
    until("the first add", TIMEOUT, || add(&first));
    acknowledged.fetch_add(1, Ordering::SeqCst);
    let paused = cluster.leader_of("Counter", "a");
    let other = cluster.nodes[(paused + 1) % 3].http();
    let patient = || HttpClient::with_deadline(&cluster.nodes[paused].url(), TIMEOUT);
    let clients: Vec<(HttpClient, HttpClient)> =
        (0..CLIENTS).map(|_| (patient(), patient())).collect();
    cluster.nodes[paused].pause();
    let unknown = AtomicU64::new(0);
    std::thread::scope(|scope| {
        let mut waiting = Vec::new();
        for (reader, writer) in &clients {
            for _ in 0..5 {
                until("another node to take over", TIMEOUT, || {
                    add(&other).or_else(|| {
                        unknown.fetch_add(1, Ordering::SeqCst);
                        None
                    })
                });
                acknowledged.fetch_add(1, Ordering::SeqCst);
            }
            let least = acknowledged.load(Ordering::SeqCst);
            let read = scope.spawn(move || (least, sum(reader)));
            waiting.push((read, scope.spawn(move || add(writer))));
        }
        // Another leader has acknowledged writes, so the old read lease must have expired.
        cluster.nodes[paused].resume();
        for (read, written) in waiting {
            let (least, seen) = read.join().unwrap();
            if let Some(seen) = seen {
                assert!(
                    seen >= least,
                    "{seen} was read after {least} were acknowledged"
                );
            }
            let count = match written.join().unwrap() {
                Some(()) => &acknowledged,
                None => &unknown,
            };
            count.fetch_add(1, Ordering::SeqCst);
        }
    });
    let known = acknowledged.load(Ordering::SeqCst);
    let unknown = unknown.into_inner();
    let last = until("a read at the end", TIMEOUT, || {
        sum(&cluster.nodes[paused].http())
    });
    println!("{known} acknowledged, {unknown} unknown, {last} applied");
    assert!((known..=known + unknown).contains(&last), "{last}");
    cluster.await_equal_replicas(TIMEOUT);
}
