//! Inspects, pauses, triggers and backfills schedules.
//!
//! A scheduled run is keyed by its time, so each time has at most one run.

use cluster::SystemState;
use cluster::command::{Command, ScheduleAction, ScheduleRequest};
use cluster::record::MissedTimes;
use futures::future::{join_all, try_join_all};
use transport::{Address, Namespace, ShardId};
use vm::Semantics;
use vm::schedule::{Overlap, Schedule, tick_name};
use vm::time_zones::TimeZones;

use super::Administration;
use crate::gateway::queries::{Instance, IsPaused, Missed, ScheduledRun, Started, TimeZonesSince};
use crate::gateway::{Consistency, DecodedInstance, Delivery, GatewayError};

/// The maximum number of runs per backfill request.
const RUNS_MAX: usize = 1000;

/// The status of a deployed worker's schedule.
pub struct ScheduleStatus {
    /// The worker.
    pub name: Address,
    /// The schedule defined by the script.
    pub schedule: Schedule,
    /// Whether the schedule is paused.
    pub is_paused: bool,
    /// The next scheduled time, in Unix milliseconds.
    pub next_ms: Option<u64>,
    /// The most recent scheduled time and its run, if any.
    pub last: Option<(u64, Option<Box<DecodedInstance>>)>,
    /// The still-active earlier run that caused the most recent time to be skipped.
    pub skipped_for: Option<Address>,
    /// The most recent times that started no run.
    pub missed: Vec<MissedTimes>,
}

/// The runs of a trigger or backfill.
pub struct ScheduledRuns {
    /// The runs, ordered by scheduled time.
    pub runs: Vec<Address>,
    /// The number of these runs that are known to have existed already.
    pub earlier: usize,
}

impl Administration {
    /// Returns the schedules of a namespace, ordered by worker name.
    pub async fn schedules(
        &self,
        namespace: &Namespace,
    ) -> Result<Vec<ScheduleStatus>, GatewayError> {
        let mut schedules = Vec::new();
        for (name, id) in self.gateway.names(namespace) {
            let name = Address::bare(namespace.clone(), name.as_str())?;
            let program = self.gateway.program(id, &name).await?;
            let worker = program.worker(name.name());
            if let Some(schedule) = worker.and_then(|worker| worker.options.schedule.clone()) {
                schedules.push(self.scheduled(name, schedule).await?);
            }
        }
        Ok(schedules)
    }

    /// Returns the schedule of a worker.
    ///
    /// # Errors
    /// If the worker is not deployed or has no schedule, or a shard cannot be read.
    pub async fn schedule(&self, name: &Address) -> Result<ScheduleStatus, GatewayError> {
        let schedule = self.schedule_of(name).await?;
        self.scheduled(name.clone(), schedule).await
    }

    /// Pauses or resumes a schedule and waits for the commit.
    ///
    /// # Errors
    /// As for [`Administration::schedule`], or if a node runs an earlier release.
    pub async fn pause_schedule(&self, name: &Address, paused: bool) -> Result<(), GatewayError> {
        self.schedule_of(name).await?;
        let order = if paused {
            ScheduleAction::Pause
        } else {
            ScheduleAction::Resume
        };
        self.control_schedule(name, order).await
    }

    /// Starts a scheduled run now, unless one was started in the same second.
    ///
    /// # Errors
    /// As for [`Administration::pause_schedule`].
    pub async fn trigger_schedule(&self, name: &Address) -> Result<ScheduledRuns, GatewayError> {
        self.schedule_of(name).await?;
        let now_ms = self.gateway.groups().wall_ms();
        // Run keys have a resolution of one second.
        self.run_times(name, vec![now_ms - now_ms % 1000]).await
    }

