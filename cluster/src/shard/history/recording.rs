//! Records history steps, message outcomes, dead letters and output.
//!
//! A turn writes one history record and one message record, regardless of the instance's age. A record that exceeds a
//! retention limit is removed together with all references to it.

use bytes::Bytes;
use transport::{Address, MessageId, Stamp};

use crate::entries::action::{Action, OutputEvent, SettledEvent};
use crate::entries::outcome::Progress;
use crate::hash::linked;
use crate::keys::{self, decode, step};
use crate::limits::{INPUT_BYTES_MAX, VALUE_BYTES_MAX};
use crate::message::{Body, Message};
use crate::record::{
    AddressHash, DeadLetter, Failure, HistoryRecord, InstanceRecord, MessageFate, MessageRecord,
    OutputRecord, ReplyRecord, StepDetails, StoredMessage, TurnInput, TurnOutcome,
};
use crate::record::{Fact, Meta};
use crate::shard::history::frames::remove_frame;
use crate::shard::runs::stored_input::restore_input;
use crate::shard::state::cache::Instance;
use crate::shard::tables::remove_undo;
use crate::shard::turns::effects::EffectsSummary;
use crate::shard::turns::events::Event;
use crate::shard::turns::trigger::TurnTrigger;
use crate::shard::{Records, ShardError};
use crate::store::StateStore;
use crate::tables::{self, TableRecord};
use vm::tables::TableId;

/// The number of emitted values between two sweeps for expired output.
const OUTPUT_SWEEP_EVERY: u64 = 64;

impl Records {
    /// Adds a turn to history, and points its message record to the step.
    pub(crate) fn note_turn(
        &mut self,
        instance: &mut Instance,
        trigger: &TurnTrigger,
        seed: [u8; 16],
        done: &mut EffectsSummary,
        outcome: &TurnOutcome,
        console: Vec<String>,
    ) -> Result<(), ShardError> {
        let record = &mut *instance.record;
        let bytes_max = if self.semantics.bounds_steps() {
            INPUT_BYTES_MAX
        } else {
            usize::MAX
        };
        let mut input = trigger.input.for_history(bytes_max);
        if done.at.is_some() {
            input.omit_client_call();
        }
        let mut history = HistoryRecord {
            run: record.run,
            stamp: trigger.stamp.clone(),
            input,
            time_ms: self.now_ms,
            seed,
            outcome: outcome.clone(),
            effects: done.count,
            effects_hash: done.hash,
            console,
            details: StepDetails {
                semantics: self.semantics..=self.semantics,
                facts: std::mem::take(&mut done.facts),
            },
        };
        let mut bytes = keys::encode_step(&history, done.at);
        // A note can quote any value of the script, and a step that the store rejects would stop the group.
        if bytes.len() > VALUE_BYTES_MAX {
            shorten_notes(&mut history.console);
            bytes = keys::encode_step(&history, done.at);
        }
        done.facts = history.details.facts;
        record.chain = linked(&record.chain, keys::HISTORY, &bytes);
        self.meta.history_bytes += step_bytes(&bytes);
        if let Some(quota) = self.quotas.get_mut(record.address.namespace()) {
            quota.count_turn(self.now_ms);
            quota.written_bytes += step_bytes(&bytes);
        }
        self.store
            .put(&keys::history(record.slot, record.step), bytes);
        if self.semantics.erases_everywhere()
            && let Some(key) = delivery_key(record, record.step, &history.input)
        {
            self.store.put(&key, keys::encode_record(&record.address));
        }
        let applied = StoredMessage::Applied(record.address.clone(), record.step);
        self.store.put(
            &keys::message(trigger.stamp.id),
            keys::encode_record(&applied),
        );
        self.set_progress(trigger.stamp.id, || Progress::Applied {
            run: record.run,
            step: record.step,
        });
        if record.step - record.history_first >= self.limits.history_steps {
            remove_oldest_step(&mut *self.store, &mut self.meta, record)?;
        }
        Ok(())
    }

    /// Adds a step in which no script ran, such as a kill or a note on a service attempt.
    pub(crate) fn note_without_turn(
        &mut self,
        instance: &mut Instance,
        trigger: &TurnTrigger,
        outcome: &TurnOutcome,
    ) -> Result<(), ShardError> {
        self.note_step(instance, trigger, outcome, Vec::new())
    }

