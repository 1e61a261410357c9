//! Checks random writes, crashes, deploys and pruning against a sorted map, at every step that is still retained.

use std::collections::BTreeMap;
use std::sync::Arc;

use cluster::command::{Migrate, Prune};
use cluster::engine::script::{self, ScriptEngine};
use cluster::replay::Replay;
use cluster::tables::PastRows;
use serde_json::json;

use super::*;

const SEEDS: u64 = 3;
const ACTIONS: usize = 40;
/// More than a conversion takes in one slice.
const KEYS: u64 = 1500;

fn program(version: usize) -> Arc<Program> {
    let indexes = ["byRank: ['rank']", "byRank: ['rank'], byKey: ['key']"][version % 2];
    let number = version / 2 + 1;
    let migrate = if number > 1 {
        "migrate: (row, from) => ({ ...row, rank: (row.rank + 1) % 10 }),"
    } else {
        ""
    };
    Arc::new(compile(&format!(
        "export const Shop = actor(class {{
          rows = table({{ version: {number}, {migrate} indexes: {{ {indexes} }} }});
          apply(changes, fails) {{
            for (const [first, count, rank] of changes) {{
              if (count === 0) this.rows.clear();
              for (let key = first; key < first + count; key++) {{
                if (rank === null) this.rows.delete(key);
                else this.rows.set(key, {{ key, rank }});
              }}
              // This read must see the writes before it, and it leaves a gap for later ones to fill.
              this.first = this.rows.byRank.range({{ limit: 1 }})[0]?.key ?? null;
            }}
            if (fails) null.bug;
          }}
          get all() {{
            const pairs = rows => rows.map(it => [it.key, it.rank]);
            return [this.rows.size, this.first ?? null, pairs(this.rows.range()), pairs(this.rows.byRank.range({{ from: 3, to: 6, reverse: true }}))];
          }}
        }});"
    )))
}

#[derive(Clone, Default)]
struct Model {
    ranks: BTreeMap<u64, u64>,
    first: Option<u64>,
}

impl Model {
    fn by_rank(&self) -> Vec<(u64, u64)> {
        let mut pairs = Vec::from_iter(self.ranks.clone());
        pairs.sort_by_key(|(key, rank)| (*rank, *key));
        pairs
    }

    fn apply(&mut self, first: u64, count: u64, rank: Option<u64>) {
        if count == 0 {
            self.ranks.clear();
        }
        for key in first..first + count {
            match rank {
                Some(rank) => self.ranks.insert(key, rank),
                None => self.ranks.remove(&key),
            };
        }
        self.first = self.by_rank().first().map(|it| it.0);
    }

    fn all(&self) -> String {
        let middle = Vec::from_iter(
            self.by_rank()
                .into_iter()
                .rev()
                .filter(|it| (3..=6).contains(&it.1)),
        );
        json!([
            self.ranks.len(),
            self.first,
            Vec::from_iter(&self.ranks),
            middle
        ])
        .to_string()
    }
}

struct World<'a> {
    shop: Shop,
    programs: &'a [Arc<Program>],
    version: usize,
    model: Model,
    /// The run after each step, with its expected rows.
    past: BTreeMap<u64, (Arc<Program>, Worker, String)>,
    random: blake3::OutputReader,
    interrupted_conversions: usize,
}

