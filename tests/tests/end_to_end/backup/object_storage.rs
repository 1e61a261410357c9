//! Tests scheduled, encrypted and piped backups, with a real S3-compatible server.

use serde_json::Value;
use tests::cluster::run;
use tests::services::{NatsServer, S3Server};

use super::*;

const PREFIX: &str = "s3://backups/bank";
/// Key pairs that `age-keygen` generated for these tests.
pub(crate) const PUBLIC_KEY: &str =
    "age1swk7nppe0acvvc9rg67hqkwnnvfv0pk25payxflgpsw2k77gya0sqnn5zr";
pub(crate) const PRIVATE_KEY: &str =
    "AGE-SECRET-KEY-1UP040FU94QKA08DDE95XHPY6JDT429SGWSSUMSUKRXVGGACYM9NQ34NHLH";
const OTHER_PRIVATE_KEY: &str =
    "AGE-SECRET-KEY-1JN98WGN6F5RT3XKTA3LDMYH0ZHSESW02GLQPSTMREWQU7QXWNDFS587K5M";

/// An S3 server, and a directory with the key files in which commands run.
struct Storage {
    server: S3Server,
    directory: tempfile::TempDir,
}

impl Storage {
    fn start() -> Storage {
        let directory = tempfile::tempdir().unwrap();
        // As an editor on Windows would save it.
        let saved = format!("\u{feff}# public key: {PUBLIC_KEY}\r\n{PRIVATE_KEY} \r\n");
        std::fs::write(directory.path().join("key.txt"), saved).unwrap();
        std::fs::write(directory.path().join("other.txt"), OTHER_PRIVATE_KEY).unwrap();
        Storage {
            server: S3Server::start(),
            directory,
        }
    }

    /// Returns a shell command in which `troupe` is the binary.
    fn command(&self, line: &str, variables: &[(&str, &str)]) -> Command {
        let mut command = Command::new("sh");
        command
            .args(["-c", &line.replace("troupe ", "\"$0\" ")])
            .arg(troupe_binary());
        command
            .envs(self.server.variables())
            .envs(variables.iter().copied());
        command.current_dir(self.directory.path());
        command
    }

    fn run(&self, line: &str) -> CommandOutput {
        run(&mut self.command(line, &[]))
    }

    fn names(&self) -> Vec<String> {
        let listed = self
            .run(&format!("troupe restore --list {PREFIX} -o json"))
            .expect_code(0)
            .json();
        let names = listed.as_array().unwrap().iter();
        names
            .map(|one| one["name"].as_str().unwrap().to_owned())
            .collect()
    }

    /// Creates a node that takes an encrypted backup every second, and keeps two.
    fn node(&self, name: &str, more: &str) -> Node {
        let arguments = format!(
            "--cluster bank --shards {SHARDS} --backup-to {PREFIX} --backup-schedule 1s --backup-keep 2 \
             --backup-recipients {PUBLIC_KEY} {more}"
        );
        let arguments: Vec<String> = arguments.split_whitespace().map(str::to_owned).collect();
        let mut node = Node::new(name, &self.directory.path().join(name), &arguments);
        node.variables = self.server.variables();
        node
    }
}

fn start_all(nodes: &mut [Node]) {
    nodes.iter_mut().for_each(Node::start);
    nodes.iter_mut().for_each(Node::await_ready);
}

fn deploy(storage: &Storage, node: &Node, script: &str) {
    std::fs::write(storage.directory.path().join("script.js"), script).unwrap();
    storage
        .run(&format!("troupe deploy script.js --url {}", node.url()))
        .expect_code(0);
}

fn balances(node: &Node) -> Vec<Value> {
    let state = |at| {
        node.http()
            .get(&format!("/v1/workers/Account/instances/a{at}"))
            .body["state"]
            .clone()
    };
    (0..ACCOUNTS).map(state).collect()
}

fn status(node: &Node) -> Value {
    node.http().get("/v1/cluster").body["backup"].clone()
}

/// Waits for a scheduled backup that started after this call.
fn await_backup(node: &Node) {
    let now_ms = std::time::UNIX_EPOCH.elapsed().unwrap().as_millis() as u64;
    until("a new scheduled backup", MOVE_TIMEOUT, || {
        status(node)["latest"]["at_ms"]
            .as_u64()
            .filter(|at_ms| *at_ms > now_ms)
    });
}

