//! Tests that each order is charged exactly once by a payment provider that returns errors, drops connections after
//! charging and replies late, while the node is killed. All attempts of a charge share one idempotency key.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde_json::{Value, json};
use tests::cluster::{Cluster, Options, run, troupe, troupe_binary};
use tests::services::{HttpServer, RecordedRequest};
use tests::wait::{TIMEOUT, until};

const ORDERS: usize = 1000;
const CLIENTS: usize = 8;
/// The number of orders whose responses are dropped until the node is killed.
const UNACKNOWLEDGED: usize = 50;

/// Charges an order, and retries the whole step if the call runs out of attempts.
const ORDER: (&str, &str) = (
    "order.js",
    r#"
export const Order = act((self, { complete }) => waitFor(m => m.order, m =>
  attempt(
    call(Http,
      computeState([m], m => ({ url: m.url, method: "POST", body: { order: m.order, cents: 100 }, ok: true, timeout: 300 })),
      paid => complete(readState(paid, p => p.body.charge)),
      { timeout: 1000, retry: { attempts: 3, backoff: 20 } }),
    { retry: { attempts: 50, backoff: 20 } })), { key: m => m.order });
"#,
);

/// The mock payment provider's records.
#[derive(Default)]
struct Books {
    requests: usize,
    /// Whether the provider drops the connection after charging, instead of responding.
    breaks: bool,
    /// The id of the charge made for each idempotency key.
    charges: BTreeMap<String, usize>,
    /// The ids of the charges made for each order.
    orders: BTreeMap<u64, Vec<usize>>,
}

impl Books {
    /// Charges the order, unless this key was already charged.
    fn charge(&mut self, key: &str, order: u64) -> usize {
        if let Some(charge) = self.charges.get(key) {
            return *charge;
        }
        let charge = self.charges.len() + 1;
        self.charges.insert(key.to_owned(), charge);
        self.orders.entry(order).or_default().push(charge);
        charge
    }
}

fn lock(books: &Mutex<Books>) -> MutexGuard<'_, Books> {
    books.lock().unwrap_or_else(PoisonError::into_inner)
}

fn response(status: &str, body: &Value) -> Option<String> {
    let body = body.to_string();
    let length = body.len();
    Some(format!(
        "HTTP/1.1 {status}\r\ncontent-type: application/json\r\ncontent-length: {length}\r\n\r\n{body}"
    ))
}

fn provide(books: &Mutex<Books>, received: &RecordedRequest) -> Option<String> {
    // A node that is killed may have sent only the headers.
    let order: Value = serde_json::from_str(&received.body).ok()?;
    let order = order["order"].as_u64().unwrap();
    let mut now = lock(books);
    now.requests += 1;
    let request = now.requests;
    // While no order gets a response, they retry in a fixed sequence, in which one order could get every error.
    if !now.breaks && request.is_multiple_of(5) {
        return response("500 Internal Server Error", &json!({ "try": "again" }));
    }
    let charge = now.charge(received.header("idempotency-key").unwrap(), order);
    let breaks = now.breaks;
    drop(now);
    if breaks || request.is_multiple_of(7) {
        return None;
    }
    if request.is_multiple_of(11) {
        std::thread::sleep(Duration::from_millis(450));
    }
    response("200 OK", &json!({ "charge": charge }))
}

/// Starts the provider, and returns options that allow requests to it.
fn provider() -> (Arc<Mutex<Books>>, HttpServer, Options) {
    let books: Arc<Mutex<Books>> = Arc::default();
    let kept = Arc::clone(&books);
    let server = HttpServer::start(move |received| provide(&kept, received));
    let options = Options {
        settings: format!("http_allow = [\"{}\"]\n", server.host()),
        ..Options::default()
    };
    (books, server, options)
}

#[test]
fn an_order_is_charged_once_whatever_fails() {
    let (books, server, options) = provider();
    let mut cluster = Cluster::single(&options);
    cluster.deploy(&[ORDER]);
    let url = format!("http://{}/charges", server.host());
    let send = |cluster: &Cluster, orders: std::ops::Range<usize>| {
        let node = cluster.any().http();
        for order in orders {
            let message = json!({ "order": order + 1, "url": url });
            node.post("/v1/workers/Order/messages", &message);
        }
    };
    send(&cluster, 0..ORDERS / 2 - UNACKNOWLEDGED);
    lock(&books).breaks = true;
    send(&cluster, ORDERS / 2 - UNACKNOWLEDGED..ORDERS / 2);
    until("a charge whose response is dropped", TIMEOUT, || {
        let orders = &lock(&books).orders;
        let last = orders.last_key_value().map(|(order, _)| *order as usize);
        (last > Some(ORDERS / 2 - UNACKNOWLEDGED)).then_some(())
    });
    cluster.nodes[0].kill();
    lock(&books).breaks = false;
    cluster.nodes[0].restart();
    send(&cluster, ORDERS / 2..ORDERS);
    assert_charged_once(&cluster, &books, ORDERS);
}

/// Waits for all orders to complete, and returns their results.
fn assert_charged_once(cluster: &Cluster, books: &Mutex<Books>, orders: usize) -> Vec<Value> {
    let mut results = Vec::new();
    let node = cluster.any().http();
    for order in 1..=orders {
        let path = format!("/v1/workers/Order/instances/{order}");
        let view = until("the end of an order", 4 * TIMEOUT, || {
            let view = node.get(&path).expect(200).body;
            let has_ended = view["status"] == "completed" || view["status"] == "failed";
            has_ended.then_some(view)
        });
        assert_eq!(view["status"], "completed", "{view}");
        results.push(view["result"].clone());
    }
    let books = lock(books);
    let twice = books.orders.iter().filter(|(_, charges)| charges.len() > 1);
    assert_eq!(twice.collect::<Vec<_>>(), [], "charged more than once");
    assert_eq!(books.orders.len(), orders);
    assert!(
        books.requests > orders + orders / 5,
        "only {} requests: the provider did not fail",
        books.requests
    );
    results
}

