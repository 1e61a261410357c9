//! Controls the turns of a scene: limits them, gives them equal random values in all worlds, and records what they do.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cluster::engine::{Context, Effect, End, TurnResult};
use cluster::record::TurnInput;
use cluster::{Body, ProgramId};
use parking_lot::Mutex;
use vm::observation::{Observations, Observer};
use vm::worker::Records;
use vm::{Data, Intent, Program, QueryContext, ScriptError, Worker};

use super::Sample;
use super::destination::{Destination, INVENTED};
use super::outcome::{Bug, Outcome, Output, Reader, kind_of, parts_of};
use super::ruins::ruins_of;
use super::scripts::Scripts;
use crate::event::{data, script_error};
use crate::recording::engine::Supervisor;

/// The number of turns in a scene, and of one instance's.
const TURNS_MAX: usize = 400;
const INSTANCE_TURNS_MAX: usize = 100;
/// The number of timers that an instance may set in a scene. Further ones never fire, which ends loops and schedules.
const TIMERS_MAX: usize = 32;

#[derive(Default)]
struct Play {
    outcome: Outcome,
    /// The due times of the timers that fire. Those of instances outside the scene do not.
    timers: BTreeMap<(String, u64), u64>,
    turns: BTreeMap<String, usize>,
    fired: BTreeMap<String, usize>,
    /// The requests of the old world, if this is another. Only those are known to get their recorded answers.
    expected: Option<BTreeSet<String>>,
    requests: BTreeSet<String>,
    has_invented_answer: bool,
}

pub(super) struct Director {
    observer: Arc<Observer>,
    programs: Mutex<BTreeMap<ProgramId, Arc<Program>>>,
    new_programs: BTreeSet<ProgramId>,
    answers: BTreeMap<Destination, Body>,
    pub(super) choices: BTreeSet<String>,
    play: Mutex<Play>,
    /// The requests of the last scene in the old world.
    old_requests: Mutex<BTreeSet<String>>,
    is_aborted: Arc<AtomicBool>,
}

fn is_invented(input: &TurnInput) -> bool {
    matches!(input, TurnInput::Reply { body, .. } if data(body).property(INVENTED).is_some())
}

impl Play {
    /// Returns the number of the instance's turn, unless it is left out.
    fn admit(&mut self, instance: &str, input: &TurnInput) -> Option<usize> {
        if let TurnInput::Timer { timer } = input {
            self.timers.remove(&(instance.to_owned(), *timer))?;
            *self.fired.entry(instance.to_owned()).or_default() += 1;
        }
        let total: usize = self.turns.values().sum();
        let turns = self.turns.entry(instance.to_owned()).or_default();
        if *turns >= INSTANCE_TURNS_MAX || total >= TURNS_MAX {
            self.outcome.is_cut = true;
            return None;
        }
        *turns += 1;
        self.outcome.instances.insert(instance.to_owned());
        Some(*turns)
    }

    fn note_timers(&mut self, instance: &str, effects: &[Effect]) {
        let has_room = self
            .fired
            .get(instance)
            .is_none_or(|count| *count < TIMERS_MAX);
        for effect in effects {
            match *effect {
                Effect::SetTimer { timer, at_ms } if has_room => {
                    self.timers.insert((instance.to_owned(), timer), at_ms);
                }
                Effect::SetTimer { .. } => self.outcome.is_cut = true,
                Effect::CancelTimer { timer } => {
                    self.timers.remove(&(instance.to_owned(), timer));
                }
                _ => {}
            }
        }
    }

    fn note(&mut self, reader: Reader, program: ProgramId, seen: Observations, is_doubtful: bool) {
        let outcome = &mut self.outcome;
        outcome.is_blind |= seen
            .reads
            .iter()
            .any(|read| read.shape.iter().any(|key| key == INVENTED));
        outcome
            .functions
            .extend(seen.functions.into_iter().map(|it| (program, it)));
        if seen.has_hidden_nan {
            outcome.hides_nan.insert(reader.instance.clone());
        }
        if let Some(error) = seen.bugs.into_iter().next() {
            let is_doubtful = is_doubtful || outcome.is_blind;
            outcome
                .bugs
                .entry(reader.clone())
                .or_insert(Bug { error, is_doubtful });
        }
        let lookups = outcome.lookups.entry(reader.clone()).or_default();
        lookups.extend(seen.lookups.into_iter().map(|it| (program, it)));
        let reads = outcome.reads.entry(reader).or_default();
        reads.extend(seen.reads.into_iter().map(|it| (program, it)));
    }

