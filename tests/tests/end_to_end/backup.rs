//! Tests backup and restore under load: transfers between shards are neither lost nor duplicated, acknowledged messages
//! survive, and damaged backups are rejected.

pub(crate) mod object_storage;
mod paused;

use std::collections::BTreeMap;
use std::io::Read;
use std::net::{Shutdown, TcpListener, TcpStream};
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::atomic::{AtomicBool, AtomicU64, Ordering};
use std::thread;
use std::time::Duration;

use serde_json::json;
use tests::cluster::{
    Cluster, CommandOutput, HttpClient, Node, Options, troupe, troupe_binary, view,
};
use tests::services::Process;
use tests::wait::{TIMEOUT, until};

const MOVE_TIMEOUT: Duration = Duration::from_secs(180);
/// The number of accounts, enough to cover all shards.
const ACCOUNTS: u64 = 24;
const SHARDS: usize = 8;
const CLIENTS: u64 = 4;

/// Each transfer is a message from one account to another.
const BANK: &str = r#"
import { actor, remote, sleep } from "troupe";

export const Account = actor(class {
  balance = 0;
  given = 0;
  got = 0;

  give({ to, amount }) {
    this.balance -= amount;
    this.given++;
    remote(Account, to, { wait: false }).credit(amount);
  }

  credit(amount) {
    this.balance += amount;
    this.got++;
  }
}, { key: m => m.account });

export const Sleeper = actor(class {
  woke = 0;

  async nap() {
    await sleep("1s");
    this.woke++;
  }
});
"#;

fn options() -> Options {
    Options {
        settings: format!("shards = {SHARDS}"),
        ..Options::default()
    }
}

/// The number of transfers sent and acknowledged, per paying account.
#[derive(Default)]
struct Transfers {
    sent: BTreeMap<u64, AtomicU64>,
    acknowledged: BTreeMap<u64, AtomicU64>,
}

impl Transfers {
    fn new() -> Transfers {
        let zeros = || (0..ACCOUNTS).map(|at| (at, AtomicU64::new(0))).collect();
        Transfers {
            sent: zeros(),
            acknowledged: zeros(),
        }
    }

    fn counts(of: &BTreeMap<u64, AtomicU64>) -> BTreeMap<u64, u64> {
        let all = of.iter();
        all.map(|(at, count)| (*at, count.load(Ordering::SeqCst)))
            .collect()
    }

    /// Sends transfers until `stop` is set.
    fn give(&self, client: u64, url: &str, stop: &AtomicBool) {
        let http = HttpClient::new(url);
        let mut random = tests::random::Random::new(client + 1);
        while !stop.load(Ordering::SeqCst) {
            let from = random.below(ACCOUNTS as usize) as u64;
            let body = json!({
                "type": "give",
                "account": format!("a{from}"),
                "to": format!("a{}", random.below(ACCOUNTS as usize)),
                "amount": 1 + random.below(100),
            });
            self.sent[&from].fetch_add(1, Ordering::SeqCst);
            let answer = http.try_post("/v1/workers/Account/messages", &[], &body.to_string());
            if answer.is_ok_and(|answer| answer.status < 300) {
                self.acknowledged[&from].fetch_add(1, Ordering::SeqCst);
            }
        }
    }
}

/// Stops the clients on drop, even if the test fails.
struct StopOnDrop<'a>(&'a AtomicBool);

impl Drop for StopOnDrop<'_> {
    fn drop(&mut self) {
        self.0.store(true, Ordering::SeqCst);
    }
}

/// Sums over all accounts.
#[derive(Debug, Default, PartialEq, Eq)]
struct Sums {
    balance: i64,
    given: BTreeMap<u64, u64>,
    got: u64,
}

fn sums(node: &Node) -> Option<Sums> {
    let client = node.http();
    let mut sums = Sums::default();
    for at in 0..ACCOUNTS {
        let path = format!("/v1/workers/Account/instances/a{at}");
        let answer = client.try_get(&path).ok()?;
        let page = &answer.body["state"][0];
        sums.balance += page["balance"].as_i64().unwrap_or(0);
        sums.given.insert(at, page["given"].as_u64().unwrap_or(0));
        sums.got += page["got"].as_u64().unwrap_or(0);
    }
    Some(sums)
}