    /// Like [`Records::note_without_turn`], but also stores `notes` as the step's console lines.
    pub(crate) fn note_step(
        &mut self,
        instance: &mut Instance,
        trigger: &TurnTrigger,
        outcome: &TurnOutcome,
        notes: Vec<String>,
    ) -> Result<(), ShardError> {
        let mut nothing = EffectsSummary {
            facts: Vec::new(),
            at: self.time_of_turn(),
            count: 0,
            hash: [0; 16],
        };
        self.note_turn(instance, trigger, [0; 16], &mut nothing, outcome, notes)?;
        let record = &instance.record;
        let fate = MessageFate::Applied {
            run: record.run,
            step: record.step,
            outcome: outcome.clone(),
        };
        self.settled(&trigger.stamp, &record.address, &fate);
        Ok(())
    }

    /// Asks the leader to export a trace span for a message that caused no turn.
    fn settled(&mut self, stamp: &Stamp, to: &Address, fate: &MessageFate) {
        if self.observed {
            self.actions.push(Action::Settled(SettledEvent {
                stamp: stamp.clone(),
                to: to.clone(),
                fate: fate.clone(),
            }));
        }
    }

    /// Records the outcome of a message.
    pub(crate) fn note_message(&mut self, message: &Message, fate: MessageFate) {
        self.note(&message.stamp, message.from.clone(), &message.to, fate);
    }

    /// Updates the attempts of a message that waits for a service, without changing the record's time or expiry.
    pub(crate) fn note_still_waiting(
        &mut self,
        message: &Message,
        attempts: u32,
    ) -> Result<(), ShardError> {
        let fate = MessageFate::Service { attempts };
        match crate::query::message(&*self.store, message.stamp.id)? {
            Some(known) => {
                let record = StoredMessage::Other(Box::new(MessageRecord { fate, ..known }));
                let key = keys::message(message.stamp.id);
                self.store.put(&key, keys::encode_record(&record));
            }
            None => self.note_message(message, fate),
        }
        Ok(())
    }

    /// Records the outcome of a message, start or kill.
    pub(crate) fn note(
        &mut self,
        stamp: &Stamp,
        from: Option<Address>,
        to: &Address,
        fate: MessageFate,
    ) {
        match &fate {
            MessageFate::Routed { instance } => {
                self.set_progress_at(stamp.id, instance, Progress::Forwarded);
            }
            MessageFate::DeadLetter { number, code } => {
                let (number, code) = (*number, code.clone());
                self.set_progress(stamp.id, || Progress::DeadLetter { number, code });
            }
            _ => {}
        }
        let is_pending = matches!(
            fate,
            MessageFate::Waiting
                | MessageFate::Queued
                | MessageFate::Routed { .. }
                | MessageFate::Service { .. }
        );
        if !is_pending {
            self.settled(stamp, to, &fate);
        }
        let record = StoredMessage::Other(Box::new(MessageRecord {
            stamp: stamp.clone(),
            from,
            to: to.clone(),
            time_ms: self.now_ms,
            fate,
        }));
        self.store
            .put(&keys::message(stamp.id), keys::encode_record(&record));
        self.note_age(stamp.id);
    }

    /// Stores the first reply to the client of a message, for as long as message records are retained.
    pub(crate) fn reply_to_client(
        &mut self,
        message: MessageId,
        body: Body,
    ) -> Result<(), ShardError> {
        let key = keys::reply(message);
        if self.store.get(&key)?.is_some() {
            return Ok(());
        }
        let reply = ReplyRecord {
            body,
            time_ms: self.now_ms,
        };
        self.store.put(&key, keys::encode_record(&reply));
        self.note_age(message);
        self.actions.push(Action::Replied(message));
        Ok(())
    }

    /// Schedules the expiry of a message's records.
    fn note_age(&mut self, id: MessageId) {
        let number = self.meta.messages.next;
        self.meta.messages.next += 1;
        let age = keys::encode_record(&(id, self.now_ms));
        self.store.put(&keys::message_age(number), age);
    }

