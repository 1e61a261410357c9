//! Tests that each order is charged exactly once by a payment provider that returns errors, drops connections after
//! charging and replies late, while the node is killed. All attempts of a charge share one idempotency key.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::Duration;

use serde_json::{Value, json};
use tests::cluster::{Cluster, Options};
use tests::services::{HttpServer, RecordedRequest};
use tests::wait::{TIMEOUT, assert_eventually, until};

use crate::share_machine;

const ORDERS: usize = 1000;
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
    let order: Value = serde_json::from_str(&received.body).unwrap();
    let order = order["order"].as_u64().unwrap();
    let mut now = lock(books);
    now.requests += 1;
    let request = now.requests;
    if request.is_multiple_of(5) {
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

#[test]
fn an_order_is_charged_once_whatever_fails() {
    let _guard = share_machine();
    let books: Arc<Mutex<Books>> = Arc::default();
    let kept = Arc::clone(&books);
    let server = HttpServer::start(move |received| provide(&kept, received));
    let options = Options {
        settings: format!("http_allow = [\"{}\"]\n", server.host()),
        ..Options::default()
    };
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

    let node = cluster.any().http();
    for order in 1..=ORDERS {
        let path = format!("/v1/workers/Order/instances/{order}");
        let view = assert_eventually("the end of an order", 4 * TIMEOUT, || {
            let view = node.get(&path).expect(200).body;
            let has_ended = view["status"] == "completed" || view["status"] == "failed";
            has_ended.then_some(view)
        });
        assert_eq!(view["status"], "completed", "{view}");
    }
    let books = lock(&books);
    let twice = books.orders.iter().filter(|(_, charges)| charges.len() > 1);
    assert_eq!(twice.collect::<Vec<_>>(), [], "charged more than once");
    assert_eq!(books.orders.len(), ORDERS);
    assert!(
        books.requests > ORDERS + ORDERS / 5,
        "only {} requests: the provider did not fail",
        books.requests
    );
}