#[test]
fn a_destroyed_cluster_is_restored_from_its_scheduled_backup() {
    let storage = Storage::start();
    let nats = NatsServer::start();
    let three = |prefix: &str, more: &str| {
        [1, 2, 3].map(|at| {
            storage.node(
                &format!("{prefix}-{at}"),
                &format!("--bus {} --expect 3 {more}", nats.url()),
            )
        })
    };
    // The backup must be consistent across groups with different leaders. The restore merges them.
    let mut old = three("old", "--groups 4");
    start_all(&mut old);
    deploy(&storage, &old[0], BANK);
    let (transfers, stop, url) = (Transfers::new(), AtomicBool::new(false), old[0].url());
    thread::scope(|scope| {
        let _stopping = StopOnDrop(&stop);
        scope.spawn(|| transfers.give(0, &url, &stop));
        (0..3).for_each(|_| await_backup(&old[0]));
    });
    // Another node takes over the schedule.
    let coordinator = old
        .iter()
        .position(|node| node.output().contains("scheduled backup complete"))
        .unwrap();
    old[coordinator].kill();
    let survivor = &old[(coordinator + 1) % 3];
    await_backup(survivor);
    let sums = await_settled(survivor);
    let before = balances(survivor);
    assert!(sums.got > 0);
    await_backup(survivor);
    until("old backups to expire", TIMEOUT, || {
        (storage.names().len() == 2).then_some(())
    });
    old.iter_mut()
        .filter(|node| node.is_started())
        .for_each(Node::kill);
    old.iter().for_each(Node::lose_data);
    restore_and_compare(&storage, three("new", ""), &before);
}

/// Follows the steps of the manual.
fn restore_and_compare(storage: &Storage, mut new: [Node; 3], before: &[Value]) {
    let kept = storage.names();
    std::fs::create_dir_all(new[0].data().join("lost+found")).unwrap();
    let restore = format!(
        "troupe restore {PREFIX} --identity key.txt --resumed --if-empty --data {}",
        new[0].data().display()
    );
    storage
        .run(&restore)
        .expect_code(0)
        .prints(&["restored bank"]);
    storage
        .run(&restore)
        .expect_code(0)
        .reports(&["already contains a node"]);
    start_all(&mut new[..1]);
    start_all(&mut new[1..]);
    assert_eq!(balances(&new[2]), before);
    // The new cluster expires only its own backups.
    (0..3).for_each(|_| await_backup(&new[0]));
    assert_eq!(storage.names()[..kept.len()], kept);
}

#[test]
fn backups_are_encrypted_and_piped_and_failures_name_their_cause() {
    let mut storage = Storage::start();
    let mut nodes = [storage.node("node", "")];
    start_all(&mut nodes);
    let [node] = &nodes;
    let fails = |line: &str, variables: &[(&str, &str)], cause: &str| {
        run(&mut storage.command(line, variables))
            .expect_code(1)
            .reports(&[cause]);
    };
    let (backup, check) = (
        format!("troupe backup --url {}", node.url()),
        format!("troupe restore --check {PREFIX}"),
    );
    // An empty cluster takes no backup, which a restore would prefer to an older one with data.
    fails(&check, &[], "there is no backup");
    deploy(&storage, node, BANK);
    await_backup(node);
    let named = "s3://backups/manual/one.backup.age";
    let upload = format!("{backup} --recipient {PUBLIC_KEY} --to {named}");
    storage
        .run(&upload)
        .expect_code(0)
        .prints(&[named, ": complete"]);
    fails(&upload, &[], "already exists");
    fails(
        &format!("troupe restore --check {named}"),
        &[],
        "pass the file with its private key",
    );
    fails(
        &format!("troupe restore --check {named} -i other.txt"),
        &[],
        "not encrypted for any key",
    );
    fails(
        &format!("{backup} --to s3://missing/x"),
        &[],
        "the bucket does not exist",
    );
    fails(
        &format!("{backup} --recipient {PRIVATE_KEY}"),
        &[],
        "key 1 is a private key",
    );
    fails(
        &check,
        &[("AWS_SECRET_ACCESS_KEY", "wrong")],
        "AWS_SECRET_ACCESS_KEY is wrong",
    );
    fails(
        &check,
        &[("AWS_ACCESS_KEY_ID", "wrong")],
        "does not know the access key",
    );
    pipes_and_broken_downloads(&storage, node);
    the_newest_backup_is_selected(&storage, node);
    storage.server.kill();
    outage_is_reported(node);
}

