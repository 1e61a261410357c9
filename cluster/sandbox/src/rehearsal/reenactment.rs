//! Finds stored values whose meaning changes, such as an amount in another unit or a position in another list.
//!
//! No read fails on such a value, and only the new code can show which one it expects. So an instance is built twice from its
//! recorded inputs, once under each release. Both copies then continue, and so does the first after a deploy. If the releases
//! agree on an output, but the deployed copy differs, then the deploy is a [wrong mixture](super::mixtures).

use std::collections::BTreeMap;

use transport::{Address, Namespace};
use vm::Intent;
use vm::migration::Verdict;

use super::SampledInstance;
use super::finding::Finding;
use super::outcome::{Outcome, Output, Parts, parts_of};
use super::past::PastInput;
use super::rules::{Comparison, is_same};
use super::scenes::{Reenactment, Scene, local};
use super::scripts::Scripts;
use super::world::{self, Release, World, Worlds};
use crate::event::data;
use crate::{InjectedMessage, SandboxError};

/// An input of an instance, with its time.
struct Line<'a> {
    time_ms: u64,
    to: Address,
    input: &'a PastInput,
}

/// The state of a reenactment between building its worlds and comparing them.
struct Stage<'a> {
    worlds: &'a Worlds,
    scripts: &'a Scripts,
    original: &'a SampledInstance,
    address: Address,
    is_actor: bool,
}

/// Returns whether two releases have made the same requests and given the same results. Otherwise their states differ on
/// purpose, as after a new price, and can agree on a later output only by chance.
fn is_same_behaviour(old: &Outcome, new: &Outcome) -> bool {
    let mut results = old
        .places()
        .into_iter()
        .filter(|it| *it.output == Output::Result);
    old.outputs.keys().eq(new.outputs.keys())
        && results.all(|it| {
            new.part_at(it)
                .is_none_or(|part| is_same(Some(part), old.part_at(it)))
        })
}

