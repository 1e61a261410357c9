//! The example workers and transactions, embedded in the binary so that the demo needs no files.

use anyhow::Context;
use api::DeployResponse;
use serde::Deserialize;
use serde_json::json;

use super::cluster::Cluster;
use super::wait::{SETTLE_WITHIN, until_ok};

const SCRIPTS: &[(&str, &str)] = &[
    (
        "transfer.js",
        include_str!("../../../examples/transfer/transfer.js"),
    ),
    (
        "ledger.js",
        include_str!("../../../examples/transfer/ledger.js"),
    ),
    (
        "notification.js",
        include_str!("../../../examples/transfer/notification.js"),
    ),
    (
        "monitor.js",
        include_str!("../../../examples/fraud/monitor.js"),
    ),
    (
        "alerts.js",
        include_str!("../../../examples/fraud/alerts.js"),
    ),
    (
        "report.js",
        include_str!("../../../examples/report/report.js"),
    ),
    (
        "aggregator.js",
        include_str!("../../../examples/report/aggregator.js"),
    ),
    (
        "formatting.js",
        include_str!("../../../examples/report/formatting.js"),
    ),
    (
        "email.js",
        include_str!("../../../examples/report/email.js"),
    ),
    (
        "workflows/cashback.ts",
        include_str!("../../../examples/workflows/cashback.ts"),
    ),
    (
        "workflows/booking.ts",
        include_str!("../../../examples/workflows/booking.ts"),
    ),
];
const TRANSACTIONS: &str = include_str!("../../../examples/data/transactions.jsonl");

/// The largest transfer that the example's ledger accepts. Must match `TRANSFER_LIMIT` in `ledger.js`.
pub(super) const TRANSFER_LIMIT: u64 = 1_000_000;

/// The cashback that one user can get. Must match `BUDGET_CENTS` in `cashback.ts`.
pub(super) const CASHBACK_BUDGET: u64 = 5_000;

/// The most seats that a show sells in one booking. Must match `SEATS_MAX` in `booking.ts`.
pub(super) const SEATS_MAX: u64 = 4;

/// The external service that `booking.ts` calls.
pub(super) const BANK: &str = "Bank";

/// One line of `examples/data/transactions.jsonl`.
#[derive(Clone, Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
pub(super) struct Transaction {
    pub id: String,
    /// The payer.
    pub user_id: String,
    /// The payee.
    pub to: String,
    /// The amount in cents.
    pub amount: u64,
    /// The time in ISO 8601.
    pub at: String,
    /// The original line of the file.
    #[serde(skip)]
    pub line: String,
}

impl Transaction {
    /// Returns the date as `YYYY-MM-DD`.
    pub(super) fn day(&self) -> &str {
        self.at.get(..10).unwrap_or(&self.at)
    }

    /// Returns the message that initiates the transfer.
    pub(super) fn transfer(&self) -> serde_json::Value {
        json!({
            "type": "INITIATE_TRANSFER",
            "id": self.id,
            "from": self.user_id,
            "to": self.to,
            "amount": self.amount,
            "day": self.day(),
        })
    }

    /// Returns the request that starts the cashback workflow.
    pub(super) fn cashback(&self) -> serde_json::Value {
        json!({ "key": self.id, "input": { "userId": self.user_id, "amount": self.amount } })
    }

    /// Returns whether the example's ledger accepts the transfer.
    pub(super) fn is_within_limit(&self) -> bool {
        self.amount <= TRANSFER_LIMIT
    }
}

/// Parses the transactions, in file order.
pub(super) fn transactions(limit: Option<usize>) -> anyhow::Result<Vec<Transaction>> {
    TRANSACTIONS
        .lines()
        .take(limit.unwrap_or(usize::MAX))
        .map(|line| {
            let mut transaction: Transaction =
                serde_json::from_str(line).context("in examples/data/transactions.jsonl")?;
            line.clone_into(&mut transaction.line);
            Ok(transaction)
        })
        .collect()
}

/// Deploys all examples; returns the names of their workers.
pub(super) async fn deploy(cluster: &Cluster) -> anyhow::Result<Vec<String>> {
    let files: Vec<_> = SCRIPTS
        .iter()
        .map(|(name, source)| json!({ "name": name, "source": source }))
        .collect();
    let request = json!({ "files": files });
    let mut client = cluster.client(0).with_timeout(SETTLE_WITHIN);
    // On a busy machine, one attempt can outlast the client's own retries. Deploying twice changes nothing.
    let reply = until_ok(async || client.post("/v1/programs", None, &request).await).await?;
    let text = String::from_utf8_lossy(&reply.body).into_owned();
    anyhow::ensure!(
        reply.status.is_success(),
        "cannot deploy the examples: {text}"
    );
    let response: DeployResponse = serde_json::from_str(&text)?;
    anyhow::ensure!(
        response.unserved.iter().all(|name| name == BANK),
        "the examples send to names that have no worker or service: {:?}",
        response.unserved
    );
    let workers = response
        .programs
        .into_iter()
        .flat_map(|program| program.workers);
    Ok(workers.map(|worker| worker.name).collect())
}