impl World<'_> {
    fn below(&mut self, bound: u64) -> u64 {
        let mut bytes = [0; 8];
        self.random.fill(&mut bytes);
        u64::from_le_bytes(bytes) % bound
    }

    fn write(&mut self) {
        let (fails, mut model) = (self.below(6) == 0, self.model.clone());
        let changes = Vec::from_iter((0..=self.below(3)).map(|_| {
            let count = [1, 1, 5, 40, 400][self.below(5) as usize];
            let count = if self.below(60) == 0 { 0 } else { count };
            let (first, rank) = (
                self.below(KEYS),
                (self.below(4) > 0).then(|| self.below(10)),
            );
            model.apply(first, count, rank);
            (first, count, rank)
        }));
        self.shop
            .call("apply", &format!("{}, {fails}", json!(changes)));
        if !fails {
            self.model = model;
        }
    }

    fn crash(&mut self) {
        self.shop.sandbox = self
            .shop
            .sandbox
            .duplicate(NoServices, Arc::new(ScriptEngine))
            .unwrap();
    }

    /// Begins a conversion, crashes while it is unfinished, and sends a write that must wait for it.
    fn deploy(&mut self) {
        let Some(next) = self.programs.get(self.version + 1) else {
            return;
        };
        self.version += 1;
        self.shop.deploy(next, false);
        let name = self.shop.address.without_key();
        let sweep = Migrate {
            name: name.clone(),
            to: id(next),
            plans: Vec::new(),
            after: None,
        };
        self.shop
            .sandbox
            .apply_entry(vec![Command::slice(cluster::command::Work::Migrate(sweep))])
            .unwrap();
        if cluster::tables::is_converting(self.shop.sandbox.state(), &name).unwrap() {
            assert_eq!(self.shop.get("all").unwrap(), self.model.all());
            self.interrupted_conversions += 1;
            self.crash();
        }
        if self.version.is_multiple_of(2) {
            self.model
                .ranks
                .values_mut()
                .for_each(|rank| *rank = (*rank + 1) % 10);
        }
        self.write();
        assert_eq!(self.shop.view().program, id(next));
    }

    fn prune(&mut self) {
        let mut from = None;
        for _ in 0..2 {
            let prune = Prune {
                keep_bytes: 0,
                floor_steps: 8,
                from,
            };
            from = match self
                .shop
                .sandbox
                .apply_entry(vec![Command::Prune(prune)])
                .unwrap()
                .pop()
            {
                Some(cluster::Outcome::Pruned(pruned)) => pruned.next,
                other => panic!("{other:?}"),
            };
        }
    }

    fn check_past(&self) {
        let (view, state) = (self.shop.view(), self.shop.sandbox.state());
        let rows = PastRows::new(state);
        for (step, (program, run, expected)) in self.past.range(view.history_first..) {
            assert_eq!(
                &read(program, run, "all", &rows).unwrap(),
                expected,
                "step {step}"
            );
        }
        let (first, (program, run, _)) = self.past.range(view.history_first..).next().unwrap();
        let mut replay = Replay::new(&ScriptEngine, view.address.clone(), Limits::default());
        for program in self.programs {
            replay.add_decoded(id(program), script::decoded(Arc::clone(program)));
        }
        let frame = cluster::record::FrameRecord {
            run: view.run,
            program: id(program),
            worker: view.worker.clone(),
            snapshot: run.encode(program).into(),
        };
        replay.resume(*first, &frame).unwrap();
        for (step, record) in query::history(state, &view.address, first + 1, 1000).unwrap() {
            replay.step(step, &record, &rows).unwrap();
        }
        assert_eq!(replay.replayed().first_difference, None);
        let (program, run) = self.shop.run();
        assert_eq!(
            script::run(&program, &replay.snapshot().unwrap())
                .unwrap()
                .tables(),
            run.tables()
        );
    }
}

#[test]
fn every_retained_step_has_the_rows_of_a_sorted_map() {
    let programs = Vec::from_iter((0..5).map(program));
    let (mut interrupted_conversions, mut pruned_steps) = (0, 0);
    for seed in 0..SEEDS {
        let mut world = World {
            shop: Shop::new(&programs[0]),
            programs: &programs,
            version: 0,
            model: Model::default(),
            past: BTreeMap::new(),
            random: blake3::Hasher::new()
                .update(&seed.to_le_bytes())
                .finalize_xof(),
            interrupted_conversions: 0,
        };
        world.shop.call("apply", "[[0, 1200, 5]], false");
        world.model.apply(0, 1200, Some(5));
        for _ in 0..ACTIONS {
            match world.below(12) {
                0 => world.crash(),
                1 => world.deploy(),
                2 => world.prune(),
                _ => world.write(),
            }
            let ((program, run), expected) = (world.shop.run(), world.model.all());
            assert_eq!(world.shop.get("all").unwrap(), expected, "seed {seed}");
            world
                .past
                .insert(world.shop.view().step, (program, run, expected));
        }
        world.check_past();
        interrupted_conversions += world.interrupted_conversions;
        pruned_steps += world.shop.view().history_first - 1;
    }
    assert!(interrupted_conversions > 0);
    assert!(pruned_steps > 0);
}