/// Validates an order with zod, and charges it in a step whose request Troupe resends.
const WORKFLOW_ORDER: &str = r#"
import { saga, step, until, workflow } from "troupe";
import { z } from "zod";

const OrderSchema = z.object({ order: z.number().int().positive(), url: z.string() });

async function charge({ order, url }) {
  const response = await fetch(url, { method: "POST", body: JSON.stringify({ order, cents: 100 }), timeout: 3000 });
  return (await response.json()).charge;
}

export const Order = workflow(class {
  isShipped = false;

  async run(input) {
    const order = OrderSchema.parse(input);
    return saga(async () => {
      const retry = { backoff: 1000, most: 1000 };
      const id = await step("charge", () => charge(order), { retry, undo: () => console.log("refund") });
      await until(() => this.isShipped);
      return { id, version: 1 };
    });
  }

  ship() { this.isShipped = true; }
});
"#;

/// Posts one request for each order. `request` returns the path and the body for the number of an order.
fn post_for_each(
    cluster: &Cluster,
    orders: std::ops::Range<usize>,
    request: &(dyn Fn(usize) -> (String, Value) + Sync),
) {
    let node = cluster.any().http();
    std::thread::scope(|scope| {
        for client in 0..CLIENTS {
            let (node, orders) = (&node, orders.clone());
            scope.spawn(move || {
                for order in orders.skip(client).step_by(CLIENTS) {
                    let (path, body) = request(order + 1);
                    let key = format!("{order}:{path}");
                    until("an accepted request", TIMEOUT, || {
                        let response =
                            node.try_post(&path, &[("Idempotency-Key", &key)], &body.to_string());
                        response.ok().filter(|response| response.status < 300)
                    });
                }
            });
        }
    });
}

fn ship(order: usize) -> (String, Value) {
    let path = format!("/v1/workers/Order/instances/{order}/messages");
    (path, json!({ "type": "ship", "args": [] }))
}

/// Three unoptimized nodes on one machine are slow, so only `./test slow` sends all orders.
fn workflow_order_count() -> usize {
    match std::env::var_os("TROUPE_TEST_SECONDS") {
        Some(_) => ORDERS,
        None => ORDERS / 10,
    }
}

#[test]
fn workflow_orders_are_charged_once_across_failovers_and_a_migration() {
    let (books, server, options) = provider();
    let packages = tests::services::packages();
    let mut cluster = Cluster::start(3, &options);
    let directory = tempfile::tempdir().unwrap();
    let modules = packages
        .canonicalize()
        .unwrap()
        .with_file_name("node_modules");
    std::os::unix::fs::symlink(modules, directory.path().join("node_modules")).unwrap();
    let deploy = |cluster: &Cluster, source: &str, arguments: &[&str]| {
        std::fs::write(directory.path().join("order.js"), source).unwrap();
        let mut command = std::process::Command::new(troupe_binary());
        command
            .current_dir(&directory)
            .args(["deploy", "order.js", "--url", &cluster.any().url()]);
        let report = run(command.args(arguments)).expect_code(0).stdout;
        assert!(!report.contains("not migrated"), "{report}");
    };
    deploy(&cluster, WORKFLOW_ORDER, &[]);
    let url = format!("http://{}/charges", server.host());
    let start = |order: usize| {
        let body = json!({ "key": order.to_string(), "input": { "order": order, "url": url } });
        ("/v1/workers/Order/instances".to_owned(), body)
    };
    let orders = workflow_order_count();
    let quarter = orders / 4;
    for round in 0..4 {
        let (first, end) = (round * quarter, (round + 1) * quarter);
        post_for_each(&cluster, first..end - CLIENTS, &start);
        until("the charges of the earlier orders", 4 * TIMEOUT, || {
            (lock(&books).orders.len() == end - CLIENTS).then_some(())
        });
        // The provider charges these orders without responding, so they are in doubt during the fault.
        lock(&books).breaks = true;
        post_for_each(&cluster, end - CLIENTS..end, &start);
        until("a charge whose response is dropped", TIMEOUT, || {
            lock(&books)
                .orders
                .contains_key(&(end as u64))
                .then_some(())
        });
        if round == 2 {
            let changed = WORKFLOW_ORDER
                .replace("version: 1", "version: 2")
                .replace("most: 1000", "most: 1500");
            deploy(&cluster, &changed, &["--migrate"]);
        } else {
            let leader = cluster.leader_of("Order", &end.to_string());
            cluster.nodes[leader].kill();
            cluster.nodes[leader].restart();
        }
        lock(&books).breaks = false;
        cluster.await_equal_replicas(4 * TIMEOUT);
    }
    post_for_each(&cluster, 0..orders, &ship);
    let results = assert_charged_once(&cluster, &books, orders);
    for (order, result) in (1..).zip(results) {
        assert_eq!(
            result,
            json!({ "id": lock(&books).orders[&order][0], "version": 2 })
        );
    }
    assert_orders_replay(&cluster);
}

fn assert_orders_replay(cluster: &Cluster) {
    cluster.await_equal_replicas(TIMEOUT);
    // Unoptimized nodes need more than the command's time limit to replay all orders.
    let verified = troupe(&[
        "verify",
        "Order",
        "--sample",
        "100",
        "--url",
        &cluster.any().url(),
    ]);
    verified.expect_code(0).prints(&["all as recorded"]);
}
