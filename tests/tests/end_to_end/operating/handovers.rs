//! Tests that the open HTTP requests of workers survive planned changes, and are sent once.

use std::io::{BufRead, BufReader, Write};
use std::net::{TcpListener, TcpStream};

use serde_json::json;
use tests::cluster::{Cluster, Options, troupe};
use tests::wait::{TIMEOUT, until};

/// More than a node forwards without an acknowledgement.
const STREAM_BYTES: usize = 5 << 18;
const RUNS: usize = 4;

/// It has no retries, so a run cannot complete if its request is lost.
const SCRIPT: &str = "import { step, workflow } from 'troupe';
export const Read = workflow(url => step('read', async () => {
  const reader = (await fetch(url, { method: 'POST' })).body.getReader();
  let length = 0;
  for (let part; !(part = await reader.read()).done;) length += part.value.length;
  return length;
}, { retry: false }));";

struct Scene {
    cluster: Cluster,
    server: TcpListener,
    /// The open requests. Every second one has received the beginning of a stream.
    open: Vec<TcpStream>,
}

impl Scene {
    fn new(nodes: usize) -> Scene {
        let server = TcpListener::bind("127.0.0.1:0").unwrap();
        let host = server.local_addr().unwrap();
        let options = Options {
            settings: format!("http_allow = ['{host}']"),
            ..Options::with_groups(1)
        };
        let cluster = Cluster::start(nodes, &options);
        cluster.deploy(&[("read.js", SCRIPT)]);
        let mut open = Vec::new();
        for run in 0..RUNS {
            let start = json!({ "key": run.to_string(), "config": format!("http://{host}/") });
            let started = cluster
                .any()
                .http()
                .post("/v1/workers/Read/instances", &start);
            assert!(started.status < 300, "{}", started.body);
            let (mut socket, _) = server.accept().unwrap();
            let mut lines = BufReader::new(&socket).lines();
            while !lines.next().unwrap().unwrap().is_empty() {}
            if run % 2 == 1 {
                socket
                    .write_all(head("text/event-stream", STREAM_BYTES + 1).as_bytes())
                    .unwrap();
                socket.write_all(b"x").unwrap();
            }
            open.push(socket);
        }
        Scene {
            cluster,
            server,
            open,
        }
    }

    fn command(&self, words: &[&str]) {
        troupe(&[words, &["--url", &self.cluster.any().url()]].concat()).expect_code(0);
    }

    fn respond(&mut self) {
        for (run, mut socket) in self.open.drain(..).enumerate() {
            let rest = match run % 2 {
                0 => head("text/plain", 2) + "ok",
                _ => "x".repeat(STREAM_BYTES),
            };
            socket.write_all(rest.as_bytes()).unwrap();
        }
    }

    fn check(&self, node: usize) {
        for run in 0..RUNS {
            let view = until("the run to end", TIMEOUT, || {
                let path = format!("/v1/workers/Read/instances/{run}");
                let view = self.cluster.nodes[node].http().get(&path).body;
                ["completed", "failed", "suspended"]
                    .contains(&view["status"].as_str()?)
                    .then_some(view)
            });
            assert_eq!(
                view["result"],
                [2, STREAM_BYTES + 1][run % 2],
                "{}",
                view["error"]
            );
        }
        self.server.set_nonblocking(true).unwrap();
        assert!(self.server.accept().is_err(), "a request was sent again");
    }

    /// Stops the leader, and responds while it waits.
    fn stop_leader(&mut self) -> usize {
        let leader = self.cluster.leader_of_shard(0);
        self.cluster.nodes[leader].process().signal("HUP");
        self.cluster.nodes[leader].process().signal("TERM");
        until("the node to wait", TIMEOUT, || {
            self.cluster.nodes[leader]
                .output()
                .contains("waiting for open requests")
                .then_some(())
        });
        self.respond();
        assert!(self.cluster.nodes[leader].await_exit().success());
        leader
    }
}

fn head(media_type: &str, length: usize) -> String {
    format!(
        "HTTP/1.1 200 OK\r\nconnection: close\r\ncontent-type: {media_type}\r\ncontent-length: {length}\r\n\r\n"
    )
}

#[test]
fn requests_survive_a_split_and_a_transfer_of_leadership() {
    let mut scene = Scene::new(3);
    let next = format!("node-{}", (scene.cluster.leader_of_shard(0) + 1) % 3 + 1);
    scene.command(&["cluster", "split", "--groups", "2", "--yes"]);
    scene.command(&["cluster", "transfer", "--shard", "0", "--to", &next]);
    scene.respond();
    scene.check(0);
}

#[test]
fn requests_survive_the_stop_of_their_leader() {
    let mut scene = Scene::new(3);
    let stopped = scene.stop_leader();
    scene.check((stopped + 1) % 3);
}

#[test]
fn a_single_node_finishes_its_requests_before_it_stops() {
    let mut scene = Scene::new(1);
    scene.stop_leader();
    scene.cluster.nodes[0].restart();
    scene.check(0);
}
