//! Rehearses a deploy: runs copies of instances under the deployed release and under the new one, and compares what they do.
//!
//! A [`Sample`] is copied into three [worlds](world). Each [scene](scenes) continues one instance in a copy of each world, and
//! the [rules] compare the outcomes. Some instances are also [built again](reenactment) under each release. The code that no
//! scene has reached is [judged by its source](unreached).
//! `docs/decisions/0155-rehearsals.md` has the reasons.

mod answers;
mod caches;
mod destination;
mod director;
mod finding;
mod mixtures;
mod orphans;
mod outcome;
mod past;
mod reenactment;
mod ruins;
mod rules;
mod sample;
mod scenes;
mod scripts;
mod unreached;
mod world;

use std::collections::{BTreeMap, BTreeSet, VecDeque};
use std::sync::Arc;
use std::sync::atomic::{AtomicBool, Ordering};

use cluster::ProgramId;
use cluster::command::{CheckedRun, Route};
use transport::Address;
use vm::Program;
use vm::migration::Plan;

use crate::{SandboxError, Settings};
use director::Director;
use outcome::Outcome;
use rules::Comparison;
use scenes::{Act, Cue, Scene};
use scripts::Scripts;
use unreached::Coverage;
use world::{Release, Worlds};

pub use finding::Finding;
pub use sample::{Sample, SampleRequest, SampledInstance};
pub use scripts::retired_choices;

/// The number of instances that are loaded because a scene has called them.
const CALLED_MAX: usize = 64;

/// A deploy. Workers have the names under which they are stored.
#[derive(Default)]
pub struct Change {
    /// The programs that the other fields and the sample refer to.
    pub programs: BTreeMap<ProgramId, Arc<Program>>,
    /// The program of each deployed worker.
    pub deployed: BTreeMap<String, ProgramId>,
    /// The workers that get another program.
    pub activated: BTreeMap<String, ProgramId>,
    /// The route of each of those that is an actor.
    pub routes: BTreeMap<String, Route>,
    /// The plan for the runs of a workflow in an older program. They take it at `upgrade()`.
    pub plans: BTreeMap<(String, ProgramId), Plan>,
    /// The workflows that call `upgrade()`.
    pub loops: BTreeSet<String>,
    /// The verdicts of the sampled runs that can migrate, once they are known. If they are given from the start, the deploy
    /// itself moves those runs.
    pub verdicts: Option<Vec<CheckedRun>>,
}

/// The state of a rehearsal that has paused.
pub enum Progress {
    /// It needs these instances, as far as they exist.
    Needs(Vec<Address>),
    /// It needs the verdicts of the sampled runs.
    NeedsVerdicts,
    /// It has played all scenes, or was aborted.
    Done,
}

/// The result of a rehearsal.
#[derive(Debug, Default)]
pub struct Report {
    /// The ways in which the deploy would misread old values.
    pub findings: Vec<Finding>,
    /// The changed functions of actors that it has not run.
    pub unreached: Vec<String>,
    /// The number of instances that it has copied.
    pub instances: usize,
    /// The number of scenes that were left when it was aborted.
    pub unplayed: usize,
}

/// A rehearsal in progress.
pub struct Rehearsal {
    scripts: Scripts,
    worlds: Worlds,
    scenes: VecDeque<Act>,
    /// The instances that have been loaded or sought, as `NAME/KEY`.
    known: BTreeSet<String>,
    called: usize,
    coverage: Coverage,
    findings: Vec<Finding>,
    is_aborted: Arc<AtomicBool>,
}

impl Rehearsal {
    /// Copies a sample into the worlds. The caller sets `is_aborted` when the time is up.
    ///
    /// # Errors
    /// If an instance cannot be restored.
    pub fn new(
        change: Change,
        sample: &Sample,
        settings: Settings,
        is_aborted: Arc<AtomicBool>,
    ) -> Result<Rehearsal, SandboxError> {
        let scripts = Scripts::new(change);
        let director = Director::new(&scripts, sample, Arc::clone(&is_aborted));
        let worlds = Worlds::new(&scripts, &sample.instances, settings, director)?;
        Ok(Rehearsal {
            scenes: scenes::of(&scripts, sample),
            known: sample.instances.iter().map(SampledInstance::name).collect(),
            scripts,
            worlds,
            called: 0,
            coverage: Coverage::default(),
            findings: Vec::new(),
            is_aborted,
        })
    }

