//! Acts as the leader of the sandbox's shard: applies entries in order and performs the resulting actions.
//!
//! Time comes from the virtual clock and randomness from the seed. Unanswered requests are retried on the same schedule
//! as in a cluster. No log is written.

use cluster::command::{Command, Deliver};
use cluster::dispatch::{Heard, Word};
use cluster::{Action, Entry, EntryStamp, Outcome, Parcel, ShardError};
use transport::{DoorOrigin, HybridTime, Incarnation, MessageId, NodeId, ShardId, Stamp};

use crate::driver::SHARD;
use crate::{Outside, Sandbox, SandboxError};

/// A fictitious shard through whose channel injected messages arrive.
const ELSEWHERE: ShardId = ShardId(1);

/// Time to wait for a service's response before retrying, as in a cluster.
const SILENCE_MS: u64 = 30_000;

impl<O: Outside> Sandbox<O> {
    pub(crate) fn shard_ms(&self) -> u64 {
        self.settings.now_ms.saturating_add(self.clock_ms)
    }

    /// Applies one entry and performs its actions.
    pub(crate) fn enter(&mut self, commands: Vec<Command>) -> Result<Vec<Outcome>, SandboxError> {
        self.index += 1;
        let stamp = EntryStamp {
            time_ms: self.shard_ms(),
            entropy: self.entropy,
        };
        let applied = self.shard.apply(self.index, &Entry { stamp, commands })?;
        let committed = self.shard.store_mut().commit(self.index);
        committed.map_err(ShardError::from)?;
        for event in self.shard.take_events() {
            self.log.add(self.settings.now_ms, self.clock_ms, event);
        }
        for action in applied.actions {
            self.carry_out(action);
        }
        for outcome in &applied.outcomes {
            if let Outcome::Refused(refusal) = outcome {
                return Err(SandboxError::Refused(refusal.clone()));
            }
        }
        Ok(applied.outcomes)
    }

    pub(crate) fn carry_out(&mut self, action: Action) {
        match action {
            Action::Timer { at_ms } => self.timer_ms = Some(at_ms),
            Action::Continue => self.goes_on = true,
            Action::Ask(request) => {
                self.silent.remove(&request.stamp.id);
                self.outside.dispatched(&request);
                self.asks.push_back(request);
            }
            Action::Forget(request) => {
                self.silent.remove(&request);
                self.asks.retain(|asked| asked.stamp.id != request);
                self.outside.forget(request);
            }
            Action::Turn(_) => self.turns += 1,
            Action::RunEnded(ended) => self.log.end(ended),
            // The sandbox has no other shard and no consumer of outputs or spans, and current semantics send requests
            // with `Ask`.
            Action::Send(_)
            | Action::Meet(_)
            | Action::Perform(_)
            | Action::Output(_)
            | Action::Settled(_)
            | Action::Replied(_)
            | Action::LeftOut { .. }
            | Action::Missed { .. }
            | Action::Began(_) => {}
        }
    }

    /// Runs all work that is due at the current time.
    pub(crate) fn settle(&mut self) -> Result<(), SandboxError> {
        loop {
            let turns_max = self.settings.turns_max;
            if self.turns > turns_max {
                return Err(SandboxError::Endless { turns_max });
            }
            let commands = match std::mem::take(&mut self.goes_on) {
                true => vec![Command::Continue],
                false => self.ask(),
            };
            if commands.is_empty() {
                return Ok(());
            }
            self.enter(commands)?;
        }
    }

    /// Passes new requests to the external services and returns their immediate responses as commands.
    fn ask(&mut self) -> Vec<Command> {
        let now_ms = self.shard_ms();
        let mut heard = Vec::new();
        while let Some(asked) = self.asks.pop_front() {
            let request = asked.stamp.id;
            match self.outside.ask(&asked) {
                None | Some(Word::Silence { .. }) => {
                    let due_ms = now_ms.saturating_add(SILENCE_MS).min(asked.until_ms);
                    self.silent.insert(request, (asked.attempt, due_ms));
                }
                Some(word) => heard.push(Command::Heard(Heard { request, word })),
            }
        }
        heard
    }

    pub(crate) fn pass_to(&mut self, ms: u64) {
        if ms > self.clock_ms {
            self.clock_ms = ms;
            self.turns = 0;
        }
    }

    /// Fires the shard's timer if it is due, and times out unanswered request attempts.
    pub(crate) fn ring(&mut self) -> Result<(), SandboxError> {
        let now_ms = self.shard_ms();
        let mut commands = Vec::new();
        if self.timer_ms.is_some_and(|due_ms| due_ms <= now_ms) {
            self.timer_ms = None;
            commands.push(Command::TimerFired);
        }
        let is_over = |_: &MessageId, (_, due_ms): &mut (u32, u64)| *due_ms <= now_ms;
        for (request, (attempt, _)) in self.silent.extract_if(.., is_over) {
            let reason = "no word in time".to_owned();
            let word = Word::Silence { attempt, reason };
            commands.push(Command::Heard(Heard { request, word }));
        }
        self.enter(commands).map(drop)
    }

    pub(crate) fn next_stamp(&mut self) -> Stamp {
        self.given += 1;
        let id = MessageId::root(&DoorOrigin {
            cluster: SHARD.cluster,
            node: NodeId(1),
            node_incarnation: Incarnation(1),
            sequence: self.given,
        });
        Stamp::root(id, HybridTime::new(self.shard_ms(), 0), None)
    }

    /// Delivers the parcel that carries the most recent stamp.
    pub(crate) fn deliver(&mut self, parcel: &Parcel) -> Result<(), SandboxError> {
        let deliver = Deliver {
            source: ELSEWHERE,
            source_incarnation: Incarnation(1),
            target_incarnation: SHARD.incarnation,
            first: self.given,
            parcels: vec![parcel.encode()?],
        };
        self.enter(vec![Command::Deliver(deliver)]).map(drop)
    }
}