fn pipes_and_broken_downloads(storage: &Storage, node: &Node) {
    let backup = format!("troupe backup --url {}", node.url());
    let fails = |line: &str, cause: &str| storage.run(line).expect_code(1).reports(&[cause]);
    let piped = format!(
        "{backup} --recipient {PUBLIC_KEY} --to - | tee copy | troupe restore - -i key.txt --data piped"
    );
    storage
        .run(&piped)
        .expect_code(0)
        .prints(&["restored bank"]);
    fails(
        "head -c 2000 copy | troupe restore - -i key.txt --check",
        "E-backup-damaged",
    );

    // A download resumes for as long as it makes progress.
    let mut connections = vec![1_000; 7];
    connections.push(u64::MAX);
    let resumed = format!(
        "troupe backup --url {} --recipient {PUBLIC_KEY} --to s3://backups/resumed.backup.age",
        start_flaky_proxy(&node.url(), connections)
    );
    storage
        .run(&resumed)
        .expect_code(0)
        .reports(&["; resuming"]);
    storage
        .run("troupe restore --check s3://backups/resumed.backup.age -i key.txt")
        .expect_code(0);

    // A download that cannot resume leaves no object.
    let broken = format!(
        "troupe backup --url {} --recipient none --to s3://backups/cut.backup",
        start_flaky_proxy(&node.url(), vec![2_000])
    );
    storage.run(&broken).expect_code(1);
    fails(
        "troupe restore --check s3://backups/cut.backup",
        "does not exist",
    );
}

/// A prefix selects by the time at which a backup started, whatever its name, and names the backups that it skips.
fn the_newest_backup_is_selected(storage: &Storage, node: &Node) {
    let take = |to: &str| {
        let line = format!("troupe backup --url {} --to s3://backups/{to}", node.url());
        storage.run(&line).expect_code(0);
    };
    let check = || {
        storage
            .run("troupe restore --check s3://backups/mixed")
            .expect_code(0)
    };
    let first = format!("troupe backup --url {} --to s3://backups/mixed", node.url());
    let refused = storage.run(&first).expect_code(1);
    refused.reports(&["would not be encrypted", "--recipient"]);
    take("mixed --recipient none");
    take("mixed/by-hand.backup");
    check().prints(&["mixed/by-hand.backup: complete"]);
    take("mixed");
    take("mixed/deeper");
    take(&format!("mixed/secret.backup.age --recipient {PUBLIC_KEY}"));
    let checked = check();
    checked.prints(&["mixed/bank-"]);
    checked.reports(&[
        "mixed/deeper/bank-",
        "skipping s3://backups/mixed/secret.backup.age",
    ]);
}

fn outage_is_reported(node: &Node) {
    let failing = until("the outage to be reported", TIMEOUT, || {
        Some(status(node))
            .filter(|status| status["error"].is_string() && status["missed"].as_u64() >= Some(2))
    });
    assert!(failing["latest"].is_object(), "{failing}");
    troupe(&["cluster", "status", "--url", &node.url()])
        .prints(&["backups to s3://backups/bank (1s)", "E-backup-storage"]);
}

/// Returns the peak memory of a command, in KiB.
fn peak_kib(storage: &Storage, line: &str) -> u64 {
    let log = storage.directory.path().join("command.log");
    // The allocator otherwise keeps freed memory for a while, so the peak would depend on the speed of the transfer.
    let mut command = storage.command(&format!("exec {line}"), &[]);
    let mut process = Process::start(command.env("MIMALLOC_PURGE_DELAY", "0"), &log);
    let mut peak = 0;
    let status = until("the command to end", MOVE_TIMEOUT, || {
        let status =
            std::fs::read_to_string(format!("/proc/{}/status", process.id())).unwrap_or_default();
        let line = status.lines().find_map(|line| line.strip_prefix("VmHWM:"));
        peak = line
            .and_then(|line| line.split_whitespace().next()?.parse().ok())
            .unwrap_or(peak);
        process.ended()
    });
    assert!(status.success(), "{}", process.last_output());
    peak
}

