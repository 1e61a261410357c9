//! Migrates random workers at random points. Migration to an equivalent script must nearly always succeed and preserve
//! behavior; migration to a different script must be sound or rejected.
//!
//! `TROUPE_TEST_SEED` sets the random seed (default 0), which is printed on failure.

use vm::data::{Address, Data};
use vm::limits::{BuildLimits, Limits};
use vm::migration::{AcceptedRisks, Blocker, Plan, migrate};
use vm::program::Program;
use vm::source::Source;
use vm::turn::{Input, Outcome, TurnContext, turn};
use vm::worker::{Identity, Worker};

use super::resume::next_input;
use crate::test_support::{Random, turn_context, worker_script};

fn program(script: String) -> Program {
    let source = Source::new("random.js", script);
    let compiled = crate::compile(&source, &BuildLimits::default());
    compiled.unwrap().program
}

fn migrated(
    old: &Program,
    new: &Program,
    worker: &Worker,
    context: &TurnContext<'_>,
) -> Result<Worker, Blocker> {
    let plan = Plan::new(old, new, "Random", AcceptedRisks::default()).unwrap();
    let migrated = migrate((old, new), &plan, worker, None, context)?;
    Ok(migrated.worker)
}

/// Returns the worker after an encode and decode round trip.
fn stored(worker: &Worker, program: &Program, limits: &Limits) -> Worker {
    let stored = Worker::decode(&worker.encode(program), program, limits).unwrap();
    assert_eq!(&stored, worker);
    stored
}

#[test]
fn random_workers_migrate_soundly_or_not_at_all() {
    let mut random = Random::from_environment();
    let messages: Vec<Data> = (0..4)
        .map(|number| Data::Number(f64::from(number)))
        .collect();
    let limits = Limits {
        turn_instructions: 3000,
        ..Limits::default()
    };
    let (mut same, mut others, mut stayed) = (0, 0, 0);
    let mut before = program(worker_script(&mut random));
    for _ in 0..200 {
        let script = worker_script(&mut random);
        let alike = program(format!("// The same.\n{script}"));
        let script = program(script);
        let identity = Identity {
            address: Address::keyed("Random", "default"),
            run: [7; 16],
        };
        let mut worker = Worker::new(&script, "Random", identity).unwrap();
        let mut input = Input::Start {
            config: Data::Null,
            outbox: None,
        };
        for step in 0..8 {
            let context = turn_context(step * 10, &limits);
            let outcome = turn(&script, &mut worker, input, &context).outcome;
            if !matches!(outcome, Outcome::Waiting | Outcome::Trapped { .. }) || worker.step() == 0
            {
                break;
            }
            input = next_input(&mut random, &worker, &messages);
            match migrated(&script, &alike, &worker, &context) {
                Ok(moved) => {
                    let mut moved = stored(&moved, &alike, &limits);
                    same += 1;
                    let mut unmigrated = worker.clone();
                    let expected = turn(&script, &mut unmigrated, input.clone(), &context);
                    let actual = turn(&alike, &mut moved, input.clone(), &context);
                    let text = &script.source().text;
                    // Skip workers in `waitForValue`: migration resubscribes them, so they ignore the old subscription.
                    if worker.watches().next().is_none() {
                        assert_eq!(expected.effects, actual.effects, "{text}");
                        assert_eq!(unmigrated.open_states(), moved.open_states(), "{text}");
                    }
                }
                Err(_) => stayed += 1,
            }
            if let Ok(moved) = migrated(&script, &before, &worker, &context) {
                let mut moved = stored(&moved, &before, &limits);
                others += 1;
                turn(&before, &mut moved, input.clone(), &context);
            }
        }
        before = script;
    }
    println!(
        "{same} migrated to the same script, {stayed} were rejected; {others} migrated to another script"
    );
    assert!(same > 9 * stayed, "{same} migrated, {stayed} rejected");
}