    /// Adds an instance that [`Rehearsal::play`] has asked for.
    ///
    /// # Errors
    /// If it cannot be restored.
    pub fn add(
        &mut self,
        instance: &SampledInstance,
        program: Arc<Program>,
    ) -> Result<(), SandboxError> {
        self.scripts
            .change
            .programs
            .insert(instance.view.program, program);
        self.worlds.add(&self.scripts, instance)
    }

    /// Sets the verdicts that [`Rehearsal::play`] has asked for.
    pub fn set_verdicts(&mut self, verdicts: Vec<CheckedRun>) {
        self.scripts.change.verdicts = Some(verdicts);
    }

    /// Plays scenes until one needs something that the sample lacks.
    ///
    /// # Errors
    /// If a world cannot be copied.
    pub fn play(&mut self) -> Result<Progress, SandboxError> {
        while let Some(act) = self.scenes.front().cloned() {
            let known = self.findings.len();
            match act {
                Act::Scene(scene) => {
                    if let Some(need) = self.play_scene(&scene)? {
                        return Ok(need);
                    }
                }
                // The other findings name a line, and a misread value often has both effects.
                Act::Reenactment(_) if known > 0 => {}
                Act::Reenactment(it) => {
                    let finding = reenactment::play(&self.worlds, &self.scripts, &it)?;
                    self.findings.extend(finding);
                }
            }
            // An aborted scene lacks turns.
            if self.is_aborted() {
                self.findings.truncate(known);
                break;
            }
            self.scenes.pop_front();
        }
        Ok(Progress::Done)
    }

    /// Plays and judges a scene, or returns what it needs first.
    fn play_scene(&mut self, scene: &Scene) -> Result<Option<Progress>, SandboxError> {
        let old = self
            .worlds
            .play(&self.worlds.old, Release::Deployed, scene)?;
        let missing = self.missing(&old);
        if !missing.is_empty() && !self.is_aborted() {
            return Ok(Some(Progress::Needs(missing)));
        }
        let mixed = self.worlds.play(&self.worlds.mixed, Release::Next, scene)?;
        if self.is_aborted() {
            return Ok(None);
        }
        let comparison =
            Comparison::new(&self.scripts, &self.worlds.holders, scene, [&old, &mixed]);
        let mut findings = comparison.findings();
        if findings.is_empty() {
            findings.extend(comparison.orphan());
        }
        if findings.is_empty()
            && let Some(keeper) = comparison.keeper_of_variables()
        {
            let cleared = self.worlds.play_cleared(&self.scripts, scene)?;
            findings.extend(comparison.stale_cache(keeper, &cleared));
        }
        if findings.is_empty() && comparison.may_be_wrong_mixture() {
            if self.scripts.change.verdicts.is_none() {
                return Ok(Some(Progress::NeedsVerdicts));
            }
            let new = self.worlds.play_migrated(&self.scripts, scene)?;
            findings.extend(comparison.wrong_mixture(&new));
        }
        self.findings.extend(findings);
        if !matches!(scene.cue, Cue::Start(..)) {
            self.coverage
                .add(&self.scripts, &comparison, [&old, &mixed]);
        }
        Ok(None)
    }

    fn is_aborted(&self) -> bool {
        self.is_aborted.load(Ordering::Relaxed)
    }

    /// Returns the instances that a scene has started, although they may exist.
    fn missing(&mut self, outcome: &Outcome) -> Vec<Address> {
        let started = outcome
            .instances
            .iter()
            .filter(|it| self.known.insert((*it).clone()));
        let addresses =
            started.filter_map(|it| Address::parse(transport::Namespace::default(), it).ok());
        let keyed = addresses.filter(|it| !cluster::shard::is_generated(it));
        let missing = Vec::from_iter(keyed.take(CALLED_MAX - self.called));
        self.called += missing.len();
        missing
    }

    /// Judges the code that was not reached, and returns all findings.
    #[must_use]
    pub fn finish(mut self) -> Report {
        let holders = &self.worlds.holders;
        self.findings
            .extend(self.coverage.findings(&self.scripts, holders));
        for holder in holders
            .iter()
            .filter(|it| !self.scripts.raises_version(it.address.name()))
        {
            self.findings.extend(
                holder
                    .reset
                    .iter()
                    .map(|name| Finding::reset_variable(&holder.address, name)),
            );
        }
        let mut causes = BTreeSet::new();
        self.findings.retain(|it| causes.insert(it.cause.clone()));
        Report {
            findings: self.findings,
            unreached: self.coverage.unreached(&self.scripts, holders),
            instances: holders.len(),
            unplayed: self.scenes.len(),
        }
    }
}
