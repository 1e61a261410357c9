//! Tests of the instance indexes, the problem groups and the activity counters, against a scan of all instances.

use std::collections::BTreeMap;

use super::random::{Random, for_seeds};
use super::scripts::{bench, send_json};
use super::*;
use crate::engine::script::ScriptEngine;
use crate::entries::command::RestartRequest;
use crate::keys;
use crate::limits::ShardLimits;
use crate::query::listing::{self, Filter, Order, Position, Search};
use crate::query::{InstanceView, LetterFilter, overview};
use crate::record::{Activity, CountProgress, DisplayStatus};
use crate::store::StateRead;
use vm::Semantics;

const ORDERS: &str = "
const body = (self, { complete, fail }) => withState(() => ({}), last => whileLoop(() => waitFor(m => true, m => sequence([
  modifyState(last, computeState([m], m => () => m.throws ? m.not.there : m)),
  whenState(readState(m, m => m.fail), fail('no')),
  whenState(readState(m, m => m.end), complete(m)),
]))));
const options = { key: m => m.id, retention: '1s', labels: last => ({ city: last.city }) };
export const Order = act(body, options);
export const Orders = act(body, { ...options, daemon: true });
";

type Row = (InstanceView, vm::Labels);

fn scan(reader: &dyn StateRead) -> Vec<Row> {
    let (mut all, namespace) = (Vec::<Row>::new(), Namespace::default());
    loop {
        let after = all.last().map(|(view, _)| view.address.clone());
        let page = query::instances(reader, &namespace, None, after.as_ref(), 100).unwrap();
        if page.is_empty() {
            return all;
        }
        let labels = |view: &InstanceView| query::labels(reader, &view.address).unwrap().labels;
        all.extend(page.into_iter().map(|view| (view.clone(), labels(&view))));
    }
}

/// Reads all pages of a list, and returns its instances and the work that it took.
fn list(
    reader: &dyn StateRead,
    filter: &Filter,
    order: Order,
    (limit, work_max): (usize, u64),
) -> (Vec<Address>, u64) {
    let (mut all, mut work, mut after) = (Vec::new(), 0, None);
    loop {
        let search = Search {
            filter: filter.clone(),
            order,
            after,
            limit,
            work_max,
        };
        let page = listing::search(reader, &search).unwrap();
        assert!(page.positions.len() <= limit);
        all.extend(page.positions.into_iter().map(|position| position.address));
        (work, after) = (work + page.work, page.stopped_at);
        if after.is_none() {
            return (all, work);
        }
    }
}

/// Returns a filter with some properties of one instance and some of another, so that it may match few or none.
fn filter_like(rows: &[Row], random: &mut Random) -> Filter {
    let [one, other] = [(); 2].map(|()| random.pick(rows));
    let mut maybe = || {
        [
            Some(&one),
            Some(&one),
            Some(&other),
            None,
            None,
            None,
            None,
            None,
            None,
        ][random.below(9) as usize]
    };
    let key_start = |(view, _): &Row| view.address.key().unwrap().chars().take(2).collect();
    Filter {
        worker: maybe().map(|(view, _)| view.address.name().to_owned()),
        status: maybe().map(|(view, _)| view.display_status()),
        labels: maybe()
            .into_iter()
            .flat_map(|(_, labels)| labels.clone())
            .collect(),
        since_ms: maybe().map(|(view, _)| view.started_ms),
        before_ms: maybe().map(|(view, _)| view.started_ms + 1),
        key_prefix: maybe().map(key_start).unwrap_or_default(),
        program: maybe()
            .map(|(view, _)| view.program.to_string()[..5].to_owned())
            .unwrap_or_default(),
        code: maybe().and_then(|(view, _)| Some(view.error.as_ref()?.code.clone())),
        ..Filter::default()
    }
}

fn check_list(reader: &dyn StateRead, rows: &[Row], filter: &Filter, page: (usize, u64)) {
    let has_labels = |labels: &vm::Labels| {
        filter
            .labels
            .iter()
            .all(|(name, value)| labels.get(name) == Some(value))
    };
    let matching = rows
        .iter()
        .filter(|(view, labels)| filter.matches(view) && has_labels(labels));
    let position = |(view, _): &Row| Position {
        started_ms: view.started_ms,
        address: view.address.clone(),
    };
    let mut expected: Vec<Position> = matching.map(position).collect();
    for order in [Order::Address, Order::Newest, Order::Oldest] {
        expected.sort_by(|one, other| order.compare(one, other));
        let expected: Vec<Address> = expected.iter().map(|one| one.address.clone()).collect();
        assert_eq!(
            list(reader, filter, order, page).0,
            expected,
            "{order:?} {filter:?}"
        );
    }
}

fn entries(reader: &dyn StateRead, section: u8) -> usize {
    let (from, until) = ([keys::INDEX, section], [keys::INDEX, section + 1]);
    reader.scan(&from, Some(&until), usize::MAX).unwrap().len()
}

