//! The three sandboxes of a rehearsal.
//!
//! *Old* has the deployed release. *Mixed* has the state after the deploy, in which actors run the new code and waiting runs
//! keep theirs. *New* is like Mixed, but those runs have been migrated too. A deploy with `--migrate` moves them in both.

use std::cell::OnceCell;
use std::collections::BTreeMap;
use std::sync::Arc;

use cluster::command::{Activate, CheckedRun, Command, Migrate, MigrateChecked, Offer};
use cluster::engine::{Effect, Engine};
use cluster::outcome::{Migrated, Outcome as Applied};
use cluster::query::{self, InstanceView, QueryError};
use cluster::record::InstanceStatus;
use cluster::{ProgramId, ShardError};
use transport::{Address, Namespace};
use vm::migration::Verdict;
use vm::worker::{Changes, Records};
use vm::{Data, Intent, QueryContext, QueryReader, Worker};

use super::SampledInstance;
use super::answers::{Answers, invented};
use super::director::Director;
use super::outcome::Outcome;
use super::scenes::{Cue, Scene, local};
use super::scripts::Scripts;
use crate::recording::engine::{RecordedEngine, Runs, Supervisor};
use crate::{InjectedMessage, Sandbox, SandboxError, Settings};

pub(super) type World = Sandbox<Answers>;

/// The release that a world runs.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Release {
    Deployed,
    /// The new one, alone or beside old runs.
    Next,
}

/// An instance as the deploy leaves it.
pub(super) struct Holder {
    pub(super) address: Address,
    pub(super) program: ProgramId,
    /// Whether it runs the new code, now or after an `upgrade()`.
    pub(super) is_moved: bool,
    pub(super) records: Records,
    /// The variables of modules whose changed values the deploy has discarded.
    pub(super) reset: Vec<String>,
    /// Those whose changed values it has kept.
    pub(super) kept: Vec<String>,
}

pub(super) struct Worlds {
    pub(super) old: World,
    pub(super) mixed: World,
    pub(super) holders: Vec<Holder>,
    /// It is built when a scene first needs it.
    new: OnceCell<World>,
    /// Worlds whose instances have the initial values in the variables of their modules. They too are built on demand.
    cleared: OnceCell<Box<Worlds>>,
    pub(super) instances: Vec<SampledInstance>,
    pub(super) director: Arc<Director>,
    runs: Arc<Runs>,
}

fn unreadable(error: QueryError) -> SandboxError {
    ShardError::from(error).into()
}

fn bare(name: &str) -> Option<Address> {
    Address::bare(Namespace::default(), name).ok()
}

pub(super) fn activate<'a>(
    world: &mut World,
    names: impl IntoIterator<Item = (&'a String, &'a ProgramId)>,
) -> Result<(), SandboxError> {
    world.apply_entry(vec![Command::Activate(Activate {
        namespace: Namespace::default(),
        version: world.index + 1,
        names: names
            .into_iter()
            .map(|(name, id)| (name.clone(), *id))
            .collect(),
        removed: Vec::new(),
    })])?;
    world.settle()
}

/// Moves the idle actors along their routes.
fn sweep(world: &mut World, scripts: &Scripts) -> Result<(), SandboxError> {
    for (name, route) in scripts
        .change
        .routes
        .iter()
        .filter_map(|(name, route)| Some((bare(name)?, route)))
    {
        let mut after = None;
        loop {
            let migrate = Migrate {
                name: name.clone(),
                to: route.to,
                plans: Vec::new(),
                after,
            };
            match world.apply_entry(vec![Command::Migrate(migrate)])?.pop() {
                Some(Applied::Migrated(Migrated {
                    next: next @ Some(_),
                    ..
                })) => after = next,
                _ => break,
            }
        }
    }
    world.settle()
}

/// Applies the commands of the real deploy.
pub(super) fn deploy(world: &mut World, scripts: &Scripts) -> Result<(), SandboxError> {
    let change = &scripts.change;
    for (name, route) in change
        .routes
        .iter()
        .filter_map(|(name, route)| Some((bare(name)?, route.clone())))
    {
        world.apply_entry(vec![Command::Offer(Offer {
            name,
            route,
            precedes_activation: true,
        })])?;
    }
    activate(world, &change.activated)?;
    for (worker, name) in change
        .loops
        .iter()
        .filter_map(|name| Some((name, bare(name)?)))
    {
        let plans = Vec::from_iter(change.plans.iter().filter(|((it, _), _)| it == worker));
        if let Some((_, first)) = plans.first() {
            world.apply_entry(vec![Command::Migrate(Migrate {
                to: ProgramId(first.to().0),
                plans: plans
                    .iter()
                    .map(|((_, from), plan)| (*from, plan.encode().into()))
                    .collect(),
                after: Some(name.clone()),
                name,
            })])?;
        }
    }
    sweep(world, scripts)
}

