//! Tests that new work gets new idempotency keys, and that repeated work keeps them.

use vm::Semantics;
use vm::semantics::LATEST;

use super::*;
use crate::engine::script::ScriptEngine;
use crate::entries::command::{Erase, EraseStep, RestartRequest};
use crate::entries::dispatch::{RequestEvent, ServiceReport};
use crate::replay::Replay;
use crate::shard::commands::tests::scripts::body;
use crate::shard::commands::tests::stored;

const DAY_MS: u64 = 24 * HOUR_MS;
/// 29 February 1972.
const LEAP_DAY_MS: u64 = 789 * DAY_MS;

const SOURCE: &str = "
import { actor, service, sleep, spawn, start, step, workflow } from 'troupe';
const pay = options => step('pay', () => service('Bank').pay(), options);
export const Job = workflow(async () => { await pay(); });
export const Slow = workflow(async () => { await pay(); await sleep('200d'); });
export const Parent = workflow(async () => { await spawn(Job); });
export const Starter = workflow(async () => { await start(Job, 'started'); });
export const Keyed = workflow(async () => { await pay({ key: 1, retention: '20d' }); });
export const Unsure = workflow(async () => { await step('pay', () => service('Bank', { timeout: '1s' }).pay(), { keyLifetime: 1 }); });
export const Leap = workflow(async () => { await pay(); }, { schedule: '0 0 29 2 *' });
export const Wallet = actor(class { async pay() { await pay(); } });";

const EDITION_2: &str = "'use edition 2';
export const Wallet = act(class { async pay() { await step('pay', () => call(Bank, { type: 'pay' })); } });";

type Key = [u8; 16];

fn compile(text: &str) -> vm::Program {
    let source = vm::Source::new("a.js", text);
    let compiled = compiler::compile(&source, &vm::BuildLimits::default());
    compiled.unwrap().program
}

fn deploy(bench: &mut Bench, program: &vm::Program, namespace: Namespace) {
    let id = ProgramId(program.hash().0);
    let exported = program.workers().filter(|worker| worker.exported);
    let activate = Activate {
        namespace,
        version: bench.index + 1,
        names: exported.map(|worker| (worker.name.clone(), id)).collect(),
        removed: Vec::new(),
    };
    let program = program.encode().into();
    bench.one(Command::Install(Install { program }));
    assert_eq!(bench.one(Command::Activate(activate)), Outcome::Done);
}

fn empty_store() -> Box<dyn crate::store::StateStore> {
    let stores = MemoryStores::new(FlushMode::EveryUnits(1));
    stores.open(GroupId(1)).unwrap()
}

fn cluster(program: &vm::Program, id: u8, semantics: Semantics) -> Bench {
    let identity = ShardIdentity {
        cluster: ClusterId([id; 16]),
        ..identity(1)
    };
    let mut bench = Bench::empty();
    bench.shard = Shard::open(identity, empty_store()).unwrap();
    bench.one(Command::SetSemantics(semantics));
    deploy(&mut bench, program, Namespace::default());
    bench
}

/// Returns a copy with another cluster id, other message ids and a later time.
fn restored(bench: &Bench) -> Bench {
    let mut store = empty_store();
    for (key, value) in bench.shard.store().scan(&[], None, usize::MAX).unwrap() {
        store.put(&key, value);
    }
    let mut copy = Bench {
        shard: Shard::open(*bench.shard.identity(), store).unwrap(),
        index: bench.index,
        now_ms: bench.now_ms + HOUR_MS,
        sequence: bench.sequence + 10,
        last: Applied::default(),
    };
    copy.shard.adopt(ClusterId([99; 16]));
    copy.one(Command::SetSemantics(LATEST));
    copy
}

/// Answers the request of the last entry, and returns its key.
fn answer(bench: &mut Bench) -> Key {
    let request = bench.dispatched().remove(0);
    bench.one(Command::ServiceReport(ServiceReport {
        request: request.stamp.id,
        event: RequestEvent::Answer(Some(body("1"))),
    }));
    request.key.0
}

