//! Tests `troupe schedules` and its HTTP routes.

use serde_json::json;
use tests::cluster::{Cluster, Options, troupe};
use tests::wait::{TIMEOUT, until};

const REPORT: (&str, &str) = (
    "report.js",
    "export const Report = act((self, { complete }) => complete('done'), { schedule: '0 6 1 * *', overlap: 'skip' })
export const Plain = act(() => noop())
",
);

#[test]
fn a_schedule_is_paused_resumed_and_triggered() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[REPORT]);
    let url = cluster.any().url();
    let shell = |arguments: &[&str]| troupe(&[arguments, &["--url", &url]].concat());
    let listed = shell(&["schedules"]).expect_code(0);
    listed.prints(&["Report", "0 6 1 * *", "-01T06:00:00Z"]);
    assert!(!listed.stdout.contains("Plain"), "{}", listed.stdout);

    let paused = shell(&["schedules", "pause", "Report"]).expect_code(0);
    paused.prints(&["Report", "paused"]);
    let view =
        || cluster.any().http().get("/v1/schedules").expect(200).body["schedules"][0].clone();
    assert_eq!(view()["paused"], true);
    shell(&["undeploy", "Report"]).expect_code(0);
    cluster.deploy(&[REPORT]);
    assert_eq!(view()["paused"], true);
    shell(&["schedules", "resume", "Report"]).expect_code(0);
    assert_eq!(view()["paused"], false);

    let triggered = shell(&["schedules", "trigger", "Report", "--output", "json"]);
    let run = triggered.expect_code(0).json()["runs"][0].clone();
    let status = |run: &str| {
        let got = shell(&["get", run, "--output", "json"]);
        (got.code == 0).then(|| got.json()["status"].clone())
    };
    let is_done = |run: &str| status(run) == Some(json!("completed"));
    until("the end of the run", TIMEOUT, || {
        is_done(run.as_str().unwrap()).then_some(())
    });
}

#[test]
fn runs_for_past_times_are_started_once() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[REPORT]);
    let url = cluster.any().url();
    let backfill = |name: &str, from: &str, to: &str| {
        let times = ["--from", from, "--to", to, "--url", &url];
        troupe(&[&["schedules", "backfill", name], &times[..]].concat())
    };
    let expected = [1, 2, 3].map(|month| format!("Report/2026-0{month}-01T06:00:00Z"));
    let runs = || {
        let page = cluster.any().http().get("/v1/workers/Report/instances");
        let page = page.expect(200).body["instances"].clone();
        let of = |run: &serde_json::Value| (run["key"].clone(), run["run"].clone());
        let runs = page.as_array().unwrap().iter().map(of);
        runs.collect::<Vec<_>>()
    };
    let (from, to) = ("2026-01-01T00:00:00Z", "2026-03-01T06:00:00Z");
    let started = backfill("Report", from, to).expect_code(0);
    assert_eq!(started.stdout.lines().collect::<Vec<_>>(), expected);
    until("a run for each time", TIMEOUT, || {
        (runs().len() == 3).then_some(())
    });
    let before = runs();
    let again = backfill("Report", from, to).expect_code(0);
    assert!(
        again.stderr.contains("3 of 3 runs already existed"),
        "{}",
        again.stderr
    );
    backfill("Report", "2026-04-01T00:00:00Z", "2026-04-01T06:00:00Z").expect_code(0);
    until("a run for the next time", TIMEOUT, || {
        (runs().len() == 4).then_some(())
    });
    assert!(before.iter().all(|run| runs().contains(run)));

    let future = backfill("Report", from, "2999-01-01T00:00:00Z").expect_code(1);
    assert!(future.stderr.contains("in the future"), "{}", future.stderr);
    let plain = backfill("Plain", from, to).expect_code(1);
    assert!(plain.stderr.contains("no `schedule`"), "{}", plain.stderr);
}