/// Sets the clock of a world, unless it is later already.
pub(super) fn advance(world: &mut World, to_ms: u64) -> Result<(), SandboxError> {
    let elapsed_ms = to_ms.saturating_sub(world.settings.now_ms);
    world.advance(elapsed_ms.max(world.clock_ms))
}

fn empty(
    scripts: &Scripts,
    settings: Settings,
    director: &Arc<Director>,
    runs: &Arc<Runs>,
) -> Result<World, SandboxError> {
    let engine = Arc::new(RecordedEngine(Arc::clone(runs)));
    let mut world = Sandbox::with_engine(settings, Answers(Arc::clone(director)), engine)?;
    for program in scripts.change.programs.values() {
        director.observe(program);
        world.deploy(program, &[])?;
    }
    Ok(world)
}

impl Worlds {
    pub(super) fn new(
        scripts: &Scripts,
        instances: &[SampledInstance],
        settings: Settings,
        director: Arc<Director>,
    ) -> Result<Worlds, SandboxError> {
        let runs = Arc::new(Runs::supervised_by(Arc::clone(&director) as _));
        let engine: Arc<dyn Engine> = Arc::new(RecordedEngine(Arc::clone(&runs)));
        let mut old = empty(scripts, settings, &director, &runs)?;
        for instance in instances {
            restore(&mut old, &runs, scripts, instance)?;
        }
        activate(&mut old, &scripts.change.deployed)?;
        let mut mixed = old.duplicate(Answers(Arc::clone(&director)), engine)?;
        deploy(&mut mixed, scripts)?;
        for run in scripts.change.verdicts.iter().flatten() {
            if let Some(address) = local(&run.address) {
                migrate(&mut mixed, scripts, &address, &run.verdict)?;
            }
        }
        let mut worlds = Worlds {
            old,
            mixed,
            holders: Vec::new(),
            new: OnceCell::new(),
            cleared: OnceCell::new(),
            instances: instances.to_vec(),
            director,
            runs,
        };
        for instance in instances {
            worlds.add_holder(scripts, instance)?;
        }
        Ok(worlds)
    }

    pub(super) fn add(
        &mut self,
        scripts: &Scripts,
        instance: &SampledInstance,
    ) -> Result<(), SandboxError> {
        if let Some(program) = scripts.program(instance.view.program) {
            self.director.observe(program);
            let deployed = scripts
                .change
                .deployed
                .get_key_value(instance.view.address.name());
            for world in [&mut self.old, &mut self.mixed] {
                // An actor starts in the program of its name, which must therefore be that of its snapshot for now.
                world.deploy(program, deployed.map(|(name, _)| name.as_str()).as_slice())?;
                restore(world, &self.runs, scripts, instance)?;
                activate(world, deployed)?;
            }
        }
        deploy(&mut self.mixed, scripts)?;
        self.new.take();
        self.cleared.take();
        self.instances.push(instance.clone());
        self.add_holder(scripts, instance)
    }

    fn add_holder(
        &mut self,
        scripts: &Scripts,
        instance: &SampledInstance,
    ) -> Result<(), SandboxError> {
        if let Some(address) = local(&instance.view.address)
            && let Some((view, run)) = self.run_of(&self.mixed, &address)?
            && let Some(program) = scripts.program(view.program)
        {
            let before = self.run_of(&self.old, &address)?.and_then(|(view, run)| {
                Some(run.changed_module_variables(scripts.program(view.program)?, Changes::OfData))
            });
            let mut reset = before.unwrap_or_default();
            // Several files can have a variable of one name, and a deploy can rename the files.
            let kept = run.changed_module_variables(program, Changes::All);
            for name in &kept {
                if let Some(at) = reset.iter().position(|it| it == name) {
                    reset.remove(at);
                }
            }
            let mut records = run.records(program, &self.director.choices);
            run.add_row_records(
                &mut records,
                &self.mixed.shard.rows(),
                &self.director.choices,
            );
            self.holders.push(Holder {
                reset,
                kept,
                is_moved: scripts.is_new(view.program)
                    || scripts.change.loops.contains(address.name()),
                records,
                program: view.program,
                address,
            });
        }
        Ok(())
    }

