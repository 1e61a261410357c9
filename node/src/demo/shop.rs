//! `troupe demo --keep`: runs the shop of `examples/shop` under light load, with some orders that fail or get stuck.

use std::time::Duration;

use anyhow::{Context, ensure};
use bench::Client;
use serde_json::{Value, json};
use transport::{Address, Bus, BusMessage, Headers, Namespace, Pattern, SubscribeOptions};

use super::cluster::Cluster;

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
    serve_payments(cluster).await?;
    let mut client = cluster.client(0).with_long_timeout();
    let files = SCRIPTS.map(|(name, source)| json!({ "name": name, "source": source }));
    post(&mut client, "/programs", None, &json!({ "files": files })).await?;
    let manifest = json!({ "supplier": "ceramics", "inMs": 1, "manifest": "mug,40\nlamp;12" });
    post(
        &mut client,
        "/workers/Supplier/messages",
        Some("manifest"),
        &manifest,
    )
    .await?;
    for number in 0..=FIRST_ORDERS {
        step(&mut client, number).await?;
    }
    Ok(async move {
        for number in FIRST_ORDERS + 1.. {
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
            "/workers/Order/messages",
            Some(&format!("place-{number}")),
            &order(number),
        )
        .await?;
    }
    if number > SHIPS_AFTER {
        let id = (number - SHIPS_AFTER).to_string();
        let path = format!("/v1/ns/{NAMESPACE}/workers/Order/instances/{id}/messages?start=never");
        let shipped = json!({ "type": "shipped", "id": id, "carrier": "post" });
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
        "type": "place",
        "id": number.to_string(),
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
    let reply = client
        .post(&format!("/v1/ns/{NAMESPACE}{path}"), idempotency_key, body)
        .await?;
    ensure!(
        reply.status.is_success(),
        "POST {path}: {}",
        String::from_utf8_lossy(&reply.body)
    );
    Ok(())
}

/// Starts the shop's external service on the cluster's bus.
async fn serve_payments(cluster: &Cluster) -> anyhow::Result<()> {
    let node = cluster.live().next().context("no node is running")?;
    let service = Address::bare(Namespace::new(NAMESPACE)?, "Payments")?;
    let subject = node
        .components
        .gateway
        .groups()
        .subjects()
        .service(&service);
    let bus = cluster.service_bus();
    let mut requests = bus
        .subscribe(Pattern::new(subject.as_str())?, SubscribeOptions::default())
        .await?;
    tokio::spawn(async move {
        while let Some(request) = requests.receive().await {
            if let Err(error) = answer(&bus, &request).await {
                tracing::error!(%error, "the payment service cannot answer a request");
            }
        }
    });
    Ok(())
}

async fn answer(bus: &dyn Bus, request: &BusMessage) -> anyhow::Result<()> {
    let call: Value = serde_json::from_slice(&request.payload)?;
    let payment = &call["args"][0];
    let result = match (call["type"].as_str(), payment["card"].as_str()) {
        (Some("charge"), Some(DECLINED_CARD)) => Err(("402", "card declined")),
        (Some("charge"), Some(UNAVAILABLE_CARD)) => Err(("503", "card network unavailable")),
        (Some("charge"), _) => Ok(
            json!({ "receipt": format!("receipt-{}", payment["order"].as_str().unwrap_or_default()) }),
        ),
        (Some("refund"), _) => Ok(Value::Null),
        _ => Err(("400", "expected `charge` or `refund`")),
    };
    let mut headers = Headers::new();
    if let Err((code, message)) = result {
        headers.set("Nats-Service-Error-Code", code)?;
        headers.set("Nats-Service-Error", message)?;
    }
    let body = result.map(|reply| reply.to_string()).unwrap_or_default();
    Ok(bus.respond(request, headers, body.into()).await?)
}
