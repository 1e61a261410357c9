//! Pauses, resumes, cancels or kills all instances of a worker, in every shard and with their queued work.
//!
//! After a kill or cancel returns, no message that was already queued or in flight can start a run. Repeating an
//! interrupted operation completes it. `cluster::shard::commands::control` describes the protocol.

use std::time::Duration;

use api::WorkerActionView;
pub use cluster::command::WorkerAction;
use cluster::command::{Command, Control, ControlChange, Sweep, Work};
use cluster::message::ProgramId;
use cluster::outcome::{Controlled, Outcome};
use futures::future::try_join_all;
use tokio::time::Instant;
use transport::{Address, HybridTime, MessageId, ShardId, Stamp};
use vm::Semantics;

use crate::administration::Administration;
use crate::gateway::GatewayError;

/// How often a long kill or cancel renews each shard's fence, which discards queued work and expires after a minute.
const RENEW_EVERY: Duration = Duration::from_secs(10);

impl Administration {
    /// Applies an action to all instances of a worker, which need not be deployed any more.
    ///
    /// # Errors
    /// There is no such worker, a shard has no leader in time, or an upgrade is in progress.
    pub async fn act_on_worker(
        &self,
        name: &Address,
        action: WorkerAction,
    ) -> Result<WorkerActionView, GatewayError> {
        if !self.gateway.supports(Semantics::schedules_fairly) {
            return Err(self.gateway.upgrade_in_progress());
        }
        self.require_known(name).await?;
        let stamp = self.gateway.header(None, None)?.stamp;
        let names = std::slice::from_ref(name);
        let control = |change| self.control(names, stamp.id, change);
        let (instances, queued) = match action {
            WorkerAction::Pause => {
                control(ControlChange::Pause).await?;
                let swept = self.sweep(name, &stamp, action).await?;
                (swept, control(ControlChange::Pause).await?.queued)
            }
            // Resume the instances before releasing the queued messages, which would otherwise overflow the mailboxes.
            WorkerAction::Resume => {
                let swept = self.sweep(name, &stamp, action).await?;
                (swept, control(ControlChange::Resume).await?.queued)
            }
            WorkerAction::Cancel { .. } | WorkerAction::Kill => {
                let queued = control(action.change()).await?.queued;
                let swept = self.sweep(name, &stamp, action).await?;
                let until = control(action.change()).await?.time;
                control(ControlChange::Close(until)).await?;
                (swept, queued)
            }
        };
        Ok(WorkerActionView {
            name: name.name().to_owned(),
            instances,
            queued,
        })
    }

    /// Redirects the queued and in-flight starts of these workers to a new program.
    pub(crate) async fn redirect_starts(
        &self,
        names: &[Address],
        to: ProgramId,
    ) -> Result<(), GatewayError> {
        if !self.gateway.supports(Semantics::schedules_fairly) {
            return Ok(());
        }
        let operation = self.gateway.header(None, None)?.stamp.id;
        let control = |change| self.control(names, operation, change);
        control(ControlChange::Redirect(to)).await?;
        // Ask again for the time: only after the first round has every shard stopped starting the old program.
        let until = control(ControlChange::Redirect(to)).await?.time;
        control(ControlChange::Close(until)).await.map(drop)
    }

    /// Fails unless the worker is deployed, has instances or is paused. Child workers are never deployed by name.
    async fn require_known(&self, name: &Address) -> Result<(), GatewayError> {
        let Err(unknown) = self.gateway.require_worker(name).await else {
            return Ok(());
        };
        if self
            .gateway
            .instance_counts(name.namespace())
            .await?
            .contains_key(name)
        {
            return Ok(());
        }
        let is_paused = |view: &api::BacklogView| {
            view.paused && view.name == name.name() && view.namespace == name.namespace().as_str()
        };
        if self.backlogs().await?.iter().any(is_paused) {
            Ok(())
        } else {
            Err(unknown)
        }
    }

    /// Proposes a change to every shard. Returns the latest shard time and the total number of queued jobs.
    async fn control(
        &self,
        names: &[Address],
        operation: MessageId,
        change: ControlChange,
    ) -> Result<Controlled, GatewayError> {
        let command = Command::Control(Control {
            names: names.to_vec(),
            operation,
            change,
        });
        let shards = self.gateway.shards().into_iter();
        let parts =
            try_join_all(shards.map(|shard| self.control_in(shard, command.clone()))).await?;
        let time: Option<HybridTime> = parts.iter().map(|part| part.time).max();
        Ok(Controlled {
            time: time.ok_or(GatewayError::NotReady)?,
            queued: parts.iter().map(|part| part.queued).sum(),
            ..Controlled::default()
        })
    }

    async fn control_in(
        &self,
        shard: ShardId,
        command: Command,
    ) -> Result<Controlled, GatewayError> {
        match self.gateway.propose(shard, command).await? {
            Outcome::Controlled(controlled) => Ok(controlled),
            Outcome::Rejected(refusal) => Err(GatewayError::Refused(refusal)),
            other => panic!("unexpected outcome of a control command: {other:?}"),
        }
    }

    /// Applies `action` to the worker's instances in all shards, and returns how many instances changed.
    async fn sweep(
        &self,
        name: &Address,
        stamp: &Stamp,
        action: WorkerAction,
    ) -> Result<u64, GatewayError> {
        let first = Sweep {
            name: name.clone(),
            stamp: stamp.clone(),
            action,
            after: None,
        };
        let shards = self.gateway.shards().into_iter();
        let mut pending: Vec<_> = shards.map(|shard| (shard, first.clone())).collect();
        let mut instances = 0;
        loop {
            let deadline = Instant::now() + RENEW_EVERY;
            let parts = pending.drain(..);
            let parts = parts.map(|(shard, sweep)| self.sweep_in(shard, sweep, deadline));
            for (changed, rest) in try_join_all(parts).await? {
                instances += changed;
                pending.extend(rest);
            }
            if pending.is_empty() {
                return Ok(instances);
            }
            if let stop @ ControlChange::Stop { .. } = action.change() {
                self.control(std::slice::from_ref(name), stamp.id, stop)
                    .await?;
            }
        }
    }

    /// Applies an action in one shard until `deadline`. Returns the number of changed instances and any remaining work.
    async fn sweep_in(
        &self,
        shard: ShardId,
        mut sweep: Sweep,
        deadline: Instant,
    ) -> Result<(u64, Option<(ShardId, Sweep)>), GatewayError> {
        let mut instances = 0;
        while Instant::now() < deadline {
            let command = Command::slice(Work::Sweep(Box::new(sweep.clone())));
            let page = self.control_in(shard, command).await?;
            instances += page.instances;
            if page.next.is_none() {
                return Ok((instances, None));
            }
            sweep.after = page.next;
        }
        Ok((instances, Some((shard, sweep))))
    }
}