    pub(super) fn run_of(
        &self,
        world: &World,
        address: &Address,
    ) -> Result<Option<(InstanceView, Worker)>, SandboxError> {
        let Some(view) = query::instance(world.state(), address).map_err(unreadable)? else {
            return Ok(None);
        };
        let run = self
            .director
            .program(view.program)
            .map(|program| query::run(&program, &view));
        Ok(run
            .transpose()
            .map_err(unreadable)?
            .flatten()
            .map(|run| (view, run)))
    }

    pub(super) fn copy(&self, world: &World) -> Result<World, SandboxError> {
        let engine = Arc::new(RecordedEngine(Arc::clone(&self.runs)));
        world.duplicate(Answers(Arc::clone(&self.director)), engine)
    }

    /// Returns a world that has all programs, but no instance and no deployed worker.
    pub(super) fn empty(&self, scripts: &Scripts, now_ms: u64) -> Result<World, SandboxError> {
        let settings = Settings {
            now_ms,
            ..self.old.settings.clone()
        };
        empty(scripts, settings, &self.director, &self.runs)
    }

    /// Fires the timers of a scene that are due until a time.
    pub(super) fn fire_timers(&self, world: &mut World, until_ms: u64) -> Result<(), SandboxError> {
        while let Some(due_ms) = self.director.next_due_ms().filter(|it| *it <= until_ms) {
            advance(world, due_ms)?;
            self.director.forget_timers(due_ms);
        }
        Ok(())
    }

    /// Plays a scene in a copy of a world.
    pub(super) fn play(
        &self,
        base: &World,
        release: Release,
        scene: &Scene,
    ) -> Result<Outcome, SandboxError> {
        let mut world = self.copy(base)?;
        let instance = scene.instance.to_string();
        let timers = query::links(world.state(), &scene.instance)
            .map_err(unreadable)?
            .timers;
        self.director
            .begin(release == Release::Deployed, &instance, timers);
        self.read(&world, &scene.instance, scene)?;
        if let Cue::Start(input, _) = &scene.cue {
            match world.start_once(&scene.instance, input.clone()) {
                // The new code may expect another input.
                Ok(()) | Err(SandboxError::Refused(_)) => {}
                Err(error) => return Err(error),
            }
        }
        for message in self.cues(&world, scene)? {
            world.inject(message)?;
        }
        self.fire_timers(&mut world, u64::MAX)?;
        for message in self.sequels(base, &world, scene)? {
            world.inject(message)?;
        }
        self.fire_timers(&mut world, u64::MAX)?;
        let instances = self.director.instances();
        let mut variables = BTreeMap::new();
        for address in instances
            .iter()
            .filter_map(|it| Address::parse(Namespace::default(), it).ok())
        {
            variables.insert(address.to_string(), self.read(&world, &address, scene)?);
        }
        Ok(Outcome {
            variables,
            ..self.director.end()
        })
    }

    /// Returns the calls for the runs that a scene has started, and that are still waiting.
    fn sequels(
        &self,
        base: &World,
        world: &World,
        scene: &Scene,
    ) -> Result<Vec<InjectedMessage>, SandboxError> {
        let mut messages = Vec::new();
        for instance in self.director.instances() {
            if let Ok(to) = Address::parse(Namespace::default(), &instance)
                && let Some(calls) = scene.sequels.get(to.name())
                && self.run_of(base, &to)?.is_none()
                && let Some((view, _)) = self.run_of(world, &to)?
                && view.status == InstanceStatus::Running
            {
                messages.extend(calls.iter().map(|body| InjectedMessage {
                    to: to.clone(),
                    from: None,
                    body: body.clone(),
                    intent: Intent::CLIENT_CALL,
                }));
            }
        }
        Ok(messages)
    }

    fn cues(&self, world: &World, scene: &Scene) -> Result<Vec<InjectedMessage>, SandboxError> {
        let message = |from, body, intent| InjectedMessage {
            to: scene.instance.clone(),
            from,
            body,
            intent,
        };
        let call = |body: &Data| message(None, body.clone(), Intent::CLIENT_CALL);
        match &scene.cue {
            Cue::Waiting(body) | Cue::Borrowed(body) => return Ok(vec![call(body)]),
            Cue::Start(_, calls) => return Ok(calls.iter().map(call).collect()),
            Cue::Time => {}
        }
        let run = self.run_of(world, &scene.instance)?;
        let requests = run.map(|(_, run)| run.requests()).unwrap_or_default();
        let to_services = requests.into_iter().filter(|(_, to)| to.key.is_none());
        Ok(to_services
            .map(|(call, to)| message(bare(&to.name), invented(&to.name), Intent::Reply(call)))
            .collect())
    }