/// Compares lists and problem groups with a scan, and returns the number of instances; 0 if they are not all indexed.
pub(super) fn check_indexes(shard: &Shard, seed: u64) -> usize {
    let (reader, mut random) = (shard.store(), Random(seed));
    if query::index_progress(reader).unwrap() != CountProgress::All {
        return 0;
    }
    let rows = scan(reader);
    let entries_of = |(view, labels): &Row| 2 + usize::from(view.error.is_some()) + labels.len();
    assert_eq!(
        entries(reader, 1),
        rows.iter().map(entries_of).sum::<usize>(),
        "no entry is left over"
    );
    check_list(reader, &rows, &Filter::default(), (7, u64::MAX));
    for _ in 0..rows.len().min(8) {
        let page = (
            1 + random.below(rows.len() as u64) as usize,
            1 + random.below(200),
        );
        check_list(reader, &rows, &filter_like(&rows, &mut random), page);
    }
    let mut expected = BTreeMap::new();
    for (view, _) in &rows {
        let status = view.display_status();
        if let (DisplayStatus::Failed | DisplayStatus::BackingOff, Some(error)) =
            (status, &view.error)
        {
            let location = error
                .stack
                .first()
                .map(|frame| (frame.file.clone(), frame.line));
            *expected
                .entry((
                    view.address.without_key(),
                    status.as_str(),
                    error.code.clone(),
                    location,
                ))
                .or_insert(0) += 1;
        }
    }

    let groups = overview::problems(reader, &Namespace::default(), None)
        .unwrap()
        .groups;
    assert_eq!(
        entries(reader, 3) as u64,
        groups.iter().map(|group| group.instances).sum::<u64>()
    );
    let groups = groups
        .into_iter()
        .filter(|group| group.key.kind <= crate::record::ProblemKind::Suspended)
        .map(
            |overview::Problem {
                 key,
                 instances,
                 examples,
             }| {
                assert_eq!(examples.len() as u64, instances.min(3));
                (
                    (key.worker, key.kind.as_str(), key.code, key.location),
                    instances,
                )
            },
        );
    assert_eq!(groups.collect::<BTreeMap<_, _>>(), expected);
    rows.len()
}

