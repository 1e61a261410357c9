//! Fuzzes the stored heaps of async and class workers, and the programs that they belong to. Whatever decodes must also
//! run turns.
//!
//! `tests/stored` has the script, and its program and snapshots as the first release of their formats wrote them.

use std::collections::BTreeSet;
use std::path::Path;

use vm::Limits;
use vm::builtins::standard::NATIVES;
use vm::data::value::HeapId;
use vm::data::{Address, Data};
use vm::image::{Base, Class, Flags, HeapNode, Image, Slot};
use vm::program::Program;
use vm::turn::{Effect, Input, Outcome, turn};
use vm::worker::{CallId, Identity, Worker};

use super::programs::{change, content_of};
use super::rounds;
use super::values::damage;
use crate::test_support::{Random, turn_context};

const WORKERS: [&str; 2] = ["Flow", "Keeper"];
/// The number of turns within which each worker of the script gives its result.
const TURNS: usize = 24;
/// The results of the script's `probes`.
const PROBED: &str = concat!(
    r#"["6",[7,7,7,0,7],[100001,["0","100000"],0],["x",true,true,3,true],[2,2,"missing",false,false],"#,
    r#"[2,"RangeError: stored",1,4,"1970-01-02T00:00:00.000Z",4],"#,
    r#"["a11",[[1,2],"b",4,"d",["2","2"]],{"value":3,"done":true}],[1,[["a",1],["b",1]],3],"#,
    r#"[{"status":"fulfilled","value":6},{"status":"fulfilled","value":1}]]"#,
);

fn limits() -> Limits {
    Limits {
        turn_instructions: 30_000,
        turn_allocated_bytes: 1 << 20,
        turn_regex_steps: 5_000,
        ..Limits::default()
    }
}

fn program() -> Program {
    Program::decode(&stored("heap.program"), &limits()).unwrap()
}

fn run_message() -> Input {
    let body = Data::from_json(r#"{"type":"run"}"#, &limits()).unwrap();
    Input::Message {
        body,
        sender: None,
        call: Some(CallId::WAITING_CLIENT),
    }
}

/// Returns a worker that waits with all its objects stored.
fn started(program: &Program, name: &str) -> Option<Worker> {
    let identity = Identity {
        address: Address::keyed(name, "default"),
        run: [7; 16],
    };
    let mut worker = Worker::new(program, name, identity).ok()?;
    let start = Input::Start {
        config: Data::Null,
        outbox: None,
    };
    for input in [start]
        .into_iter()
        .chain((name == "Keeper").then(run_message))
    {
        turn(program, &mut worker, input, &turn_context(0, &limits()));
    }
    Some(worker)
}

/// Answers a worker's calls, sends it one message and fires its timers, storing it after each turn. Returns its result
/// or its first reply.
fn finish(program: &Program, mut worker: Worker, cancels: bool) -> Option<String> {
    let limits = limits();
    for step in 0..TURNS {
        let timers: Vec<u64> = worker.timers().collect();
        let input = match (step, worker.calls().next()) {
            (0, _) if cancels => Input::Cancel,
            (_, Some(call)) => Input::Reply {
                call,
                body: Data::from(1.0),
                sender: None,
            },
            (0 | 1, _) if worker.name() == "Flow" => run_message(),
            _ => Input::Timer {
                timer: *timers.get(step % timers.len().max(1))?,
            },
        };
        let done = turn(
            program,
            &mut worker,
            input,
            &turn_context(10 * (step as u64 + 1), &limits),
        );
        let reply = done.effects.iter().find_map(|effect| match effect {
            Effect::Respond { message, .. } => Some(message.to_json()),
            _ => None,
        });
        let bytes = worker.encode(program);
        worker = Worker::decode(&bytes, program, &limits).unwrap();
        assert_eq!(worker.encode(program), bytes);
        match done.outcome {
            Outcome::Completed { result } => return Some(result.to_json()),
            Outcome::Waiting | Outcome::Deferred if reply.is_none() => {}
            _ => return reply,
        }
    }
    None
}

/// Reads a worker as the host does for `get`, queries and restarts.
fn inspect(program: &Program, worker: &Worker) {
    let _ = (
        worker.named_states(program),
        worker.kept_states(program),
        worker.waits_at(program),
    );
    let _ = (
        worker.activity(program),
        worker.unhandled_rejections(program),
        worker.abandoned(program),
    );
    let context = vm::QueryContext {
        reader: vm::QueryReader::Client,
        now_ms: 0,
        limits: &limits(),
        semantics: vm::semantics::LATEST,
        rows: &vm::tables::NoRows,
    };
    let _ = worker.query(program, ("double", &[]), &context, &mut 0);
}

/// Splits a snapshot into the bytes before its image, and the image.
fn split<'s>(program: &Program, snapshot: &'s [u8]) -> (&'s [u8], Image) {
    let (base, context) = (
        program.code().base().unwrap(),
        program.code().image_context(),
    );
    let images = (0..snapshot.len()).filter_map(|at| {
        Some((
            &snapshot[..at],
            Image::decode(&snapshot[at..], base, context).ok()?,
        ))
    });
    images.into_iter().next().unwrap()
}

