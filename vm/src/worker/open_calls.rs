//! Lists the calls that a run has made or received and that still await a reply.

use super::Worker;
use crate::commands::instruction::{Instruction, Operand};
use crate::program::Program;
use crate::protocol::CallId;
use crate::reactive::Source as Read;
use crate::tasks::table::Call;
use crate::trees::{Branch, Slot, Wait, awaited};
use js::data::{Address, Data};

impl Worker {
    /// Returns the workers from which the run awaits a reply, if their names are constant in the script.
    pub fn called_workers(&self, program: &Program) -> Vec<String> {
        if let Some(tasks) = &self.tasks {
            return tasks
                .table()
                .calls
                .iter()
                .filter(|call| !call.is_child && call.request.is_none())
                .map(Call::target_name)
                .collect();
        }
        let calls = self.tree.branches.iter().filter(|branch| {
            matches!(branch.wait, Wait::Reply { .. }) && branch.requests.call().is_none()
        });
        let names = calls.filter_map(|branch| self.called_worker(program, branch));
        names.collect()
    }

    /// Returns the worker that a branch calls, if its name is constant in the script.
    pub(super) fn called_worker(&self, program: &Program, branch: &Branch) -> Option<String> {
        let code = &program.definition(self.core.definition)?.code;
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
    }

    /// Iterates over the run's outgoing calls that have no reply yet, including calls that await a child's result.
    pub fn calls(&self) -> impl Iterator<Item = CallId> {
        let run = self.core.identity.run;
        let waits = self
            .tree
            .branches
            .iter()
            .filter_map(|branch| match &branch.wait {
                Wait::Reply { call, .. } => Some(call.number),
                _ => None,
            });
        let children = awaited(&self.tree.branches).chain(self.cancelled_children());
        let children = children.map(|(number, _)| number);
        let tasks = self.tasks.iter().flat_map(|tasks| tasks.calls());
        let numbers = waits.chain(children).chain(tasks.map(|call| call.number));
        numbers.map(move |number| CallId { run, number })
    }

    /// Returns the call with which the run awaits the result of `child`.
    pub fn call_to_child(&self, child: &Address) -> Option<CallId> {
        let calls = self.tasks.iter().flat_map(|tasks| tasks.calls());
        let calls = calls.filter(|call| call.is_child);
        let calls = calls.filter_map(|call| Some((call.number, call.address()?)));
        let mut all = calls
            .chain(awaited(&self.tree.branches))
            .chain(self.cancelled_children());
        let (number, _) = all.find(|(_, address)| *address == child)?;
        let run = self.core.identity.run;
        Some(CallId { run, number })
    }

    /// Returns whether the run has received `call` and can still reply to it.
    pub fn holds(&self, call: CallId) -> bool {
        if let Some(tasks) = &self.tasks {
            return tasks.holds(call);
        }
        let mut slots = self.tree.branches.iter().flat_map(|branch| &branch.stack);
        slots.any(
            |slot| matches!(slot, Slot::Message { call: Some(held), .. } if held.original() == call),
        )
    }

    /// Iterates over the calls that the run has received from other workers and not replied to.
    pub fn unanswered(&self) -> impl Iterator<Item = (CallId, &Address)> {
        let slots = self.tree.branches.iter().flat_map(|branch| &branch.stack);
        let tasks = self.tasks.iter().flat_map(|tasks| tasks.unanswered());
        tasks.chain(slots.filter_map(|slot| match slot {
            Slot::Message {
                sender: Data::Address(sender),
                call: Some(call),
                ..
            } if !call.is_answered() => Some((*call, &**sender)),
            _ => None,
        }))
    }

    /// Returns the run's pending service requests (even after it has ended), including the `effect` requests of a
    /// reactive function, and the children that it waits for.
    pub fn requests(&self) -> Vec<(CallId, Address)> {
        let run = self.core.identity.run;
        if let Some(tasks) = &self.tasks {
            let calls = tasks
                .calls()
                .filter(|call| call.is_child || call.request.is_some());
            return calls
                .filter_map(|call| {
                    Some((
                        CallId {
                            run,
                            number: call.number,
                        },
                        call.address()?.clone(),
                    ))
                })
                .collect();
        }
        let calls = self.tree.branches.iter();
        let calls = calls.filter_map(|branch| branch.requests.call());
        let calls = calls.map(|call| {
            let number = call.number;
            (CallId { run, number }, call.service.clone())
        });
        let effects = self.effects().into_iter();
        let pending_effects = effects.filter_map(|(call, source, is_answered)| match source {
            Read::Effect { service, .. } if !is_answered => Some((call, service)),
            _ => None,
        });
        let children = awaited(&self.tree.branches).chain(self.cancelled_children());
        let children = children.map(|(number, child)| {
            let call = CallId { run, number };
            (call, child.clone())
        });
        calls.chain(pending_effects).chain(children).collect()
    }

    /// Returns false if [`Worker::requests`] lists only children. Unlike that list, it is cheap during a fan-out.
    pub fn may_call_services(&self) -> bool {
        if let Some(tasks) = &self.tasks {
            return tasks.table().calls.has_flagged();
        }
        let mut branches = self.tree.branches.iter();
        branches.any(|branch| {
            branch.requests.call().is_some() || matches!(branch.wait, Wait::Sources(_))
        })
    }

    /// Returns the `effect` requests of a reactive function, and whether each has a reply.
    pub fn effects(&self) -> Vec<(CallId, Read, bool)> {
        let run = self.core.identity.run;
        let Some(Wait::Sources(knowledge)) = self.tree.branches.first().map(|branch| &branch.wait)
        else {
            return Vec::new();
        };
        let effects = knowledge.effects().into_iter();
        effects
            .map(|(number, source, is_answered)| (CallId { run, number }, source, is_answered))
            .collect()
    }
}
