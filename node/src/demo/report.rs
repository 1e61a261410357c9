//! Prints the demo's output.

use std::time::Duration;

use crate::output::line;

/// Statistics of the traffic phase.
#[derive(Debug)]
pub(super) struct TrafficStats {
    /// The number of transactions sent, from the start of the data file.
    pub transactions: usize,
    pub acknowledged: usize,
    /// The number of failed attempts that were retried.
    pub retries: u64,
    pub took: Duration,
    pub median_ms: f64,
    /// The 99th percentile of latency.
    pub p99_ms: f64,
    /// The maximum latency, including retries.
    pub longest_ms: f64,
}

pub(super) fn heading(text: &str) {
    line("");
    line(text);
}

/// Prints a completed step and its duration.
pub(super) fn done(text: &str, took: Duration) {
    line(&format!("  {text}  ({} ms)", took.as_millis()));
}

pub(super) fn fact(text: &str) {
    line(&format!("  {text}"));
}

pub(super) fn check(passed: bool, text: &str) {
    line(&format!(
        "  {} {text}",
        if passed { "ok  " } else { "FAIL" }
    ));
}

pub(super) fn unoptimized() {
    line(
        "This build is unoptimized, so it is many times slower than a release, and its failover timeouts are longer.",
    );
    line("For real figures, run `cargo run --release -- demo`.");
}

pub(super) fn sagas_wait(count: usize, took: Duration) {
    let text = format!("{count} sagas wait for a charge or a refund that the bank has performed");
    done(&text, took);
}

/// Prints the heading of the traffic phase.
pub(super) fn sending(transactions: usize, clients: usize, time: Option<Duration>) {
    let limit = match time {
        Some(time) => format!(", for at most {} s", time.as_secs()),
        None => String::new(),
    };
    heading(&format!(
        "Sending {transactions} transactions from {clients} clients{limit}"
    ));
}

/// Prints throughput, latency and retries.
pub(super) fn traffic(sent: &TrafficStats) {
    let seconds = sent.took.as_secs_f64();
    fact(&format!(
        "{} transactions sent, {} messages acknowledged in {seconds:.1} s ({:.0}/s), each flushed on two nodes first",
        sent.transactions,
        sent.acknowledged,
        f64::from(u32::try_from(sent.acknowledged).unwrap_or(u32::MAX)) / seconds,
    ));
    fact(&format!(
        "latency: median {:.1} ms, p99 {:.1} ms, maximum including failover {:.0} ms",
        sent.median_ms, sent.p99_ms, sent.longest_ms
    ));
    fact(&format!(
        "{} requests were retried on another node with the same idempotency key",
        sent.retries
    ));
}

/// Prints the overall result.
pub(super) fn end(passed: bool, took: Duration) {
    let verdict = if passed {
        "All checks passed."
    } else {
        "Some checks failed."
    };
    heading(&format!(
        "{verdict} Total time: {:.1} s.",
        took.as_secs_f64()
    ));
}
