//! The invariants that must hold once faults have ended and the cluster is idle: exactly-once processing, message order
//! between each pair of instances, conservation of money, and equal replicas.

use std::collections::BTreeMap;

use cluster::Shard;
use cluster::engine::model::{Do, ModelRun};
use cluster::query::{self, InstanceView};
use cluster::record::{HistoryRecord, TurnInput, TurnOutcome};
use transport::{Address, Namespace};

use crate::simulation::client::{BARE, Verdict};
use crate::simulation::world::World;
use crate::simulation::{past, scripts};
use crate::{checkouts, orders};

/// A record that an instance processed one message of a transfer.
pub(crate) struct Arrival {
    at: Address,
    from: Option<Address>,
    step: u64,
    took_effect: bool,
}

/// The processed messages, by the unique tag that each message carries.
type Arrivals = BTreeMap<String, Vec<Arrival>>;

/// Checks all invariants. Returns the number of past states that were replayed.
pub(crate) fn check(world: &World) -> u64 {
    let groups = world.groups.iter();
    let shards = groups.filter_map(|group| group.replicas[0].shard.as_ref());
    let shards: Vec<&Shard> = shards.collect();
    assert_eq!(shards.len(), world.groups.len(), "all nodes are up");
    let seen = consistent(world, &shards);
    exactly_once(world, &seen);
    equal_replicas(world);
    past::causes_come_first(&shards);
    world.past.check(&shards)
}

/// Checks the invariants that do not depend on the outcomes that clients saw.
pub(crate) fn consistent(world: &World, shards: &[&Shard]) -> Arrivals {
    let seen = history(shards);
    no_dead_letters(shards);
    sent_once(world, &seen);
    order(&seen);
    conservation(shards);
    if world.customers.is_none() {
        functions_are_up_to_date(shards);
    }
    labels_are_up_to_date(shards);
    seen
}

/// Returns how often a message was applied.
pub(crate) fn count(seen: &Arrivals, tag: &str) -> usize {
    seen.get(tag).map_or(0, Vec::len)
}

/// Checks that the only dead letters are messages that were designed to make their worker fail.
fn no_dead_letters(shards: &[&Shard]) {
    for shard in shards {
        for (number, letter) in query::dead_letters(shard.store(), 0, 1000).unwrap() {
            let expected = letter.cause.code == "model-trap"
                || checkouts::is_confirmation(&letter.message)
                || orders::is_disposable(&letter.message.to)
                || scripts::requests_failure(&letter.message.body);
            assert!(expected, "dead letter {number}: {letter:?}");
        }
    }
}

/// Returns a message's unique tag and its sender. For a model worker, the tag is the message's last `Do::Key`.
fn tag(record: &HistoryRecord, is_script: bool) -> Option<(String, Option<Address>)> {
    let TurnInput::Message { from, body, .. } = &record.input else {
        return None;
    };
    if is_script {
        return Some((scripts::tag(body)?, from.clone()));
    }
    let list = Do::read(body)?;
    let mut keys = list.iter().filter_map(|step| match step {
        Do::Key(key) => Some(key.clone()),
        _ => None,
    });
    Some((keys.next_back()?, from.clone()))
}

fn is_till(view: &InstanceView) -> bool {
    scripts::TILLS.contains(&view.worker.as_str())
}

fn history(shards: &[&Shard]) -> Arrivals {
    let mut seen = Arrivals::new();
    for shard in shards {
        let instances =
            query::instances(shard.store(), &Namespace::default(), None, None, 1000).unwrap();
        for view in instances {
            let records = query::history(shard.store(), &view.address, 0, 1000).unwrap();
            for (step, record) in records {
                let Some((tag, from)) = tag(&record, is_till(&view)) else {
                    continue;
                };
                let took_effect = !matches!(record.outcome, TurnOutcome::Trapped(_));
                let at = view.address.clone();
                seen.entry(tag).or_default().push(Arrival {
                    at,
                    from,
                    step,
                    took_effect,
                });
            }
        }
    }
    seen
}

/// Checks that each transfer's effect matches the outcome that its client saw.
fn exactly_once(world: &World, seen: &Arrivals) {
    for client in &world.clients {
        for (transfer, verdict) in &client.finished {
            let (tag, taken) = (&transfer.tag, count(seen, &transfer.tag));
            match verdict {
                Verdict::Done => assert_eq!(taken, 1, "{tag} was acknowledged"),
                Verdict::Rejected => assert_eq!(taken, 0, "{tag} was rejected"),
                Verdict::Unknown => assert!(taken <= 1, "{tag} happened {taken} times"),
            }
        }
    }
}

