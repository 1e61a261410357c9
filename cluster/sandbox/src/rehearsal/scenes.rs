//! Lists the scenes of a rehearsal. Each continues one instance from its stored state, until nothing is left to do.

use std::collections::{BTreeMap, VecDeque};

use transport::{Address, Namespace};
use vm::Data;
use vm::methods::{History, Signature};

use super::past::method_of;
use super::sample::{OF_ACTOR_MIN, OF_METHOD_MAX};
use super::scripts::Scripts;
use super::{Sample, SampledInstance};
use crate::event::data;

/// The number of a worker's instances whose methods are called.
const CALLED_MAX: usize = 4;

/// The key of the runs that scenes start.
const NEW_KEY: &str = "rehearsal";

#[derive(Clone)]
pub(super) enum Cue {
    /// Its timers fire, and its open requests are answered.
    Time,
    /// It gets a message that is waiting for it.
    Waiting(Data),
    /// It gets a call like an earlier one. The next real call may have other arguments.
    Borrowed(Data),
    /// It does not exist yet, and starts with the input of another run. It then gets calls like earlier ones.
    Start(Data, Vec<Data>),
}

#[derive(Clone)]
pub(super) struct Scene {
    pub(super) instance: Address,
    pub(super) cue: Cue,
    pub(super) sequels: Sequels,
    /// Whether queries are read beside the getters. They get no arguments, so their errors prove nothing.
    pub(super) reads_queries: bool,
}

impl Scene {
    fn of(instance: &Address, cue: Cue) -> Option<Scene> {
        Some(Scene {
            instance: local(instance)?,
            cue,
            sequels: Sequels::new(),
            reads_queries: false,
        })
    }
}

/// The calls of each workflow, which the runs that a scene has started get when nothing else is left to do.
pub(super) type Sequels = BTreeMap<String, Vec<Data>>;

/// Scenes for an instance that is [built again](super::reenactment) from its inputs.
#[derive(Clone)]
pub(super) struct Reenactment {
    /// The position of the instance in the sample.
    pub(super) instance: usize,
    pub(super) cues: Vec<Cue>,
    pub(super) sequels: Sequels,
}

#[derive(Clone)]
pub(super) enum Act {
    Scene(Scene),
    Reenactment(Reenactment),
}

/// A sandbox has only the default namespace.
pub(super) fn local(address: &Address) -> Option<Address> {
    Address::new(Namespace::default(), address.name(), address.key()).ok()
}

/// Returns whether the parameters of a method begin with those of another, which can then borrow its arguments.
fn lends_to(lender: &Signature, borrower: &Signature) -> bool {
    let parameters = |it: &Signature| it.text()[it.method().len()..].replace(')', ",");
    parameters(lender).starts_with(&parameters(borrower))
}

fn call_with(signature: &Signature, arguments: Vec<Data>) -> Option<Data> {
    let method = ("type", Data::text(signature.method()));
    Data::object_from([method, ("args", Data::array(arguments).ok()?)]).ok()
}

/// Returns calls with made-up arguments for the methods of a run that nobody has called yet, so that it gets past its waits.
fn guessed_calls(
    scripts: &Scripts,
    instance: &SampledInstance,
    known: &[Data],
) -> Option<Vec<Data>> {
    let (program, worker) = (
        scripts.program(instance.view.program)?,
        &instance.view.worker,
    );
    let handlers = &program.worker(worker)?.class()?.handlers;
    let called = Vec::from_iter(known.iter().filter_map(method_of));
    let methods = program.interface(worker)?.methods().filter(|it| {
        let is_named = |name: &String| name == it.method();
        !instance.is_actor && handlers.iter().any(is_named) && !called.iter().any(is_named)
    });
    let calls = methods.filter_map(|it| call_with(it, vec![Data::Number(1.0); it.count()]));
    Some(calls.collect())
}

/// Returns the latest call of each method, or a guess. Only a comparison of three worlds is safe with guesses.
fn calls_with_guesses(scripts: &Scripts, sample: &Sample, instance: &SampledInstance) -> Vec<Data> {
    let mut all = calls(scripts, sample, instance, 0).unwrap_or_default();
    all.extend(guessed_calls(scripts, instance, &all).unwrap_or_default());
    all
}

