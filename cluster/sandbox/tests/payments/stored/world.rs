//! Runs the orders of a script against the bank, through cancellations, failovers, fixes, a migration and a restore.

use std::collections::BTreeSet;
use std::ops::Range;

use cluster::query::{self, InstanceView};
use cluster::record::{DisplayStatus, InstanceStatus};
use sandbox::{Address, Backup, Event, Namespace, Sandbox, Settings};
use vm::Semantics;
use vm::{Data, Program};

use crate::payments::driver::{self, ACTIVE_MS};
use crate::payments::random::Random;
use crate::payments::stored::bank::Bank;
use crate::payments::stored::generate::Script;
use crate::payments::stored::versions::Version;

const END_MS: u64 = 1_000 * 24 * 60 * 60 * 1000;

#[derive(Clone, Copy, Debug)]
pub(crate) enum Action {
    Buy(usize),
    Cancel(usize),
    FailOver,
    BackUp,
    Restore,
    Fix,
    Migrate,
}

pub(crate) struct World {
    pub script: Script,
    pub sandbox: Sandbox<Bank>,
    /// The script, and its fix once that is needed.
    programs: Vec<Program>,
    semantics: Semantics,
    pub actions: Vec<(u64, Action)>,
    backup: Option<(Backup, BTreeSet<u64>)>,
    /// The period that a restore has discarded.
    pub lost_ms: Range<u64>,
    /// The numbers that the orders have sent to their outboxes.
    pub completed: BTreeSet<u64>,
    pub resumed: u64,
    /// The numbers of runs that have migrated to a refactored script, and that have not.
    pub migrated: [u64; 2],
    /// The key of each request, in order.
    pub keys: Vec<vm::StepKey>,
}

fn schedule(random: &mut Random, orders: usize) -> Vec<(u64, Action)> {
    let mut actions = vec![(random.below(ACTIVE_MS), Action::Fix)];
    for order in 0..orders {
        let start_ms = random.below(ACTIVE_MS / 2);
        actions.push((start_ms, Action::Buy(order)));
        if random.one_in(6) {
            actions.push((
                start_ms + random.below(ACTIVE_MS / 4),
                Action::Cancel(order),
            ));
        }
    }
    if random.one_in(3) {
        actions.push((random.below(ACTIVE_MS), Action::FailOver));
    }
    if random.one_in(3) {
        driver::schedule_restore(&mut actions, random, Action::BackUp, Action::Restore);
    }
    actions.sort_by_key(|(at_ms, _)| *at_ms);
    actions
}

impl World {
    pub(crate) fn run(script: Script, seed: u64, semantics: Semantics, migrates: bool) -> World {
        let settings = Settings {
            seed,
            semantics,
            ..Settings::default()
        };
        let mut world = World {
            sandbox: Sandbox::empty(settings, Bank::new(seed)).unwrap(),
            programs: vec![Version::First.program(&script, semantics)],
            semantics,
            actions: schedule(&mut Random(seed.rotate_left(32)), script.orders.len()),
            script,
            backup: None,
            lost_ms: 0..0,
            completed: BTreeSet::new(),
            resumed: 0,
            migrated: [0; 2],
            keys: Vec::new(),
        };
        if migrates {
            world
                .actions
                .push((Random(seed).below(ACTIVE_MS), Action::Migrate));
            world.actions.sort_by_key(|(at_ms, _)| *at_ms);
            world.programs.push(world.refactored());
        }
        // Both are slow.
        if seed.is_multiple_of(16) {
            world.sandbox.enable_validation();
            world.sandbox.disable_cache();
        }
        driver::deploy(&mut world.sandbox, &world.programs[0]);
        for (at_ms, action) in world.actions.clone() {
            world.advance(at_ms);
            world = world.act(action, at_ms);
        }
        // The operator looks again after a minute, and after each month.
        let months = (1..8).map(|month| month * 31 * 24 * 60 * 60 * 1000);
        for at_ms in [60_000].into_iter().chain(months).chain([END_MS]) {
            world.fix();
            world.advance(at_ms);
        }
        world
    }

