//! Tests that the next run of an actor inherits its states with their classes and identity.

use super::next_runs::{emitted, replays, restart};
use super::scripts::{bench, deploy, send_json, states};
use super::*;

pub(super) const PURSE: &str = "Purse/a";

const SHOP: &str = "
import { actor, emit } from 'troupe';
class Money {
  #cents;
  constructor(cents) { this.#cents = cents; }
  get text() { return this.#format(); }
  #format() { return `${this.#cents}c`; }
}
class Log { lines = []; add = line => this.lines.push(line); }
const EUR = { code: 'EUR' }, LIMITS = { most: 5 }, SEEN = [], TAG = Symbol();
const double = n => n * 2;
export const Purse = actor(class {
  #secret = 0;
  log = new Log();
  hooks = [() => 'new hook'];
  waiting = null;
  constructor() { this.say = value => emit(value); }
  fill() {
    this.#secret = 2n ** 70n;
    this.first = new Money(5);
    this.byKey = new Map([[this.first, this]]);
    this.many = Array.from({ length: 300 }, () => this.first);
    this.bytes = new Uint8Array([1, 2]);
    this.constants = { EUR, LIMITS, SEEN, double, [TAG]: Symbol.for('kind') };
    this.waiting = new Promise(() => {});
    this.hooks.push(() => 'old hook');
    this.log.add('filled');
    SEEN.push(1);
  }
  show() {
    const { constants } = this;
    this.log.add('shown');
    this.say([
      String(this.#secret), this.first.text, this.byKey.get(this.first) === this, this.many[299] === this.first,
      this.bytes[1], constants.EUR === EUR, constants.LIMITS.most, constants.SEEN.length, constants.double(4),
      constants[TAG] === Symbol.for('kind'), this.waiting, this.hooks.map(hook => hook()), this.log.lines,
    ]);
  }
});
";
const SHOWN: &str = r#"["1180591620717411303424","5c",true,true,2,true,5,1,8,true,null,["new hook"],["filled","shown"]]"#;

fn started(script: &str, message: &str) -> Bench {
    let mut bench = bench(&[]);
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    deploy(&mut bench, "shop.js", script);
    send_json(&mut bench, PURSE, message);
    bench
}

fn restart_in(bench: &mut Bench, script: &str) {
    deploy(bench, "next.js", script);
    restart(bench, PURSE);
}

pub(super) fn shown(bench: &mut Bench) -> String {
    send_json(bench, PURSE, r#"{ "type": "show" }"#);
    let error = bench.view(PURSE).unwrap().error;
    emitted(bench, PURSE)
        .pop()
        .unwrap_or_else(|| panic!("{error:?}"))
}

#[track_caller]
fn assert_refused(bench: &Bench, reason: &str) {
    assert_eq!(bench.status(PURSE), "failed");
    let error = bench.view(PURSE).unwrap().error.unwrap();
    assert!(
        error.code == "E0352" && error.message.contains(reason),
        "{error:?}"
    );
}

#[test]
fn a_restart_keeps_classes_private_fields_and_identity() {
    let mut bench = started(SHOP, r#"{ "type": "fill" }"#);
    restart(&mut bench, PURSE);
    restart(&mut bench, PURSE);
    assert_eq!(shown(&mut bench), SHOWN);
    replays(&bench, PURSE);
}

#[test]
fn another_program_finds_classes_and_constants_by_name() {
    let mut bench = started(SHOP, r#"{ "type": "fill" }"#);
    let next = format!("class First {{ #cents = 1; }} globalThis.first = new First();{SHOP}");
    restart_in(
        &mut bench,
        &next
            .replace("}c`", "} cents`")
            .replace("most: 5", "most: 9"),
    );
    assert_eq!(shown(&mut bench), SHOWN.replace("5c", "5 cents"));
    replays(&bench, PURSE);
}

#[test]
fn a_missing_class_or_private_field_fails_the_start_and_loses_nothing() {
    let mut bench = started(SHOP, r#"{ "type": "fill" }"#);
    restart_in(&mut bench, &SHOP.replace("Money", "Amount"));
    assert_refused(&bench, "an instance of `Money` of shop.js");
    restart_in(&mut bench, &SHOP.replace("#secret", "#hidden"));
    assert_refused(&bench, "the private field `#secret`");
    restart_in(&mut bench, SHOP);
    assert_eq!(shown(&mut bench), SHOWN);
}

#[test]
fn migrate_converts_a_class_that_no_longer_exists() {
    let mut bench = started(SHOP, r#"{ "type": "fill" }"#);
    let next = "import { actor, emit } from 'troupe';
    export const Purse = actor(class {
      #secret; #cents = 0; added = 1;
      show() { emit([this.#cents, this.from, this.added, typeof this.#secret, 'first' in this]); }
    }, { version: 2, migrate: (old, from) => ({ '#cents': old.first['#cents'], from }) });";
    restart_in(&mut bench, next);
    assert_eq!(shown(&mut bench), r#"[5,1,1,"bigint",false]"#);
    restart_in(&mut bench, SHOP);
    assert_refused(&bench, "it has version 2");
}

#[test]
fn trees_and_actors_inherit_from_each_other() {
    let tree = "export const Purse = act(self => withState(() => 0, n => whileLoop(() =>
      waitFor(m => true, () => modifyState(n, n => n + 3))), { version: 2 }), { daemon: true });";
    let class = |options| {
        format!(
            "import {{ actor }} from 'troupe'; export const Purse = actor(class {{ cents = 0; #hidden = 1; }}, {options});"
        )
    };
    let mut bench = started(tree, "{}");
    restart_in(&mut bench, &class("{ version: 2 }"));
    assert_refused(&bench, "not an object");
    restart_in(
        &mut bench,
        &class("{ version: 3, migrate: (cents, from) => ({ cents, from }) }"),
    );
    assert_eq!(states(&bench, PURSE)[0], r#"{"cents":3,"from":2}"#);
    restart_in(&mut bench, tree);
    assert_eq!(states(&bench, PURSE), [r#"{"cents":3,"from":2}"#]);
    replays(&bench, PURSE);
}