    /// Records what a run on older code receives from other workers, and what it gives them.
    fn note_old_run(&mut self, reader: &Reader, input: &TurnInput, ran: &TurnResult) {
        if let TurnInput::Reply {
            from: Some(from),
            body,
            ..
        } = input
            && from.key().is_some()
            && ran.remarks.call_error.is_none()
        {
            let results = self
                .outcome
                .results
                .entry((reader.instance.clone(), from.name().to_owned()));
            results.or_default().push(kind_of(&data(body)));
        }
        let sent = ran.effects.iter().filter_map(|effect| match effect {
            Effect::Send {
                to: Some(to), body, ..
            } if to.name != "Http" => Some(body),
            _ => None,
        });
        let result = if let End::Completed(result) = &ran.end {
            Some(result)
        } else {
            None
        };
        let mut records = Records::default();
        for body in sent.chain(result) {
            records.add_data(&data(body), &BTreeSet::new());
        }
        for shape in records.shapes {
            self.outcome
                .sent
                .entry(shape)
                .or_insert_with(|| reader.instance.clone());
        }
    }

    fn add_ruins(&mut self, reader: &Reader, output: Output, value: &Data) {
        // An invented answer can ruin any value. Those of the old world only serve as excuses.
        if self.has_invented_answer && self.expected.is_some() {
            return;
        }
        let hides_nan = matches!(output, Output::Request(..))
            && self.outcome.hides_nan.contains(&reader.instance);
        let ruins = ruins_of(value, hides_nan);
        if !ruins.is_empty() {
            let known = self.outcome.ruins.entry((reader.instance.clone(), output));
            known.or_default().extend(ruins);
        }
    }

    fn note_results(&mut self, reader: &Reader, ran: &TurnResult) {
        for effect in &ran.effects {
            if let Effect::Send {
                body,
                intent: Intent::Reply(_),
                ..
            }
            | Effect::Respond { body, .. } = effect
            {
                self.add_result(reader, &data(body));
            }
        }
        if let End::Completed(result) = &ran.end {
            self.add_result(reader, &data(result));
        }
    }

    fn add_result(&mut self, reader: &Reader, value: &Data) {
        self.add_ruins(reader, Output::Result, value);
        let replies = self.outcome.replies.entry(reader.instance.clone());
        replies.or_default().push(parts_of(value));
    }

    fn add_output(&mut self, reader: &Reader, output: Output, value: &Data) {
        self.add_ruins(reader, output.clone(), value);
        if !self.outcome.is_blind {
            self.outcome
                .outputs
                .insert((reader.instance.clone(), output), parts_of(value));
        }
    }
}

impl Director {
    pub(super) fn new(
        scripts: &Scripts,
        sample: &Sample,
        is_aborted: Arc<AtomicBool>,
    ) -> Arc<Director> {
        Arc::new(Director {
            observer: Arc::default(),
            programs: Mutex::default(),
            new_programs: scripts.change.activated.values().copied().collect(),
            answers: sample.answers.clone(),
            choices: sample.choices.clone(),
            play: Mutex::default(),
            old_requests: Mutex::default(),
            is_aborted,
        })
    }

    /// Returns a director with the same programs and answers, for other worlds.
    pub(super) fn duplicate(&self) -> Arc<Director> {
        Arc::new(Director {
            observer: Arc::clone(&self.observer),
            programs: Mutex::new(self.programs.lock().clone()),
            new_programs: self.new_programs.clone(),
            answers: self.answers.clone(),
            choices: self.choices.clone(),
            play: Mutex::default(),
            old_requests: Mutex::default(),
            is_aborted: Arc::clone(&self.is_aborted),
        })
    }

    /// Makes the sandboxes run an observed copy of a program.
    pub(super) fn observe(&self, program: &Program) {
        let mut programs = self.programs.lock();
        let entry = programs.entry(ProgramId(program.hash().0));
        entry.or_insert_with(|| Arc::new(program.observed_by(&self.observer)));
    }

    /// Begins a scene, in which the given timers of an instance fire.
    pub(super) fn begin(&self, is_old: bool, instance: &str, timers: BTreeMap<u64, u64>) {
        let timers = timers.into_iter();
        *self.play.lock() = Play {
            timers: timers
                .map(|(timer, due_ms)| ((instance.to_owned(), timer), due_ms))
                .collect(),
            expected: (!is_old).then(|| self.old_requests.lock().clone()),
            ..Play::default()
        };
    }

    /// Returns the due time of the next timer.
    pub(super) fn next_due_ms(&self) -> Option<u64> {
        let play = self.play.lock();
        play.timers
            .values()
            .copied()
            .min()
            .filter(|_| !self.is_aborted.load(Ordering::Relaxed))
    }

