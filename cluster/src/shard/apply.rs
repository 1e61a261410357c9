//! Applies one log entry to a shard and writes the changes to the store, without committing them.
//!
//! A command's result depends on earlier commands and the entry's time and randomness, never on how they were batched.

use vm::Intent;
use vm::Semantics;

use crate::codes;
use crate::entries::action::{Action, Applied};
use crate::entries::agreement::Verdict;
use crate::entries::command::Command;
use crate::entries::entry::{Entry, EntryStamp};
use crate::entries::outcome::{Outcome, Rejection};
use crate::keys;
use crate::shard::commands::start::IfEnded;
use crate::shard::commands::{self, send, service_report};
use crate::shard::{Records, Routing, Shard, ShardError, Workers};

impl Shard {
    /// Applies one log entry. The caller then writes its own keys (under [`crate::keys::ADAPTER_PREFIX`]) and commits
    /// the store with the entry's index.
    ///
    /// # Errors
    ///
    /// Fails if the store fails or a record is corrupt, which stops the group. An invalid command is rejected in its
    /// outcome instead.
    pub fn apply(&mut self, index: u64, entry: &Entry) -> Result<Applied, ShardError> {
        debug_assert!(
            index > self.store().committed(),
            "entries are applied in order"
        );
        let records = &mut self.workers.routing.records;
        records.is_entropy_hidden = records.semantics.hides_entropy();
        self.begin_entry(entry.stamp)?;
        let outcomes = entry.commands.iter().map(|it| self.apply_command(it));
        Ok(Applied {
            outcomes: outcomes.collect::<Result<_, _>>()?,
            actions: self.end_entry()?,
        })
    }

    /// Sets the time and randomness for the commands that follow.
    pub(super) fn begin_entry(&mut self, stamp: EntryStamp) -> Result<(), ShardError> {
        let records = &mut self.workers.routing.records;
        records.set_time(stamp.time_ms)?;
        records.entropy = stamp.entropy;
        #[cfg(debug_assertions)]
        if let Some(crate::shard::Mutant::ForeignEntropy(salt)) = records.mutant {
            records.entropy[0] ^= salt;
        }
        Ok(())
    }

    pub(super) fn apply_command(&mut self, command: &Command) -> Result<Outcome, ShardError> {
        let records = &mut self.workers.routing.records;
        records.budget.begin(0, None);
        let is_about_agreement = matches!(
            command,
            Command::Agreed(_) | Command::Checkpoint | Command::BeginIncarnation(_)
        );
        if self.agreement.is_stopped() && !is_about_agreement {
            return Ok(Outcome::Rejected(self.stopped()));
        }
        let outcome = self.execute_command(command)?;
        self.end_command()?;
        Ok(outcome)
    }

    /// Runs the run queue as part of another shard's command, which has spent `spent` instructions and may be a slice
    /// with its own budget. Returns the instructions spent afterwards.
    pub(super) fn continue_command(
        &mut self,
        spent: u64,
        slice: Option<u64>,
    ) -> Result<u64, ShardError> {
        let records = &mut self.workers.routing.records;
        records.budget.begin(spent, slice);
        self.workers.run_queue()?;
        self.end_command()?;
        Ok(self.spent())
    }

    fn end_command(&mut self) -> Result<(), ShardError> {
        self.workers.routing.records.tables.check()?;
        self.workers.send_error_replies()?;
        self.workers.arm_lane_timer();
        self.workers.routing.records.trim_messages()
    }

