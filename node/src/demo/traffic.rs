//! Sends each transaction to the fraud monitor, the transfer worker and the cashback workflow over HTTP.
//!
//! Clients retry on the next node with an idempotency key derived from the transaction id. At the time limit they
//! finish their current transaction, so the sent transactions are always a prefix of the data file.

use std::sync::Arc;
use std::sync::atomic::{AtomicUsize, Ordering};
use std::time::{Duration, Instant};

use bench::Client;
use bytes::Bytes;
use hdrhistogram::Histogram;
use hyper::Method;
use indicatif::{ProgressBar, ProgressStyle};
use tokio::sync::watch;
use tokio::task::JoinSet;

use super::cluster::Cluster;
use super::examples::Transaction;
use super::report::TrafficStats;

/// The running clients.
pub(super) struct Traffic {
    clients: JoinSet<anyhow::Result<ClientStats>>,
    progress: watch::Receiver<usize>,
    bar: ProgressBar,
    total: usize,
    start: Instant,
    time: Option<Duration>,
}

/// The queue of transactions that all clients share.
struct Queue {
    transactions: Vec<Transaction>,
    next: AtomicUsize,
    end: Option<Instant>,
}

impl Queue {
    /// Returns the next transaction, or `None` if all are sent or the time limit has passed.
    fn next(&self) -> Option<&Transaction> {
        if self.end.is_some_and(|end| Instant::now() >= end) {
            return None;
        }
        self.transactions
            .get(self.next.fetch_add(1, Ordering::Relaxed))
    }
}

struct ClientStats {
    latencies_us: Histogram<u64>,
    acknowledged: usize,
    retries: u64,
}

impl Traffic {
    /// Starts the clients. They stop after `time` or when all transactions are sent.
    pub(super) fn start(
        cluster: &Cluster,
        transactions: &[Transaction],
        clients: usize,
        time: Option<Duration>,
    ) -> Traffic {
        let start = Instant::now();
        let queue = Arc::new(Queue {
            transactions: transactions.to_vec(),
            next: AtomicUsize::new(0),
            end: time.map(|time| start + time),
        });
        let (done, progress) = watch::channel(0);
        let done = Arc::new(done);
        let bar = ProgressBar::new(transactions.len() as u64);
        let style = "  {elapsed} {bar:40} {pos}/{len} transactions, {per_sec}";
        bar.set_style(ProgressStyle::with_template(style).expect("the template is well formed"));
        let mut tasks = JoinSet::new();
        for number in 0..clients {
            let client = cluster.client(number);
            let (queue, done) = (Arc::clone(&queue), Arc::clone(&done));
            tasks.spawn(send(client, queue, done, bar.clone()));
        }
        Traffic {
            clients: tasks,
            progress,
            bar,
            total: transactions.len(),
            start,
            time,
        }
    }

    /// Waits until the fraction `share` of the transactions has been sent, or `share` of the time limit has passed.
    pub(super) async fn until(&self, share: f64) {
        let count = (self.total as f64 * share) as usize;
        // `wait_for` fails only if all clients have finished, in which case there is nothing to wait for.
        let mut progress = self.progress.clone();
        let sent = progress.wait_for(|done| *done >= count);
        match self.time {
            Some(time) => {
                let over = self.start + time.mul_f64(share);
                let _ = tokio::time::timeout_at(over.into(), sent).await;
            }
            None => drop(sent.await),
        }
    }

    /// Prints a line above the progress bar.
    pub(super) fn note(&self, text: &str) {
        self.bar.suspend(|| super::report::fact(text));
    }

    /// Waits for all clients.
    pub(super) async fn finish(mut self) -> anyhow::Result<TrafficStats> {
        let mut latencies_us = Histogram::<u64>::new(3)?;
        let (mut acknowledged, mut retries) = (0, 0);
        while let Some(ended) = self.clients.join_next().await {
            let stats = ended??;
            latencies_us.add(&stats.latencies_us)?;
            acknowledged += stats.acknowledged;
            retries += stats.retries;
        }
        self.bar.finish_and_clear();
        let ms = |microseconds: u64| microseconds as f64 / 1000.0;
        Ok(TrafficStats {
            transactions: *self.progress.borrow(),
            acknowledged,
            retries,
            took: self.start.elapsed(),
            median_ms: ms(latencies_us.value_at_quantile(0.5)),
            p99_ms: ms(latencies_us.value_at_quantile(0.99)),
            longest_ms: ms(latencies_us.max()),
        })
    }
}

async fn send(
    mut client: Client,
    queue: Arc<Queue>,
    done: Arc<watch::Sender<usize>>,
    bar: ProgressBar,
) -> anyhow::Result<ClientStats> {
    let mut stats = ClientStats {
        latencies_us: Histogram::new(3)?,
        acknowledged: 0,
        retries: 0,
    };
    while let Some(transaction) = queue.next() {
        let requests = [
            (
                "/v1/workers/FraudMonitor/messages",
                "seen",
                transaction.line.clone(),
            ),
            (
                "/v1/workers/FundTransfer/messages",
                "paid",
                transaction.transfer().to_string(),
            ),
            (
                "/v1/workers/Cashback/instances",
                "rewarded",
                transaction.cashback().to_string(),
            ),
        ];
        for (path, purpose, body) in requests {
            let key = format!("{}-{purpose}", transaction.id);
            let reply = client
                .call(Method::POST, path, Some(&key), Bytes::from(body))
                .await?;
            anyhow::ensure!(
                reply.status.is_success(),
                "{path}: {}: {}",
                reply.status,
                String::from_utf8_lossy(&reply.body)
            );
            stats.acknowledged += 1;
            stats.retries += u64::from(reply.retries);
            stats
                .latencies_us
                .record(u64::try_from(reply.took.as_micros())?)?;
        }
        bar.inc(1);
        done.send_modify(|done| *done += 1);
    }
    Ok(stats)
}
