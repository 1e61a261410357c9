//! Tests that erased and expired data leaves reactive functions and the history of living actors.

use super::super::next_runs::replays;
use super::super::scripts::{self, body, send_json, states};
use super::retention::{erase, erase_step, found};
use super::*;
use crate::entries::command::{EraseStep, ReadRequest};
use vm::Semantics;

const SOURCE: &str = "
import { actor, emit, queryOf, reactive } from 'troupe';
class Book {
  notes = new Map();
  set(id, text) { this.notes.set(id, { text }); emit(text); return text; }
  forget(id) { this.notes.delete(id); }
  get all() { return [...this.notes.values()].map(it => it.text).join(); }
}
export const Kept = actor(class extends Book {});
export const Brief = actor(class extends Book {}, { retention: '2h' });
export const Label = reactive((get, id) => 'to ' + get(queryOf(Kept, id, 'all')));
export const Page = reactive((get, id) => `<${get(Label(id))}>`);
export const Either = reactive(get => get(queryOf(Kept, 'switch', 'all')) || get(queryOf(Kept, 'ann', 'all')));
export const Ping = reactive(get => get(queryOf(Kept, 'ann', 'all')) + get(Pong()));
export const Pong = reactive(get => get(Ping()));
";

fn bench() -> Bench {
    let mut bench = scripts::bench(&[]);
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    scripts::deploy(&mut bench, "book.js", SOURCE);
    bench
}

fn set(bench: &mut Bench, book: &str, id: u32, text: &str) {
    let message = format!(r#"{{ "type": "set", "args": [{id}, "{text}"] }}"#);
    send_json(bench, book, &message);
}

fn forget(bench: &mut Bench, book: &str, id: u32) {
    let message = format!(r#"{{ "type": "forget", "args": [{id}] }}"#);
    send_json(bench, book, &message);
}

fn read(bench: &mut Bench, name: &str, arguments: &str) {
    let (gateway, arguments) = (bench.gateway(), body(arguments));
    let key = vm::reactive::instance_key(&arguments.data().unwrap());
    let source = address(name).with_key(key).unwrap();
    bench.one(Command::Read(ReadRequest {
        gateway,
        source,
        arguments,
    }));
}

/// Lets time pass in steps that are shorter than a window, and runs the deferred jobs.
fn pass(bench: &mut Bench, minutes: u64) {
    for _ in 0..minutes {
        bench.advance(60_000);
        bench.one(Command::Continue);
    }
}

fn has_index(bench: &Bench) -> bool {
    let store = bench.shard.store();
    let rows = |family| store.scan(&[b'M', family], Some(&[b'M', family + 1]), 1);
    !rows(b'd').unwrap().is_empty() || !rows(b'D').unwrap().is_empty()
}

#[test]
fn an_erasure_reaches_running_and_ended_functions_and_their_readers() {
    for has_ended in [false, true] {
        let mut bench = bench();
        set(&mut bench, "Kept/bob", 0, "other@");
        read(&mut bench, "Page", r#"["ann"]"#);
        read(&mut bench, "Page", r#"["bob"]"#);
        // More steps than one job removes, and some with a frame.
        for count in 0..300 {
            set(&mut bench, "Kept/ann", 0, &format!("secret@{count}"));
        }
        if has_ended {
            pass(&mut bench, 30);
            assert_eq!(bench.status(r#"Label/["ann"]"#), "completed");
        }
        let other = found(&bench, "other@");
        assert_ne!(found(&bench, "<to secret@"), "");
        erase(&mut bench, "Kept/ann");
        bench.one(Command::Continue);
        assert_eq!(found(&bench, "secret@"), "", "{has_ended}");
        assert_eq!(found(&bench, "other@"), other);
        if !has_ended {
            set(&mut bench, "Kept/ann", 0, "next@");
            assert_ne!(found(&bench, "<to next@>"), "");
            replays(&bench, r#"Page/["ann"]"#);
        }
    }
}

#[test]
fn an_erasure_reaches_a_former_reader_and_ends_in_a_cycle() {
    let mut bench = bench();
    set(&mut bench, "Kept/ann", 0, "secret@");
    read(&mut bench, "Either", "[]");
    read(&mut bench, "Ping", "[]");
    set(&mut bench, "Kept/switch", 0, "other@");
    erase(&mut bench, "Kept/ann");
    bench.one(Command::Continue);
    assert_eq!(found(&bench, "secret@"), "");
    assert!(!query::pending_work(bench.shard.store()).unwrap().has_jobs);
}

#[test]
fn the_index_of_sources_expires_with_its_function() {
    let mut bench = bench();
    read(&mut bench, "Page", r#"["ann"]"#);
    assert!(has_index(&bench));
    pass(&mut bench, 30);
    bench.advance(8 * 24 * HOUR_MS);
    assert!(!has_index(&bench));
}

#[test]
fn retention_limits_the_history_of_a_living_actor() {
    let mut bench = bench();
    for book in ["Brief/a", "Kept/a"] {
        set(&mut bench, book, 0, "stays@");
        for _ in 0..300 {
            set(&mut bench, book, 1, &format!("secret@{book}"));
        }
        forget(&mut bench, book, 1);
    }
    pass(&mut bench, 119);
    assert_eq!(bench.view("Brief/a").unwrap().history_first, 1);
    set(&mut bench, "Brief/a", 2, "recent@");
    pass(&mut bench, 62);
    assert_eq!(found(&bench, "secret@Brief"), "");
    assert_eq!(bench.view("Kept/a").unwrap().history_first, 1);
    // The replay checks that it has skipped no turn.
    assert!(found(&bench, "recent@").contains('u'));
    replays(&bench, "Brief/a");

    pass(&mut bench, 180);
    let view = bench.view("Brief/a").unwrap();
    assert_eq!(view.history_first, view.step);
    assert!(states(&bench, "Brief/a")[0].contains("stays@"));
    let pending = query::pending_work(bench.shard.store()).unwrap();
    assert_eq!(pending.next_timer_ms, None);
}

#[test]
fn history_does_not_expire_under_version_7() {
    let mut bench = bench();
    bench.shard.workers.routing.records.semantics = Semantics::new(7);
    set(&mut bench, "Brief/a", 0, "old@");
    pass(&mut bench, 240);
    assert_eq!(bench.view("Brief/a").unwrap().history_first, 1);
}

#[test]
fn the_erasure_of_history_keeps_the_state_and_drops_deleted_objects() {
    let mut bench = bench();
    set(&mut bench, "Kept/a", 0, "stays@");
    for _ in 0..300 {
        set(&mut bench, "Kept/a", 1, "secret@");
    }
    forget(&mut bench, "Kept/a", 1);
    let mut next = Some(EraseStep::History);
    while let Some(step) = next {
        let Outcome::Erased(erased) = erase_step(&mut bench, "Kept/a", false, step) else {
            panic!("{step:?} was rejected");
        };
        next = erased.next;
    }
    assert!(found(&bench, "secret@").chars().all(|family| family == 'u'));
    set(&mut bench, "Kept/a", 2, "next@");
    assert!(states(&bench, "Kept/a")[0].contains("stays@"));
    replays(&bench, "Kept/a");
}