fn run_at(bench: &mut Bench, to: Address) -> Key {
    let gateway = bench.gateway();
    receipt(bench.one(Command::Start(StartRequest {
        gateway,
        to,
        config: None,
        message: None,
    })));
    answer(bench)
}

fn run(bench: &mut Bench, to: &str) -> Key {
    run_at(bench, address(to))
}

fn message(bench: &mut Bench, key: &str) -> SendRequest {
    SendRequest {
        gateway: with_key(bench.gateway(), key, 1),
        to: address("Wallet/1"),
        from: None,
        body: body(r#"{ "type": "pay", "args": [] }"#),
    }
}

fn send(bench: &mut Bench, key: &str) -> Key {
    let request = message(bench, key);
    receipt(bench.one(Command::Send(request)));
    answer(bench)
}

fn backfill(bench: &mut Bench) -> Key {
    let gateway = bench.gateway();
    bench.one(Command::Schedule(ScheduleRequest {
        gateway,
        name: address("Leap"),
        action: ScheduleAction::Run(vec![LEAP_DAY_MS]),
    }));
    answer(bench)
}

fn erase(bench: &mut Bench, target: &str) {
    let mut next = Some(EraseStep::Find);
    while let Some(step) = next {
        let erase = Erase {
            target: address(target),
            stamp: bench.gateway().stamp,
            force: true,
            step,
        };
        let Outcome::Erased(erased) = bench.one(Command::Erase(erase)) else {
            panic!("the erasure was rejected");
        };
        next = erased.next;
    }
}

/// Each makes one payment, with keys that survive a restore.
const PAYMENTS: [fn(&mut Bench) -> Key; 7] = [
    |bench| run(bench, "Job/1"),
    |bench| run(bench, "Parent/1"),
    |bench| run(bench, "Starter/1"),
    |bench| run(bench, "Keyed/1"),
    |bench| send(bench, "payout"),
    |bench| send(bench, &Idempotency::of_webhook("event").key),
    backfill,
];

#[test]
fn each_month_and_cluster_has_new_keys_that_a_restore_repeats() {
    let program = compile(SOURCE);
    let mut seen = std::collections::BTreeSet::new();
    for id in [1, 2] {
        let mut bench = cluster(&program, id, LATEST);
        for month in 0..3 {
            let mut copy = restored(&bench);
            for (at, pay) in PAYMENTS.iter().enumerate() {
                // A scheduled time runs only once.
                if month > 0 && at == PAYMENTS.len() - 1 {
                    continue;
                }
                let key = pay(&mut bench);
                assert!(seen.insert(key), "payment {at} in month {month}");
                assert_eq!(pay(&mut copy), key, "payment {at} in month {month}");
            }
            bench.advance(30 * DAY_MS);
        }
    }
}

#[test]
fn an_upgrade_keeps_the_keys_of_existing_namespaces() {
    let program = stored::program(SOURCE, Semantics::new(6));
    let mut old = cluster(&program, 1, Semantics::new(6));
    let mut upgraded = restored(&old);
    let keys = PAYMENTS.map(|pay| pay(&mut old));
    assert_eq!(PAYMENTS.map(|pay| pay(&mut upgraded)), keys);
    old.advance(30 * DAY_MS);
    assert_eq!(PAYMENTS.map(|pay| pay(&mut old)), keys);

    old.one(Command::SetSemantics(LATEST));
    old.advance(30 * DAY_MS);
    assert!(!keys.contains(&run(&mut old, "Job/1")));
    let [first, second] = ["first", "second"].map(|name| {
        let namespace = Namespace::new(name).unwrap();
        deploy(&mut old, &program, namespace.clone());
        run_at(&mut old, Address::parse(namespace, "Keyed/1").unwrap())
    });
    assert!(first != second && !keys.contains(&first));
}

#[test]
fn an_erasure_a_restart_and_a_long_run_are_followed_by_new_keys() {
    let mut bench = cluster(&compile(SOURCE), 1, LATEST);
    let mut keys = vec![run(&mut bench, "Slow/1")];
    erase(&mut bench, "Slow/1");
    keys.push(run(&mut bench, "Slow/1"));
    bench.advance(200 * DAY_MS);
    bench.advance(8 * DAY_MS);
    keys.push(run(&mut bench, "Slow/1"));
    let gateway = bench.gateway();
    let target = address("Slow/1");
    bench.one(Command::Restart(RestartRequest { gateway, target }));
    keys.push(answer(&mut bench));
    keys.sort_unstable();
    keys.dedup();
    assert_eq!(keys.len(), 4);
}

#[test]
fn a_keyed_step_keeps_its_keys_until_a_result_has_expired() {
    let mut bench = cluster(&compile(SOURCE), 1, LATEST);
    bench.start_with("Keyed/1", None);
    let unanswered = bench.dispatched()[0].key.0;
    bench.kill("Keyed/1");
    bench.advance(30 * DAY_MS);
    assert_eq!(run(&mut bench, "Keyed/1"), unanswered);
    bench.advance(30 * DAY_MS);
    let second = run(&mut bench, "Keyed/1");
    assert_ne!(second, unanswered);
    erase(&mut bench, "Keyed/1");
    assert_eq!(run(&mut bench, "Keyed/1"), second);
}

#[test]
fn a_rejection_a_random_key_and_edition_2_count_no_round() {
    let mut bench = cluster(&compile(SOURCE), 1, LATEST);
    let expected = send(&mut restored(&bench), "payout");
    let request = message(&mut bench, "payout");
    rejection(bench.one(Command::SendExisting(request)));
    assert_eq!(send(&mut bench, "payout"), expected);

    let uuid = "3b241101-e2bb-4255-8caf-4136c566a962";
    let first = send(&mut bench, uuid);
    bench.advance(2 * DAY_MS);
    assert_eq!(send(&mut bench, uuid), first);

    let program = stored::program(EDITION_2, Semantics::new(6));
    let released = send(&mut cluster(&program, 1, Semantics::new(6)), "payout");
    let mut bench = cluster(&program, 2, LATEST);
    for _ in 0..2 {
        assert_eq!(send(&mut bench, "payout"), released);
        bench.advance(2 * DAY_MS);
    }
}

#[test]
fn expired_rounds_are_removed() {
    let mut bench = cluster(&compile(SOURCE), 1, LATEST);
    for job in ["Job/1", "Job/1", "Job/2", "Job/3"] {
        run(&mut bench, job);
        bench.advance(101 * DAY_MS);
        for family in [crate::keys::IDEMPOTENCY, crate::keys::IDEMPOTENCY_EXPIRY] {
            let rows = crate::shard::scan_all(bench.shard.store(), family);
            // The round and the ending of the last run.
            assert_eq!(rows.unwrap().len(), 2);
        }
    }
}

#[test]
fn a_reloaded_and_a_replayed_run_know_the_key_that_was_sent() {
    let program = compile(SOURCE);
    let mut bench = cluster(&program, 1, LATEST);
    bench.start_with("Unsure/1", None);
    let key = transport::hex(&bench.dispatched()[0].key.0);
    bench.reopen(Arc::new(ScriptEngine));
    bench.advance(10_000);
    bench.advance(10_000);
    let error = bench.view("Unsure/1").unwrap().error.unwrap();
    assert!(error.message.contains(&key), "{error:?}");

    let instance = address("Unsure/1");
    let mut replay = Replay::new(&ScriptEngine, instance.clone(), vm::Limits::default());
    let id = ProgramId(program.hash().0);
    replay.add_program(id, &program.encode().into()).unwrap();
    for (step, record) in query::history(bench.shard.store(), &instance, 1, 100).unwrap() {
        replay.step(step, &record, &vm::tables::NoRows).unwrap();
    }
    assert_eq!(replay.replayed().first_difference, None);
    assert_eq!(replay.snapshot(), bench.view("Unsure/1").unwrap().snapshot);
}
