//! Prints progress to standard error: a live bar on a terminal, and one line per round.

use std::sync::Arc;
use std::time::{Duration, Instant};

use indicatif::{ProgressBar, ProgressDrawTarget, ProgressStyle};
use tokio::task::JoinHandle;

use super::print::grouped;
use super::report::Row;
use super::stats::ClientStats;

/// The refresh interval of the bar.
const EVERY: Duration = Duration::from_millis(250);

/// A progress bar that is cleared on drop.
pub(super) struct Progress {
    bar: ProgressBar,
    task: JoinHandle<()>,
}

impl Progress {
    /// Starts a bar that shows the statistics in `stats`.
    pub(super) fn of(title: String, length: Duration, stats: &Arc<ClientStats>) -> Progress {
        let bar = bar(length);
        let task = tokio::spawn(follow(bar.clone(), title, Arc::clone(stats)));
        Progress { bar, task }
    }

    /// Prints a line above the bar.
    pub(super) fn note(&self, text: &str) {
        self.bar.suspend(|| note(text));
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        self.task.abort();
        self.bar.finish_and_clear();
    }
}

fn bar(length: Duration) -> ProgressBar {
    let length = u64::try_from(length.as_millis()).unwrap_or(u64::MAX);
    let bar = ProgressBar::with_draw_target(Some(length), ProgressDrawTarget::stderr());
    match ProgressStyle::with_template("{bar:20} {msg}") {
        Ok(style) => bar.with_style(style),
        Err(_) => bar,
    }
}

async fn follow(bar: ProgressBar, title: String, stats: Arc<ClientStats>) {
    if bar.is_hidden() {
        return;
    }
    let start = Instant::now();
    let mut last = (start, 0);
    loop {
        tokio::time::sleep(EVERY).await;
        let (now, count) = (Instant::now(), stats.count());
        let rate = (count - last.1) as f64 / (now - last.0).as_secs_f64();
        last = (now, count);
        let p99 = stats.latencies().from_due_us.value_at_quantile(0.99) as f64 / 1000.0;
        bar.set_position(u64::try_from((now - start).as_millis()).unwrap_or(u64::MAX));
        bar.set_message(format!(
            "{title}: {} ops/s, p99 {p99:.1} ms, {} rejected, {} failed",
            grouped(rate),
            grouped(stats.rejections().0 as f64),
            grouped(stats.failures() as f64),
        ));
    }
}

pub(super) fn note(text: &str) {
    eprintln!("{text}");
}

/// Prints the result of one round.
pub(super) fn round(row: &Row, number: u32) {
    let waits = row
        .waits_ms
        .map(|waits| format!(", p50 {:.2} ms, p99 {:.2} ms", waits.p50, waits.p99));
    note(&format!(
        "{}, {} node(s), {} clients, round {number}: {} ops/s{}",
        row.work,
        row.nodes,
        row.clients,
        grouped(row.per_second),
        waits.unwrap_or_default(),
    ));
}