    /// Records the fields and getters of an instance, and returns its changed top-level variables.
    fn read(
        &self,
        world: &World,
        address: &Address,
        scene: &Scene,
    ) -> Result<Vec<String>, SandboxError> {
        let Some((view, run)) = self.run_of(world, address)? else {
            return Ok(Vec::new());
        };
        let rows = world.shard.rows();
        let context = QueryContext {
            reader: QueryReader::Worker,
            now_ms: world.shard_ms(),
            limits: &world.settings.limits,
            semantics: world.settings.semantics,
            rows: &rows,
        };
        self.director
            .read(&run, view.program, &context, scene.reads_queries);
        let program = self.director.program(view.program);
        Ok(program.map_or_else(Vec::new, |it| {
            run.changed_module_variables(&it, Changes::All)
        }))
    }

    /// Plays a scene in the world New.
    pub(super) fn play_migrated(
        &self,
        scripts: &Scripts,
        scene: &Scene,
    ) -> Result<Outcome, SandboxError> {
        if let Some(new) = self.new.get() {
            return self.play(new, Release::Next, scene);
        }
        let new = self.migrated(scripts)?;
        self.play(self.new.get_or_init(|| new), Release::Next, scene)
    }

    /// Plays a scene in Old and Mixed, as if no instance had changed a variable of its modules.
    pub(super) fn play_cleared(
        &self,
        scripts: &Scripts,
        scene: &Scene,
    ) -> Result<[Outcome; 2], SandboxError> {
        let worlds = match self.cleared.get() {
            Some(worlds) => worlds,
            None => {
                let worlds = Box::new(self.without_module_changes(scripts)?);
                self.cleared.get_or_init(|| worlds)
            }
        };
        let old = worlds.play(&worlds.old, Release::Deployed, scene)?;
        Ok([old, worlds.play(&worlds.mixed, Release::Next, scene)?])
    }

    fn without_module_changes(&self, scripts: &Scripts) -> Result<Worlds, SandboxError> {
        let mut instances = self.instances.clone();
        for SampledInstance { view, .. } in &mut instances {
            if let Some(program) = scripts.program(view.program)
                && let Some(mut run) = query::run(program, view).map_err(unreadable)?
            {
                run.revert_module_variables(program);
                view.snapshot = Some(run.encode(program).into());
            }
        }
        // It has its own director, which remembers the requests of the last scene in its Old.
        let director = self.director.duplicate();
        Worlds::new(scripts, &instances, self.old.settings.clone(), director)
    }

    /// A run without a verdict takes its plan if that needs no history, and otherwise stays as it is.
    fn migrated(&self, scripts: &Scripts) -> Result<World, SandboxError> {
        let mut world = self.copy(&self.mixed)?;
        let planned = Verdict::Planned.encode();
        for Holder { address, .. } in &self.holders {
            let mut runs = scripts.change.verdicts.iter().flatten();
            let run = runs.find(|it| local(&it.address).as_ref() == Some(address));
            let verdict = run.map_or(&planned[..], |it| &it.verdict);
            migrate(&mut world, scripts, address, verdict)?;
        }
        Ok(world)
    }
}

/// Moves the copy of a run, if the deploy has a plan for it.
pub(super) fn migrate(
    world: &mut World,
    scripts: &Scripts,
    address: &Address,
    verdict: &[u8],
) -> Result<(), SandboxError> {
    let view = query::instance_without_snapshot(world.state(), address).map_err(unreadable)?;
    let plans = &scripts.change.plans;
    if let Some(view) = view
        && let Some(plan) = plans.get(&(address.name().to_owned(), view.program))
    {
        world.apply_checked(MigrateChecked {
            name: address.without_key(),
            to: ProgramId(plan.to().0),
            plans: vec![(view.program, plan.encode().into())],
            runs: vec![CheckedRun {
                address: address.clone(),
                run: view.run,
                program: view.program,
                verdict: verdict.to_vec().into(),
            }],
        })?;
    }
    Ok(())
}

fn restore(
    world: &mut World,
    runs: &Runs,
    scripts: &Scripts,
    instance: &SampledInstance,
) -> Result<(), SandboxError> {
    let view = &instance.view;
    if let Some(program) = scripts.program(view.program)
        && let Some(run) = query::run(program, view).map_err(unreadable)?
        && let Some((address, snapshot)) = local(&view.address).zip(view.snapshot.clone())
    {
        // An overdue timer must not fire before its scene.
        let earliest_ms = world.shard_ms() + 1;
        let timers = instance
            .timers
            .iter()
            .map(|&(timer, due_ms)| Effect::SetTimer {
                timer,
                at_ms: due_ms.max(earliest_ms),
            });
        runs.restore_at_start(&run, snapshot, timers.collect());
        world.start(program, &address, Data::Undefined)?;
    }
    world.settle()
}