    fn address(&self, order: usize) -> Address {
        let name = &self.script.orders[order].name;
        Address::parse(Namespace::default(), &format!("{name}/1")).unwrap()
    }

    fn act(mut self, action: Action, at_ms: u64) -> World {
        match action {
            Action::Buy(order) => {
                let message = Data::object_from([("type", Data::text("buy"))]).unwrap();
                self.sandbox
                    .send_once(&self.address(order), message, "buy")
                    .unwrap();
            }
            Action::Cancel(order) => {
                let view = query::instance(self.sandbox.state(), &self.address(order)).unwrap();
                if let Some(view) = view.filter(|view| view.status == InstanceStatus::Running) {
                    self.sandbox.stop(&view.address, true).unwrap();
                }
            }
            Action::FailOver => {
                self.sandbox.services_mut().drop_connections();
                self.sandbox = self.sandbox.fail_over().unwrap();
            }
            Action::BackUp => {
                self.backup = Some((self.sandbox.back_up().unwrap(), self.completed.clone()));
                self.lost_ms.start = at_ms;
            }
            Action::Restore => {
                let (backup, completed) = self.backup.take().unwrap();
                (self.completed, self.lost_ms.end) = (completed, at_ms + 1);
                self.sandbox.services_mut().drop_connections();
                self.sandbox.restore(&backup).unwrap();
            }
            Action::Fix => self.fix(),
            Action::Migrate => self.migrate(),
        }
        self
    }

    fn refactored(&self) -> Program {
        let mut actions = self.actions.iter();
        let version = if actions.any(|(_, action)| matches!(action, Action::Restore)) {
            Version::Refactored
        } else {
            Version::Renamed
        };
        version.program(&self.script, self.semantics)
    }

    fn migrate(&mut self) {
        driver::deploy(&mut self.sandbox, &self.programs[1]);
        let old = &self.programs[0];
        for address in self.instances().into_iter().map(|view| view.address) {
            let view = query::instance(self.sandbox.state(), &address)
                .unwrap()
                .unwrap();
            if view.status == InstanceStatus::Running && view.program.0 == old.hash().0 {
                let has_moved = driver::migrate(&mut self.sandbox, &self.programs, &view);
                self.migrated[usize::from(!has_moved)] += 1;
            }
        }
    }

    /// Resumes the runs that the bug has suspended, with the fix.
    fn fix(&mut self) {
        for view in self.instances() {
            let is_bug = view
                .error
                .as_ref()
                .is_some_and(|error| error.message.contains("reading 'code'"));
            if view.display_status() != DisplayStatus::Suspended || !is_bug {
                continue;
            }
            if self.programs.len() == 1 {
                self.programs
                    .push(Version::Fixed.program(&self.script, self.semantics));
            }
            driver::deploy(&mut self.sandbox, &self.programs[1]);
            let plan = driver::plan(&self.programs, &view);
            self.resumed += u64::from(self.sandbox.resume(&view.address, Some(&plan)).is_ok());
        }
    }

    fn advance(&mut self, until_ms: u64) {
        driver::advance(&mut self.sandbox, until_ms);
        for event in self.sandbox.take_events() {
            if let Event::Sent { intent, .. } = &event {
                self.keys.extend(intent.step_key());
            }
            if let Event::Sent {
                message: Data::Number(number),
                ..
            } = event
            {
                self.completed.insert(number as u64);
            }
        }
    }

    pub(crate) fn instances(&self) -> Vec<InstanceView> {
        query::instances(
            self.sandbox.state(),
            &Namespace::default(),
            None,
            None,
            usize::MAX,
        )
        .unwrap()
    }

    pub(crate) fn worker(&self, view: &InstanceView) -> vm::Worker {
        driver::worker(&self.programs, view)
    }
}