    /// Removes message records that exceed the count or age limit. Removal by age is bounded per command, so that a
    /// burst of old records delays nothing.
    pub(crate) fn trim_messages(&mut self) -> Result<(), ShardError> {
        const TRIMMED_BY_AGE: u64 = 64;
        let retention_ms = self.limits.message_ms;
        let mut by_age = 0;
        while !self.meta.messages.is_empty() {
            let too_many = self.meta.messages.len() > self.limits.message_records;
            let too_old = self.oldest_message_ms.saturating_add(retention_ms) <= self.now_ms;
            if !(too_many || too_old && by_age < TRIMMED_BY_AGE) {
                break;
            }
            let key = keys::message_age(self.meta.messages.first);
            let Some(bytes) = self.store.get(&key)? else {
                self.meta.messages.first += 1;
                continue;
            };
            let (id, created_ms): (MessageId, u64) = decode(&key, &bytes)?;
            self.oldest_message_ms = created_ms;
            if !too_many && created_ms.saturating_add(retention_ms) > self.now_ms {
                break;
            }
            by_age += u64::from(!too_many);
            self.store.delete(&key);
            self.meta.messages.first += 1;
            self.remove_message(id, created_ms)?;
        }
        Ok(())
    }

    /// Removes the outcome and reply stored for a message at `created_ms`, unless they were overwritten since.
    fn remove_message(&mut self, id: MessageId, created_ms: u64) -> Result<(), ShardError> {
        let key = keys::reply(id);
        if let Some(bytes) = self.store.get(&key)?
            && decode::<ReplyRecord>(&key, &bytes)?.time_ms == created_ms
        {
            self.store.delete(&key);
        }
        let key = keys::message(id);
        let Some(bytes) = self.store.get(&key)? else {
            return Ok(());
        };
        if let StoredMessage::Other(record) = decode(&key, &bytes)?
            && record.time_ms == created_ms
        {
            self.store.delete(&key);
        }
        Ok(())
    }

    /// Stores a message as a dead letter.
    pub(crate) fn dead_letter(
        &mut self,
        message: Message,
        cause: Failure,
        step: Option<u64>,
    ) -> Result<(), ShardError> {
        // Clear the mark that the message started a run, so that a retry of the dead letter may start one.
        let message = Message {
            intent: message.intent.without_started_run(),
            ..message
        };
        self.fail_dead_letter_call(&message, &cause);
        if self.has_erased_sender(&message)? {
            if step.is_none() {
                self.note_message(&message, MessageFate::Withdrawn);
            }
            return Ok(());
        }
        self.emit_event(|| Event::DeadLetter {
            message: Box::new(message.clone()),
            cause: cause.clone(),
        });
        let number = self.meta.dead_letters.next;
        self.meta.dead_letters.next += 1;
        let fate = MessageFate::DeadLetter {
            number,
            code: cause.code.clone(),
        };
        // A message whose turn failed already has a record in history.
        if step.is_none() {
            self.note_message(&message, fate);
        }
        let letter = DeadLetter {
            message,
            cause,
            time_ms: self.now_ms,
            step,
        };
        let bytes = keys::encode_record(&letter);
        self.meta.link(keys::DEAD_LETTER, &bytes);
        self.store.put(&keys::dead_letter(number), bytes);
        self.count_dead_letter(&letter.message.to)
    }

    /// Adds a value to the output of a root instance.
    pub(crate) fn emit(
        &mut self,
        record: &mut InstanceRecord,
        stamp: Stamp,
        body: Body,
    ) -> Result<(), ShardError> {
        let number = record.output.next;
        record.output.next += 1;
        let output = OutputRecord {
            run: record.run,
            stamp: stamp.clone(),
            time_ms: self.now_ms,
            // Only the subscribers on the bus need the span.
            body: body.clone().with_span(None),
        };
        let bytes = keys::encode_record(&output);
        record.chain = linked(&record.chain, keys::OUTPUT, &bytes);
        self.store.put(&keys::output(record.slot, number), bytes);
        while record.output.len() > self.limits.output_count {
            self.store
                .delete(&keys::output(record.slot, record.output.first));
            record.output.first += 1;
        }
        if number.is_multiple_of(OUTPUT_SWEEP_EVERY) {
            self.sweep_output(record)?;
        }
        let from = Some(record.address.clone());
        self.note(
            &stamp,
            from,
            &record.address,
            MessageFate::Emitted { number },
        );
        self.actions.push(Action::Output(OutputEvent {
            instance: record.address.clone(),
            run: record.run,
            number,
            stamp,
            time_ms: self.now_ms,
            body,
        }));
        Ok(())
    }

