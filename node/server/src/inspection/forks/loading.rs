//! Loads an instance for a fork: its state at the fork point, from the VM and from the shard.

use cluster::engine::script;
use cluster::query::PointInTime;
use cluster::record::{HistoryRecord, TurnInput, TurnOutcome};
use sandbox::Status;
use sandbox::recording::{ForkedInstance, Subscription};
use transport::{Address, Namespace};
use vm::Program;
use vm::options::{RestartFrom, RestartPolicy};
use vm::worker::Phase;

use super::inputs::attribute_overdue_kill;
use super::workflows::ended_workflow;
use super::{Cut, LATER_MAX, PAGE, plain};
use crate::gateway::queries::Links;
use crate::gateway::replaying::program_of;
use crate::gateway::{Consistency, GatewayError};
use crate::inspection::recordings::Part;
use crate::inspection::{HistoryPoint, Inspection};

impl Inspection {
    /// Reconstructs an instance at the fork point; `None` if it did not exist.
    pub(super) async fn reconstruct(
        &self,
        address: &Address,
        after: Option<u64>,
        cut: &mut Cut,
    ) -> Result<Option<ForkedInstance>, GatewayError> {
        let shard = self.gateway.shard_of(address)?;
        let Some(shown) = self
            .gateway
            .instance(address, Consistency::Linearisable)
            .await?
        else {
            return Ok(None);
        };
        let after = match after {
            Some(after) => after,
            None => (self.last_before(address, shown.view.history_first, cut)).await?,
        };
        let after = self.before_suspension(address, after).await?;
        let until = self.last_compared_step(address, after, cut).await?;
        cut.is_partial |= until < shown.view.step;
        let status = Status::of(shown.view.status, shown.view.error.as_ref());
        let ends_later = after < until && until == shown.view.step && status != Status::Waiting;
        let part = Part {
            of: address.clone(),
            first: after + 1,
            last: until.clamp(after + 1, after + LATER_MAX),
            may_grow: false,
        };
        let ran = self.replay_with_timers(shard, part).await?;
        let gone = || GatewayError::Gone {
            first: (after + 1).to_string(),
        };
        // A run that was killed or became idle has no state, although its history is retained.
        let ends = |it: HistoryRecord| matches!(it.input, TurnInput::Kill { .. } | TurnInput::Idle);
        let is_stateless =
            ran.before.is_none() && self.retained_step(address, after).await?.is_some_and(ends);
        let first = ran.steps.first().and_then(|(_, first)| program_of(first));
        let last = is_stateless.then_some(shown.view.program);
        let id = ran.program.or(first).or(last).ok_or_else(gone)?;
        let program = self.gateway.program(id, address).await?;
        let before = ran
            .before
            .map(|(.., snapshot)| script::run(&program, &snapshot));
        let worker = before.transpose().map_err(GatewayError::NotFound)?;
        if after > 0 && worker.is_none() && !is_stateless {
            return Err(gone());
        }
        self.warn_of_restarts(address, &program, after, cut).await?;
        let mut later = self.later(address, &ran.steps, id, cut).await?;
        if ends_later && status == Status::Cancelled {
            attribute_overdue_kill(&mut later);
        }
        Ok(Some(ForkedInstance {
            instance: plain(address),
            later,
            ended_as: ends_later.then_some(status),
            ended_workflow: ended_workflow(&shown.view, &program, worker.as_ref(), after),
            result_requests: self
                .result_requests(address, &program, worker.as_ref(), after)
                .await?,
            watcher: self.watcher(address).await?,
            mailbox: self.mailbox(address, cut).await?,
            last_active_ms: self.last_active_ms(address, &program, after).await?,
            program,
            worker: worker.filter(|worker| worker.phase() == Phase::Waiting),
            timers: ran.timers.into_iter().collect(),
            sources: Vec::from_iter(ran.subscriptions.into_iter().map(Subscription::from)),
        }))
    }

    /// Returns the last step up to `step` that did not suspend the run. A suspended run keeps the input of the turn that
    /// was rolled back, so the fork must receive that again.
    async fn before_suspension(&self, of: &Address, mut step: u64) -> Result<u64, GatewayError> {
        let is_suspended = |it: HistoryRecord| matches!(it.outcome, TurnOutcome::Suspended(_));
        while step > 1
            && self
                .retained_step(of, step)
                .await?
                .is_some_and(is_suspended)
        {
            step -= 1;
        }
        Ok(step)
    }

