//! Checks the log against a model under random operations, I/O failures and crashes with torn writes.
//!
//! After each restart the log must equal the model after some prefix of the accepted records, and that prefix must
//! include every acknowledged one. `TROUPE_TEST_SEED` runs one seed.

use std::collections::BTreeMap;

use super::*;

/// splitmix64.
struct Random(u64);

impl Random {
    fn below(&mut self, bound: u64) -> u64 {
        self.0 = self.0.wrapping_add(0x9e37_79b9_7f4a_7c15);
        let mut mixed = self.0;
        mixed = (mixed ^ (mixed >> 30)).wrapping_mul(0xbf58_476d_1ce4_e5b9);
        mixed = (mixed ^ (mixed >> 27)).wrapping_mul(0x94d0_49bb_1331_11eb);
        (mixed ^ (mixed >> 31)) % bound
    }
}

#[derive(Debug, Clone)]
enum Change {
    Entry(u64, Vec<u8>),
    Truncate(u64),
    Purge(u64),
    Vote(u64),
    RemoveGroup,
}

#[derive(Debug, Clone, Default, PartialEq, Eq)]
struct ModelGroup {
    entries: BTreeMap<u64, Vec<u8>>,
    purged: Option<u64>,
    vote: Option<u64>,
}

type Model = BTreeMap<u64, ModelGroup>;

fn apply(model: &mut Model, group: u64, change: &Change) {
    let entry = model.entry(group).or_default();
    match change {
        Change::Entry(index, payload) => {
            entry.entries.insert(*index, payload.clone());
        }
        Change::Truncate(from) => {
            entry.entries.split_off(from);
        }
        Change::Purge(index) => {
            entry.entries = entry.entries.split_off(&(index + 1));
            entry.purged = entry.purged.max(Some(*index));
        }
        Change::Vote(vote) => entry.vote = Some(*vote),
        Change::RemoveGroup => *entry = ModelGroup::default(),
    }
}

/// An accepted record and the outcome of its request.
struct Accepted {
    group: u64,
    change: Change,
    outcome: Outcome,
}

struct Run {
    random: Random,
    rig: Rig,
    /// The log as of the last restart.
    base: Model,
    /// The records accepted since then, in order.
    accepted: Vec<Accepted>,
    /// The model with all accepted records applied.
    current: Model,
    saved_committed: BTreeMap<u64, u64>,
    counter: u64,
    moved: u64,
    retired: u64,
    lost: u64,
}

const GROUPS: u64 = 5;

impl Run {
    fn new(seed: u64) -> Self {
        Self {
            random: Random(seed),
            rig: Rig::new(tiny()),
            base: Model::new(),
            accepted: Vec::new(),
            current: Model::new(),
            saved_committed: BTreeMap::new(),
            counter: 0,
            moved: 0,
            retired: 0,
            lost: 0,
        }
    }

    fn act(&mut self) {
        self.counter += 1;
        let group = self.random.below(GROUPS);
        match self.random.below(20) {
            0..=10 => self.append(group),
            11 => self.truncate(group),
            12..=14 => self.purge(group),
            15..=16 => {
                let vote = self.counter;
                let bytes = Bytes::from(vote.to_string());
                self.submit(group, vec![Change::Vote(vote)], |rig, done| {
                    rig.log.save_vote(GroupId(group), bytes, done)
                });
            }
            17..=18 => self.save_committed(group),
            _ if self.random.below(8) == 0 => {
                self.submit(group, vec![Change::RemoveGroup], |rig, done| {
                    rig.log.remove_group(GroupId(group), done)
                });
                self.saved_committed.remove(&group);
            }
            _ => {}
        }
    }

    fn append(&mut self, group: u64) {
        let known = self.current.entry(group).or_default();
        let next = match known.entries.last_key_value() {
            Some((last, _)) => last + 1,
            None => known.purged.map_or_else(
                || self.rig.log.group_state(GroupId(group)).first,
                |purged| purged + 1,
            ),
        };
        let count = 1 + self.random.below(4);
        let changes: Vec<Change> = (next..next + count)
            .map(|index| {
                let bytes = self.random.below(400) as usize;
                let mut payload = vec![index as u8; bytes];
                payload.extend_from_slice(self.counter.to_string().as_bytes());
                Change::Entry(index, payload)
            })
            .collect();
        let entries = changes.iter().filter_map(|change| match change {
            Change::Entry(_, payload) => Some(Bytes::from(payload.clone())),
            _ => None,
        });
        let entries: Vec<Bytes> = entries.collect();
        self.submit(group, changes, |rig, done| {
            rig.log.append(GroupId(group), next, entries, done)
        });
    }

    fn truncate(&mut self, group: u64) {
        let known = self.current.entry(group).or_default();
        let Some((last, _)) = known.entries.last_key_value() else {
            return;
        };
        let from = last + 1 - self.random.below(6).min(known.entries.len() as u64);
        self.submit(group, vec![Change::Truncate(from)], |rig, done| {
            rig.log.truncate_from(GroupId(group), from, done)
        });
    }

    fn purge(&mut self, group: u64) {
        let known = self.current.entry(group).or_default();
        let Some((last, _)) = known.entries.last_key_value() else {
            return;
        };
        // Group 0 purges rarely, to force compaction. Some purges go past the end of the log, as after a snapshot.
        if group == 0 && self.random.below(12) > 0 {
            return;
        }
        let index = match self.random.below(10) {
            0 => last + 3,
            _ => last.saturating_sub(self.random.below(5)),
        };
        if known.purged.is_some_and(|purged| index < purged) {
            return;
        }
        let marker = Bytes::from(index.to_string());
        self.submit(group, vec![Change::Purge(index)], |rig, done| {
            rig.log.purge(GroupId(group), index, marker, done)
        });
    }

