//! `Erase`: removes an instance with its history, output, replies and dead letters, in bounded steps.
//!
//! The instance's record goes last, so an interrupted erasure leaves an instance that can be erased again.

use transport::Address;

use crate::codes;
use crate::entries::command::{Erase, EraseStep};
use crate::entries::outcome::{Erased, Outcome, Rejection};
use crate::message::Kill;
use crate::query;
use crate::record::{
    AddressHash, ErasureRecord, ErasureScope, Failure, InstanceStatus, MessageFate,
};
use crate::shard::requests::operations::OperationPart;
use crate::shard::{Records, ShardError, Workers};

/// The maximum number of dead letters or delayed messages that one command examines.
const LETTERS_PER_COMMAND: usize = 256;

/// The shard adds up the counts, and only the last step returns them: a repeated step looks like the next one.
pub(crate) fn apply(workers: &mut Workers, erase: &Erase) -> Result<Outcome, ShardError> {
    if !workers.routing.records.semantics.records_operation_counts() {
        return apply_step(workers, erase);
    }
    let part = match erase.step {
        EraseStep::DeadLetters(_) => OperationPart::LetterErasure(erase.stamp.id),
        EraseStep::Find
        | EraseStep::Instance(_)
        | EraseStep::Run(_)
        | EraseStep::History
        | EraseStep::Steps(_) => OperationPart::Erasure(erase.stamp.id),
        EraseStep::Stop => return apply_step(workers, erase),
    };
    let earlier = match workers.routing.records.recorded_outcome(part)? {
        Some(Outcome::Erased(total)) if total.next.is_none() => return Ok(Outcome::Erased(total)),
        Some(Outcome::Erased(total)) => total,
        _ => Erased::default(),
    };
    let erased = match apply_step(workers, erase)? {
        Outcome::Erased(erased) => erased,
        rejection => return Ok(rejection),
    };
    let total = Outcome::Erased(Erased {
        found: earlier.found || erased.found,
        killed: earlier.killed || erased.killed,
        steps: earlier.steps + erased.steps,
        outputs: earlier.outputs + erased.outputs,
        dead_letters: earlier.dead_letters + erased.dead_letters,
        next: erased.next,
    });
    let uncounted = Outcome::Erased(Erased {
        next: erased.next,
        ..Erased::default()
    });
    if total != uncounted {
        workers.routing.records.record_outcome(part, &total)?;
    }
    Ok(if erased.next.is_none() {
        total
    } else {
        uncounted
    })
}

fn apply_step(workers: &mut Workers, erase: &Erase) -> Result<Outcome, ShardError> {
    let target = &erase.target;
    let outcome = match erase.step {
        EraseStep::Stop => return stop(workers, erase),
        EraseStep::DeadLetters(from) => Outcome::Erased(erase_dead_letters(
            &mut workers.routing.records,
            target,
            from,
        )?),
        EraseStep::History | EraseStep::Steps(_) => Outcome::Erased(erase_history(workers, erase)?),
        EraseStep::Find | EraseStep::Instance(_) | EraseStep::Run(_) => {
            erase_instance(workers, erase)?
        }
    };
    let records = &mut workers.routing.records;
    if records.semantics.erases_everywhere() && matches!(outcome, Outcome::Erased(_)) {
        records.mark_erasure();
    }
    Ok(outcome)
}

/// Lists and announces an erasure that is complete in this shard.
fn conclude(workers: &mut Workers, erase: &Erase, scope: ErasureScope) -> Result<(), ShardError> {
    let routing = &mut workers.routing;
    if !routing.records.semantics.erases_everywhere() {
        return Ok(());
    }
    routing.records.list_erasure(&ErasureRecord {
        instance: AddressHash::of(&erase.target),
        at_ms: erase.stamp.time.millis(),
        scope,
    });
    routing.announce_erasure((&erase.target, scope), &erase.stamp, &[])?;
    workers.run_queue()
}

fn erase_history(workers: &mut Workers, erase: &Erase) -> Result<Erased, ShardError> {
    let steps = match erase.step {
        EraseStep::Steps(steps) => Some(steps),
        _ => workers.detach_history(&erase.target)?,
    };
    let mut erased = Erased {
        found: steps.is_some(),
        ..Erased::default()
    };
    match steps {
        Some(steps) if !workers.erase_steps(&erase.target, steps, &mut erased)? => {
            erased.next = Some(EraseStep::Steps(steps));
        }
        _ => conclude(workers, erase, ErasureScope::History)?,
    }
    Ok(erased)
}

fn stop(workers: &mut Workers, erase: &Erase) -> Result<Outcome, ShardError> {
    let is_running = workers.is_running(&erase.target)? == Some(true);
    if let Some(rejection) = obstacle(workers, erase, is_running)? {
        return Ok(Outcome::Rejected(rejection));
    }
    if is_running {
        kill(workers, erase)?;
        // A queued message would start the next run.
        reject_mailbox(workers, &erase.target)?;
        workers.run_queue()?;
    }
    Ok(Outcome::Erased(Erased {
        killed: is_running,
        ..Erased::default()
    }))
}