/// Checks that each debit was applied at most once, and that the credit arrived if and only if the debit took effect.
fn sent_once(world: &World, seen: &Arrivals) {
    let transfers = world.clients.iter().flat_map(|client| &client.finished);
    for tag in transfers.map(|(transfer, _)| &transfer.tag) {
        let (taken, given) = (count(seen, tag), count(seen, &format!("{tag}>")));
        let took_effect = seen
            .get(tag)
            .is_some_and(|seen| seen.iter().all(|seen| seen.took_effect));
        assert!(taken <= 1, "{tag} happened {taken} times");
        let expected = usize::from(taken == 1 && took_effect);
        assert_eq!(
            given, expected,
            "the message of {tag} must arrive exactly if it was sent"
        );
    }
}

/// Checks that messages from one account to another were processed in the order sent.
fn order(seen: &Arrivals) {
    let mut pairs: BTreeMap<(Address, Address, bool), Vec<(u64, u64)>> = BTreeMap::new();
    for (tag, arrivals) in seen {
        let Some(sender) = tag.strip_suffix('>') else {
            continue;
        };
        // Messages sent without an instance key pass through another shard, so check their order separately.
        for arrival in arrivals {
            let Some(from) = &arrival.from else { continue };
            let sent = seen.get(sender).and_then(|seen| seen.first());
            let Some(sent) = sent.filter(|sent| sent.at == *from) else {
                continue;
            };
            pairs
                .entry((from.clone(), arrival.at.clone(), sender.ends_with(BARE)))
                .or_default()
                .push((sent.step, arrival.step));
        }
    }
    for ((from, to, _), mut steps) in pairs {
        steps.sort_unstable();
        let arrived: Vec<u64> = steps.iter().map(|(_, arrived)| *arrived).collect();
        assert!(arrived.is_sorted(), "{from} → {to}: {steps:?}");
    }
}

fn conservation(shards: &[&Shard]) {
    let mut sum = 0;
    for shard in shards {
        let instances =
            query::instances(shard.store(), &Namespace::default(), None, None, 1000).unwrap();
        for view in instances {
            if is_till(&view) {
                sum += scripts::count(shard.store(), &view);
                continue;
            }
            let run = view
                .snapshot
                .as_deref()
                .filter(|_| view.worker == "Counter")
                .and_then(ModelRun::read);
            sum += run.map_or(0, |run| run.count);
        }
    }
    assert_eq!(sum, 0, "the balances must sum to zero");
}

/// Checks that each `Mirror` reactive function equals the balance of its `Till`, and that `Total` equals their sum.
fn functions_are_up_to_date(shards: &[&Shard]) {
    let mut tills: BTreeMap<String, i64> = BTreeMap::new();
    let mut mirrors: BTreeMap<String, i64> = BTreeMap::new();
    let mut totals = Vec::new();
    for shard in shards {
        let instances =
            query::instances(shard.store(), &Namespace::default(), None, None, 1000).unwrap();
        for view in instances {
            let key = view.address.key().unwrap_or_default().to_owned();
            let number = || {
                let result = scripts::result(shard.store(), &view);
                result.and_then(|value| value.as_i64())
            };
            match view.worker.as_str() {
                scripts::TILL => {
                    tills.insert(key, scripts::count(shard.store(), &view));
                }
                "Mirror" => {
                    let of = key.trim_matches(['[', ']', '"']).to_owned();
                    mirrors.insert(of, number().expect("a state is known"));
                }
                "Total" => totals.push(number().expect("all states are known")),
                _ => {}
            }
        }
    }
    assert_eq!(
        totals,
        [tills.values().sum::<i64>()],
        "the sum of all tills"
    );
    for (key, mirrored) in mirrors {
        let held = tills.get(&key).copied().unwrap_or_default();
        assert_eq!(mirrored, held, "the function of Till/{key}");
    }
}

/// Checks that a label query finds each `Till` instance by its current labels and not by stale ones.
fn labels_are_up_to_date(shards: &[&Shard]) {
    let namespace = Namespace::default();
    let found = |shard: &Shard, name: &str, value: String| {
        let label = [(name.to_owned(), value)];
        let all = (&namespace, None);
        let page = query::labelled(shard.store(), &label, all, None, 1000).unwrap();
        let found = page.0.into_iter();
        found.map(|view| view.address).collect::<Vec<_>>()
    };
    for shard in shards {
        let instances = query::instances(shard.store(), &namespace, None, None, 1000).unwrap();
        let tills: Vec<&InstanceView> = instances.iter().filter(|view| is_till(view)).collect();
        for till in &tills {
            let holds = scripts::count(shard.store(), till);
            assert!(found(shard, "holds", holds.to_string()).contains(&till.address));
        }
        let owing = ["true", "false"].map(|owes| found(shard, "owes", owes.to_owned()).len());
        assert_eq!(owing.iter().sum::<usize>(), tills.len());
    }
}

fn equal_replicas(world: &World) {
    for group in &world.groups {
        let content = |at: usize| {
            let shard = group.replicas[at].shard.as_ref().unwrap();
            shard.store().scan(&[], None, usize::MAX).unwrap()
        };
        let first = content(0);
        for at in 1..group.replicas.len() {
            assert!(first == content(at), "replica {at} of {:?}", group.identity);
        }
    }
}
