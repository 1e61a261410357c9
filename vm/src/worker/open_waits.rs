//! Lists the open waits of a run with their source lines, in one form for all kinds of workers.

use super::Worker;
use crate::program::Program;
use crate::tasks::inspect::{STACKS_MAX, WaitingCall, waiting_call};
use crate::trees::{Branch, Wait};

/// An open wait of a run.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct WaitSummary {
    /// What the run waits for, such as `a message`.
    pub waits_for: String,
    /// The location of the wait.
    pub at: Option<WaitingCall>,
    /// In an async or class worker: when the wait ends or times out, in Unix milliseconds.
    pub until_ms: Option<u64>,
    /// In a command tree: the number of the timer that ends the wait. Only the shard knows when it is due.
    pub timer: Option<u64>,
}

impl Worker {
    /// Returns the names of the steps in which the run waits.
    pub fn waiting_steps(&self, program: &Program) -> Vec<String> {
        self.tasks
            .iter()
            .flat_map(|it| it.waiting_steps(program))
            .collect()
    }

    /// Returns the run's first 100 open waits.
    pub fn open_waits(&self, program: &Program) -> Vec<WaitSummary> {
        if let Some(stacks) = self.stacks(program) {
            let waits = stacks.into_iter().map(|stack| WaitSummary {
                waits_for: stack.waits_for,
                at: stack.calls.into_iter().next(),
                until_ms: stack.until_ms,
                timer: None,
            });
            return waits.collect();
        }
        let waiting = self
            .tree
            .branches
            .iter()
            .filter(|branch| branch.wait.is_for_input());
        let waits = waiting.take(STACKS_MAX).map(|branch| {
            let definition = program.definition(self.core.definition);
            let span =
                definition.and_then(|worker| worker.code.spans.get(branch.instruction as usize));
            WaitSummary {
                waits_for: self.describe(program, branch),
                at: span.and_then(|span| waiting_call(program, String::new(), span.start)),
                until_ms: None,
                timer: branch.wait.timer(),
            }
        });
        waits.collect()
    }

    fn describe(&self, program: &Program, branch: &Branch) -> String {
        match &branch.wait {
            Wait::Message { .. } => "a message".to_owned(),
            Wait::Time { .. } => "a timer".to_owned(),
            Wait::Reply { call, .. } => {
                let mut requests = self.requests().into_iter();
                let request = requests.find(|(id, _)| id.number == call.number);
                let callee = request.map(|(_, callee)| callee.to_string());
                match callee.or_else(|| self.called_worker(program, branch)) {
                    Some(callee) => format!("a reply from {callee}"),
                    None => "a reply".to_owned(),
                }
            }
            _ => "the value of a source".to_owned(),
        }
    }
}