/// Returns a call of each method that the deploy keeps. It has the arguments of a recorded call with those parameters:
/// the latest one, or one that is `age` calls older.
fn calls(
    scripts: &Scripts,
    sample: &Sample,
    instance: &SampledInstance,
    age: usize,
) -> Option<Vec<Data>> {
    let (address, worker) = (&instance.view.address, &instance.view.worker);
    let program = scripts.program(instance.view.program)?;
    let own = program.interface(worker)?;
    let successor = scripts
        .change
        .activated
        .get(worker)
        .filter(|_| program.is_actor(worker));
    let next = successor
        .and_then(|id| scripts.program(*id)?.interface(worker))
        .unwrap_or(own);
    let handlers = &program.worker(worker)?.class()?.handlers;
    let kept = own.methods().filter(|it| {
        let route = next.route(it, it.count(), &History::new());
        // A change of such a pattern shows as a read that fails, which the rules recognise.
        let pair = [Some(*it), next.method(it.method())];
        let keeps_object = pair
            .iter()
            .all(|it| it.is_some_and(Signature::takes_one_object));
        (keeps_object || route.is_some_and(|route| route.method == it.method()))
            && handlers.iter().any(|name| name == it.method())
    });
    let call = |signature: &Signature| {
        let fits = |method: &str| own.method(method).is_some_and(|it| lends_to(it, signature));
        let recorded = sample
            .calls
            .iter()
            .filter(|((to, method), _)| to.name() == worker && fits(method));
        let best =
            recorded.max_by_key(|((to, method), _)| (method == signature.method(), to == address));
        match best {
            Some(((_, method), bodies)) => {
                let message = data(bodies.iter().nth_back(age)?);
                if method == signature.method() {
                    return Some(message);
                }
                let arguments = message.property("args")?.as_array()?.iter();
                call_with(
                    signature,
                    arguments.take(signature.count()).cloned().collect(),
                )
            }
            None if signature.count() == 0 && age == 0 => call_with(signature, Vec::new()),
            None => None,
        }
    };
    Some(kept.filter_map(call).collect())
}

/// Returns the start of a new run like a sampled one, if the deploy changes its workflow.
fn start_like(scripts: &Scripts, sample: &Sample, instance: &SampledInstance) -> Option<Scene> {
    let view = &instance.view;
    let program = scripts.program(view.program)?;
    if !scripts.change.activated.contains_key(&view.worker)
        || !program.is_workflow(program.worker(&view.worker)?)
    {
        return None;
    }
    let run = cluster::query::run(program, view).ok()??;
    let calls = calls(scripts, sample, instance, 0).unwrap_or_default();
    let cue = Cue::Start(run.config().clone(), calls);
    Scene::of(&view.address.with_key(NEW_KEY).ok()?, cue)
}

/// Returns the first instances of each worker, with their positions.
fn first_of_each(sample: &Sample, count_max: usize) -> Vec<(usize, &SampledInstance)> {
    let mut counts = BTreeMap::<&str, usize>::new();
    let instances = sample.instances.iter().enumerate();
    Vec::from_iter(instances.filter(|(_, instance)| {
        let count = counts.entry(&instance.view.worker).or_default();
        *count += 1;
        *count <= count_max
    }))
}

fn reenactments(scripts: &Scripts, sample: &Sample) -> Vec<Act> {
    if !scripts.changes_only_scripts() {
        return Vec::new();
    }
    let mut instances = first_of_each(sample, OF_ACTOR_MIN);
    instances
        .retain(|(_, it)| !it.is_actor || scripts.change.activated.contains_key(&it.view.worker));
    let runs = first_of_each(sample, 1)
        .into_iter()
        .filter(|(_, it)| !it.is_actor);
    let sequels = Sequels::from_iter(runs.map(|(_, it)| {
        (
            it.view.worker.clone(),
            calls_with_guesses(scripts, sample, it),
        )
    }));
    let reenactment = |(at, instance)| {
        let calls = calls_with_guesses(scripts, sample, instance).into_iter();
        Act::Reenactment(Reenactment {
            instance: at,
            sequels: sequels.clone(),
            cues: Vec::from_iter([Cue::Time].into_iter().chain(calls.map(Cue::Borrowed))),
        })
    };
    instances.into_iter().map(reenactment).collect()
}

/// Returns the acts, the most telling first.
pub(super) fn of(scripts: &Scripts, sample: &Sample) -> VecDeque<Act> {
    let scene = |address, cue| Scene::of(address, cue).map(Act::Scene);
    let mut scenes = VecDeque::from_iter(
        sample
            .instances
            .iter()
            .filter_map(|it| scene(&it.view.address, Cue::Time)),
    );
    scenes.extend(
        sample
            .waiting
            .values()
            .filter_map(|(to, body)| scene(to, Cue::Waiting(data(body)))),
    );
    let called = first_of_each(sample, CALLED_MAX);
    for age in 0..OF_METHOD_MAX {
        for (_, instance) in &called {
            let calls = calls(scripts, sample, instance, age).into_iter().flatten();
            scenes.extend(
                calls.filter_map(|call| scene(&instance.view.address, Cue::Borrowed(call))),
            );
            scenes.extend(
                (age == 0)
                    .then(|| start_like(scripts, sample, instance))
                    .flatten()
                    .map(Act::Scene),
            );
        }
        // The scenes so far have loaded the actors that the runs call.
        if age == 0 {
            scenes.extend(reenactments(scripts, sample));
        }
    }
    scenes
}
