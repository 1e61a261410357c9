//! Tests that the states of several instances at one point in time are consistent: all money is in an account or in
//! flight.

use std::collections::BTreeMap;

use serde_json::{Value, json};
use tests::cluster::{Cluster, Options, troupe};
use tests::wait::{TIMEOUT, until};

use super::forks::BANK;

const ACCOUNTS: [&str; 3] = ["ann", "bob", "carl"];
const TRANSFERS: usize = 12;

/// Returns the payee and amount of every transfer, by id.
fn paid(cluster: &Cluster) -> BTreeMap<String, (String, i64)> {
    let mut paid = BTreeMap::new();
    for account in ACCOUNTS {
        let path = format!("/v1/workers/Account/instances/{account}/history?limit=1000");
        let page = cluster.any().http().get(&path).expect(200).body;
        for event in page["events"].as_array().unwrap() {
            let message = &event["message"];
            if message["type"] == "PAY" {
                let text = |name: &str| message[name].as_str().unwrap().to_owned();
                paid.insert(
                    text("id"),
                    (text("to"), message["amount"].as_i64().unwrap()),
                );
            }
        }
    }
    paid
}

#[test]
fn money_is_conserved_at_every_point_in_time() {
    let cluster = Cluster::single(&Options::default());
    cluster.deploy(&[("bank.js", BANK)]);
    let node = cluster.any().http();
    let mut last = Value::Null;
    for number in 0..TRANSFERS {
        let (from, to) = (
            ACCOUNTS[number % 3],
            ACCOUNTS[(number + 1 + number / 3 % 2) % 3],
        );
        let message = json!({ "from": from, "to": to, "amount": 1 + number });
        last = node
            .post("/v1/workers/Transfer/messages", &message)
            .expect(202)
            .body;
    }
    let instances = ACCOUNTS.map(|account| format!("Account/{account}"));
    let steps = until("all money to arrive", TIMEOUT, || {
        let page = node.get("/v1/workers/Account/instances").expect(200).body;
        let instances = page["instances"].as_array().unwrap().iter();
        let steps: Vec<u64> = instances.map(|one| one["step"].as_u64().unwrap()).collect();
        (steps.iter().sum::<u64>() == 3 + 2 * TRANSFERS as u64).then_some(steps)
    });
    let paid = paid(&cluster);
    assert_eq!(paid.len(), TRANSFERS);
    let mut in_flight = 0;
    for first in 0..3 {
        let mut instances = instances.clone();
        instances.swap(0, first);
        for step in 1..=*steps.iter().min().unwrap() {
            let request = json!({ "instances": instances, "at": step.to_string() });
            let moment = node.post("/v1/moments", &request).expect(200).body;
            let snapshots = moment["instances"].as_array().unwrap();
            let there = snapshots.iter().filter(|one| one["last"].is_object());
            let states: BTreeMap<&str, &Value> = there
                .map(|one| (one["instance"].as_str().unwrap(), &one["last"]["state"][0]))
                .collect();
            let seen = |of: &str, id: &str| {
                let list = states.get(of).and_then(|state| state["seen"].as_array());
                list.is_some_and(|list| list.iter().any(|one| one == id))
            };
            let mut sum: i64 = states
                .values()
                .map(|state| state["balance"].as_i64().unwrap())
                .sum();
            for (id, (to, amount)) in &paid {
                let times = states.keys().filter(|of| seen(of, id)).count();
                let has_arrived = seen(&format!("Account/{to}"), id);
                assert!(
                    times != 1 || !has_arrived,
                    "{id} arrived before it was paid: {moment:#}"
                );
                if times == 1 {
                    sum += amount;
                    in_flight += 1;
                }
            }
            assert_eq!(sum, 100 * states.len() as i64, "{moment:#}");
        }
    }
    assert!(in_flight > 0, "no point in time had a transfer in flight");
    shown_on_the_command_line(&cluster, last["message"].as_str().unwrap());
}

fn shown_on_the_command_line(cluster: &Cluster, id: &str) {
    let url = cluster.any().url();
    let shown = troupe(&["replay", "--story", id, "--url", &url]).expect_code(0);
    shown.prints(&["INSTANCE", "Transfer/", "Account/", "balance"]);
    troupe(&["replay", "Account/ann", "Account/zoe", "--url", &url]).expect_code(1);
}
