//! `troupe demo --keep`: runs the shop of `examples/shop` under light load, with some orders that fail or get stuck.

use std::time::Duration;

use anyhow::ensure;
use bench::Client;
use serde_json::{Value, json};
use transport::{Address, Namespace};

use super::cluster::Cluster;
use super::service::{self, Request, Response};
use super::wait::{SETTLE_WITHIN, until_ok};

pub(super) const NAMESPACE: &str = "shop";

const SCRIPTS: [(&str, &str); 4] = [
    ("order.ts", include_str!("../../../examples/shop/order.ts")),
    ("stock.ts", include_str!("../../../examples/shop/stock.ts")),
    (
        "account.ts",
        include_str!("../../../examples/shop/account.ts"),
    ),
    (
        "report.ts",
        include_str!("../../../examples/shop/report.ts"),
    ),
];

const PRODUCTS: [(&str, u64); 5] = [
    ("mug", 1400),
    ("lamp", 5900),
    ("notebook", 850),
    ("backpack", 7900),
    ("gift-card", 2500),
];
const CITIES: [(&str, &str); 4] = [
    ("Lyon", "FR"),
    ("Graz", "AT"),
    ("Turin", "IT"),
    ("Leiden", "NL"),
];
const DECLINED_CARD: &str = "visa-0002";
const UNAVAILABLE_CARD: &str = "amex-0005";

/// The orders that are placed at once, so that the console has something to show.
const FIRST_ORDERS: u64 = 60;
const ORDER_EVERY: Duration = Duration::from_secs(1);
/// An order ships when this many later orders have been placed.
const SHIPS_AFTER: u64 = 15;
/// Orders that have problems are 5, 7, 14 and 17, and those that follow them at this distance.
const PROBLEMS_EVERY: u64 = 40;

/// Deploys the shop and places the first orders. Returns a future that places further orders until it is dropped.
pub(super) async fn open(
    cluster: &Cluster,
) -> anyhow::Result<impl Future<Output = anyhow::Result<()>> + use<>> {
    let payments = Address::bare(Namespace::new(NAMESPACE)?, "Payments")?;
    service::serve(cluster, &payments, answer_payment).await?;
    let mut client = cluster.client(0).with_timeout(SETTLE_WITHIN);
    let files = SCRIPTS.map(|(name, source)| json!({ "name": name, "source": source }));
    let project = json!({ "name": compiler::modules::MANIFEST, "source": r#"{ "name": "shop" }"# });
    let request = json!({ "files": files, "modules": [project] });
    post(&mut client, "/programs", None, &request).await?;
    // The second line is invalid, so that the console has a dead letter to show.
    let manifest = json!({ "type": "announce", "args": ["delivery-1", "mug,40\nlamp;12", 1] });
    post(
        &mut client,
        "/workers/Supplier/instances/ceramics/messages",
        Some("manifest"),
        &manifest,
    )
    .await?;
    for number in 0..=FIRST_ORDERS {
        step(&mut client, number).await?;
    }
    Ok(async move {
        for number in FIRST_ORDERS + 1..=u64::MAX {
            tokio::time::sleep(ORDER_EVERY).await;
            // The user may pause, undeploy or change any worker, so a rejected message is expected.
            if let Err(error) = step(&mut client, number).await {
                tracing::debug!(%error, "the shop rejected a message");
            }
        }
        Ok(())
    })
}

/// Places an order and ships an earlier one. Restocks now and then.
async fn step(client: &mut Client, number: u64) -> anyhow::Result<()> {
    if number.is_multiple_of(500) {
        for (sku, _) in PRODUCTS {
            let path = format!("/workers/Stock/instances/{sku}/messages");
            post(
                client,
                &path,
                Some(&format!("restock-{number}")),
                &json!({ "type": "restock", "args": [500] }),
            )
            .await?;
        }
    }
    if number > 0 {
        post(
            client,
            "/workers/Order/instances",
            Some(&format!("place-{number}")),
            &json!({ "key": number.to_string(), "input": order(number) }),
        )
        .await?;
    }
    if number > SHIPS_AFTER {
        let id = (number - SHIPS_AFTER).to_string();
        let path = format!("/v1/ns/{NAMESPACE}/workers/Order/instances/{id}/messages?start=never");
        let shipped = json!({ "type": "ship", "args": ["post"] });
        // An order that has failed rejects the message.
        client
            .post(&path, Some(&format!("ship-{id}")), &shipped)
            .await?;
    }
    Ok(())
}

fn order(number: u64) -> Value {
    let (sku, cents) = PRODUCTS[(number % 4) as usize];
    let (city, country) = CITIES[(number / 3 % 4) as usize];
    let mut order = json!({
        "customer": format!("customer-{}", number % 12 + 1),
        "card": "visa-4242",
        "items": [{ "sku": sku, "quantity": number % 3 + 1, "cents": cents }],
        "address": { "city": city, "country": country },
    });
    match number % PROBLEMS_EVERY {
        5 => order["card"] = DECLINED_CARD.into(),
        // An order without an address triggers the deliberate bug in `order.ts`.
        7 => (order["items"][0]["sku"], order["address"]) = ("gift-card".into(), Value::Null),
        14 => order["items"][0]["sku"] = "poster".into(),
        17 => order["card"] = UNAVAILABLE_CARD.into(),
        _ => {}
    }
    order
}

async fn post(
    client: &mut Client,
    path: &str,
    idempotency_key: Option<&str>,
    body: &Value,
) -> anyhow::Result<()> {
    let path = format!("/v1/ns/{NAMESPACE}{path}");
    let reply = until_ok(async || client.post(&path, idempotency_key, body).await).await?;
    ensure!(
        reply.status.is_success(),
        "POST {path}: {}",
        String::from_utf8_lossy(&reply.body)
    );
    Ok(())
}

/// Implements the shop's external service.
fn answer_payment(request: &Request) -> Response {
    let payment = &request.args[0];
    match (request.method.as_str(), payment["card"].as_str()) {
        ("charge", Some(DECLINED_CARD)) => Response::Error(402, "card declined"),
        ("charge", Some(UNAVAILABLE_CARD)) => Response::Error(503, "card network unavailable"),
        ("charge", _) => {
            let order = payment["order"].as_str().unwrap_or_default();
            Response::Result(json!({ "receipt": format!("receipt-{order}") }))
        }
        ("refund", _) => Response::Result(Value::Null),
        _ => Response::Error(400, "expected `charge` or `refund`"),
    }
}