    /// Forgets the timers that were due and have not fired, because their run has ended.
    pub(super) fn forget_timers(&self, until_ms: u64) {
        self.play
            .lock()
            .timers
            .retain(|_, due_ms| *due_ms > until_ms);
    }

    pub(super) fn instances(&self) -> BTreeSet<String> {
        self.play.lock().outcome.instances.clone()
    }

    pub(super) fn end(&self) -> Outcome {
        let play = std::mem::take(&mut *self.play.lock());
        if play.expected.is_none() {
            *self.old_requests.lock() = play.requests;
        }
        play.outcome
    }

    /// Records a request, and returns its recorded answer.
    pub(super) fn note_request(
        &self,
        sender: &str,
        destination: &Destination,
        contents: &Data,
        headers: &Data,
    ) -> Option<Body> {
        let (mut play, reader) = (self.play.lock(), Reader::new(sender, None));
        let output = |count| Output::Request(destination.to_string(), count);
        let is_unused = |count: &usize| {
            !play
                .outcome
                .outputs
                .contains_key(&(reader.instance.clone(), output(*count)))
        };
        let count = (0..TURNS_MAX).find(is_unused).unwrap_or(TURNS_MAX);
        play.add_output(&reader, output(count), contents);
        play.add_ruins(&reader, output(count), headers);
        let request = format!("{destination} {}", contents.to_json());
        let is_expected = play
            .expected
            .as_ref()
            .is_none_or(|all| all.contains(&request));
        play.requests.insert(request);
        self.answers
            .get(destination)
            .filter(|_| is_expected)
            .cloned()
    }

    /// Reads the getters and the fields of a run.
    pub(super) fn read(
        &self,
        run: &Worker,
        id: ProgramId,
        context: &QueryContext<'_>,
        reads_queries: bool,
    ) -> Option<()> {
        let (program, instance) = (self.program(id)?, run.identity().address.to_string());
        let names = if reads_queries {
            program.queries(run.name())
        } else {
            program.worker(run.name())?.class()?.getters.clone()
        };
        for name in &names {
            if self.is_aborted.load(Ordering::Relaxed) {
                return None;
            }
            drop(self.observer.take());
            let value = run.query(&program, (name, &[]), context, &mut 0);
            let (mut play, reader) = (self.play.lock(), Reader::new(&instance, Some(name)));
            play.note(reader.clone(), id, self.observer.take(), false);
            if let Some(Ok(value)) = value {
                play.add_output(
                    &reader,
                    Output::Getter(name.clone()),
                    &value.to_plain_without_loss(),
                );
            }
        }
        let fields = run.open_states().into_iter().next()?;
        self.play
            .lock()
            .add_output(&Reader::new(&instance, None), Output::Fields, &fields);
        Some(())
    }
}

/// Returns the error for which a turn suspends its run. A call that reaches no method is left to the check of callers.
fn suspension(ran: &TurnResult) -> Option<ScriptError> {
    let End::Suspended(thrown) = &ran.end else {
        return None;
    };
    (thrown.failure.code != vm::codes::NO_HANDLER.code).then(|| script_error(&thrown.failure, None))
}

impl Supervisor for Director {
    fn program(&self, id: ProgramId) -> Option<Arc<Program>> {
        self.programs.lock().get(&id).cloned()
    }

    fn turn(
        &self,
        (instance, program): (&str, ProgramId),
        input: &TurnInput,
        context: &Context<'_>,
        run: &mut dyn FnMut(&Context<'_>) -> TurnResult,
    ) -> TurnResult {
        let (mut play, reader) = (self.play.lock(), Reader::new(instance, None));
        let admitted = play
            .admit(instance, input)
            .filter(|_| !self.is_aborted.load(Ordering::Relaxed));
        let Some(number) = admitted else {
            return TurnResult::waiting();
        };
        let hash = blake3::hash(format!("{} {number}", reader.instance).as_bytes());
        let seed = std::array::from_fn(|at| hash.as_bytes()[at]);
        drop(self.observer.take());
        let ran = run(&Context { seed, ..*context });
        let mut seen = self.observer.take();
        seen.bugs.extend(suspension(&ran));
        if !self.new_programs.contains(&program) {
            play.note_old_run(&reader, input, &ran);
        }
        play.note_timers(instance, &ran.effects);
        play.has_invented_answer |= is_invented(input);
        play.note_results(&reader, &ran);
        play.note(reader, program, seen, is_invented(input));
        ran
    }
}
