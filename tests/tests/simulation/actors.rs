//! The program with the checkouts, which pay through a service, and an actor that takes the clients' transfers.

use std::sync::LazyLock;

use cluster::Command;
use cluster::command::{Activate, Hop, Install, Migrate, Offer, Route};
use transport::Namespace;
use vm::migration::{AcceptedRisks, Plan};

use crate::checkouts;
use crate::orders::address;
use crate::simulation::scripts::{ACTOR_TILL, FIRST, compile, id};

const SCRIPT: &str = r#"
const request = message => service("Payments").perform(message);

const Courier = workflow(async pay => {
  await sleep(pay.takes);
  return pay;
}, { retention: "1s" });

export const ActorTill = actor(class {
  count = 0;
  async pay(m) {
    this.count += m.amount;
    // Only an error of the engine undoes the turn.
    if (m.end) m.missing.end();
    if (m.rest > 0) await sleep(m.rest);
    if (m.pay?.takes) send(`ActorTill/${m.pay.to}`, await spawn(Courier, m.pay));
    else if (m.pay) send(m.bare ? "ActorTill" : `ActorTill/${m.pay.to}`, m.pay);
    return RELEASE;
  }
}, { key: m => m.to, labels: ({ count }) => ({ holds: count, owes: count < 0 }) });
"#;

/// The programs of the even and of the odd deployment versions.
static PROGRAMS: LazyLock<[vm::Program; 2]> = LazyLock::new(|| {
    let script = [checkouts::SCRIPT, SCRIPT].concat();
    [0, 1].map(|number| compile(&checkouts::release(&script, number)))
});

/// The offers of the routes to each of the programs.
static MOVES: LazyLock<[Vec<Command>; 2]> = LazyLock::new(|| {
    let [even, odd] = &*PROGRAMS;
    [moves(odd, even), moves(even, odd)]
});

fn moves(old: &vm::Program, new: &vm::Program) -> Vec<Command> {
    let mut commands = Vec::new();
    for name in checkouts::ACTORS.into_iter().chain([ACTOR_TILL]) {
        let plan = Plan::new(old, new, name, AcceptedRisks::default()).unwrap();
        let hop = Hop {
            from: id(old),
            to: id(new),
            is_back: false,
            converts: false,
            plan: plan.encode().into(),
        };
        commands.push(Command::Offer(Offer {
            name: address(name),
            route: Route {
                to: id(new),
                hops: vec![hop],
            },
            precedes_activation: true,
        }));
    }
    commands
}

/// Returns the commands that deploy the program to a shard.
pub(crate) fn deploy() -> Vec<Command> {
    let install = |program: &vm::Program| {
        Command::Install(Install {
            program: program.encode().into(),
        })
    };
    PROGRAMS
        .iter()
        .map(install)
        .chain([activate(FIRST)])
        .collect()
}

/// Returns the commands of a later deploy. The actors follow it, and running workflows keep their program.
pub(crate) fn redeploy(version: u64) -> Vec<Command> {
    let mut commands = MOVES[version as usize % 2].clone();
    commands.push(activate(version));
    // The other actors move before their next method.
    commands.push(Command::Migrate(Migrate {
        name: address(ACTOR_TILL),
        to: id(&PROGRAMS[version as usize % 2]),
        plans: Vec::new(),
        after: None,
    }));
    commands
}

fn activate(version: u64) -> Command {
    let program = &PROGRAMS[version as usize % 2];
    let exported = program.workers().filter(|worker| worker.exported);
    Command::Activate(Activate {
        namespace: Namespace::default(),
        version,
        names: exported
            .map(|worker| (worker.name.clone(), id(program)))
            .collect(),
        removed: Vec::new(),
    })
}