/// Waits until every transfer has arrived. Accounts are read one at a time, so it requires two equal consecutive passes
/// to be sure that the state is consistent.
fn await_settled(node: &Node) -> Sums {
    until("all transfers to arrive", TIMEOUT, || {
        let first = sums(node)?;
        let is_same = sums(node)? == first;
        (is_same && first.got == first.given.values().sum::<u64>()).then_some(first)
    })
}

fn backup(url: &str, to: &Path) -> CommandOutput {
    let to = to.display().to_string();
    troupe(&["backup", "--to", &to, "--url", url])
}

fn restore(file: &Path, data: &Path, more: &[&str]) -> CommandOutput {
    let (file, data) = (file.display().to_string(), data.display().to_string());
    troupe(&[&["restore", &file, "--data", &data], more].concat())
}

/// Restores a backup and starts a node on it.
fn restored(file: &Path, directory: &Path, cluster: &str, bus: &str) -> Node {
    let mut node = node("restored", directory, cluster, bus);
    let done = restore(file, &node.data(), &["--cluster", cluster, "--resumed"]);
    done.expect_code(0).prints(&["restored", cluster]);
    node.start();
    node.await_ready();
    node
}

fn node(name: &str, directory: &Path, cluster: &str, bus: &str) -> Node {
    let arguments = ["--cluster", cluster, "--bus", bus].map(str::to_owned);
    Node::new(name, &directory.join(name), &arguments)
}

#[test]
fn a_backup_under_load_is_consistent_and_nodes_join_the_restored_cluster() {
    let mut cluster = Cluster::start(3, &options());
    cluster.deploy(&[("bank.js", BANK)]);
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("bank.backup");
    let (transfers, stop) = (Transfers::new(), AtomicBool::new(false));
    let urls = cluster.urls();
    let before = thread::scope(|scope| {
        let stopping = StopOnDrop(&stop);
        for client in 0..CLIENTS {
            let (transfers, stop, url) = (&transfers, &stop, &urls[client as usize % urls.len()]);
            scope.spawn(move || transfers.give(client, url, stop));
        }
        until("the clients to make progress", MOVE_TIMEOUT, || {
            let sum: u64 = Transfers::counts(&transfers.acknowledged).values().sum();
            (sum > 50).then_some(())
        });
        let before = Transfers::counts(&transfers.acknowledged);
        backup(&urls[0], &file)
            .expect_code(0)
            .prints(&[": complete", "8 shards"]);
        drop(stopping);
        before
    });
    // Restore on the same bus under a different name, while the old cluster is running.
    let bus = cluster.bus().url();
    let first = restored(&file, directory.path(), "copy", &bus);
    // Some acknowledged messages had not reached their account when the backup was taken, so wait for them.
    let sums = until(
        "all transfers acknowledged before the backup",
        TIMEOUT,
        || {
            let sums = await_settled(&first);
            assert_eq!(sums.balance, 0, "{sums:?}");
            let has_all = before.iter().all(|(at, given)| sums.given[at] >= *given);
            has_all.then_some(sums)
        },
    );
    let sent = Transfers::counts(&transfers.sent);
    let was_sent = |(at, given): (&u64, &u64)| *given <= sent[at];
    assert!(sums.given.iter().all(was_sent), "{sums:?} of {sent:?}");
    assert_eq!(await_settled(&cluster.nodes[0]).balance, 0);
    another_joins(&first, directory.path(), &bus);
}

/// Checks that a second node joins the restored cluster, receives replicas and serves requests.
fn another_joins(first: &Node, directory: &Path, bus: &str) {
    let mut second = node("second", directory, "copy", bus);
    second.start();
    second.await_ready();
    until("every shard to have two replicas", MOVE_TIMEOUT, || {
        let view = view(first)?;
        let is_whole = |shard: &tests::cluster::ShardView| shard.replicas.len() == 2;
        view.shards.iter().all(is_whole).then_some(())
    });
    assert_eq!(
        view(first).unwrap().member("restored").unwrap().state,
        "live"
    );
    let sums = until("both nodes to return the same sums", TIMEOUT, || {
        let sums = await_settled(first);
        (await_settled(&second) == sums).then_some(sums)
    });
    let answer = second.http().post(
        "/v1/workers/Account/messages",
        &json!({ "type": "give", "account": "a0", "to": "a1", "amount": 5 }),
    );
    assert!(answer.status < 300, "{}", answer.text);
    until("the new transfer to arrive", TIMEOUT, || {
        (await_settled(&second).got == sums.got + 1).then_some(())
    });
}

