//! Acts as the leader of the sandbox's shard: applies entries in order and performs the resulting actions.
//!
//! Time comes from the virtual clock and randomness from the seed. Unanswered requests are retried on the same schedule
//! as in a cluster. No log is written.

use cluster::command::{Command, Deliver};
use cluster::dispatch::{Clearance, RequestEvent, ServiceReport};
use cluster::{Action, Entry, EntryStamp, Outcome, Parcel, ShardError};
use transport::{GatewayOrigin, HybridTime, Incarnation, MessageId, NodeId, ShardId, Stamp};
use vm::Semantics;

use crate::driver::SHARD;
use crate::{ExternalServices, Sandbox, SandboxError};

/// The id of an imaginary second shard, which poses as the sender of injected messages.
const EXTERNAL_SHARD: ShardId = ShardId(1);

/// Time to wait for a service's response before retrying, as in a cluster.
const RESPONSE_TIMEOUT_MS: u64 = 30_000;

impl<O: ExternalServices> Sandbox<O> {
    pub(crate) fn shard_ms(&self) -> u64 {
        self.settings.now_ms.saturating_add(self.clock_ms)
    }

    /// Activates a later semantics version, as the end of a rolling upgrade does.
    pub fn upgrade(&mut self, semantics: Semantics) -> Result<(), SandboxError> {
        self.settings.semantics = semantics.max(self.settings.semantics);
        self.apply_entry(vec![Command::SetSemantics(semantics)])
            .map(drop)
    }

    /// Applies one entry and performs its actions.
    pub(crate) fn apply_entry(
        &mut self,
        commands: Vec<Command>,
    ) -> Result<Vec<Outcome>, SandboxError> {
        self.index += 1;
        let stamp = EntryStamp {
            time_ms: self.shard_ms(),
            entropy: self.entropy,
        };
        let applied = self.shard.apply(self.index, &Entry { stamp, commands })?;
        let committed = self.shard.store_mut().commit(self.index);
        committed.map_err(ShardError::from)?;
        if self.validate_state {
            let result = self.shard.validate();
            result.expect("an entry preserves the invariants");
        }
        for event in self.shard.take_events() {
            self.log.add(self.settings.now_ms, self.clock_ms, event);
        }
        for action in applied.actions {
            self.perform(action);
        }
        for outcome in &applied.outcomes {
            if let Outcome::Rejected(refusal) = outcome {
                return Err(SandboxError::Refused(refusal.clone()));
            }
        }
        Ok(applied.outcomes)
    }

    pub(crate) fn perform(&mut self, action: Action) {
        match action {
            Action::Timer { at_ms } => self.timer_ms = Some(at_ms),
            Action::Continue => self.has_queued_work = true,
            Action::Dispatch(request) => {
                self.open_requests.remove(&request.stamp.id);
                self.services.dispatched(&request);
                self.pending_requests.push_back(request);
            }
            Action::AbandonRequest(request) => {
                self.open_requests.remove(&request);
                self.pending_requests
                    .retain(|dispatch| dispatch.stamp.id != request);
                self.services.abandon(request);
            }
            Action::Turn(turn) => {
                self.turns += 1;
                self.instructions += turn.instructions;
            }
            Action::Spans(batch) => self.spans.push(batch),
            Action::RunEnded(ended) => self.log.end(ended),
            // The sandbox ignores these actions: it has no other shard and nothing that consumes outputs or runtime
            // spans. Service requests arrive as `Dispatch`, which is handled above.
            Action::Send(_)
            | Action::Handshake(_)
            | Action::Perform(_)
            | Action::Output(_)
            | Action::Settled(_)
            | Action::Replied(_)
            | Action::Reported { .. }
            | Action::Skipped { .. }
            | Action::Missed { .. }
            | Action::StoryStarted(_) => {}
        }
    }

    /// Runs all work that is due at the current time.
    pub(crate) fn settle(&mut self) -> Result<(), SandboxError> {
        loop {
            let turns_max = self.settings.turns_max;
            if self.turns > turns_max {
                return Err(SandboxError::Endless { turns_max });
            }
            let commands = if std::mem::take(&mut self.has_queued_work) {
                vec![Command::Continue]
            } else {
                self.send_requests()
            };
            if commands.is_empty() {
                return Ok(());
            }
            self.apply_entry(commands)?;
        }
    }

    /// Passes new requests to the external services and returns their immediate responses as commands.
    fn send_requests(&mut self) -> Vec<Command> {
        let now_ms = self.shard_ms();
        let mut reports = Vec::new();
        while let Some(dispatch) = self.pending_requests.pop_front() {
            let request = dispatch.stamp.id;
            // This leader returns no requests, so the shard withholds only those that are overdue.
            if matches!(dispatch.clearance, Clearance::Withheld(_)) {
                self.open_requests
                    .insert(request, (dispatch.attempt, now_ms));
                continue;
            }
            let refusal = dispatch.repeat_error(now_ms).map(RequestEvent::Error);
            if refusal.is_some() {
                self.services.abandon(request);
            }
            match refusal.or_else(|| self.services.request(&dispatch)) {
                None | Some(RequestEvent::NoResponse { .. }) => {
                    let due_ms = now_ms
                        .saturating_add(RESPONSE_TIMEOUT_MS)
                        .min(dispatch.until_ms);
                    self.open_requests
                        .insert(request, (dispatch.attempt, due_ms));
                }
                Some(report) => reports.push(Command::ServiceReport(ServiceReport {
                    request,
                    event: report,
                })),
            }
        }
        reports
    }

    pub(crate) fn set_clock(&mut self, ms: u64) {
        if ms > self.clock_ms {
            self.clock_ms = ms;
            self.turns = 0;
        }
    }

    /// Fires the shard's timer if it is due, and times out unanswered request attempts.
    pub(crate) fn fire_timers(&mut self) -> Result<(), SandboxError> {
        let now_ms = self.shard_ms();
        let mut commands = Vec::new();
        if self.timer_ms.is_some_and(|due_ms| due_ms <= now_ms) {
            self.timer_ms = None;
            commands.push(Command::TimerFired);
        }
        let is_expired = |_: &MessageId, (_, due_ms): &mut (u32, u64)| *due_ms <= now_ms;
        for (request, (attempt, _)) in self.open_requests.extract_if(.., is_expired) {
            let reason = "no word in time".to_owned();
            let report = RequestEvent::NoResponse { attempt, reason };
            commands.push(Command::ServiceReport(ServiceReport {
                request,
                event: report,
            }));
        }
        self.apply_entry(commands).map(drop)
    }

    pub(crate) fn next_stamp(&mut self) -> Stamp {
        self.injected += 1;
        let id = MessageId::root(&GatewayOrigin {
            cluster: SHARD.cluster,
            node: NodeId(1),
            node_incarnation: self.identity.incarnation,
            sequence: self.injected,
        });
        Stamp::root(id, HybridTime::new(self.shard_ms(), 0), None)
    }

    /// Delivers a parcel (a message between shards). Its stamp must come from the latest call of `next_stamp`.
    pub(crate) fn deliver(&mut self, parcel: &Parcel) -> Result<(), SandboxError> {
        let deliver = Deliver {
            source: EXTERNAL_SHARD,
            source_incarnation: Incarnation(1),
            target_incarnation: self.identity.incarnation,
            first: self.injected,
            parcels: vec![parcel.encode()?],
        };
        self.apply_entry(vec![Command::Deliver(deliver)]).map(drop)
    }
}
