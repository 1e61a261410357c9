//! A workload that creates labelled instances in several statuses, for the benchmark of the console's lists.

use std::sync::atomic::{AtomicU64, Ordering};

use anyhow::ensure;
use api::CountPage;
use bytes::Bytes;
use serde_json::json;

use super::{Operation, Script, Workload};
use crate::servers::Servers;
use crate::workers::Model;

/// The number of values of the label `depot`. The label `customer` has a different value for each instance.
const DEPOTS: u64 = 7;

/// Creates one instance per operation. Of every ten, one fails, four complete and five keep waiting.
pub(crate) struct Parcels {
    model: Model,
    created: AtomicU64,
}

impl Parcels {
    pub(crate) fn new(model: Model) -> Parcels {
        Parcels {
            model,
            created: AtomicU64::new(0),
        }
    }
}

impl Workload for Parcels {
    fn name(&self) -> String {
        "parcel".to_owned()
    }

    fn scripts(&self) -> Vec<Script> {
        vec![self.model.scripts().parcel]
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
        let key = format!("parcel-{number}");
        match self.model {
            Model::Trees => Operation::post(
                format!("/v1/workers/Parcel/instances/{key}/messages?wait=turn"),
                scan.to_string(),
            ),
            Model::Workflows => Operation::post(
                "/v1/workers/Parcel/instances?wait=turn".to_owned(),
                json!({ "key": key, "input": scan }).to_string(),
            ),
        }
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
