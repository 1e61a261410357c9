//! [`Tracer`]: observes a turn statement by statement, for recordings and the debugger. It never affects the turn.

use std::collections::BTreeMap;

use super::{Changes, Setting};
use crate::protocol::{COMMANDS_MAX, Command, Effect};
use crate::tasks::inspect::Variables;
use js::data::Data;
use js::machine::Machine;

/// The total size after which the states are no longer copied for each statement.
const STATES_BYTES_MAX: u64 = 16 << 20;

/// Identifies an effect within a turn. Timers and subscriptions have their own keys, because they may be taken back.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum EffectKey {
    Timer(u64),
    Watch(u64),
    Other(usize),
}

fn keys(effects: &[Effect]) -> impl Iterator<Item = EffectKey> {
    effects.iter().scan(0, |others, effect| {
        Some(match effect {
            Effect::SetTimer { timer, .. } => EffectKey::Timer(*timer),
            Effect::Subscribe { watch, .. } => EffectKey::Watch(*watch),
            _ => {
                *others += 1;
                EffectKey::Other(*others)
            }
        })
    })
}

#[derive(Clone, Default)]
pub(crate) struct Tracer {
    /// Whether to record the statements. Otherwise only the offsets of effects are needed.
    is_stepping: bool,
    /// The statement before which to read the variables.
    stop: Option<usize>,
    /// The source offset to which new effects are attributed.
    pub(crate) offset: u32,
    pub(crate) commands: Vec<Command>,
    pub(crate) variables: Vec<(String, Data)>,
    /// Whether the last of `commands` is still running.
    is_open: bool,
    states_bytes: u64,
    effect_offsets: BTreeMap<EffectKey, u32>,
    /// The numbers of effects, sends and timers at the last look.
    seen: (usize, u64, u64),
}

impl Tracer {
    pub(crate) fn stepping(stop: Option<usize>) -> Tracer {
        Tracer {
            is_stepping: true,
            stop,
            ..Tracer::default()
        }
    }

    /// Ends the running statement, and begins the one at which the interpreter is.
    pub(super) fn statement(
        &mut self,
        machine: &Machine<'_>,
        setting: &Setting<'_>,
        changes: &Changes,
    ) {
        self.end_statement(machine, setting, changes);
        let (function, closure, instruction) = machine.current_call();
        self.offset = machine
            .code
            .offset_of(function, instruction)
            .unwrap_or(self.offset);
        if !self.is_stepping || self.commands.len() >= COMMANDS_MAX {
            return;
        }
        if self.stop == Some(self.commands.len()) {
            let nodes = |id| Some(machine.node(id));
            let mut variables = Variables::new(machine.code, &nodes);
            variables.add_call(&closure, instruction, |at| machine.register(at));
            self.variables = variables.with_modules();
        }
        let states = self.commands.last().map(|last| last.states.clone());
        self.commands.push(Command {
            offset: self.offset,
            states: states.unwrap_or_default(),
        });
        self.is_open = true;
    }

    /// Records the effects of the running statement, and the states that it leaves.
    pub(super) fn end_statement(
        &mut self,
        machine: &Machine<'_>,
        setting: &Setting<'_>,
        changes: &Changes,
    ) {
        self.attribute(changes, self.offset);
        let is_open = std::mem::take(&mut self.is_open) && self.states_bytes <= STATES_BYTES_MAX;
        let Some(command) = self.commands.last_mut().filter(|_| is_open) else {
            return;
        };
        // In its first turn, a class has no instance until its constructor has returned.
        let instance = setting.tasks.and(setting.class).map(|_| changes.root);
        let objects = instance
            .into_iter()
            .chain(changes.table.states.iter().map(|state| state.object));
        // Unlike the machine's own view, this is not charged, so a traced turn has the same result.
        let nodes = |id| Some(machine.node(id));
        command.states = objects
            .map(|id| js::image::view(&nodes, &id.into()))
            .collect();
        let sizes = command
            .states
            .iter()
            .map(|state| u64::from(state.shape().byte_count));
        self.states_bytes += sizes.sum::<u64>();
    }

    /// Attributes the effects that are new since the last call to a source offset.
    pub(super) fn attribute(&mut self, changes: &Changes, offset: u32) {
        let now = (changes.effects.len(), changes.sends, changes.timers);
        if std::mem::replace(&mut self.seen, now) != now {
            for key in keys(&changes.effects) {
                self.effect_offsets.entry(key).or_insert(offset);
            }
        }
    }

    /// Forgets the effects of a turn that is undone.
    pub(super) fn undo(&mut self) {
        self.effect_offsets.clear();
    }

    /// Returns the source offset of each of the turn's effects.
    pub(crate) fn offsets_of(&self, effects: &[Effect]) -> Vec<u32> {
        let offset = |key| {
            self.effect_offsets
                .get(&key)
                .copied()
                .unwrap_or(self.offset)
        };
        keys(effects).map(offset).collect()
    }
}
