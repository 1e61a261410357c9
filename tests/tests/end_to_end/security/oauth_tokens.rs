//! Tests that a worker can use the OAuth tokens that it receives, while history and recordings do not show them.

use serde_json::json;
use tests::cluster::{Cluster, Options, run, troupe_binary};
use tests::services::{HttpServer, RecordedRequest};

/// The random parts of the tokens.
const ACCESS: &str = "a0AfH6SMBx3Zq8Lm2Xv9Tb4Nc7Rk1";
const REFRESH: &str = "0gLq7Wd2Yp5Hs8Kf3Jv6";

const SCRIPT: &str = r#"import { actor, remote, step, workflow } from "troupe";
    export const Login = actor(class {
      async token(host) {
        const body = new URLSearchParams({ grant_type: "refresh_token", refresh_token: this.refresh ?? "none" });
        const request = async () => (await fetch(`http://${host}/token`, { method: "POST", body })).json();
        const issued = await step("token", request);
        this.refresh = issued.refresh_token;
        console.log("got", issued.access_token);
        return issued.access_token;
      }
      check() { throw new Error(`cannot use ${this.refresh}`); }
    });
    export const Report = workflow(async host => {
      const headers = { authorization: `Bearer ${await remote(Login, "shop").token(host)}` };
      return step("report", async () => (await fetch(`http://${host}/report`, { headers })).text());
    });"#;

fn respond(request: &RecordedRequest) -> Option<String> {
    let body = match request.header("authorization") {
        Some(sent) => (sent == format!("Bearer ya29.{ACCESS}")).to_string(),
        None => format!(
            r#"{{"access_token":"ya29.{ACCESS}","refresh_token":"1\/\/{REFRESH}","token_type":"Bearer"}}"#
        ),
    };
    let length = body.len();
    Some(format!(
        "HTTP/1.1 200 OK\r\ncontent-length: {length}\r\n\r\n{body}"
    ))
}

fn assert_hidden(what: &str, text: &str) {
    assert!(
        !text.contains(ACCESS) && !text.contains(REFRESH),
        "{what}: {text}"
    );
}

#[test]
fn a_token_is_in_no_view_of_history_and_no_recording() {
    let server = HttpServer::start(respond);
    let mut cluster = Cluster::single(&Options {
        settings: format!("http_allow = [\"{}\"]\n", server.host()),
        ..Options::default()
    });
    cluster.deploy(&[("report.js", SCRIPT)]);
    for key in ["1", "2"] {
        let input = json!({ "key": key, "config": server.host() });
        let report = cluster
            .any()
            .http()
            .post("/v1/workers/Report/instances?wait=outcome", &input);
        assert_eq!(report.body["outcome"]["result"], "true", "{}", report.body);
    }
    // The node that shows history has not always made the request.
    cluster.nodes[0].kill();
    cluster.nodes[0].restart();
    let node = cluster.any().http();
    for instance in ["Login/instances/shop", "Report/instances/2"] {
        let path = format!("/v1/workers/{instance}");
        let history = node.get(&format!("{path}/history")).expect(200).body;
        assert!(history.to_string().contains("[secret]"), "{history}");
        let steps = history["events"].as_array().unwrap().len();
        let pages = (1..=steps).flat_map(|it| {
            [
                format!("steps/{it}"),
                format!("history?cursor={it}&limit=1"),
            ]
        });
        for view in pages.chain(["states", "calls"].map(str::to_owned)) {
            assert_hidden(
                &view,
                &node
                    .get(&format!("{path}/{view}"))
                    .expect(200)
                    .body
                    .to_string(),
            );
        }
        assert_hidden(
            "stream",
            &format!("{:?}", node.follow(&format!("{path}/history"), None, steps)),
        );
        let fork = node.post(
            &format!("{path}/fork"),
            &json!({ "at": "1", "live": true, "for_ms": 60_000 }),
        );
        assert_hidden("fork", &fork.expect(200).body.to_string());
    }
    let moment = node.post("/v1/moments", &json!({ "instances": ["Login/shop"] }));
    assert_hidden("moment", &moment.expect(200).body.to_string());
    let message = json!({ "type": "token", "args": [server.host()] });
    let reply = node.post(
        "/v1/workers/Login/instances/shop/messages?wait=reply",
        &message,
    );
    assert_eq!(reply.body, format!("ya29.{ACCESS}"));
    check_recordings(&cluster);

    let path = "/v1/workers/Login/instances/shop/messages?wait=turn";
    node.post(path, &json!({ "type": "check" }));
    let problems = node.get("/v1/problems").expect(200).text;
    assert!(problems.contains("cannot use [secret]"), "{problems}");
}

fn check_recordings(cluster: &Cluster) {
    let directory = tempfile::tempdir().unwrap();
    std::fs::write(directory.path().join("report.js"), SCRIPT).unwrap();
    let troupe = |arguments: &[&str]| {
        let mut command = std::process::Command::new(troupe_binary());
        command.env("TROUPE_URL", cluster.any().url());
        run(command.current_dir(directory.path()).args(arguments))
    };
    troupe(&["record", "Login/shop", "--to", "login"]).expect_code(0);
    troupe(&["record", "Report/2", "--to", "report"]).expect_code(0);
    troupe(&["test"]).expect_code(0);
    for file in std::fs::read_dir(directory.path()).unwrap() {
        let path = file.unwrap().path();
        assert_hidden(
            &path.display().to_string(),
            &std::fs::read_to_string(&path).unwrap(),
        );
    }
    let midway = troupe(&["record", "Login/shop", "--from", "-1", "--to", "midway"]);
    midway.expect_code(1).reports(&["holds a token"]);
}
