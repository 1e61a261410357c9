//! The demo's checks, whose expected values come from the inputs that it sent. A check with nothing to compare fails.

use std::collections::BTreeMap;
use std::time::Instant;

use anyhow::Context;
use api::{Accepted, InstanceView, StoryView};
use bench::Client;
use serde_json::{Value, json};

use super::bank::Operation;
use super::cluster::Cluster;
use super::examples::{CASHBACK_BUDGET, Transaction};
use super::report;
use super::sagas::Sagas;
use super::wait::{POLL_INTERVAL, SETTLE_WITHIN, until_ok};
use crate::output;

/// The number of instances whose history is replayed, besides the sagas.
const REPLAYED_INSTANCES: usize = 60;
/// The maximum number of lines of the message tree to print.
const TREE_LINES: usize = 14;

/// Runs the checks and tracks whether all have passed.
pub(super) struct Checks<'a> {
    cluster: &'a Cluster,
    transactions: &'a [Transaction],
    client: Client,
    passed: bool,
}

impl<'a> Checks<'a> {
    pub(super) fn new(cluster: &'a Cluster, transactions: &'a [Transaction]) -> Checks<'a> {
        Checks {
            cluster,
            transactions,
            client: cluster.client(0),
            passed: true,
        }
    }

    pub(super) fn passed(&self) -> bool {
        self.passed
    }

    fn record(&mut self, passed: bool, text: &str) {
        report::check(passed, text);
        self.passed &= passed;
    }

    /// Checks that every acknowledged message was applied exactly once, by comparing transaction counts and account
    /// balances.
    pub(super) async fn exactly_once(&mut self) -> anyhow::Result<()> {
        let (mut seen, mut balances) = (BTreeMap::new(), BTreeMap::new());
        let (mut paid, mut rejected) = (0_u64, 0_u64);
        for transaction in self.transactions {
            *seen.entry(transaction.user_id.as_str()).or_insert(0_u64) += 1;
            if transaction.is_within_limit() {
                paid += 1;
                let amount = i64::try_from(transaction.amount)?;
                *balances.entry(transaction.user_id.as_str()).or_insert(0) -= amount;
                *balances.entry(transaction.to.as_str()).or_insert(0) += amount;
            } else {
                rejected += 1;
            }
        }
        let notices = json!({ "successes": paid, "failures": rejected });
        let settled = self
            .settles("NotificationService", "default", &notices)
            .await?;
        self.record(
            settled,
            &format!("{paid} transfers confirmed, {rejected} rejected, one notification each"),
        );
        let wrong = self.differing("FraudMonitor", "seen", &seen).await?;
        let count = self.transactions.len();
        self.record(
            wrong.is_empty() && count > 0,
            &format!(
                "{} fraud monitors counted {count} transactions, each once{}",
                seen.len(),
                list(&wrong)
            ),
        );
        let wrong = self
            .differing("LedgerService", "balance", &balances)
            .await?;
        let sum: i64 = balances.values().sum();
        self.record(
            wrong.is_empty() && sum == 0 && count > 0,
            &format!(
                "{} account balances are correct to the cent and sum to 0{}",
                balances.len(),
                list(&wrong)
            ),
        );
        Ok(())
    }

    /// Checks the wallets, which are actors that workflows call once per transaction.
    pub(super) async fn cashback(&mut self) -> anyhow::Result<()> {
        let (mut payments, mut cents) = (BTreeMap::new(), BTreeMap::new());
        for transaction in self.transactions {
            let user = transaction.user_id.as_str();
            *payments.entry(user).or_insert(0_u64) += 1;
            let granted = cents.entry(user).or_insert(0);
            *granted = CASHBACK_BUDGET.min(*granted + transaction.amount / 100);
        }
        let mut wrong = self.differing("Wallet", "payments", &payments).await?;
        wrong.extend(self.differing("Wallet", "cents", &cents).await?);
        let count = self.transactions.len();
        let text = format!(
            "{count} workflows paid a cashback into {} actors, each once{}",
            cents.len(),
            list(&wrong)
        );
        self.record(wrong.is_empty() && count > 0, &text);
        Ok(())
    }

    /// Checks that exactly the refused bookings have failed, and that the others have reserved their seats once.
    pub(super) async fn saga_outcomes(
        &mut self,
        sagas: &Sagas,
        statuses: &[String],
    ) -> anyhow::Result<()> {
        let mut wrong = Vec::new();
        let mut seats = 0;
        for (booking, status) in sagas.bookings.iter().zip(statuses) {
            let expected = if booking.is_refused() {
                "failed"
            } else {
                "completed"
            };
            if status != expected {
                wrong.push(format!("Booking/{} is {status}", booking.key));
            }
            if !booking.is_refused() {
                seats += booking.seats;
            }
        }
        let are_sold = self
            .settles("Show", &sagas.show, &json!({ "sold": seats }))
            .await?;
        let count = |wanted: &str| statuses.iter().filter(|status| *status == wanted).count();
        let text = format!(
            "{} sagas completed and reserved {seats} seats, {} were refused and undone{}",
            count("completed"),
            count("failed"),
            list(&wrong)
        );
        self.record(wrong.is_empty() && are_sold, &text);
        Ok(())
    }

    /// Checks that the bank has charged each booking once, and refunded exactly the refused ones.
    pub(super) fn ledger(&mut self, sagas: &Sagas) {
        let bank = sagas.bank();
        let wrong = bank.audit(&sagas.expected_ledger());
        let repeated = bank.repeated_requests();
        let text = format!(
            "the bank's ledger has {} charges and {} refunds, each once, although {repeated} requests were resent{}",
            bank.count(Operation::Charge),
            bank.count(Operation::Refund),
            list(&wrong)
        );
        // Each saga has lost a reply, so fewer repetitions would mean that one was not interrupted.
        self.record(wrong.is_empty() && repeated >= sagas.bookings.len(), &text);
    }

    /// Waits until an instance's outermost state has the expected properties. Returns `false` on timeout.
    async fn settles(&mut self, name: &str, key: &str, expected: &Value) -> anyhow::Result<bool> {
        let start = Instant::now();
        loop {
            let path = format!("/v1/workers/{name}/instances/{key}");
            // An instance does not exist before its first message has arrived.
            let view: InstanceView = until_ok(async || self.client.get(&path).await).await?;
            let state = first_state(&view);
            let wanted = expected
                .as_object()
                .context("the expectation is an object")?;
            if wanted
                .iter()
                .all(|(property, value)| state.get(property) == Some(value))
            {
                return Ok(true);
            }
            if start.elapsed() > SETTLE_WITHIN {
                report::fact(&format!("{name}/{key} is {state}, expected {expected}"));
                return Ok(false);
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Returns the keys of instances whose `property` still differs from the expected value after the timeout.
    async fn differing<T: Copy + Into<Value>>(
        &mut self,
        name: &str,
        property: &str,
        expected: &BTreeMap<&str, T>,
    ) -> anyhow::Result<Vec<String>> {
        let start = Instant::now();
        let mut wrong: Vec<String> = expected.keys().map(|key| (*key).to_owned()).collect();
        loop {
            let mut still = Vec::new();
            for key in wrong {
                let path = format!("/v1/workers/{name}/instances/{key}");
                // An instance does not exist before its first message has arrived.
                let view = self.client.get::<InstanceView>(&path).await.ok();
                let value = view.and_then(|view| first_state(&view).get(property).cloned());
                if value != Some(expected[key.as_str()].into()) {
                    still.push(key);
                }
            }
            if still.is_empty() || start.elapsed() > SETTLE_WITHIN {
                return Ok(still);
            }
            wrong = still;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Checks that all replicas of each shard have the same state.
    pub(super) async fn replicas_agree(&mut self) -> anyhow::Result<()> {
        let start = Instant::now();
        loop {
            let mut replicas: BTreeMap<u32, Vec<(u64, String)>> = BTreeMap::new();
            for node in self.cluster.live() {
                let groups = node.components.gateway.groups();
                for shard in groups.status().await.shards {
                    if let Some(hash) = shard.state_hash.filter(|_| groups.holds(shard.shard)) {
                        let state = (shard.applied, hash.to_string());
                        replicas.entry(shard.shard.0).or_default().push(state);
                    }
                }
            }
            let equal = replicas.values().filter(|states| {
                states.len() == 3 && states.iter().all(|state| *state == states[0])
            });
            let equal = equal.count();
            let all = self.cluster.shard_count();
            if equal == all || start.elapsed() > SETTLE_WITHIN {
                let text = format!("{equal} of {all} shards have equal state hashes on 3 replicas");
                self.record(equal == all && all > 0, &text);
                return Ok(());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    /// Checks that replaying recorded inputs produces the recorded effects.
    pub(super) async fn replays_agree(&mut self, sagas: &Sagas) -> anyhow::Result<()> {
        let start = Instant::now();
        let users: std::collections::BTreeSet<&str> = self
            .transactions
            .iter()
            .map(|transaction| transaction.user_id.as_str())
            .collect();
        let mut instances = Vec::new();
        for user in users.into_iter().take(REPLAYED_INSTANCES / 3) {
            instances.extend(["FraudMonitor", "LedgerService", "Wallet"].map(|name| (name, user)));
        }
        for booking in &sagas.bookings {
            instances.push(("Booking", booking.key.as_str()));
        }
        let node = &self.cluster.any_node()?.components;
        let mut turns = 0;
        let mut differing = Vec::new();
        for (name, key) in instances {
            let address = node.gateway.address("default", name, Some(key))?;
            // A history is unavailable while leadership returns to the restarted node. A difference is not retried.
            let verified = until_ok(async || Ok(node.inspection.verify(&address).await?)).await?;
            turns += verified.replayed.turns;
            if let Some(step) = verified.replayed.first_difference {
                differing.push(format!("{name}/{key} at step {step}"));
            }
        }
        let text = format!(
            "{turns} recorded turns replayed in {} ms with the same effects{}",
            start.elapsed().as_millis(),
            list(&differing)
        );
        self.record(differing.is_empty() && turns > 0, &text);
        Ok(())
    }

    /// Runs the example's daily report for the busiest day and checks its result.
    pub(super) async fn report_of_the_day(&mut self) -> anyhow::Result<()> {
        let mut days: BTreeMap<&str, u64> = BTreeMap::new();
        for transaction in self
            .transactions
            .iter()
            .filter(|each| each.is_within_limit())
        {
            *days.entry(transaction.day()).or_default() += 1;
        }
        let (day, count) = days
            .iter()
            .max_by_key(|(_, count)| **count)
            .context("there is a day")?;
        let settled = self
            .settles("DataAggregatorService", day, &json!({ "count": count }))
            .await?;
        let start = json!({ "config": { "day": day } });
        let path = "/v1/workers/DailyReport/instances?wait=outcome";
        let reply = self.client.post(path, Some("demo-report"), &start).await?;
        let accepted: Accepted = serde_json::from_slice(&reply.body)
            .with_context(|| String::from_utf8_lossy(&reply.body).into_owned())?;
        let result = accepted.outcome.and_then(|outcome| outcome.result);
        let result: Value = result.map_or(Ok(Value::Null), |result| result.read())?;
        let passed = settled && result["title"] == json!(format!("Trades of {day}"));
        self.record(
            passed,
            &format!("the daily report for {day} covers {count} transfers: {result}"),
        );
        Ok(())
    }

    /// Checks and prints the message tree of the last transfer.
    pub(super) async fn causal_trace(&mut self) -> anyhow::Result<()> {
        let last = self.transactions.last().context("there is a transaction")?;
        // Resend the transfer to learn its message id. The idempotency key prevents it from being applied again.
        let key = format!("{}-paid", last.id);
        let path = "/v1/workers/FundTransfer/messages";
        let reply = self.client.post(path, Some(&key), &last.transfer()).await?;
        let accepted: Accepted = serde_json::from_slice(&reply.body)
            .with_context(|| String::from_utf8_lossy(&reply.body).into_owned())?;
        let path = format!("/v1/messages/{}/trace", accepted.message);
        let story: StoryView = self.client.get(&path).await?;
        let nodes: std::collections::BTreeSet<_> = story
            .messages
            .iter()
            .filter_map(|message| message.node.as_deref())
            .collect();
        let text = format!(
            "trace of transfer {}: {} messages on shards led by {}",
            last.id,
            story.messages.len(),
            nodes.into_iter().collect::<Vec<_>>().join(", ")
        );
        // Expect at least five messages: a transfer is initiated, executed, credited, confirmed and notified.
        let passed = accepted.duplicate && story.messages.len() >= 5;
        self.record(passed, &text);
        for line in output::story::tree(&story, &accepted.message)
            .into_iter()
            .take(TREE_LINES)
        {
            report::fact(&format!("     {line}"));
        }
        Ok(())
    }
}

fn list(wrong: &[String]) -> String {
    if wrong.is_empty() {
        return String::new();
    }
    format!(
        "; wrong: {}",
        wrong.iter().take(5).cloned().collect::<Vec<_>>().join(", ")
    )
}

/// Returns an instance's outermost state.
fn first_state(view: &InstanceView) -> Value {
    let first = view.state.first();
    first
        .and_then(|state| state.read().ok())
        .unwrap_or_default()
}