/// Sends a message that relabels, ends or fails an instance, restarts one, or lets retention remove some.
fn change(bench: &mut Bench, random: &mut Random, keys: u64) {
    let name = random.pick(&["Order", "Orders"]);
    let to = format!("{name}/{}{}", random.pick(&["", "a\0"]), random.below(keys));
    let extra = random.pick(&[
        "",
        "",
        "",
        r#","end":true"#,
        r#","fail":true"#,
        r#","throws":true"#,
    ]);
    bench.now_ms += random.below(3);
    match random.below(12) {
        0 => bench.advance(random.below(100)),
        1 => {
            let (gateway, target) = (bench.gateway(), address(&to));
            bench.one(Command::Restart(RestartRequest { gateway, target }));
        }
        _ => drop(send_json(
            bench,
            &to,
            &format!(r#"{{"city":"c{}"{extra}}}"#, random.below(3)),
        )),
    }
}

#[test]
fn existing_instances_are_indexed_while_they_change() {
    for_seeds(3, |seed| {
        let (mut bench, mut random) = (bench(&[("orders.js", ORDERS)]), Random(seed));
        bench.one(Command::SetSemantics(Semantics::new(
            [1, 3, 3][seed as usize % 3],
        )));
        if seed % 3 == 2 {
            // A store that reached the latest version before it had indexes.
            bench.force_latest_semantics();
        }
        (0..400).for_each(|_| change(&mut bench, &mut random, 100));
        assert!(!listing::has_indexes(bench.shard.store()).unwrap());
        let limits = ShardLimits {
            command_instructions: 20_000,
            ..ShardLimits::default()
        };
        bench.one(Command::Configure(Box::new(limits)));
        bench.one(Command::Share(20_000));
        bench.one(Command::SetSemantics(vm::semantics::LATEST));
        let mut rounds = 0;
        while overview::problems(bench.shard.store(), &Namespace::default(), None)
            .unwrap()
            .is_indexing
        {
            (0..20).for_each(|_| change(&mut bench, &mut random, 100));
            let rows = scan(bench.shard.store());
            let failed = Filter {
                status: Some(DisplayStatus::Failed),
                ..Filter::default()
            };
            let listed = list(bench.shard.store(), &failed, Order::Address, (50, 1000)).0;
            assert_eq!(
                listed.len(),
                rows.iter().filter(|(view, _)| failed.matches(view)).count(),
                "address order needs no index"
            );
            bench.reopen(Arc::new(ScriptEngine));
            bench.one(Command::Continue);
            rounds += 1;
        }
        assert!(rounds > 1, "the build takes several commands");
        assert!(check_indexes(&bench.shard, seed) > 100);
        (0..200).for_each(|_| change(&mut bench, &mut random, 20));
        assert!(check_indexes(&bench.shard, seed + 100) > 50);
    });
}

/// Creates 3,000 instances. Of the first ten, half keep waiting and half fail; the others complete.
fn many_tasks() -> Bench {
    let mut bench = Bench::new();
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    for batch in 0..30 {
        let send = |number: usize| {
            let step = [Do::Complete, Do::Add(1), Do::Fail]
                [if number < 10 { 1 + number % 2 } else { 0 }]
            .clone();
            bench.send_command(&format!("Task/task-{number}"), &[step])
        };
        let commands = (batch * 100..(batch + 1) * 100).map(send).collect();
        bench.apply(commands);
        bench.now_ms += 1;
    }
    bench
}

#[test]
fn a_page_takes_little_work_however_many_instances_there_are() {
    let bench = many_tasks();
    let (reader, all) = (bench.shard.store(), Filter::default);
    let code = Some("model-fail".to_owned());
    let rare = [
        (
            Filter {
                status: Some(DisplayStatus::Waiting),
                ..all()
            },
            // The deploy also started `Daemon`.
            6,
        ),
        (Filter { code, ..all() }, 5),
        (
            Filter {
                key_prefix: "task-299".to_owned(),
                ..all()
            },
            11,
        ),
        (
            Filter {
                since_ms: Some(bench.now_ms - 1),
                ..all()
            },
            100,
        ),
        (
            Filter {
                worker: Some("Counter".to_owned()),
                ..all()
            },
            0,
        ),
    ];
    for order in [Order::Address, Order::Newest] {
        for (filter, expected) in &rare {
            let (found, work) = list(reader, filter, order, (1000, u64::MAX));
            assert!(
                found.len() == *expected && work <= 800,
                "{filter:?}: {found:?} for {work}"
            );
        }
        let none = Filter {
            program: "f".repeat(64),
            ..all()
        };
        let search = Search {
            filter: none,
            order,
            after: None,
            limit: 10,
            work_max: 100,
        };
        let page = listing::search(reader, &search).unwrap();
        assert!(page.positions.is_empty() && page.stopped_at.is_some() && page.work <= 110);
    }
    // The first selects too many instances to sort. The second is found partly by the walk and partly by sorting.
    for prefix in ["task-1", "task-24"] {
        let filter = Filter {
            status: Some(DisplayStatus::Completed),
            key_prefix: prefix.to_owned(),
            ..all()
        };
        check_list(reader, &scan(reader), &filter, (700, 2000));
    }
}

#[test]
fn activity_is_counted_per_minute_and_kept_for_a_day() {
    let mut bench = Bench::new();
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    let minutes = |bench: &Bench, worker| {
        let minutes =
            overview::activity(bench.shard.store(), &Namespace::default(), worker, 0).unwrap();
        let counts = |(minute, it): (u64, Activity)| (minute, [it.turns, it.starts, it.failures]);
        minutes.into_iter().map(counts).collect::<Vec<_>>()
    };
    bench.send("Counter/a", &[Do::Add(1)]);
    bench.reopen(Arc::new(ModelEngine));
    bench.send("Counter/a", &[Do::Add(1)]);
    bench.send("Task/a", &[Do::Fail]);
    assert_eq!(minutes(&bench, None), [(0, [5, 2, 1])]);
    bench.now_ms += 2 * Activity::MINUTE_MS;
    bench.send("Counter/a", &[Do::Trap]);
    assert_eq!(minutes(&bench, None), [(0, [5, 2, 1]), (2, [1, 0, 1])]);
    assert_eq!(
        minutes(&bench, Some("Counter")),
        [(0, [3, 1, 0]), (2, [1, 0, 1])]
    );
    assert_eq!(minutes(&bench, Some("Count")), []);
    bench.advance((Activity::MINUTES_MAX - 2) * Activity::MINUTE_MS);
    assert_eq!(minutes(&bench, None), [(2, [1, 0, 1])]);
    bench.advance(2 * Activity::MINUTE_MS);
    assert_eq!(
        [4, 5, 6].map(|section| entries(bench.shard.store(), section)),
        [0; 3]
    );
}

#[test]
fn dead_letters_are_counted_by_worker_and_code() {
    let mut bench = Bench::new();
    for number in 0..40 {
        bench.now_ms += 1;
        bench.send(
            &format!(
                "{}/{number}",
                ["Task", "Counter", "Counter", "Counter"][number % 4]
            ),
            &[Do::Trap],
        );
    }
    let count = |filter: LetterFilter| {
        let counts = query::count_dead_letters(bench.shard.store(), &filter).unwrap();
        assert!(!counts.is_more);
        counts.groups.into_values().collect::<Vec<_>>()
    };
    let all = LetterFilter::default;
    assert_eq!(count(all()), [30, 10]);
    assert_eq!(
        count(LetterFilter {
            since_ms: Some(bench.now_ms - 7),
            ..all()
        }),
        [6, 2]
    );
    assert_eq!(
        count(LetterFilter {
            to: Some("Task/4".to_owned()),
            ..all()
        }),
        [1]
    );
    assert!(
        count(LetterFilter {
            namespace: Namespace::new("other").unwrap(),
            ..all()
        })
        .is_empty()
    );
}