fn obstacle(
    workers: &mut Workers,
    erase: &Erase,
    is_running: bool,
) -> Result<Option<Rejection>, ShardError> {
    let target = &erase.target;
    if workers.is_reactive_at(target)? {
        let message = format!("{target} is a reactive function; it ends when it has no readers");
        return Ok(Some(Rejection::new(codes::REACTIVE, message)));
    }
    Ok((is_running && !erase.force).then(|| {
        let message =
            format!("{target} is running; cancel it first, or force the erasure, which kills it");
        Rejection::new(codes::RUNNING, message)
    }))
}

fn kill(workers: &mut Workers, erase: &Erase) -> Result<(), ShardError> {
    let stamp = workers.routing.records.own_stamp(Some(&erase.stamp));
    workers.kill(Kill {
        stamp,
        from: None,
        target: erase.target.clone(),
    })
}

fn erase_instance(workers: &mut Workers, erase: &Erase) -> Result<Outcome, ShardError> {
    let target = &erase.target;
    let is_of_run = matches!(erase.step, EraseStep::Run(_));
    let Some((handle, instance)) = workers.take(target)? else {
        // The run's own messages went before its record. Any others wait for a later run.
        if is_of_run {
            return Ok(Outcome::Erased(Erased::default()));
        }
        let erased = erase_delayed(workers, erase)?;
        // An instance that has expired can still be in a backup, and in the history of a function.
        if erased.is_none() && erase.step == EraseStep::Find {
            conclude(workers, erase, ErasureScope::Instance)?;
        }
        return Ok(Outcome::Erased(erased.unwrap_or_default()));
    };
    let step = if is_of_run {
        EraseStep::Run(instance.record.run)
    } else {
        EraseStep::Instance(instance.record.slot)
    };
    let is_running = instance.record.status == InstanceStatus::Running;
    workers.cache.put(handle, instance);
    if erase.step != step && erase.step != EraseStep::Find {
        return Ok(Outcome::Erased(Erased::default()));
    }
    if let Some(rejection) = obstacle(workers, erase, is_running)? {
        return Ok(Outcome::Rejected(rejection));
    }
    if let Some(erased) = erase_delayed(workers, erase)? {
        return Ok(Outcome::Erased(erased));
    }
    let mut erased = Erased {
        found: true,
        next: Some(step),
        ..Erased::default()
    };
    if erase.step == step {
        if is_running {
            kill(workers, erase)?;
            erased.killed = true;
        }
        reject_mailbox(workers, target)?;
        if workers.erase_some(target, &mut erased)? {
            erased.next = None;
            conclude(workers, erase, ErasureScope::Instance)?;
        }
        workers.run_queue()?;
    }
    Ok(Outcome::Erased(erased))
}

/// Removes a page of the instance's delayed and early messages and step results, if it has any.
/// The same step then follows again.
fn erase_delayed(workers: &mut Workers, erase: &Erase) -> Result<Option<Erased>, ShardError> {
    let count = workers.withdraw_delayed_to(&erase.target, LETTERS_PER_COMMAND)?
        + erase_early(workers, &erase.target)?;
    let results = workers.erase_step_results(&erase.target, LETTERS_PER_COMMAND)?;
    Ok((count + results > 0).then(|| Erased {
        dead_letters: count as u64,
        next: Some(erase.step),
        ..Erased::default()
    }))
}

/// Removes a page of the messages that wait for the instance's start, and fails their callers. Returns their number.
fn erase_early(workers: &mut Workers, target: &Address) -> Result<usize, ShardError> {
    let messages = workers.take_all_early(target, LETTERS_PER_COMMAND)?;
    let records = &mut workers.routing.records;
    if records.semantics.keeps_unprocessed_work() {
        for message in &messages {
            records.fail_dead_letter_call(message, &unprocessed(target));
            records.note_message(message, MessageFate::Withdrawn);
        }
    }
    Ok(messages.len())
}

fn unprocessed(target: &Address) -> Failure {
    let message = format!("{target} was erased before it processed the message");
    Failure::new(codes::KILLED, message)
}

/// Turns the queued messages into dead letters, which fails their callers. A later step removes these letters.
fn reject_mailbox(workers: &mut Workers, target: &Address) -> Result<(), ShardError> {
    let Some((handle, mut instance)) = workers.take(target)? else {
        return Ok(());
    };
    let records = &mut workers.routing.records;
    instance.record.mailbox.offered = instance.record.mailbox.first;
    while let Some((_, message)) = records.mailbox_take(&mut instance)? {
        records.dead_letter(message, unprocessed(target), None)?;
    }
    workers.cache.put(handle, instance);
    Ok(())
}

fn erase_dead_letters(
    records: &mut Records,
    target: &Address,
    from: u64,
) -> Result<Erased, ShardError> {
    let mut erased = Erased::default();
    for (number, letter) in query::dead_letters(&*records.store, from, LETTERS_PER_COMMAND)? {
        let message = &letter.message;
        if message.to == *target || message.from.as_ref() == Some(target) {
            records.remove_dead_letter(number, &letter.message.to)?;
            erased.dead_letters += 1;
        }
        erased.next = Some(number + 1)
            .filter(|next| *next < records.meta.dead_letters.next)
            .map(EraseStep::DeadLetters);
    }
    Ok(erased)
}
