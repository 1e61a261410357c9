//! What a worker asks of others, and what they ask of it.
//!
//! Before it: a worker between two turns. After it: the host, which delivers, cancels and refuses. Leaves to others: the
//! numbers of calls (`calls`).

use super::{CallId, Slot, Wait, Worker, awaited};
use crate::commands::instruction::{Instruction, Operand};
use crate::data::{Address, Data};
use crate::program::Program;
use crate::reactive::Source as Read;

impl Worker {
    /// The workers whose answers it waits for, as far as the script names them.
    pub fn asked_workers(&self, program: &Program) -> Vec<String> {
        let worker = program.definition(self.definition);
        let calls = self.branches.iter().filter(|branch| {
            matches!(branch.wait, Wait::Reply { .. }) && branch.asked.call().is_none()
        });
        let names = calls.filter_map(|branch| {
            let code = &worker?.code;
            let Instruction::ActorCall { target, .. } =
                code.instructions.get(branch.instruction as usize)?
            else {
                return None;
            };
            match code.operands.get(target.0 as usize)? {
                Operand::Value(Data::Address(to)) => Some(to.to_string()),
                Operand::Keyed { name, .. } => Some(name.clone()),
                _ => None,
            }
        });
        names.collect()
    }

    /// The calls whose replies it waits for, or is to wait for later.
    pub fn calls(&self) -> impl Iterator<Item = CallId> {
        let run = self.identity.run;
        let waits = self
            .branches
            .iter()
            .filter_map(|branch| match &branch.wait {
                Wait::Reply { call, .. } => Some(call.number),
                _ => None,
            });
        let children = awaited(&self.branches).chain(self.cancelled_children());
        let children = children.map(|(number, _)| number);
        let numbers = waits.chain(children);
        numbers.map(move |number| CallId { run, number })
    }

    /// Whether it has taken the question of a call and may still answer it.
    pub fn holds(&self, call: CallId) -> bool {
        let mut slots = self.branches.iter().flat_map(|branch| &branch.stack);
        slots.any(
            |slot| matches!(slot, Slot::Message { call: Some(held), .. } if held.asked() == call),
        )
    }

    /// The questions of other workers that it has taken and not answered.
    pub fn unanswered(&self) -> impl Iterator<Item = (CallId, &Address)> {
        let slots = self.branches.iter().flat_map(|branch| &branch.stack);
        slots.filter_map(|slot| match slot {
            Slot::Message {
                sender: Data::Address(sender),
                call: Some(call),
                ..
            } if !call.is_answered() => Some((*call, &**sender)),
            _ => None,
        })
    }

    /// Whether it waits for the end of a child by this call.
    pub(crate) fn calls_child(&self, call: CallId) -> bool {
        let mut awaited = awaited(&self.branches);
        call.run == self.identity.run && awaited.any(|(number, _)| number == call.number)
    }

    /// The calls of services whose replies it waits for, or waited for when it ended, the questions of a reactive
    /// function that have no answer yet, and the children whose ends it waits for.
    pub fn requests(&self) -> Vec<(CallId, Address)> {
        let run = self.identity.run;
        let calls = self.branches.iter();
        let calls = calls.filter_map(|branch| branch.asked.call());
        let calls = calls.map(|call| {
            let number = call.number;
            (CallId { run, number }, call.service.clone())
        });
        let effects = self.effects().into_iter();
        let questions = effects.filter_map(|(call, source, is_answered)| match source {
            Read::Effect { service, .. } if !is_answered => Some((call, service)),
            _ => None,
        });
        let children = awaited(&self.branches).chain(self.cancelled_children());
        let children = children.map(|(number, child)| {
            let call = CallId { run, number };
            (call, child.clone())
        });
        calls.chain(questions).chain(children).collect()
    }

    /// The questions to services that it keeps as sources, where it is a reactive function, and whether an
    /// answer has come.
    pub fn effects(&self) -> Vec<(CallId, Read, bool)> {
        let run = self.identity.run;
        let Some(Wait::Sources(knowledge)) = self.branches.first().map(|branch| &branch.wait)
        else {
            return Vec::new();
        };
        let effects = knowledge.effects().into_iter();
        effects
            .map(|(number, source, is_answered)| (CallId { run, number }, source, is_answered))
            .collect()
    }
}