#[test]
#[cfg(target_os = "linux")]
fn uploads_and_downloads_take_the_same_memory_for_ten_times_the_data() {
    const MIB: usize = 40;
    let storage = Storage::start();
    let cluster = Cluster::single(&options());
    let node = &cluster.nodes[0];
    deploy(
        &storage,
        node,
        "export const Sink = act(() => whileLoop(() => waitFor(() => true, () => sequence([]))), { daemon: true });",
    );
    let body = json!("x".repeat(1 << 20));
    let peaks = [(0, MIB), (MIB, 10 * MIB)].map(|(from, end)| {
        for at in from..end {
            let path = format!("/v1/workers/Sink/instances/{at}/messages");
            until("the message to be accepted", TIMEOUT, || {
                (node.http().post(&path, &body).status < 300).then_some(())
            });
        }
        let url = format!("s3://backups/{end}.backup");
        let upload = peak_kib(
            &storage,
            &format!(
                "troupe backup --url {} --recipient none --to {url}",
                node.url()
            ),
        );
        let download = peak_kib(&storage, &format!("troupe restore --check {url} -o json"));
        let summary = storage
            .run(&format!("troupe restore --check {url} -o json"))
            .json();
        assert!(
            summary["bytes"].as_u64().unwrap() >= (end << 20) as u64,
            "{summary}"
        );
        [upload, download]
    });
    println!("peak KiB of upload and download: {peaks:?}");
    assert!(
        (0..2).all(|at| peaks[1][at] < peaks[0][at] * 3 / 2),
        "{peaks:?}"
    );
}

#[test]
fn unencrypted_scheduled_backups_need_consent_only_in_a_new_bucket() {
    let storage = Storage::start();
    let arguments = ["--backup-to", PREFIX, "--backup-schedule", "1s"].map(str::to_owned);
    let mut nodes = [Node::new(
        "node",
        &storage.directory.path().join("node"),
        &arguments,
    )];
    nodes[0].variables = storage.server.variables();
    start_all(&mut nodes);
    let [node] = &nodes;
    deploy(&storage, node, BANK);
    let await_report = |words: &str| {
        until(words, TIMEOUT, || {
            let doctor = troupe(&["doctor", "--url", &node.url()]);
            doctor.stdout.contains(words).then_some(())
        });
    };
    await_report("would not be encrypted");
    assert!(status(node)["latest"].is_null());
    let earlier = format!(
        "troupe backup --url {} --recipient none --to s3://backups/monday",
        node.url()
    );
    storage.run(&earlier).expect_code(0);
    await_backup(node);
    await_report("are not encrypted");
}

#[test]
fn scheduled_incremental_backups_keep_their_base_and_are_restored() {
    let storage = Storage::start();
    let mut old = [storage.node("old", "--backup-full-every 100")];
    start_all(&mut old);
    deploy(&storage, &old[0], BANK);
    let (transfers, stop, url) = (Transfers::new(), AtomicBool::new(false), old[0].url());
    thread::scope(|scope| {
        let _stopping = StopOnDrop(&stop);
        scope.spawn(|| transfers.give(0, &url, &stop));
        until("a transfer", TIMEOUT, || {
            sums(&old[0]).filter(|it| it.got > 0)
        });
        await_backup(&old[0]);
    });
    await_settled(&old[0]);
    let before = balances(&old[0]);
    await_backup(&old[0]);
    let is_incremental = |name: &String| name.ends_with(".incremental.backup.age");
    until(
        "only the base to remain beside the two newest",
        MOVE_TIMEOUT,
        || {
            let kinds = Vec::from_iter(storage.names().iter().map(is_incremental));
            (kinds == [false, true, true]).then_some(())
        },
    );
    old[0].kill();
    let mut new = [storage.node("new", "")];
    let data = new[0].data();
    let restore = format!(
        "troupe restore {PREFIX} --identity key.txt --data {}",
        data.display()
    );
    storage
        .run(&restore)
        .expect_code(0)
        .reports(&[".incremental.backup.age"]);
    start_all(&mut new);
    assert_eq!(balances(&new[0]), before);
}