    fn execute_command(&mut self, command: &Command) -> Result<Outcome, ShardError> {
        match command {
            Command::Deliver(deliver) => commands::deliver::apply(self, deliver),
            Command::Send(request) => send::apply(self, request, Intent::Send),
            Command::SendExisting(request) => send::apply(self, request, Intent::Existing),
            Command::Ask(request) => send::apply(self, request, Intent::CLIENT_CALL),
            Command::AskExisting(request) => send::apply(self, request, Intent::CallExisting),
            Command::Start(request) => commands::start::apply(self, request, IfEnded::Start),
            Command::StartOnce(request) => commands::start::apply(self, request, IfEnded::Reject),
            Command::StartOrSend(request) => commands::start::or_send(self, request),
            Command::SendLater(request) => send::later(self, request),
            Command::CancelMessage(request) => send::cancel(self, request),
            Command::HostReport(report) => service_report::apply_of_host(&mut self.workers, report),
            Command::Kill(request) => commands::kill::apply(self, request),
            Command::Cancel(request) => commands::kill::cancel(self, request),
            Command::TimerFired => commands::timer::apply(&mut self.workers),
            Command::Expire(timers) => commands::timer::expire(&mut self.workers, timers),
            Command::WithholdRequests => Ok(self.workers.routing.records.withhold_requests()),
            Command::EffectDone(done) if self.workers.routing.records.uses_dispatchers() => {
                service_report::apply_legacy(&mut self.workers, done)
            }
            Command::EffectDone(done) => super::stored::effect_done::apply(&mut self.workers, done),
            Command::ServiceReport(report) => service_report::apply(&mut self.workers, report),
            Command::ChannelAcked(acked) => commands::channel::apply(&mut self.workers, acked),
            Command::Install(install) => commands::install::apply(&mut self.workers, install),
            Command::Activate(activate) => commands::activate::apply(&mut self.workers, activate),
            Command::Configure(limits) => commands::configure::apply(&mut self.workers, limits),
            Command::Continue => commands::backlog::apply(&mut self.workers),
            Command::Checkpoint => commands::checkpoint::apply(self),
            Command::RetryDeadLetter(request) => commands::dead_letter::retry(self, request),
            Command::DiscardDeadLetter(request) => commands::dead_letter::discard(self, request),
            Command::Agreed(verdict) => commands::agreed::apply(self, verdict),
            Command::Read(request) => commands::read::apply(self, request, false),
            Command::Watch(request) => commands::read::apply(self, request, true),
            Command::Unwatch(request) => commands::read::unwatch(self, request),
            Command::Prune(prune) => commands::prune::apply(&mut self.workers, prune),
            Command::BeginIncarnation(next) => commands::begin_incarnation::apply(self, *next),
            Command::Handshake(it) => commands::handshake::handshake(&mut self.workers, it),
            Command::HandshakeAck(it) => commands::handshake::handshake_ack(&mut self.workers, it),
            Command::BusMessage(request) => send::from_bus(self, request),
            Command::OpenStream(reader) => commands::stream::open(self, reader),
            Command::StreamBatch(batch) => commands::stream::accept(self, batch),
            Command::Call(request) => commands::call::apply(self, request),
            Command::Cut(number) => commands::cut::apply(self, *number),
            Command::Pause(request) => commands::pause::apply(self, request),
            Command::SetSemantics(to) => commands::set_semantics::apply(&mut self.workers, *to),
            Command::Schedule(request) => commands::schedule::apply(self, request),
            Command::Restart(request) => commands::restart::apply(self, request),
            Command::Resume(request) => commands::resume::apply(self, request, None),
            Command::Decide(request, how) => commands::resume::apply(self, request, Some(how)),
            Command::DecideAt(it, how, at) => commands::resume::decide_at(self, it, how, *at),
            Command::Deadlock(request) => commands::deadlock::apply(self, request),
            Command::Dismiss(request) => commands::dismiss::apply(self, request),
            Command::Erase(erase) => commands::erase::apply(&mut self.workers, erase),
            Command::Migrate(migrate) => commands::migrate::apply(&mut self.workers, migrate),
            Command::Offer(offer) => self.workers.offer(offer),
            Command::Share(share) => commands::slice::share(&mut self.workers, *share),
            Command::Slice(slice) => commands::slice::apply(&mut self.workers, slice),
            Command::Control(control) => commands::control::apply(&mut self.workers, control),
            Command::Quota(change) => commands::quota::apply(&mut self.workers, change),
            Command::LimitService(to, limit) => commands::service_limit::apply(self, to, *limit),
            Command::SetTracing(is_on) => Ok(self.workers.routing.records.set_tracing(*is_on)),
            Command::SetTimeZones(rules) => commands::time_zones::apply(&mut self.workers, rules),
            Command::SpansExported(_) => Ok(Outcome::Done),
            Command::Select(_) | Command::Split(_) | Command::Parallel(_) => Ok(for_group()),
            Command::InstallShared(_) | Command::RemovePrograms(_) => Ok(for_group()),
        }
    }