    /// Starts a run for each scheduled time in `from_ms..=to_ms`. The end defaults to now.
    ///
    /// # Errors
    /// As for [`Administration::pause_schedule`], or if the range ends in the future or has too many times.
    pub async fn backfill_schedule(
        &self,
        name: &Address,
        (from_ms, to_ms): (u64, Option<u64>),
    ) -> Result<ScheduledRuns, GatewayError> {
        let schedule = self.schedule_of(name).await?;
        let now_ms = self.gateway.groups().wall_ms();
        let to_ms = to_ms.unwrap_or(now_ms);
        if to_ms > now_ms {
            let detail = "the end of the backfill range is in the future; the schedule will start those runs itself".to_owned();
            return Err(GatewayError::BadRequest(detail));
        }
        let first = schedule.next_after(from_ms.saturating_sub(1));
        let times = std::iter::successors(first, |time_ms| schedule.next_after(*time_ms));
        let times = times.take_while(|time_ms| *time_ms <= to_ms);
        let times: Vec<u64> = times.take(RUNS_MAX + 1).collect();
        if times.len() > RUNS_MAX {
            let last = tick_name(times[RUNS_MAX - 1]);
            let detail = format!(
                "{name} has more than {RUNS_MAX} scheduled times in this range; backfill up to {last} first"
            );
            return Err(GatewayError::BadRequest(detail));
        }
        self.run_times(name, times).await
    }

    async fn run_times(
        &self,
        name: &Address,
        times: Vec<u64>,
    ) -> Result<ScheduledRuns, GatewayError> {
        let runs = times
            .iter()
            .map(|time_ms| name.with_key(tick_name(*time_ms)));
        let runs = runs.collect::<Result<Vec<_>, _>>()?;
        let mut earlier = join_all(runs.iter().map(|run| self.run_exists(run))).await;
        if self.gateway.supports(Semantics::remembers_scheduled_times) {
            let query = Started(name.clone(), times.clone());
            let started = self
                .gateway
                .read(self.gateway.shard_of(name)?, query)
                .await?;
            (earlier.iter_mut().zip(started)).for_each(|(exists, started)| *exists |= started);
        }
        // The schedule has no record of a run that a client has started with a time as its key.
        let expired = try_join_all(runs.iter().map(|run| self.gateway.expired_status(run))).await?;
        let mut times = times;
        let mut has_expired = expired.iter().map(Option::is_some);
        times.retain(|_| has_expired.next() == Some(false));
        (earlier.iter_mut().zip(expired)).for_each(|(exists, it)| *exists |= it.is_some());
        self.control_schedule(name, ScheduleAction::Run(times))
            .await?;
        Ok(ScheduledRuns {
            runs,
            earlier: earlier.into_iter().filter(|exists| *exists).count(),
        })
    }

    /// Returns whether a run exists. Returns false if its shard is unreadable, so that the other runs still start.
    async fn run_exists(&self, run: &Address) -> bool {
        let found = self.gateway.instance(run, Consistency::Linearisable).await;
        found.is_ok_and(|found| found.is_some())
    }

    async fn control_schedule(
        &self,
        name: &Address,
        action: ScheduleAction,
    ) -> Result<(), GatewayError> {
        if !self.gateway.supports(Semantics::controls_schedules) {
            return Err(self.gateway.upgrade_in_progress());
        }
        let gateway = self.gateway.header(None, None)?;
        let stamp = gateway.stamp.clone();
        let command = Command::Schedule(ScheduleRequest {
            gateway,
            name: name.clone(),
            action,
        });
        let delivery = Delivery::default();
        let admitted = self.gateway.admit(name, &delivery, stamp, command).await;
        admitted.map(drop)
    }

    async fn schedule_of(&self, name: &Address) -> Result<Schedule, GatewayError> {
        let id = self.gateway.require_worker(name).await?;
        let program = self.gateway.program(id, name).await?;
        let worker = program.worker(name.name());
        let schedule = worker.and_then(|worker| worker.options.schedule.clone());
        let zones = self.gateway.system().active_time_zones();
        let schedule = schedule.map(|schedule| Schedule { zones, ..schedule });
        schedule.ok_or_else(|| GatewayError::NotFound(format!("{name} has no `schedule`")))
    }