    /// Returns the last step before the end of the fork, and warns if there are too many since the step `after`.
    async fn last_compared_step(
        &self,
        of: &Address,
        after: u64,
        cut: &mut Cut,
    ) -> Result<u64, GatewayError> {
        let until = self.step_at(of, HistoryPoint::Time(cut.until_ms)).await?;
        if until > after + LATER_MAX {
            cut.warnings.insert(format!(
                "only the first {LATER_MAX} of {} later steps of {of} are used; choose a shorter time",
                until - after
            ));
        }
        Ok(until)
    }

    /// Returns the retained steps among the [`PAGE`] steps up to `last`.
    pub(super) async fn page_until(
        &self,
        of: &Address,
        last: u64,
    ) -> Result<Vec<HistoryRecord>, GatewayError> {
        let (shard, count) = (self.gateway.shard_of(of)?, last.min(PAGE));
        let steps = self
            .history(shard, of, last + 1 - count, count as usize)
            .await?;
        Ok(steps
            .into_iter()
            .filter(|it| it.0 <= last)
            .map(|it| it.1)
            .collect())
    }

    /// Returns the times of the last input and the last step up to `step`, if the worker has an idle timeout.
    async fn last_active_ms(
        &self,
        of: &Address,
        program: &Program,
        step: u64,
    ) -> Result<Option<(u64, u64)>, GatewayError> {
        if program
            .worker(of.name())
            .is_none_or(|it| it.options.idle_ms.is_none())
        {
            return Ok(None);
        }
        let mut times = None;
        for last in (1..=step)
            .rev()
            .step_by(PAGE as usize)
            .take((LATER_MAX / PAGE) as usize)
        {
            for record in self.page_until(of, last).await?.iter().rev() {
                let (_, step_ms) = times.unwrap_or((0, record.time_ms));
                times = Some((record.time_ms, step_ms));
                match record.input {
                    TurnInput::Timer { .. }
                    | TurnInput::Attempt { .. }
                    | TurnInput::Migrated { .. } => {}
                    _ => return Ok(times),
                }
            }
        }
        Ok(times)
    }

    /// Warns if the shard was counting consecutive failures of an instance at `step`. The fork starts without them.
    async fn warn_of_restarts(
        &self,
        of: &Address,
        program: &Program,
        step: u64,
        cut: &mut Cut,
    ) -> Result<(), GatewayError> {
        let restart = program.worker(of.name()).map(|it| &it.options.restart);
        let Some(restart) = restart.filter(|it| it.policy == RestartPolicy::OnFailure && step > 0)
        else {
            return Ok(());
        };
        let has_failed = |it: &HistoryRecord| {
            matches!(it.outcome, TurnOutcome::Failed(_) | TurnOutcome::Trapped(_))
                && !matches!(it.input, TurnInput::Message { .. })
        };
        // A run that restarts from its beginning keeps the count through successful turns.
        let counted = if restart.from == RestartFrom::Start {
            PAGE as usize
        } else {
            1
        };
        if self
            .page_until(of, step)
            .await?
            .iter()
            .rev()
            .take(counted)
            .any(has_failed)
        {
            cut.warnings.insert(format!(
                "{of} has failed before the fork point, and the fork lacks its backoff and count of restarts; choose an earlier step"
            ));
        }
        Ok(())
    }

    /// Returns the instance that is notified of the end of `of`, in the namespace of the sandbox.
    async fn watcher(&self, of: &Address) -> Result<Option<Address>, GatewayError> {
        if !self.gateway.supports(vm::Semantics::exposes_details) {
            return Ok(None);
        }
        let shard = self.gateway.shard_of(of)?;
        let watcher = self.gateway.read(shard, Links(of.clone())).await?.watcher;
        Ok(watcher.and_then(|it| Address::new(Namespace::default(), it.name(), it.key()).ok()))
    }

    /// Returns a step of an instance, if it is retained.
    async fn retained_step(
        &self,
        of: &Address,
        step: u64,
    ) -> Result<Option<HistoryRecord>, GatewayError> {
        let mut steps = self
            .history(self.gateway.shard_of(of)?, of, step, 1)
            .await?;
        Ok(steps.pop().filter(|it| it.0 == step).map(|it| it.1))
    }

    /// Returns the instance's last step at or before the fork point; 0 if it started later.
    async fn last_before(
        &self,
        address: &Address,
        first: u64,
        cut: &Cut,
    ) -> Result<u64, GatewayError> {
        match self.last_until(address, PointInTime::Turn(cut.at)).await? {
            Some(last) => Ok(last),
            None if first == 1 => Ok(0),
            None => Err(GatewayError::Gone {
                first: first.to_string(),
            }),
        }
    }
}