    /// Removes expired values, up to twice as many as are emitted between two sweeps.
    fn sweep_output(&mut self, record: &mut InstanceRecord) -> Result<(), ShardError> {
        let from = keys::output(record.slot, record.output.first);
        let until = keys::output(record.slot, record.output.next);
        let page = self
            .store
            .scan(&from, Some(&until), 2 * OUTPUT_SWEEP_EVERY as usize)?;
        for (key, bytes) in page {
            let output: OutputRecord = decode(&key, &bytes)?;
            if output.time_ms.saturating_add(self.limits.output_age_ms) > self.now_ms {
                break;
            }
            self.store.delete(&key);
            record.output.first += 1;
        }
        Ok(())
    }
}

/// Returns the key by which an erasure of a step's sender finds the step. A sender's own history names those that reply
/// to it, but not its subscribers, the readers of its result, or all receivers of its one-way messages.
fn delivery_key(record: &InstanceRecord, step: u64, input: &TurnInput) -> Option<Vec<u8>> {
    let (TurnInput::SourceUpdate { from, .. }
    | TurnInput::Reply { from, .. }
    | TurnInput::Message {
        from, call: None, ..
    }) = input
    else {
        return None;
    };
    // An address without a key is that of a service.
    let sender = (from.as_ref()).filter(|it| it.key().is_some() && **it != record.address)?;
    Some(keys::erasures::delivery(
        AddressHash::of(sender),
        record.slot,
        step,
    ))
}

/// Cuts the notes of a step to about half of the megabyte that [`INPUT_BYTES_MAX`] leaves for them and for the facts.
fn shorten_notes(notes: &mut Vec<String>) {
    const NOTES_MAX: usize = 500;
    const NOTE_BYTES_MAX: usize = 1000;
    let omitted = notes.len().saturating_sub(NOTES_MAX);
    notes.truncate(NOTES_MAX);
    for note in notes.iter_mut().filter(|note| note.len() > NOTE_BYTES_MAX) {
        note.truncate(note.floor_char_boundary(NOTE_BYTES_MAX));
        note.push('…');
    }
    if omitted > 0 {
        notes.push(format!("{omitted} more lines were omitted"));
    }
}

/// Returns the approximate stored size of a step, including its keys and message record.
fn step_bytes(record: &Bytes) -> u64 {
    const OVERHEAD: u64 = 96;
    OVERHEAD + record.len() as u64
}

/// Removes the oldest step of an instance, and the message record that points to it.
pub(in crate::shard) fn remove_oldest_step(
    store: &mut dyn StateStore,
    meta: &mut Meta,
    record: &mut InstanceRecord,
) -> Result<(), ShardError> {
    let number = record.history_first;
    let key = keys::history(record.slot, number);
    remove_frame(store, record);
    record.history_first += 1;
    if let Some(bytes) = store.get(&key)? {
        let (history, _) = step(&key, &bytes)?;
        restore_input(record, &history);
        for fact in &history.details.facts {
            if let Fact::Table(change) = fact {
                remove_undo(store, meta, change)?;
            }
        }
        if let TurnInput::Migrated { .. } = history.input {
            store.delete(&keys::frame(record.slot, number.saturating_sub(1)));
        }
        meta.history_bytes = meta.history_bytes.saturating_sub(step_bytes(&bytes));
        store.delete(&keys::message(history.stamp.id));
        if history.details.semantics.end().erases_everywhere()
            && let Some(key) = delivery_key(record, number, &history.input)
        {
            store.delete(&key);
        }
        store.delete(&key);
    }
    Ok(())
}

/// The size of a table's undos above which the oldest steps are removed, and the most that one turn removes.
const UNDO_BYTES_MAX: u64 = 64 << 20;
const PRUNED_STEPS_MAX: usize = 256;

impl Records {
    /// Removes the oldest steps while the undos of a table are too large, and returns its record.
    pub(in crate::shard) fn prune_undos(
        &mut self,
        instance: &mut InstanceRecord,
        table: TableId,
    ) -> Result<TableRecord, ShardError> {
        let mut record = tables::record(&*self.store, table)?.unwrap_or_default();
        for _ in 0..PRUNED_STEPS_MAX {
            if record.undo_bytes <= UNDO_BYTES_MAX || instance.history_first + 1 >= instance.step {
                break;
            }
            remove_oldest_step(&mut *self.store, &mut self.meta, instance)?;
            record = tables::record(&*self.store, table)?.unwrap_or_default();
        }
        Ok(record)
    }
}
