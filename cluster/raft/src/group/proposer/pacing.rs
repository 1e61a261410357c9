//! Throttles background work before it is proposed, because clients cannot overtake it once it is in the log.
//!
//! The work is split into "slices": entries with an instruction budget, sized from the measured apply time of the
//! previous slice. A node has only a few slices in flight, and shards take turns. While clients are active, migration
//! and pruning back off. Measurements only influence what is proposed, never how an entry is applied.

use std::collections::BTreeMap;
use std::pin::pin;
use std::time::Duration;

use parking_lot::Mutex;
use tokio::sync::Semaphore;
use tokio::time::Instant;

use crate::state_machine::machine::{Background, Cost};

/// The target time to apply one slice of background work while the node is serving clients.
const SLICE: Duration = Duration::from_millis(2);
/// The target time to apply one slice while the node has no clients. Longer slices need fewer commits.
const LONG_SLICE: Duration = Duration::from_millis(10);
/// Between those two, a slice takes this fraction of the time since the last client request. The work that one request
/// causes, such as a fan-out, thus soon runs in long slices.
const QUIET_DIVISOR: u32 = 8;
/// How long after the last client request migration and pruning still back off.
const CLIENTS_LINGER: Duration = Duration::from_secs(1);
/// The pause after an instance that computes without end, as a multiple of the slice's time, and its maximum. No budget
/// can cut a long turn short, so only a pause keeps most requests from arriving during one.
const ENDLESS_BACKOFF: u32 = 40;
const ENDLESS_BACKOFF_MAX: Duration = Duration::from_secs(1);
/// The maximum slices of queued work in flight per node: enough to keep two apply threads busy during commits.
const BACKLOG_SLICES: usize = 4;
/// The maximum slices of migration or pruning work in flight per node.
const MAINTENANCE_SLICES: usize = 2;
/// After this long a slice no longer counts as in flight, so a shard without a quorum cannot block the others.
const IN_FLIGHT_MAX: Duration = Duration::from_millis(200);
/// Bounds of a slice in instructions, and its size before anything is measured.
const INSTRUCTIONS_MIN: u64 = 4_000;
const INSTRUCTIONS_MAX: u64 = 2_000_000;
const INSTRUCTIONS_FIRST: u64 = 20_000;

/// The limits on background work that all groups of a node share.
pub struct Pacer {
    backlogs: Semaphore,
    maintenance: Semaphore,
    last_client: Mutex<Option<Instant>>,
}

impl Default for Pacer {
    fn default() -> Self {
        Self {
            backlogs: Semaphore::new(BACKLOG_SLICES),
            maintenance: Semaphore::new(MAINTENANCE_SLICES),
            last_client: Mutex::new(None),
        }
    }
}

impl Pacer {
    pub(super) fn note_client(&self) {
        *self.last_client.lock() = Some(Instant::now());
    }

    fn has_clients(&self) -> bool {
        self.last_client
            .lock()
            .is_some_and(|at| at.elapsed() < CLIENTS_LINGER)
    }

    fn slice_time(&self) -> Duration {
        let quiet = self
            .last_client
            .lock()
            .map_or(Duration::MAX, |at| at.elapsed());
        (quiet / QUIET_DIVISOR).clamp(SLICE, LONG_SLICE)
    }

    /// Waits until another slice of background work may start, then calls `propose` with its instruction budget.
    pub(super) async fn run<T, E, F>(
        &self,
        kind: Background,
        meter: &Meter,
        propose: impl FnOnce(u64) -> F,
    ) -> Result<T, E>
    where
        F: Future<Output = Result<(T, Cost), E>>,
    {
        let (slots, turn) = match kind {
            Background::Backlog | Background::Sweep => (&self.backlogs, &meter.backlog_turn),
            Background::Migration | Background::Pruning => {
                (&self.maintenance, &meter.maintenance_turn)
            }
        };
        let _turn = turn.lock().await;
        // The semaphores are never closed.
        let mut slot = Some(slots.acquire().await);
        let instructions = meter.budget(kind, self.slice_time());
        let mut proposed = pin!(propose(instructions));
        let (answer, cost) = match tokio::time::timeout(IN_FLIGHT_MAX, &mut proposed).await {
            Ok(result) => result?,
            Err(_) => {
                slot = None;
                proposed.await?
            }
        };
        meter.measurements.lock().last.insert(kind, cost);
        if matches!(kind, Background::Migration | Background::Pruning) && self.has_clients() {
            // Pause for twice the apply time, which leaves two thirds of the apply thread to clients.
            let backoff = Duration::from_nanos(cost.nanos.saturating_mul(2));
            tokio::time::sleep(backoff.min(IN_FLIGHT_MAX)).await;
        }
        drop(slot);
        if kind == Background::Backlog && cost.is_endless && self.has_clients() {
            let backoff = Duration::from_nanos(cost.nanos).saturating_mul(ENDLESS_BACKOFF);
            tokio::time::sleep(backoff.min(ENDLESS_BACKOFF_MAX)).await;
        }
        Ok(answer)
    }
}

