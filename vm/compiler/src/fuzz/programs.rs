//! Fuzzes the VM with random mutations of the compiled example scripts in `tests/lang`.
//!
//! The VM must be able to run any program that the verifiers accept, within its limits.

use serde::Serialize;
use serde::de::DeserializeOwned;
use vm::data::{Address, Data};
use vm::limits::Limits;
use vm::program::{Content, Program, ProgramError};
use vm::turn::{Input, Outcome, turn};
use vm::worker::{CallId, Identity, Worker};

use super::rounds;
use crate::test_support::{Random, manual, turn_context};

/// Mutates one byte of the item's encoding and returns the result if it still decodes.
fn damaged<T: Serialize + DeserializeOwned>(random: &mut Random, item: &T) -> Option<T> {
    let mut bytes = postcard::to_allocvec(item).unwrap();
    let at = random.below(bytes.len());
    let byte = bytes.get_mut(at)?;
    *byte = match random.below(3) {
        0 => *byte ^ (1 << random.below(8)),
        1 => byte.wrapping_add(1),
        _ => random.next() as u8,
    };
    postcard::from_bytes(&bytes).ok()
}

/// Mutates one entry of a table.
pub(super) fn change<T: Serialize + DeserializeOwned + Clone>(
    random: &mut Random,
    items: &mut Vec<T>,
) {
    if items.is_empty() {
        return;
    }
    let (at, other) = (random.below(items.len()), random.below(items.len()));
    match random.below(8) {
        0 => items.swap(at, other),
        1 => items[at] = items[other].clone(),
        2 => {
            items.remove(at);
        }
        3 => items.insert(at, items[other].clone()),
        _ => {
            if let Some(item) = damaged(random, &items[at]) {
                items[at] = item;
            }
        }
    }
}

/// Applies one random mutation to a program.
fn mutate(random: &mut Random, content: &mut Content) {
    let functions = content.code.functions.len();
    let (at, other) = (random.below(functions), random.below(functions));
    match random.below(12) {
        0..=4 => change(random, &mut content.code.functions[at].instructions),
        5 => {
            // Splice in instructions from another function.
            let source = content.code.functions[other].instructions.clone();
            let start = random.below(source.len());
            let end = (start + 1 + random.below(6)).min(source.len());
            let target = &mut content.code.functions[at].instructions;
            let to = random.below(target.len());
            let piece = (end - start).min(target.len() - to);
            target[to..to + piece].clone_from_slice(&source[start..start + piece]);
        }
        6 => change(random, &mut content.code.functions),
        7 => {
            change(random, &mut content.code.constants);
            change(random, &mut content.code.cells);
            change(random, &mut content.code.templates);
        }
        _ => {
            let worker = random.below(content.workers.len());
            let code = &mut content.workers[worker].code;
            match random.below(3) {
                0 => change(random, &mut code.instructions),
                1 => change(random, &mut code.blocks),
                _ => change(random, &mut code.operands),
            }
            code.spans
                .resize(code.instructions.len(), Default::default());
        }
    }
}

fn limits() -> Limits {
    Limits {
        turn_instructions: 5_000,
        turn_allocated_bytes: 1 << 20,
        turn_regex_steps: 5_000,
        turn_sends: 50,
        ..Limits::default()
    }
}

/// Returns a random input that is valid for the worker's current state.
fn next_input(random: &mut Random, worker: &Worker, messages: &[Data]) -> Input {
    let timers: Vec<u64> = worker.timers().collect();
    let calls: Vec<CallId> = worker.calls().collect();
    let sender = Some(Address::keyed("Peer", "1"));
    let message = messages.get(random.below(messages.len() + 1));
    let body = message.cloned().unwrap_or(Data::Null);
    match (timers.first(), calls.first()) {
        (Some(timer), _) if random.below(2) == 0 => Input::Timer { timer: *timer },
        (_, Some(call)) => Input::Reply {
            call: *call,
            body,
            sender,
        },
        _ => Input::Message {
            body,
            sender,
            call: None,
        },
    }
}

fn run(random: &mut Random, program: &Program, messages: &[Data]) {
    let limits = limits();
    let names: Vec<String> = program
        .workers()
        .map(|worker| worker.name.clone())
        .collect();
    for name in names {
        let identity = Identity {
            address: Address::keyed(name.clone(), "default"),
            run: [7; 16],
        };
        let mut worker = Worker::new(program, &name, identity).unwrap();
        // In a workflow or an actor, the last job of a turn starts within the limit, and may use it 32 times.
        let is_async = program.worker(&name).is_some_and(|it| it.is_async());
        let instructions_max = limits.turn_instructions * if is_async { 33 } else { 1 };
        let config = messages.first().cloned().unwrap_or(Data::Null);
        let mut input = Input::Start {
            config,
            outbox: None,
        };
        for step in 0..4 {
            let context = turn_context(step * 10, &limits);
            let done = turn(program, &mut worker, input, &context);
            // The count exceeds the limit only if the turn was aborted: it includes instructions that did not run.
            let is_within = done.used.instructions <= instructions_max;
            // A reactive function that exceeds the limit does not report `Trapped`. The error becomes its result.
            let is_reactive = worker
                .reactive_result()
                .is_some_and(|shown| shown.property("error").is_some());
            let is_trapped = matches!(done.outcome, Outcome::Trapped { .. });
            assert!(
                is_within || is_reactive || is_trapped,
                "{done:?}\n{}",
                program.source().text
            );
            if !matches!(
                done.outcome,
                Outcome::Waiting | Outcome::Deferred | Outcome::Trapped { .. }
            ) {
                break;
            }
            // A worker of a mutated program must still survive encoding and decoding.
            let bytes = worker.encode(program);
            assert_eq!(
                Worker::decode(&bytes, program, &limits).as_ref(),
                Ok(&worker)
            );
            input = next_input(random, &worker, messages);
        }
        let _ = program.key_of(&name, &Data::Null, &limits);
    }
}

/// Returns a mutable copy of a program's content.
pub(super) fn content_of(program: &Program) -> Content {
    Content {
        code: program.code().clone(),
        workers: program.workers().cloned().collect(),
        names_used: program.names_used().map(str::to_owned).collect(),
    }
}

#[test]
fn mutated_programs_are_rejected_or_run_within_limits() {
    let mut random = Random::from_environment();
    let (mut rejected, mut ran) = (0, 0);
    let rounds = rounds(8);
    for (program, messages) in manual() {
        for _ in 0..rounds {
            let mut content = content_of(&program);
            for _ in 0..=random.below(3) {
                mutate(&mut random, &mut content);
            }
            match Program::new(content, &Limits::default()) {
                Ok(changed) => {
                    ran += 1;
                    run(&mut random, &changed, &messages);
                    let again = Program::decode(&changed.encode(), &Limits::default());
                    assert_eq!(again.map(|again| again.hash()), Ok(changed.hash()));
                }
                Err(ProgramError::TooLarge(_)) => {}
                Err(_) => rejected += 1,
            }
        }
    }
    println!("{rejected} mutated programs were rejected, {ran} ran");
    assert!(
        rejected > ran / 4 && ran > 100,
        "{rejected} rejected, {ran} ran"
    );
}
