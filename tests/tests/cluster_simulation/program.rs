//! The script that the simulated cluster runs. Its workers store the id of every processed message in order, so that
//! the checks can detect lost, duplicated and reordered messages.

use bytes::Bytes;
use cluster::SystemCommand;
use cluster::command::{Activate, Command, Install};
use cluster::limits::ShardLimits;
use cluster::message::{Body, ProgramId};
use cluster::query::{self, InstanceView};
use cluster::store::StateRead;
use cluster::system::ActivateNames;
use serde::Deserialize;
use transport::{Address, Namespace};

use crate::checkouts::programs;

/// `Tally` stores each `add` message and notifies a `Ledger`, possibly after a delay. Messages marked `bad` throw.
pub(crate) const TREES: &str = r#"
export const Tally = act(() => withState(() => ({ total: 0, ids: [] }), tally => whileLoop(() =>
  waitFor(m => m.type === "add", add => sequence(() => [
    modifyState(tally, computeState([add], m => t => m.bad ? m.bad.worse.worst : ({
      total: t.total + m.amount,
      ids: [...t.ids, m.id],
    }))),
    whenState(readState(add, m => m.ms > 0), delay(readState(add, m => m.ms))),
    send(worker("Ledger", readState(add, m => m.ledger)),
      readState(add, m => ({ type: "note", ledger: m.ledger, id: m.id, amount: m.amount }))),
  ])))), { daemon: true, key: m => m.counter, restart: { policy: "on-failure", backoff: 50, attempts: 1000 } });

export const Ledger = act(() => withState(() => ({ total: 0, ids: [], chance: 0 }), ledger => whileLoop(() =>
  waitFor(m => m.type === "note", note =>
    modifyState(ledger, computeState([note], m => t => ({
      total: t.total + m.amount,
      ids: [...t.ids, m.id],
      chance: Math.random(),
    })))))), { daemon: true, key: m => m.ledger });
"#;

/// The same workers as actors. They share a program with the checkouts, whose script has the imports.
pub(crate) const ACTORS: &str = r#"
export const Tally = actor(class {
  total = 0;
  ids = [];
  async add(m) {
    this.total += m.amount;
    this.ids.push(m.id);
    if (m.bad) throw new Error("bad");
    if (m.ms > 0) await sleep(m.ms);
    await remote(Ledger, m.ledger).note(m.id, m.amount);
  }
}, { key: m => m.counter });

export const Ledger = actor(class {
  total = 0;
  ids = [];
  #random = 0;
  note(id, amount) {
    this.total += amount;
    this.ids.push(id);
    this.#random = Math.random();
    return RELEASE;
  }
});
"#;

pub(crate) const FILE: &str = "tally.js";

pub(crate) fn compile(script: &str) -> vm::Program {
    // The checks need the rollback of a bad message. Only a stored program has that for its own errors.
    programs::compile(
        FILE,
        &script.replace(r#"throw new Error("bad")"#, "m.bad.worse.worst"),
    )
}

/// Returns the bytes of a program and its exported names.
pub(crate) fn encoded(program: &vm::Program) -> (Bytes, Vec<(String, ProgramId)>) {
    let id = ProgramId(program.hash().0);
    let workers = program.workers().filter(|worker| worker.exported);
    let names = workers.map(|worker| (worker.name.clone(), id)).collect();
    (program.encode().into(), names)
}

/// Returns the commands that register the script with the system group. Without this, restoring a backup would remove
/// the program from the shards.
pub(crate) fn deploy_to_system(program: &vm::Program) -> Vec<SystemCommand> {
    let (program, names) = encoded(program);
    vec![
        SystemCommand::InstallProgram { program },
        SystemCommand::ActivateNames(ActivateNames {
            namespace: Namespace::default(),
            names,
            removed: Vec::new(),
        }),
    ]
}

/// Returns the commands that deploy the script to a shard.
pub(crate) fn deploy(program: &vm::Program, command_instructions: u64) -> Vec<Command> {
    let (program, names) = encoded(program);
    let limits = ShardLimits {
        command_instructions,
        ..ShardLimits::default()
    };
    vec![
        Command::Configure(Box::new(limits)),
        Command::Install(Install { program }),
        Command::Activate(Activate {
            namespace: Namespace::default(),
            version: 1,
            names,
            removed: Vec::new(),
        }),
    ]
}

pub(crate) fn body(json: &serde_json::Value) -> Body {
    let data = vm::Data::from_json(&json.to_string(), &vm::Limits::default());
    Body::from_data(data.expect("a message is small"))
}

/// Parses an address in the default namespace.
pub(crate) fn address(text: &str) -> Address {
    Address::parse(Namespace::default(), text).unwrap()
}

/// The state of a `Tally` or `Ledger` instance.
#[derive(Clone, Debug, Default, Deserialize, PartialEq, Eq)]
pub(crate) struct TallyState {
    pub(crate) total: u64,
    pub(crate) ids: Vec<u64>,
}

/// Returns an instance and its state, if it exists.
pub(crate) fn kept(
    reader: &dyn StateRead,
    address: &Address,
) -> Option<(InstanceView, TallyState)> {
    let view = query::instance(reader, address).unwrap()?;
    let kept = programs::state(reader, &view).map(|state| {
        let json = state.to_json();
        serde_json::from_str(&json).expect("the script keeps a total and ids")
    });
    Some((view, kept.unwrap_or_default()))
}