    fn save_committed(&mut self, group: u64) {
        let mark = Bytes::from(self.counter.to_string());
        if self
            .rig
            .log
            .save_committed(GroupId(group), Some(mark))
            .is_ok()
        {
            self.saved_committed.insert(group, self.counter);
            self.current.entry(group).or_default();
        }
    }

    fn submit(
        &mut self,
        group: u64,
        changes: Vec<Change>,
        put: impl FnOnce(&Rig, super::super::Completion) -> Result<(), LogError>,
    ) {
        let outcome = Outcome::default();
        if put(&self.rig, outcome.done()).is_err() {
            return;
        }
        for change in changes {
            apply(&mut self.current, group, &change);
            self.accepted.push(Accepted {
                group,
                change,
                outcome: outcome.clone(),
            });
        }
    }

    /// Steps the writer; false once something has failed.
    fn step(&mut self) -> bool {
        self.rig.writer.step();
        let failed = |accepted: &Accepted| matches!(accepted.outcome.get(), Some(Err(_)));
        !self.accepted.iter().any(failed)
    }

    fn crash(self) -> Self {
        let Self { mut random, .. } = self;
        let statistics = self.rig.log.statistics();
        let acknowledged = self
            .accepted
            .iter()
            .rposition(|accepted| accepted.outcome.is_flushed())
            .map_or(0, |last| last + 1);
        let rig = self.rig.crash(random.below(u64::MAX)).unwrap();
        let mut model = self.base;
        for accepted in &self.accepted[..acknowledged] {
            apply(&mut model, accepted.group, &accepted.change);
        }
        let mut kept = acknowledged;
        while !matches(&rig, &model) {
            let Some(accepted) = self.accepted.get(kept) else {
                panic!("no prefix matches; acknowledged: {model:?}");
            };
            apply(&mut model, accepted.group, &accepted.change);
            kept += 1;
        }
        let lost = (self.accepted.len() - kept) as u64;
        check_committed(&rig, &self.saved_committed);
        Self {
            random,
            rig,
            base: model.clone(),
            accepted: Vec::new(),
            current: model,
            saved_committed: self.saved_committed,
            counter: self.counter,
            moved: self.moved + statistics.entries_moved,
            retired: self.retired + statistics.segments_retired,
            lost: self.lost + lost,
        }
    }
}

fn matches(rig: &Rig, model: &Model) -> bool {
    (0..GROUPS).all(|group| {
        let state = rig.log.group_state(GroupId(group));
        let expected = model.get(&group).cloned().unwrap_or_default();
        let number = |bytes: &Bytes| std::str::from_utf8(bytes).unwrap().parse::<u64>().unwrap();
        state.vote.as_ref().map(number) == expected.vote
            && state.purged.as_ref().map(|(index, _)| *index) == expected.purged
            && state.purged.as_ref().map(|(_, marker)| number(marker)) == expected.purged
            && rig.entries(group).into_iter().collect::<BTreeMap<_, _>>() == expected.entries
    })
}

/// Checks that no recovered commit marker is newer than the last one saved. It may be older.
fn check_committed(rig: &Rig, saved: &BTreeMap<u64, u64>) {
    for group in 0..GROUPS {
        let Some(mark) = rig.log.group_state(GroupId(group)).committed else {
            continue;
        };
        let mark: u64 = std::str::from_utf8(&mark).unwrap().parse().unwrap();
        // A removed group may reappear with its old marker.
        let newest = saved.get(&group).copied().unwrap_or(u64::MAX);
        assert!(mark <= newest, "group {group}: {mark}, saved was {newest}");
    }
}

fn run(seed: u64) -> (u64, u64, u64) {
    let mut run = Run::new(seed);
    for _ in 0..12 {
        let acts = run.random.below(120);
        for _ in 0..acts {
            run.act();
            if run.random.below(3) == 0 {
                assert!(run.step(), "no failure was injected");
            }
        }
        assert!(
            matches(&run.rig, &run.current),
            "accepted records are readable"
        );
        match run.random.below(3) {
            0 => run.rig.disk.fail_flush_after(run.random.below(5)),
            1 => run.rig.disk.fail_write_after(run.random.below(3)),
            _ => {}
        }
        for _ in 0..run.random.below(12) {
            run.act();
            if run.random.below(2) == 0 && !run.step() {
                break;
            }
        }
        run = run.crash();
    }
    (run.moved, run.retired, run.lost)
}

#[test]
fn recovery_yields_a_prefix_with_all_acknowledged_records() {
    if let Ok(seed) = std::env::var("TROUPE_TEST_SEED") {
        run(seed.parse().expect("TROUPE_TEST_SEED is a number"));
        return;
    }
    let mut totals = (0, 0, 0);
    for seed in 0..60 {
        let one = std::panic::catch_unwind(|| run(seed))
            .unwrap_or_else(|_| panic!("failed with TROUPE_TEST_SEED={seed}"));
        totals = (totals.0 + one.0, totals.1 + one.1, totals.2 + one.2);
    }
    let (moved, retired, lost) = totals;
    println!("moved {moved}, retired {retired}, lost {lost}");
    assert!(
        moved > 0 && retired > 0 && lost > 0,
        "a path was never taken: {totals:?}"
    );
}