/// Builds a worker with one command per step: `A` to `C` and `w…` wait, `u…` updates the state, and the rest send.
fn steps(steps: &[String]) -> String {
    let steps = steps.iter().map(|step| match step.chars().next() {
        Some('A'..='C' | 'w') => format!("waitFor(m => m === '{step}')"),
        Some('u') => format!("modifyState(done, done => [...done, '{step}'])"),
        _ => format!("send(outbox, '{step}')"),
    });
    let steps: Vec<String> = steps.collect();
    format!(
        "export const Random = act((self, {{ outbox }}) => withState(() => [], done => sequence(() => [{}, waitFor(m => m === 'end')])), {{ others: 'drop' }});",
        steps.join(", ")
    )
}

fn edited(random: &mut Random, old: &[String]) -> Vec<String> {
    let mut new = old.to_vec();
    for edit in 0..1 + random.below(2) {
        let (one, other) = (random.below(new.len()), random.below(new.len()));
        match random.below(4) {
            0 => new.swap(one, other),
            1 if new.len() > 2 => drop(new.remove(one)),
            2 => new.insert(one, format!("new {edit}")),
            _ => {
                let step = new.remove(one);
                new.insert(other.min(new.len()), step);
            }
        }
    }
    new
}

/// Delivers the awaited message up to `turns` times, and logs accepted and sent messages in `performed`.
fn finish(program: &Program, worker: &mut Worker, performed: &mut Vec<String>, turns: usize) {
    let limits = Limits::default();
    let waited = ["A", "B", "C"].map(str::to_owned).into_iter();
    let messages: Vec<String> = waited
        .chain((0..LONGEST).map(|at| format!("w{at}")))
        .collect();
    for _ in 0..turns {
        for message in &messages {
            let context = turn_context(0, &limits);
            let input = Input::Message {
                body: Data::text(message.as_str()),
                sender: None,
                call: None,
            };
            let done = turn(program, worker, input, &context);
            let is_taken = !done
                .notes
                .iter()
                .any(|note| matches!(note, vm::turn::Note::Dropped));
            performed.extend(done.effects.iter().filter_map(sent_string));
            if is_taken {
                performed.push(message.clone());
                break;
            }
        }
    }
}

fn sent_string(effect: &vm::turn::Effect) -> Option<String> {
    match effect {
        vm::turn::Effect::Send { message, .. } => message.as_text().map(ToString::to_string),
        _ => None,
    }
}

/// Maximum number of steps in a worker.
const LONGEST: usize = 10;

#[test]
fn migration_never_repeats_or_skips_a_step() {
    let mut random = Random::from_environment();
    let limits = Limits::default();
    let (mut count, mut all) = (0, 0);
    for _ in 0..600 {
        let length = 4 + random.below(LONGEST - 4);
        let old: Vec<String> = (0..length)
            .map(|at| match random.below(6) {
                0 | 1 => ["A", "B", "C"][random.below(3)].to_owned(),
                2 => format!("w{at}"),
                3 => format!("u{at}"),
                _ => format!("s{at}"),
            })
            .collect();
        let new = edited(&mut random, &old);
        let (before, after) = (program(steps(&old)), program(steps(&new)));
        let identity = Identity {
            address: Address::keyed("Random", "default"),
            run: [7; 16],
        };
        let mut worker = Worker::new(&before, "Random", identity).unwrap();
        let context = turn_context(0, &limits);
        let start = Input::Start {
            config: Data::Null,
            outbox: None,
        };
        let started = turn(&before, &mut worker, start, &context);
        let mut performed: Vec<String> = started.effects.iter().filter_map(sent_string).collect();
        finish(&before, &mut worker, &mut performed, random.below(4));
        all += 1;
        let Ok(mut moved) = migrated(&before, &after, &worker, &context) else {
            continue;
        };
        count += 1;
        finish(&after, &mut moved, &mut performed, 12);
        let state = moved.open_states()[0].to_json();
        performed.extend(old.iter().filter(|step| state.contains(*step)).cloned());
        let is_kept =
            |step: &&String| !matches!(step.as_str(), "A" | "B" | "C") && new.contains(step);
        for step in old.iter().filter(is_kept) {
            let times = performed.iter().filter(|done| *done == step).count()
                + state.matches(step.as_str()).count().saturating_sub(1);
            assert_eq!(times, 1, "{step} of {old:?}, now {new:?}: {performed:?}");
        }
    }
    println!("{count} of {all} migrated");
    assert!(3 * count > all, "{count} of {all} migrated");
}