    /// Returns the last scheduled time, by the time zone rules that were in effect then.
    async fn last_time(
        &self,
        home: ShardId,
        schedule: &Schedule,
        mut until_ms: u64,
    ) -> Result<Option<u64>, GatewayError> {
        if !matches!(schedule.zones, TimeZones::Loaded(_)) || !schedule.cron().starts_with("TZ=") {
            return Ok(schedule.last_until(until_ms));
        }
        let by = |zones| Schedule {
            zones,
            ..schedule.clone()
        };
        for (since_ms, release) in self.gateway.read(home, TimeZonesSince).await? {
            match by(TimeZones::Loaded(release)).last_until(until_ms) {
                Some(last_ms) if last_ms >= since_ms => return Ok(Some(last_ms)),
                _ => until_ms = since_ms,
            }
        }
        Ok(by(TimeZones::Bundled).last_until(until_ms))
    }

    async fn scheduled(
        &self,
        name: Address,
        mut schedule: Schedule,
    ) -> Result<ScheduleStatus, GatewayError> {
        schedule.zones = self.gateway.system().active_time_zones();
        let home = self.gateway.shard_of(&name)?;
        let is_paused = self.gateway.read(home, IsPaused(name.clone())).await?;
        let now_ms = self.gateway.groups().wall_ms();
        let last = match self.last_time(home, &schedule, now_ms).await? {
            Some(last_ms) => {
                let run = name.with_key(tick_name(last_ms))?;
                let shard = self.gateway.shard_of(&run)?;
                let found = self.gateway.read(shard, Instance(run)).await?;
                let is_of_worker =
                    found.is_some() || was_installed(&self.gateway.system(), &name, last_ms);
                is_of_worker.then_some((last_ms, found))
            }
            None => None,
        };
        let skipped_for = match &last {
            Some((last_ms, None)) if schedule.overlap == Overlap::Skip && !is_paused => {
                self.active_run_before(home, &name, *last_ms).await
            }
            _ => None,
        };
        let missed = if self.gateway.supports(Semantics::records_missed_times) {
            self.gateway.read(home, Missed(name.clone())).await?
        } else {
            Vec::new()
        };
        Ok(ScheduleStatus {
            missed,
            skipped_for,
            next_ms: schedule.next_after(now_ms),
            name,
            schedule,
            is_paused,
            last,
        })
    }

    /// Returns the still-active run that was scheduled before `time_ms`. Also returns `None` if the query fails, as it
    /// does on nodes of an earlier release.
    async fn active_run_before(
        &self,
        home: ShardId,
        name: &Address,
        time_ms: u64,
    ) -> Option<Address> {
        let query = ScheduledRun(name.clone());
        let active = self.gateway.read(home, query).await;
        let active = active.ok().flatten()?;
        // Run keys are timestamps that sort lexicographically.
        (active.key()? < tick_name(time_ms).as_str()).then_some(active)
    }
}

/// Returns whether a program with this worker was installed by `time_ms`.
fn was_installed(system: &SystemState, name: &Address, time_ms: u64) -> bool {
    let mut programs = system.programs.values();
    programs.any(|program| {
        program.installed_ms <= time_ms && program.workers.iter().any(|one| one == name.name())
    })
}

#[cfg(test)]
mod tests {
    use cluster::message::ProgramId;
    use cluster::system::ProgramInfo;

    use super::*;

    #[test]
    fn times_before_the_first_deploy_are_ignored() {
        let mut system = SystemState::default();
        for (id, installed_ms) in [(1, 2_000), (2, 3_000)] {
            let info = ProgramInfo {
                bytes: 1,
                workers: vec!["Report".to_owned()],
                subscriptions: Vec::new(),
                installed_ms,
            };
            system.programs.insert(ProgramId([id; 32]), info);
        }
        let name = |name| Address::bare(Namespace::default(), name).unwrap();
        assert!(!was_installed(&system, &name("Report"), 1_999));
        assert!(was_installed(&system, &name("Report"), 2_000));
        assert!(!was_installed(&system, &name("Other"), 4_000));
    }
}