#[test]
fn a_killed_restore_can_be_repeated_and_keeps_timers_and_idempotency_keys() {
    let mut cluster = Cluster::single(&options());
    cluster.deploy(&[("bank.js", BANK)]);
    let client = cluster.nodes[0].http();
    let give = json!({ "type": "give", "account": "a0", "to": "a1", "amount": 7 }).to_string();
    let key = [("Idempotency-Key", "once")];
    let path = "/v1/workers/Account/messages";
    client.post_with(path, &key, &give).expect(202);
    client
        .post("/v1/workers/Sleeper/messages", &json!({ "type": "nap" }))
        .expect(202);
    let directory = tempfile::tempdir().unwrap();
    let file = directory.path().join("one.backup");
    backup(&cluster.nodes[0].url(), &file).expect_code(0);
    backup(&cluster.nodes[0].url(), &file).expect_code(1);
    let run = client.get("/v1/workers/Account/instances/a0").body["run"].clone();
    cluster.nodes[0].kill();

    let mut again = node("restored", directory.path(), "test", "embedded");
    kill_a_restore(&file, &again.data());
    again.start();
    assert_eq!(again.await_exit().code(), Some(1));
    assert!(again.output().contains("E-restore-unfinished"));
    restore(&file, &again.data(), &["--resumed"]).expect_code(0);
    again = node("restored", directory.path(), "test", "embedded");
    again.start();
    again.await_ready();
    let client = again.http();
    let woke =
        || client.get("/v1/workers/Sleeper/instances/default").body["state"][0]["woke"].clone();
    until("the sleeper to wake", TIMEOUT, || {
        (woke() == json!(1)).then_some(())
    });
    client.post_with(path, &key, &give).expect(202);
    let sums = await_settled(&again);
    assert_eq!(
        (sums.balance, sums.got),
        (0, 1),
        "the idempotency key survives the restore"
    );
    let restored_run = client.get("/v1/workers/Account/instances/a0").body["run"].clone();
    assert_eq!(restored_run, run);
    again.stop();
    again.restart();
    assert_eq!(await_settled(&again), sums);
}

/// Kills a restore while it is in progress.
fn kill_a_restore(file: &Path, data: &Path) {
    let mut command = Command::new(troupe_binary());
    command.arg("restore").arg(file).arg("--data").arg(data);
    let mut process = Process::start(&mut command, &data.with_extension("killed"));
    until("a restore to be under way", TIMEOUT, || {
        assert!(process.ended().is_none(), "{}", process.last_output());
        data.join("state").is_dir().then_some(())
    });
    process.kill();
    assert!(
        data.join("restoring").is_file(),
        "the restore finished before the kill"
    );
}

#[test]
fn damaged_backups_and_non_empty_directories_are_rejected() {
    let cluster = Cluster::single(&options());
    cluster.deploy(&[("bank.js", BANK)]);
    let directory = tempfile::tempdir().unwrap();
    let made = backup(&cluster.nodes[0].url(), directory.path()).expect_code(0);
    let named = |name: &str| name.starts_with("test-") && name.ends_with(".backup");
    let names: Vec<PathBuf> = std::fs::read_dir(directory.path())
        .unwrap()
        .map(|entry| entry.unwrap().path())
        .collect();
    let [file] = names.as_slice() else {
        panic!("{names:?}: {}", made.stdout)
    };
    assert!(named(&file.file_name().unwrap().to_string_lossy()));
    let whole = std::fs::read(file).unwrap();
    let check = |bytes: &[u8]| {
        let path = directory.path().join("other");
        std::fs::write(&path, bytes).unwrap();
        let path = path.display().to_string();
        troupe(&["restore", "--check", &path])
    };
    check(&whole).expect_code(0).prints(&[": complete", "test"]);
    let rejected = |bytes: &[u8], code: &str| {
        let ended = check(bytes).expect_code(1);
        assert!(ended.stderr.contains(code), "{code}: {}", ended.stderr);
    };
    let end = whole.len() / 2;
    rejected(
        &whole[..end],
        &format!("E-backup-incomplete: the backup is truncated at byte {end}"),
    );
    let mut flipped = whole.clone();
    flipped[end] ^= 8;
    rejected(&flipped, "E-backup-damaged");
    let mut newer = whole.clone();
    newer[8] = 4;
    rejected(&newer, "E-backup-version");
    rejected(b"not at all", "E-backup-foreign");

    let data = directory.path().join("data");
    std::fs::create_dir(&data).unwrap();
    std::fs::write(data.join("mine"), "keep").unwrap();
    let full = restore(file, &data, &[]).expect_code(1);
    assert!(full.stderr.contains("E-restore-folder"), "{}", full.stderr);
    assert!(full.stderr.contains("`mine`"), "{}", full.stderr);
    let empty = directory.path().join("empty");
    restore(file, &empty, &["--cluster", "no name"]).expect_code(1);
    let cut = directory.path().join("cut");
    std::fs::write(&cut, &whole[..end]).unwrap();
    restore(&cut, &empty, &[]).expect_code(1);
    assert!(!empty.exists(), "a failed restore created the directory");
    let nowhere = format!("http://127.0.0.1:{}", tests::services::free_port());
    let unreachable = backup(&nowhere, &directory.path().join("none"));
    unreachable.expect_code(1);
    assert!(!directory.path().join("none.part").exists());
}

