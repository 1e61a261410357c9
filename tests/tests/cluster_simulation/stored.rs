//! The stored programs that some seeds run instead of newly compiled ones.

use stored_programs::Sources;
use vm::semantics::LATEST;

use crate::accepted_work::{self, scenario::Retries};
use crate::deploys::{self, DEPLOYS_MAX};
use crate::{checkouts, mail, market, program};

/// The workers of [`program::TREES`] as an async function and a class of edition 1.
pub(crate) const ASYNC: &str = r#"
export const Tally = act(async () => {
  const tally = state({ total: 0, ids: [] });
  for (;;) {
    const m = await receive(m => m.type === "add");
    tally.total += m.amount;
    tally.ids.push(m.id);
    if (m.bad) throw new Error("bad");
    if (m.ms > 0) await sleep(m.ms);
    await remote(Ledger, m.ledger).note(m.id, m.amount);
  }
}, { daemon: true, key: m => m.counter, restart: { policy: "on-failure", backoff: 50, attempts: 1000 } });

export const Ledger = act(class {
  total = 0;
  ids = [];
  #recent = new Map();
  note(id, amount) {
    this.total += amount;
    this.ids.push(id);
    this.#recent.set(id % 3, { chance: Math.random(), id: () => id });
  }
});
"#;

/// A stored program with workflows retries the functions of its steps.
pub(crate) fn program(script: &str) -> vm::Program {
    Sources::script(program::FILE, script).program("cluster-simulation")
}

/// Other seeds deploy versions that the default seeds do not reach.
#[test]
fn every_version_of_the_scripts_is_stored() {
    for (script, has_checkouts) in [
        (ASYNC.to_owned(), false),
        ([ASYNC, mail::SCRIPT].concat(), false),
        (
            [checkouts::SCRIPT, market::CLIENT, program::ACTORS].concat(),
            true,
        ),
    ] {
        let first = program(&script);
        for number in 1..=DEPLOYS_MAX {
            let later = program(&deploys::release(&script, has_checkouts, number));
            assert_ne!(later.hash(), first.hash());
        }
    }
}

/// The default seeds of the scenarios may all choose the newly compiled program.
#[test]
fn the_program_of_the_scenarios_is_stored() {
    let stored = accepted_work::program::compile(market::CLIENT, Retries::Functions, LATEST);
    let mut workers = stored.workers();
    assert!(workers.all(|worker| stored.has_unsafe_rules(&worker.name)));
}
