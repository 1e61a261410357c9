//! A workload that creates labelled instances in several statuses, for the benchmark of the console's lists.

use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::ensure;
use api::CountPage;
use bytes::Bytes;
use serde_json::json;

use super::{Operation, Script, Workload};
use crate::servers::Servers;

/// The number of values of the label `depot`. The label `customer` has a different value for each instance.
const DEPOTS: u64 = 7;

/// Creates one instance per operation. Of every ten, one fails, four complete and five keep waiting.
#[derive(Default)]
pub(crate) struct Parcels {
    created: AtomicU64,
}

impl Workload for Parcels {
    fn name(&self) -> String {
        "parcel".to_owned()
    }

    fn scripts(&self) -> Vec<Script> {
        vec![("parcel.js", include_str!("../workers/parcel.js"))]
    }

    fn operation(&self, number: u64) -> Operation {
        let outcome = match number % 10 {
            0 => "lost",
            1..=4 => "delivered",
            _ => "waiting",
        };
        let (depot, customer) = (
            format!("depot-{}", number % DEPOTS),
            format!("customer-{number}"),
        );
        let scan =
            json!({ "type": "SCAN", "depot": depot, "customer": customer, "outcome": outcome });
        let path = format!("/v1/workers/Parcel/instances/parcel-{number}/messages?wait=turn");
        Operation::post(path, scan.to_string())
    }

    fn done(&self, _number: u64, _response: &Bytes) -> Result<(), String> {
        self.created.fetch_add(1, Ordering::Relaxed);
        Ok(())
    }

    fn unknown(&self, _number: u64) {}

    async fn check(&self, servers: &Servers) -> anyhow::Result<String> {
        let counts: CountPage = servers.client(0).get("/v1/instances/counts").await?;
        let parcels = counts.workers.iter().find(|worker| worker.name == "Parcel");
        let found = parcels.map_or(0, |worker| worker.instances);
        let created = self.created.load(Ordering::Relaxed);
        ensure!(
            found >= created,
            "{created} instances were created, but only {found} exist"
        );
        Ok(format!("{found} instances exist"))
    }
}