#[derive(Default)]
pub(super) struct Meter {
    measurements: Mutex<Measurements>,
    /// A group applies one entry at a time, so its shards take turns. A second slice would only queue in front of clients.
    backlog_turn: tokio::sync::Mutex<()>,
    maintenance_turn: tokio::sync::Mutex<()>,
}

#[derive(Default)]
struct Measurements {
    /// The cost of the last slice of each kind of background work.
    last: BTreeMap<Background, Cost>,
    /// The time to apply the last foreground entry. Reset when it has been used to size a slice of queued work.
    foreground: Duration,
}

impl Meter {
    pub(super) fn note_foreground(&self, cost: Cost) {
        self.measurements.lock().foreground = Duration::from_nanos(cost.nanos);
    }

    fn budget(&self, kind: Background, mut target: Duration) -> u64 {
        let mut measured = self.measurements.lock();
        if kind == Background::Backlog {
            // Under heavy load, queued work gets as much time as the entries that add to it, or it would never shrink.
            target = std::mem::take(&mut measured.foreground).clamp(target, LONG_SLICE);
        }
        let Some(last) = measured.last.get(&kind) else {
            return INSTRUCTIONS_FIRST;
        };
        let fitting =
            u128::from(last.instructions) * target.as_nanos() / u128::from(last.nanos.max(1));
        // Grow gradually: the next jobs may cost more per instruction than the last ones did.
        let most = last
            .instructions
            .saturating_mul(2)
            .clamp(INSTRUCTIONS_FIRST, INSTRUCTIONS_MAX);
        u64::try_from(fitting)
            .unwrap_or(most)
            .clamp(INSTRUCTIONS_MIN, most)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Runs a slice whose instructions take 40 ns each, and returns its apply time.
    async fn slice(pacer: &Pacer, meter: &Meter, kind: Background) -> Duration {
        let propose = |instructions: u64| async move {
            let nanos = instructions * 40;
            let cost = Cost {
                nanos,
                instructions,
                ..Cost::default()
            };
            Ok::<_, ()>((Duration::from_nanos(nanos), cost))
        };
        pacer.run(kind, meter, propose).await.unwrap()
    }

    #[tokio::test(start_paused = true)]
    async fn slices_grow_on_an_idle_node_and_shrink_for_the_first_client() {
        let (pacer, meter) = (Pacer::default(), Meter::default());
        for _ in 0..8 {
            slice(&pacer, &meter, Background::Backlog).await;
        }
        assert_eq!(slice(&pacer, &meter, Background::Backlog).await, LONG_SLICE);
        pacer.note_client();
        assert_eq!(slice(&pacer, &meter, Background::Backlog).await, SLICE);
        tokio::time::advance(2 * SLICE * QUIET_DIVISOR).await;
        assert_eq!(slice(&pacer, &meter, Background::Backlog).await, 2 * SLICE);
    }

    #[tokio::test(start_paused = true)]
    async fn a_migration_backs_off_only_while_there_are_clients() {
        let (pacer, meter) = (Pacer::default(), Meter::default());
        let start = Instant::now();
        slice(&pacer, &meter, Background::Migration).await;
        assert_eq!(start.elapsed(), Duration::ZERO);
        pacer.note_client();
        let applied = slice(&pacer, &meter, Background::Migration).await;
        assert!(start.elapsed() >= 2 * applied);
    }

    #[tokio::test(start_paused = true)]
    async fn endless_long_turns_back_off_only_for_clients() {
        let (pacer, meter) = (Pacer::default(), Meter::default());
        let pause_after = async |ms: u64, is_endless| {
            let cost = Cost {
                nanos: ms * 1_000_000,
                instructions: ms * 100_000,
                is_endless,
                turn_nanos: 0,
            };
            let start = Instant::now();
            let propose = |_| async move { Ok::<_, ()>(((), cost)) };
            pacer
                .run(Background::Backlog, &meter, propose)
                .await
                .unwrap();
            start.elapsed().as_millis()
        };
        pacer.note_client();
        assert_eq!(pause_after(20, false).await, 0);
        assert_eq!(pause_after(20, true).await, 800);
        assert_eq!(pause_after(500, true).await, 1_000);
        assert_eq!(pause_after(20, true).await, 0, "the client has left");
    }

    #[tokio::test(start_paused = true)]
    async fn groups_without_a_quorum_do_not_block_the_others() {
        let (pacer, meter) = (Pacer::default(), Meter::default());
        let never = |_| std::future::pending::<Result<((), Cost), ()>>();
        let others: [Meter; BACKLOG_SLICES] = Default::default();
        let run = |meter| pacer.run(Background::Backlog, meter, never);
        let stuck = others.iter().map(run);
        let start = Instant::now();
        tokio::select! {
            biased;
            _ = futures::future::join_all(stuck) => unreachable!("these never commit"),
            _ = slice(&pacer, &meter, Background::Backlog) => {}
        }
        assert!(
            start.elapsed() >= IN_FLIGHT_MAX,
            "it had to wait for a slot"
        );
    }
}
