//! Kills the leader of three nodes while steps, an undo and an actor's method wait for their responses.
//!
//! The judge is the ledger of an external provider, which performs one request for each idempotency key. It withholds
//! chosen responses until the leader is dead, so the crash happens at the same places on a machine of any speed.

use std::collections::BTreeSet;
use std::sync::{Arc, OnceLock};
use std::time::Duration;

use serde_json::json;
use tests::cluster::{Cluster, HttpClient, Options, troupe};
use tests::services::{HttpServer, RecordedRequest};
use tests::wait::until;

/// Allows for unoptimized nodes on a busy machine.
const TIMEOUT: Duration = Duration::from_secs(120);

const SHOP: &str = r#"
import { actor, instanceKey, remote, saga, step, workflow } from "troupe";

async function post(order, action) {
  const response = await fetch(`http://PROVIDER/${order}/${action}`, { method: "POST" });
  if (!response.ok) throw new Error(`${action}: status ${response.status}`);
  return response.text();
}

export const Customer = actor(class {
  orders = [];

  async thank(order) {
    this.orders.push(order);
    await step("mail", () => post(order, "mail"), { idempotent: true });
  }
});

export const Order = workflow(() => saga(async () => {
  const order = instanceKey();
  await step("reserve", () => post(order, "reserve"), { undo: () => post(order, "release"), idempotent: true });
  const receipt = await step("charge", () => post(order, "charge"), { undo: () => post(order, "refund"), idempotent: true });
  await step("ship", () => post(order, "ship"), { idempotent: true });
  await remote(Customer, "ann").thank(order);
  return receipt;
}));
"#;

struct Order {
    key: &'static str,
    /// The action whose response is outstanding when the leader dies.
    interrupted: &'static str,
    /// Whether the provider refuses to ship the order.
    is_refused: bool,
}

#[rustfmt::skip]
const ORDERS: [Order; 6] = [
    Order { key: "a", interrupted: "charge", is_refused: false },
    Order { key: "b", interrupted: "ship", is_refused: false },
    Order { key: "c", interrupted: "mail", is_refused: false },
    Order { key: "d", interrupted: "charge", is_refused: true },
    Order { key: "e", interrupted: "ship", is_refused: true },
    Order { key: "f", interrupted: "refund", is_refused: true },
];

struct Provider {
    server: HttpServer,
    released: Arc<OnceLock<()>>,
}

impl Provider {
    fn start() -> Self {
        let released = Arc::new(OnceLock::new());
        let shared = Arc::clone(&released);
        let server = HttpServer::start(move |request| Some(respond(request, &shared)));
        Self { server, released }
    }

    fn release_responses(&self) {
        self.released.set(()).unwrap();
    }

    /// Returns how often a request has arrived, with any idempotency key.
    fn attempts(&self, order: &Order, action: &str) -> usize {
        let requests = self.server.requests();
        requests
            .iter()
            .filter(|request| target(request) == (order.key, action))
            .count()
    }

    /// Returns the actions for an order, without those whose idempotency key any earlier request had.
    fn ledger(&self, order: &Order) -> Vec<String> {
        let mut seen = BTreeSet::new();
        let mut actions = Vec::new();
        for request in self.server.requests() {
            let is_new = seen.insert(request.header("idempotency-key").unwrap().to_owned());
            let (key, action) = target(&request);
            if is_new && key == order.key {
                actions.push(action.to_owned());
            }
        }
        actions
    }
}

/// Returns the order and the action of a request.
fn target(request: &RecordedRequest) -> (&str, &str) {
    request.path[1..].split_once('/').unwrap()
}

fn respond(request: &RecordedRequest, released: &OnceLock<()>) -> String {
    let (key, action) = target(request);
    let order = ORDERS.iter().find(|order| order.key == key).unwrap();
    if action == order.interrupted {
        released.wait();
    }
    // Only a decline is a refusal even in response to a resent request.
    let (status, body) = if action == "ship" && order.is_refused {
        ("402 Payment Required", "declined".to_owned())
    } else {
        ("200 OK", format!("{action} of {key}"))
    };
    let length = body.len();
    format!("HTTP/1.1 {status}\r\nconnection: close\r\ncontent-length: {length}\r\n\r\n{body}")
}

#[test]
fn sagas_and_an_actor_perform_each_step_once_although_their_leader_is_killed() {
    let provider = Provider::start();
    let host = provider.server.host();
    // With one group, the same node leads all instances.
    let options = Options {
        settings: format!("shards = 2\nhttp_allow = ['{host}']"),
        ..Options::with_groups(1)
    };
    let mut cluster = Cluster::start(3, &options);
    cluster.deploy(&[("shop.js", &SHOP.replace("PROVIDER", &host))]);
    for order in &ORDERS {
        let start = json!({ "key": order.key });
        cluster
            .any()
            .http()
            .post("/v1/workers/Order/instances", &start)
            .expect(202);
    }
    until("every order to wait for the provider", TIMEOUT, || {
        let is_waiting = |order: &Order| provider.attempts(order, order.interrupted) > 0;
        ORDERS.iter().all(is_waiting).then_some(())
    });

    let leader = cluster.leader_of_shard(0);
    cluster.nodes[leader].kill();
    provider.release_responses();
    for order in &ORDERS {
        check_result(&cluster.any().http(), order);
    }

    cluster.nodes[leader].restart();
    cluster.await_equal_replicas(TIMEOUT);
    let restarted = &cluster.nodes[leader];
    check_customer(&restarted.http());
    for worker in ["Order", "Customer"] {
        let verified = troupe(&["verify", worker, "--complete", "--url", &restarted.url()]);
        verified.expect_code(0).prints(&["all as recorded"]);
    }
    // The ledger is checked last, because neither the restart nor the replay may add to it.
    for order in &ORDERS {
        check_ledger(&provider, order);
    }
}

fn check_result(node: &HttpClient, order: &Order) {
    let path = format!("/v1/workers/Order/instances/{}", order.key);
    let ended = until(&format!("order {} to end", order.key), TIMEOUT, || {
        let view = node.get(&path).expect(200).body;
        matches!(
            view["status"].as_str()?,
            "completed" | "failed" | "suspended"
        )
        .then_some(view)
    });
    if order.is_refused {
        assert_eq!(ended["status"], "failed", "{ended}");
        let message = ended["error"]["message"].as_str().unwrap();
        assert!(message.contains("ship: status 402"), "{ended}");
    } else {
        assert_eq!(
            ended["result"],
            format!("charge of {}", order.key),
            "{ended}"
        );
    }
}

fn check_customer(node: &HttpClient) {
    let view = node
        .get("/v1/workers/Customer/instances/ann")
        .expect(200)
        .body;
    let mut thanked: Vec<String> =
        serde_json::from_value(view["state"][0]["orders"].clone()).unwrap();
    thanked.sort();
    assert_eq!(thanked, ["a", "b", "c"]);
}

fn check_ledger(provider: &Provider, order: &Order) {
    let expected: &[&str] = if order.is_refused {
        &["reserve", "charge", "ship", "refund", "release"]
    } else {
        &["reserve", "charge", "ship", "mail"]
    };
    assert_eq!(provider.ledger(order), expected, "order {}", order.key);
    assert!(
        provider.attempts(order, order.interrupted) > 1,
        "the crash did not interrupt order {}",
        order.key
    );
}