#[expect(clippy::disallowed_methods, reason = "the samples are files")]
fn stored(name: &str) -> Vec<u8> {
    let path = Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/stored")
        .join(name);
    std::fs::read(path).unwrap()
}

#[test]
fn stored_samples_of_every_node_class_still_run() {
    let program = program();
    // A view of a command tree's data lasts only for one call, and the tests of tables store their handles.
    let mut classes = BTreeSet::from([Class::Frozen, Class::Table]);
    let expected = [format!(r#"[1,["a","b"],{PROBED}]"#), PROBED.to_owned()];
    for (name, expected) in WORKERS.into_iter().zip(expected) {
        let snapshot = stored(&format!("{name}.snapshot"));
        let (_, image) = split(&program, &snapshot);
        assert!(!image.overlay().is_empty());
        classes.extend(image.nodes().map(|node| node.class));
        let worker = Worker::decode(&snapshot, &program, &limits()).unwrap();
        assert_eq!(finish(&program, worker, false), Some(expected));
    }
    assert_eq!(Vec::from_iter(classes), Class::ALL);
}

/// Returns a value of any type. A reference is usually to one of the last `count` nodes before `end`.
fn random_slot(random: &mut Random, count: usize, end: usize) -> Slot {
    let among = if random.below(4) == 0 { end } else { count };
    let id = HeapId::new((end - 1 - random.below(among)) as u32, random.below(3) == 0);
    let numbers = [
        -1.0,
        0.0,
        0.5,
        1.0,
        3.0,
        4_294_967_295.0,
        9e15,
        1e300,
        f64::NAN,
        f64::NEG_INFINITY,
    ];
    match random.below(12) {
        0 => Slot::Empty,
        1 => random
            .pick(&[Slot::Undefined, Slot::Null, Slot::from("length")])
            .clone(),
        2 => Slot::Symbol(id),
        3 => Slot::Variable(id),
        4..=6 => Slot::Number(*random.pick(&numbers)),
        _ => Slot::Node(id),
    }
}

/// Changes one part of one node, in a way that the encoding can express. The last node has the index `end - 1`.
fn corrupt(random: &mut Random, nodes: &mut [HeapNode], end: usize) {
    let (count, other) = (nodes.len(), random.pick(nodes).clone());
    // Choosing by class gives rare classes as many changes as closures and variables.
    let class = *random.pick(Class::ALL);
    let alike: Vec<usize> = (0..count).filter(|at| nodes[*at].class == class).collect();
    let at = alike
        .get(random.below(alike.len()))
        .copied()
        .unwrap_or(random.below(count));
    let (node, slot) = (&mut nodes[at], random_slot(random, count, end));
    let itself = HeapId::new((end - count + at) as u32, random.below(2) == 0);
    let flags = [
        Flags::NOT_EXTENSIBLE,
        Flags::LAZY,
        Flags::SPARSE,
        Flags::FIXED_LENGTH,
        Flags::DONE,
        Flags::TRACKED,
        Flags::FROZEN,
        Flags::CONSTRUCTOR,
    ];
    match random.below(12) {
        0 => node.class = *random.pick(Class::ALL),
        1 => {
            node.word = *random.pick(&[
                0,
                1,
                2,
                5,
                11,
                other.word,
                node.word.wrapping_add(1),
                u32::MAX,
            ]);
        }
        2 => node.set_flag(*random.pick(&flags), random.below(4) > 0),
        3 => {
            node.prototype = slot
                .as_node()
                .filter(|_| random.below(2) == 0)
                .or(Some(itself));
        }
        4 => (node.payload, node.properties) = (other.payload, other.properties),
        5 => node.slots.truncate(random.below(node.slots.len())),
        6 => node.set_slot(random.below(node.slots.len()), itself),
        7 | 8 => node.set_slot(random.below(node.slots.len() + 2), slot),
        _ => node.rewrite(|own| {
            if random.below(5) == 0 {
                *own = slot.clone();
            }
        }),
    }
    if node.class == Class::Native {
        node.word %= NATIVES.names().count() as u32;
    }
}

/// Returns a snapshot with a few corrupt nodes or bytes.
fn corrupted(random: &mut Random, program: &Program, (head, image): &(&[u8], Image)) -> Vec<u8> {
    let base = program.code().base().unwrap();
    let mut nodes: Vec<HeapNode> = image.nodes().cloned().collect();
    let (end, changes) = (base.nodes.len() + nodes.len(), random.below(6));
    (0..changes).for_each(|_| corrupt(random, &mut nodes, end));
    let overlay = image
        .overlay()
        .iter()
        .map(|(index, node)| (*index, HeapNode::clone(node)));
    let mut bytes = head.to_vec();
    Image::from_nodes(nodes, overlay.collect()).encode(
        base,
        program.code().image_context(),
        &mut bytes,
    );
    match (changes, random.below(3)) {
        (0, 0) => damage(random, &mut bytes),
        (0, 1) => bytes[random.below(head.len())] = random.below(8) as u8,
        (0, _) => {
            let at = random.below(bytes.len());
            bytes[at] ^= 1 << random.below(8);
        }
        _ => {}
    }
    bytes
}

#[test]
fn corrupted_heaps_are_rejected_or_run_within_limits() {
    let (mut random, program) = (Random::from_environment(), program());
    let snapshots = WORKERS.map(|name| started(&program, name).unwrap().encode(&program));
    let parts = snapshots
        .each_ref()
        .map(|snapshot| split(&program, snapshot));
    let (mut rejected, mut finished) = (0, 0);
    for round in 0..rounds(150) {
        let bytes = corrupted(&mut random, &program, &parts[round % 2]);
        match Worker::decode(&bytes, &program, &limits()) {
            Ok(worker) => {
                inspect(&program, &worker);
                finished += usize::from(finish(&program, worker, random.below(5) == 0).is_some());
            }
            Err(_) => rejected += 1,
        }
    }
    println!("{rejected} corrupted heaps were rejected, {finished} ran to a result");
    assert!(rejected > 0 && finished > 15);
}

/// Changes the instructions, the tables or the base of a standard program.
fn mutated(random: &mut Random, program: &Program) -> Option<Program> {
    let mut content = content_of(program);
    let standard = content.code.standard.as_mut().unwrap();
    match random.below(8) {
        0 => {
            let mut bytes = program.encode();
            let at = random.below(bytes.len());
            bytes[at] ^= 1 << random.below(8);
            return Program::decode(&bytes, &limits()).ok();
        }
        1 => {
            change(random, &mut standard.functions);
            change(random, &mut standard.variables);
        }
        2..=4 => {
            let mut base = Base::clone(program.code().base().unwrap());
            let end = base.nodes.len();
            (0..4).for_each(|_| corrupt(random, &mut base.nodes, end));
            let slots = if random.below(8) == 0 {
                &mut base.roots
            } else {
                &mut base.variables
            };
            let at = random.below(slots.len());
            slots[at] = random_slot(random, end, end);
            standard.base = base.encode(program.code().image_context());
        }
        _ => {
            let at = random.below(content.code.functions.len());
            change(random, &mut content.code.functions[at].instructions);
        }
    }
    Program::new(content, &limits()).ok()
}

#[test]
fn mutated_standard_programs_are_rejected_or_run_within_limits() {
    let (mut random, program) = (Random::from_environment(), program());
    let (mut rejected, mut ran) = (0, 0);
    for round in 0..rounds(40) {
        let Some(program) = mutated(&mut random, &program) else {
            rejected += 1;
            continue;
        };
        if let Some(worker) = started(&program, WORKERS[round % 2]) {
            inspect(&program, &worker);
            finish(&program, worker, random.below(5) == 0);
            ran += 1;
        }
    }
    println!("{rejected} mutated programs were rejected, {ran} ran");
    assert!(rejected > 0 && ran > 10);
}