impl Stage<'_> {
    /// Returns the inputs in order. They include those with which clients have set up the actors that it has called.
    fn lines(&self) -> Vec<Line<'_>> {
        let callees = self.worlds.instances.iter().filter(|it| {
            it.is_actor
                && it.name() != self.original.name()
                && self.original.past.callees.contains(&it.name())
        });
        let mut lines = Vec::new();
        for instance in callees.chain([self.original]) {
            let Some(to) = local(&instance.view.address) else {
                continue;
            };
            let inputs = instance
                .past
                .inputs
                .iter()
                .filter(|(_, input)| match input {
                    PastInput::Start(_) => !instance.is_actor,
                    PastInput::ClientCall(_) => true,
                    PastInput::WorkerCall(_) => to == self.address,
                });
            lines.extend(inputs.map(|(time_ms, input)| Line {
                time_ms: *time_ms,
                to: to.clone(),
                input,
            }));
        }
        lines.sort_by_key(|line| line.time_ms);
        lines
    }

    /// Returns the world that a release makes of the lines, and what it has done meanwhile, unless an answer was missing.
    fn build(
        &self,
        release: Release,
        lines: &[Line<'_>],
    ) -> Result<Option<(World, Outcome)>, SandboxError> {
        let (worlds, change) = (self.worlds, &self.scripts.change);
        let Some(first) = lines.first() else {
            return Ok(None);
        };
        let mut world = worlds.empty(self.scripts, first.time_ms)?;
        world::activate(&mut world, &change.deployed)?;
        if release == Release::Next {
            world::activate(&mut world, &change.activated)?;
        }
        let director = &worlds.director;
        director.begin(release == Release::Deployed, "", BTreeMap::new());
        for line in lines {
            self.pass_time(&mut world, line.time_ms)?;
            let delivered = match line.input {
                PastInput::Start(input) => world.start_once(&line.to, data(input)),
                PastInput::ClientCall(body) | PastInput::WorkerCall(body) => {
                    world.inject(InjectedMessage {
                        to: line.to.clone(),
                        from: None,
                        body: data(body),
                        intent: Intent::CLIENT_CALL,
                    })
                }
            };
            match delivered {
                // The new code may expect another input, and then agrees with the deployed code on nothing.
                Ok(()) | Err(SandboxError::Refused(_)) => {}
                Err(error) => return Err(error),
            }
        }
        self.pass_time(&mut world, worlds.old.settings.now_ms)?;
        let outcome = director.end();
        Ok((!outcome.is_blind).then_some((world, outcome)))
    }

    fn pass_time(&self, world: &mut World, until_ms: u64) -> Result<(), SandboxError> {
        self.worlds.fire_timers(world, until_ms)?;
        world::advance(world, until_ms)
    }

    /// Returns the program of the instance in a world, and the line at which it waits.
    fn position(
        &self,
        world: &World,
    ) -> Result<Option<(cluster::ProgramId, String)>, SandboxError> {
        let run = self.worlds.run_of(world, &self.address)?;
        Ok(run.and_then(|(view, run)| {
            let (file, at) = run.waits_at(self.scripts.program(view.program)?)?;
            Some((view.program, format!("{}:{}", file.name, at.line)))
        }))
    }

    /// Returns the world after the deploy, unless it leaves behind a run that the real deploy would move.
    fn deploy(&self, old: &World) -> Result<Option<World>, SandboxError> {
        let mut mixed = self.worlds.copy(old)?;
        world::deploy(&mut mixed, self.scripts)?;
        if self.scripts.migrates && !self.is_actor {
            let verdict = Verdict::Planned.encode();
            world::migrate(&mut mixed, self.scripts, &self.address, &verdict)?;
            if self.position(&mixed)? != self.position(&self.worlds.mixed)? {
                return Ok(None);
            }
        }
        Ok(Some(mixed))
    }

    fn finding(&self, reenactment: &Reenactment) -> Result<Option<Finding>, SandboxError> {
        let (worlds, lines) = (self.worlds, self.lines());
        let Some((old, old_past)) = self.build(Release::Deployed, &lines)? else {
            return Ok(None);
        };
        // A copy that waits elsewhere says nothing about the real instance.
        if self.position(&old)? != self.position(&worlds.old)? {
            return Ok(None);
        }
        let Some((new, new_past)) = self.build(Release::Next, &lines)? else {
            return Ok(None);
        };
        if !is_same_behaviour(&old_past, &new_past) {
            return Ok(None);
        }
        let Some(mixed) = self.deploy(&old)? else {
            return Ok(None);
        };
        for cue in &reenactment.cues {
            let scene = Scene {
                instance: self.address.clone(),
                cue: cue.clone(),
                sequels: reenactment.sequels.clone(),
                reads_queries: true,
            };
            let before = worlds.play(&old, Release::Deployed, &scene)?;
            let after = worlds.play(&mixed, Release::Next, &scene)?;
            let comparison = Comparison::new(self.scripts, &[], &scene, [&before, &after]);
            if comparison.has_changes()
                && let Some(deviation) =
                    comparison.deviation(&worlds.play(&new, Release::Next, &scene)?)
            {
                let keeper = self.keeper(&old, &new)?;
                let is_settled = self.is_settled(&keeper, [&old, &mixed, &new])?;
                return Ok((!is_settled).then(|| Finding::changed_meaning(&keeper, &deviation)));
            }
        }
        Ok(None)
    }

    /// Returns the instance whose values have changed their meaning: a callee of a run with fields that the releases write differently,
    /// or else the reenacted one.
    fn keeper(&self, old: &World, new: &World) -> Result<Address, SandboxError> {
        let callees = self.original.past.callees.iter();
        for address in callees.filter_map(|it| Address::parse(Namespace::default(), it).ok()) {
            let (old, new) = (self.fields(old, &address)?, self.fields(new, &address)?);
            if !self.is_actor && rewritten(&old, &new).next().is_some() {
                return Ok(address);
            }
        }
        Ok(self.address.clone())
    }

    /// Returns whether a new version accounts for a deviation. Its `migrate` may drop data on purpose, but must not pass over
    /// a field that the releases write differently.
    fn is_settled(
        &self,
        keeper: &Address,
        [old, mixed, new]: [&World; 3],
    ) -> Result<bool, SandboxError> {
        if self.scripts.accepts_old_values(keeper.name())
            || self.table_versions(mixed, keeper)? != self.table_versions(old, keeper)?
        {
            return Ok(true);
        }
        if !self.scripts.changes_version(keeper.name()) {
            return Ok(false);
        }
        let (old, new) = (self.fields(old, keeper)?, self.fields(new, keeper)?);
        let mixed = self.fields(mixed, keeper)?;
        Ok(!rewritten(&old, &new).any(|path| is_same(mixed.get(path), old.get(path))))
    }

    fn fields(&self, world: &World, address: &Address) -> Result<Parts, SandboxError> {
        let run = self.worlds.run_of(world, address)?;
        let fields = run.and_then(|(_, run)| run.open_states().into_iter().next());
        Ok(fields.as_ref().map(parts_of).unwrap_or_default())
    }

    /// Returns how often the tables of an instance have had their versions raised.
    fn table_versions(&self, world: &World, address: &Address) -> Result<u64, SandboxError> {
        let run = self.worlds.run_of(world, address)?;
        let tables = run.into_iter().flat_map(|(_, run)| run.tables());
        Ok(tables
            .map(|(_, it)| u64::from(it.layout.version().saturating_sub(1)))
            .sum())
    }
}

/// Iterates over the paths at which two states have different values.
fn rewritten<'a>(old: &'a Parts, new: &'a Parts) -> impl Iterator<Item = &'a String> {
    old.keys()
        .filter(|path| new.contains_key(*path) && !is_same(old.get(*path), new.get(*path)))
}

pub(super) fn play(
    worlds: &Worlds,
    scripts: &Scripts,
    reenactment: &Reenactment,
) -> Result<Option<Finding>, SandboxError> {
    let original = &worlds.instances[reenactment.instance];
    let Some(address) = local(&original.view.address) else {
        return Ok(None);
    };
    let stage = Stage {
        worlds,
        scripts,
        original,
        address,
        is_actor: original.is_actor,
    };
    stage.finding(reenactment)
}