/// Starts a proxy to a node that closes connection `n` after `after[n]` response bytes, and refuses any extra ones.
fn start_flaky_proxy(url: &str, after: Vec<u64>) -> String {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let own = format!("http://{}", listener.local_addr().unwrap());
    let node = url.trim_start_matches("http://").to_owned();
    thread::spawn(move || {
        for bytes in after {
            let (mut client, _) = listener.accept().unwrap();
            let mut node = TcpStream::connect(&node).unwrap();
            let (mut from_client, mut to_node) =
                (client.try_clone().unwrap(), node.try_clone().unwrap());
            thread::spawn(move || std::io::copy(&mut from_client, &mut to_node));
            let _ = std::io::copy(&mut (&mut node).take(bytes), &mut client);
            // Either side may have closed already.
            let _ = client.shutdown(Shutdown::Both);
            let _ = node.shutdown(Shutdown::Both);
        }
    });
    own
}

#[test]
fn an_interrupted_backup_resumes() {
    let mut cluster = Cluster::single(&options());
    cluster.deploy(&[("bank.js", BANK)]);
    let directory = tempfile::tempdir().unwrap();
    let url = cluster.nodes[0].url();
    let file = |name: &str| directory.path().join(name);
    backup(&url, &file("whole")).expect_code(0);
    let bytes = std::fs::metadata(file("whole")).unwrap().len();

    // One `troupe backup` command resumes automatically after two broken connections.
    let twice = start_flaky_proxy(&url, vec![bytes / 2, bytes / 3, u64::MAX]);
    let ended = backup(&twice, &file("twice")).expect_code(0);
    assert_eq!(
        ended.stderr.matches("; resuming").count(),
        2,
        "{}",
        ended.stderr
    );
    assert!(
        !ended.stderr.contains("starting a new one"),
        "{}",
        ended.stderr
    );
    let checked = file("twice").display().to_string();
    troupe(&["restore", "--check", &checked])
        .expect_code(0)
        .prints(&[": complete"]);

    // If the command cannot reconnect, a second command resumes from the partial file.
    let (once, part) = (start_flaky_proxy(&url, vec![bytes / 2]), file("later.part"));
    let ended = backup(&once, &file("later")).expect_code(1);
    assert!(
        ended.stderr.contains("to resume, run `troupe backup"),
        "{}",
        ended.stderr
    );
    assert!(part.exists() && !file("later").exists());
    let ended = backup(&url, &file("later")).expect_code(0);
    assert!(
        !ended.stderr.contains("starting a new one"),
        "{}",
        ended.stderr
    );
    assert!(!part.exists());

    // A restarted node discards the backup in progress, so the download cannot be resumed.
    let once = start_flaky_proxy(&url, vec![bytes / 2]);
    backup(&once, &file("late")).expect_code(1);
    cluster.nodes[0].kill();
    cluster.nodes[0].restart();
    let ended = backup(&cluster.nodes[0].url(), &file("late")).expect_code(0);
    assert!(
        ended.stderr.contains("cannot be resumed") && ended.stderr.contains("starting a new one"),
        "{}",
        ended.stderr
    );
}
