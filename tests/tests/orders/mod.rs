//! The stored workload that both simulations run on some seeds: orders with steps, undos and a bug, under an
//! operator who proposes every kind of command.
//!
//! The oracle is the author's intent. An order holds stock, charges and ships, each at most once, and keeps either all
//! three effects or none. One that is neither declined nor cancelled keeps all.

mod operator;
mod stored;

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Arc, Mutex};

use bytes::Bytes;
use cluster::command::{Activate, StartRequest};
use cluster::query::{self, InstanceView};
use cluster::store::StateRead;
use cluster::{Body, Command, ProgramId};
use serde_json::{Value, json};
use transport::{Address, Namespace, ShardId};

pub(crate) use operator::Operator;
use stored::PROGRAMS;

/// The number of orders that start before the fix is deployed. Only those with odd numbers are declined or cancelled.
const FIRST_ORDERS: u64 = 8;

pub(crate) fn address(text: &str) -> Address {
    Address::parse(Namespace::default(), text).unwrap()
}

pub(crate) fn body(json: &Value) -> Body {
    Body::from_data(vm::Data::from_json(&json.to_string(), &vm::Limits::default()).unwrap())
}

pub(crate) fn instances(reader: &dyn StateRead, worker: &str) -> Vec<InstanceView> {
    let name = address(worker);
    query::instances(reader, name.namespace(), Some(&name), None, 1000).unwrap()
}

/// Returns the bytes and the exported names of the script with the bug, and of its fix.
pub(crate) fn programs() -> [(Bytes, Vec<(String, ProgramId)>); 2] {
    PROGRAMS.each_ref().map(|program| {
        let id = ProgramId(program.hash().0);
        let names = program.workers().map(|worker| (worker.name.clone(), id));
        (program.encode().into(), names.collect())
    })
}

/// Returns the commands that start a shard's first orders with the bug, and then deploy the fix.
pub(crate) fn deploy(
    operator: &Operator,
    shard: ShardId,
    install: fn(Bytes) -> Command,
) -> Vec<Command> {
    let [mut first, fix] = programs().map(|(program, names)| {
        let activate = Activate {
            namespace: Namespace::default(),
            version: 1,
            names,
            removed: Vec::new(),
        };
        vec![install(program), Command::Activate(activate)]
    });
    for number in 0..FIRST_ORDERS {
        let (to, id) = (address(&format!("Order/{number}")), number.to_string());
        let config = json!({
            "id": id, "ms": 400 * number, "hasBug": number.is_multiple_of(3), "isDeclined": number % 4 == 1,
        });
        if operator.shard_of(&to) == shard {
            first.push(Command::Start(StartRequest {
                gateway: operator.header(),
                to,
                config: Some(body(&config)),
                message: None,
            }));
        }
    }
    [first, fix].concat()
}

/// Returns whether the operator may kill or erase an instance, or make its messages fail.
pub(crate) fn is_disposable(instance: &Address) -> bool {
    instance.name() == "Notes"
}

/// Returns the entries of the shelves of a shard.
pub(crate) fn shelf_entries(reader: &dyn StateRead) -> Vec<String> {
    let entries = instances(reader, "Shelf").into_iter().flat_map(|view| {
        let (program, _) = query::decoded_program(reader, view.program)
            .unwrap()
            .unwrap();
        let state = query::open_states(&program, &view).unwrap().remove(0);
        serde_json::from_str::<Vec<String>>(&state.property("entries").unwrap().to_json()).unwrap()
    });
    entries.collect()
}

/// A bank that performs one request per idempotency key. Clones share its ledger.
#[derive(Clone, Default)]
pub(crate) struct Bank(Arc<Mutex<BTreeMap<String, String>>>);

impl Bank {
    /// Performs a request, given its key and its JSON body.
    pub(crate) fn perform(&self, key: String, body: &[u8]) {
        let [entry]: [String; 1] = serde_json::from_slice(body).unwrap();
        let mut ledger = self.0.lock().unwrap();
        let first = ledger.entry(key).or_insert_with(|| entry.clone());
        assert_eq!(*first, entry, "two requests have one key");
    }

    /// Checks the effects of all orders, which must have ended. Returns the number of those that were undone.
    pub(crate) fn check(&self, mut entries: Vec<String>) -> usize {
        entries.extend(self.0.lock().unwrap().values().cloned());
        let done: BTreeSet<&str> = entries.iter().map(String::as_str).collect();
        assert_eq!(
            done.len(),
            entries.len(),
            "an effect happened twice: {entries:?}"
        );
        let has = |action: &str, id: &str| done.contains(&*format!("{action} {id}"));
        let kept = |id: &str| {
            [
                ("hold", "release"),
                ("charge", "refund"),
                ("ship", "recall"),
            ]
            .map(|(step, undo)| has(step, id) && !has(undo, id))
        };
        for (_, id) in done.iter().filter_map(|entry| entry.split_once(' ')) {
            let kept = kept(id);
            assert!(kept == [kept[0]; 3], "order {id} is partly done: {done:?}");
        }
        for number in (0..FIRST_ORDERS).filter(|number| number % 4 != 3) {
            let is_wanted = number.is_multiple_of(2);
            assert_eq!(
                kept(&number.to_string()),
                [is_wanted; 3],
                "order {number}: {done:?}"
            );
        }
        done.iter()
            .filter(|entry| entry.starts_with("release"))
            .count()
    }
}
