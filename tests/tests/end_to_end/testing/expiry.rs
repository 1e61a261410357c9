//! Tests what remains of runs, requests and erased instances once days have passed.

use serde_json::json;
use tests::cluster::{CommandOutput, HttpClient, troupe};
use tests::services::Process;
use tests::wait::{TIMEOUT, until};

const SCRIPT: &str = r#"
import { actor, remote, service, workflow } from "troupe";
export const Billing = actor(class { bill(code) { throw new Error(`no tariff for ${code}`); } });
export const Patient = actor(class {
  bill(code) { remote(Billing, "1", { wait: false }).bill(code); }
  order(test) { service("Lab", { wait: false }).order(test); }
});
export const Pay = workflow(async () => "paid");
"#;

struct Clinic {
    url: String,
    process: Process,
    directory: tempfile::TempDir,
}

impl Clinic {
    fn start() -> Clinic {
        let directory = tempfile::tempdir().unwrap();
        std::fs::write(directory.path().join("a.js"), SCRIPT).unwrap();
        let (process, url) =
            super::clock::dev(directory.path(), "log", &["Billing", "Patient", "Pay"]);
        Clinic {
            url,
            process,
            directory,
        }
    }

    fn troupe(&self, words: &str) -> CommandOutput {
        troupe(&Vec::from_iter(
            words.split(' ').chain(["--url", &self.url]),
        ))
    }

    fn advance(&self, time: &str) {
        let body = json!({ "advance": time });
        HttpClient::new(&self.url)
            .post("/v1/dev/clock", &body)
            .expect(200);
    }
}

#[test]
fn an_expired_run_differs_from_one_that_was_never_started() {
    let clinic = Clinic::start();
    clinic
        .troupe("start Pay --key 1 --wait outcome")
        .expect_code(0);
    clinic.advance("8d");
    clinic
        .troupe("get Pay/1")
        .expect_code(1)
        .reports(&["ended as completed"]);
    assert!(
        !clinic
            .troupe("get Pay/2")
            .expect_code(1)
            .stderr
            .contains("expired")
    );
}

#[test]
fn data_from_the_future_does_not_start_on_the_real_clock() {
    let clinic = Clinic::start();
    clinic.advance("8d");
    let Clinic {
        process, directory, ..
    } = clinic;
    drop(process);
    let mut command = std::process::Command::new(tests::cluster::troupe_binary());
    command
        .args(["dev", "a.js", "--http", "127.0.0.1:0"])
        .current_dir(directory.path());
    tests::cluster::run(&mut command)
        .expect_code(1)
        .reports(&["--clock"]);
}

#[test]
fn a_failed_request_outlives_its_sender_only_if_that_is_not_erased() {
    let clinic = Clinic::start();
    clinic
        .troupe(r#"call Patient/ann order "erased-test""#)
        .expect_code(0);
    clinic
        .troupe(r#"call Patient/bob order "kept-test""#)
        .expect_code(0);
    clinic
        .troupe(r#"call Patient/ann bill "erased-code""#)
        .expect_code(0);
    let problems = || clinic.troupe("problems -o json").stdout;
    until("the problem", TIMEOUT, || {
        problems().contains("erased-code").then_some(())
    });
    clinic
        .troupe("erase Patient/ann --copies --force --yes")
        .expect_code(0);
    assert!(problems().contains("Billing") && !problems().contains("erased-code"));

    let backup = clinic.directory.path().join("new.backup");
    clinic
        .troupe(&format!("backup --to {}", backup.display()))
        .expect_code(0);
    assert!(!String::from_utf8_lossy(&std::fs::read(backup).unwrap()).contains("erased-code"));

    clinic.advance("2d");
    let letters = until("the dead letter", TIMEOUT, || {
        let letters = clinic.troupe("dead-letters list -o json").stdout;
        letters.contains("kept-test").then_some(letters)
    });
    assert!(!letters.contains("erased-"), "{letters}");
    for verb in ["retry", "discard"] {
        let refusal = clinic.troupe(&format!("dead-letters {verb} --to Lab"));
        refusal.expect_code(1).reports(&["--yes"]);
    }
    clinic
        .troupe("dead-letters retry --to Lab --yes")
        .expect_code(0);
}