    /// Writes the entry's changes to the store, without committing them, and returns its actions.
    pub(super) fn end_entry(&mut self) -> Result<Vec<Action>, ShardError> {
        self.workers.write(self.last_cut)?;
        let mut actions = std::mem::take(&mut self.workers.routing.records.actions);
        if self.agreement.is_stopped() || self.awaits_incarnation() {
            actions.clear();
        }
        Ok(actions)
    }

    /// Stores the result of comparing the replicas' state hashes, unless a later result is already stored.
    pub(crate) fn record_verdict(&mut self, verdict: &Verdict) {
        if self.agreement.is_superseded_by(verdict) {
            self.agreement.record(verdict);
            let record = keys::encode_record(&self.agreement);
            self.workers
                .routing
                .records
                .store
                .put(&[keys::AGREEMENT], record);
        }
    }

    /// Returns the error for commands to a shard that stopped because no state hash has a majority of replicas.
    fn stopped(&self) -> Rejection {
        let unit = self.agreement.unit;
        let reason = format!(
            "shard {} has stopped: its replicas diverged at unit {unit}, and no state has a majority; see \
             `cluster status`",
            self.workers.routing.records.identity.shard
        );
        Rejection::new(codes::DISAGREEMENT, reason)
    }
}

fn for_group() -> Outcome {
    Outcome::Rejected(Rejection::new(
        codes::MALFORMED,
        "the command is for a group, not for a shard",
    ))
}

impl Workers {
    /// Writes changed instances and updates the sum of their hashes, so that scans and the state hash are current in
    /// the middle of an entry.
    pub(crate) fn write_instances(&mut self) {
        self.cache
            .write(&mut self.routing.records, &mut self.counts);
    }
}

impl Records {
    /// Advances the shard's time, unless it is already later.
    pub(crate) fn set_time(&mut self, time_ms: u64) -> Result<(), ShardError> {
        self.now_ms = time_ms.max(self.meta.time_ms);
        self.close_minute()?;
        self.meta.time_ms = self.now_ms;
        Ok(())
    }

    pub(crate) fn set_semantics(&mut self, version: Semantics) {
        if version > self.semantics {
            if version.records_semantics() && !self.semantics.records_semantics() {
                self.store.put(
                    &keys::UNRECORDED_SEMANTICS,
                    keys::encode_record(&self.semantics),
                );
            }
            self.semantics = version;
            let record = keys::encode_record(&version);
            self.store.put(&[keys::SEMANTICS], record);
        }
    }

    pub(crate) fn configure(&mut self, limits: &crate::limits::ShardLimits) {
        let time_zones = self.limits.turn.time_zones.take();
        self.limits = limits.clone();
        self.limits.turn.time_zones = time_zones;
        self.store.put(&[keys::LIMITS], keys::encode_record(limits));
        self.note_limits();
    }
}

impl Workers {
    fn write(&mut self, last_cut: u64) -> Result<(), ShardError> {
        let Routing {
            records,
            queue,
            lanes,
            controls,
            channels,
            incarnations,
            ..
        } = &mut self.routing;
        #[cfg(debug_assertions)]
        if records.is_mutant(crate::shard::Mutant::DropQueue) {
            while queue.pop(&mut *records.store).is_some() {}
        }
        self.cache.write(records, &mut self.counts);
        let store = &mut *records.store;
        self.counts.write(store);
        records.index.write(store, records.semantics)?;
        records.activity.write(store);
        self.cache.evict(self.cache_bytes_max, records.now_ms);
        queue.write(store);
        lanes.write(store);
        controls.write(store);
        records.quotas.write(store);
        channels.write(store, incarnations, last_cut, &mut records.actions);
        self.services.write(store);
        self.dispatchers.write(store);
        store.put(&[keys::META], keys::encode_record(&records.meta));
        if let Some(at_ms) = self.timers.announced() {
            records.actions.push(Action::Timer { at_ms });
        }
        if self.routing.has_runnable_jobs() {
            self.routing.records.actions.push(Action::Continue);
        }
        Ok(())
    }
}
