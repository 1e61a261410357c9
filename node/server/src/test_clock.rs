//! Advances the test clock of a development node, one timer at a time.
//!
//! Before each timer, it waits until workers are idle and services have answered, so that a call does not time out
//! merely because days passed in an instant. The time is stored in the data directory and survives a restart.

use std::path::{Path, PathBuf};
use std::sync::Arc;
use std::time::Duration;

use anyhow::Context as _;
use cluster::BuiltIn;
use cluster::outcome::Rejection;
use cluster::query::{self, PendingWork};
use cluster_raft::clock::test_clock::TestClock;
pub use cluster_raft::clock::test_clock::TestClockMode;
use tokio::sync::Mutex;
use tokio::time::Instant;
use transport::ShardId;

use crate::gateway::{CLOCK_BUSY, Gateway, GatewayError, unix_nanos};
use crate::hosts::ServiceHosts;

const FILE: &str = "clock";
/// The interval at which busy shards are read again.
const POLL: Duration = Duration::from_millis(1);
/// The start of the year 8000. Later times would overflow the 48 bits of milliseconds in a message's stamp.
const TIME_MAX_MS: u64 = 190_288_396_800_000;

/// A test clock and the file that stores its time.
#[derive(Debug)]
pub struct StoredClock {
    pub(crate) clock: Arc<TestClock>,
    file: PathBuf,
    advancing: Mutex<()>,
}

/// The state of all shards.
enum Activity {
    /// Nothing happens before the timer that is due at this time, if any.
    Idle(Option<u64>),
    Busy(String),
}

/// The clock also catches up with the shards when they open, so a missing or damaged file does no harm.
fn stored_time_ms(data: &Path) -> Option<u64> {
    let text = std::fs::read_to_string(data.join(FILE)).ok()?;
    text.trim().parse().ok().filter(|ms| *ms <= TIME_MAX_MS)
}

/// Fails if a test clock has moved the data ahead of the real clock, because the time of shards never goes back.
pub(crate) fn require_real_time(data: &Path) -> anyhow::Result<()> {
    anyhow::ensure!(
        stored_time_ms(data).is_none_or(|ms| ms <= unix_nanos() / 1_000_000),
        "a test clock has moved `{}` into the future; start it with --clock, or use another data directory",
        data.display()
    );
    Ok(())
}

impl StoredClock {
    /// Opens the clock of a data directory. A new one starts at the real time.
    pub(crate) fn open(mode: TestClockMode, data: &Path) -> anyhow::Result<StoredClock> {
        let file = data.join(FILE);
        let now_ms = stored_time_ms(data).unwrap_or(unix_nanos() / 1_000_000);
        let clock = StoredClock {
            clock: Arc::new(TestClock::new(mode, now_ms)),
            file,
            advancing: Mutex::new(()),
        };
        clock
            .store()
            .with_context(|| format!("cannot write `{}`", clock.file.display()))?;
        Ok(clock)
    }

    fn store(&self) -> std::io::Result<()> {
        std::fs::write(&self.file, self.clock.now_ms().to_string())
    }

    /// Advances the clock to the time that `target` computes from the current one, and fires the timers on the way.
    /// `patience` limits each wait for workers and services.
    pub(crate) async fn advance(
        &self,
        (gateway, hosts): (&Gateway, &ServiceHosts),
        target: impl FnOnce(u64) -> u64,
        patience: Duration,
    ) -> Result<(), GatewayError> {
        let _advancing = self.advancing.lock().await;
        // Timers that the work in progress sets must count from before the advance.
        let mut next_timer_ms = self.await_idle(gateway, hosts, patience).await?;
        let target_ms = target(self.clock.now_ms());
        if target_ms > TIME_MAX_MS {
            return Err(GatewayError::BadRequest(
                "cannot advance the clock beyond the year 8000".to_owned(),
            ));
        }
        while let Some(due_ms) = next_timer_ms.filter(|due_ms| *due_ms <= target_ms) {
            self.clock.advance_to(due_ms);
            next_timer_ms = self.await_idle(gateway, hosts, patience).await?;
        }
        self.clock.advance_to(target_ms);
        self.store().map_err(|error| GatewayError::Unavailable {
            detail: format!("cannot write `{}`: {error}", self.file.display()),
            unknown: true,
        })
    }

    /// Waits until nothing is left to do at the current time, and returns the due time of the next timer.
    async fn await_idle(
        &self,
        gateway: &Gateway,
        hosts: &ServiceHosts,
        patience: Duration,
    ) -> Result<Option<u64>, GatewayError> {
        let started = Instant::now();
        loop {
            let busy = match self.activity(gateway, hosts).await {
                Ok(Activity::Idle(next_timer_ms)) => return Ok(next_timer_ms),
                Ok(Activity::Busy(what)) => what,
                Err(error) => format!("a shard is unavailable ({error})"),
            };
            if started.elapsed() >= patience {
                let detail = format!(
                    "cannot advance the clock: after {} ms, {busy}",
                    patience.as_millis()
                );
                return Err(GatewayError::Refused(Rejection::new(CLOCK_BUSY, detail)));
            }
            // Slow down while a handler takes its time.
            tokio::time::sleep((started.elapsed() / 10).clamp(POLL, 20 * POLL)).await;
        }
    }

    async fn activity(&self, gateway: &Gateway, hosts: &ServiceHosts) -> anyhow::Result<Activity> {
        let busy = |what: &str| Ok(Activity::Busy(what.to_owned()));
        let mut shards: Vec<(ShardId, PendingWork)> = Vec::new();
        for shard in gateway.shards() {
            let work = query::pending_work(&*gateway.groups().read(shard, false).await?)?;
            if work.has_jobs
                || work
                    .next_timer_ms
                    .is_some_and(|due_ms| due_ms <= self.clock.now_ms())
            {
                return busy("workers are still running");
            }
            shards.push((shard, work));
        }
        for (shard, work) in &shards {
            for (target, sent) in &work.sent {
                if query::received(&*gateway.groups().read(*target, false).await?, *shard)? < *sent
                {
                    return busy("workers are still exchanging messages");
                }
            }
            for service in &work.requested {
                let subscribers = gateway
                    .bus()
                    .listeners(gateway.groups().subjects().service(service))
                    .await?;
                // A service that is not connected would never answer.
                if BuiltIn::of(service.name()).is_some()
                    || subscribers.is_none_or(|all| !all.is_empty())
                {
                    return busy(&format!("the service {service} has not answered a request"));
                }
            }
        }
        if let Some(service) = hosts.busy_service() {
            return busy(&format!(
                "a handler of the service {service} is still running"
            ));
        }
        // The reads above are not one snapshot. They hold together only if no shard has changed since.
        for (shard, work) in &shards {
            if query::state_version(&*gateway.groups().read(*shard, true).await?)? != work.version {
                return busy("workers are still running");
            }
        }
        Ok(Activity::Idle(
            shards
                .iter()
                .filter_map(|(_, work)| work.next_timer_ms)
                .min(),
        ))
    }
}
