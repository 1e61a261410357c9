//! Classifies and describes what a run waits for, for lists, metrics and the search for deadlocks.

mod strands;

use serde::{Deserialize, Serialize};

use crate::program::Program;
use crate::tasks::table::Call;
use crate::tasks::{Kind, Tasks};
use crate::trees::Wait;
use crate::worker::Worker;
use js::image::layout::wait;

pub use strands::{AwaitedCall, Strand};

/// The reason why a run waits. If several apply, the greatest counts. It is stored, so the order never changes.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub enum WaitState {
    /// It waits for a message, a condition or a value.
    #[default]
    Idle,
    /// It waits for a timer.
    Sleeping,
    /// It waits for a service, a worker or a child.
    Calling,
    /// It waits for a slot of its worker's `limit`.
    Queued,
    /// A step or call has failed, and is tried again.
    Retrying,
    /// It is part of a cycle of calls. Only the host can know that.
    Deadlocked,
}

impl WaitState {
    /// All states.
    pub const ALL: [WaitState; 6] = [
        Self::Idle,
        Self::Sleeping,
        Self::Calling,
        Self::Queued,
        Self::Retrying,
        Self::Deadlocked,
    ];

    /// Returns the state's name in the API.
    #[must_use]
    pub const fn as_str(self) -> &'static str {
        match self {
            Self::Idle => "idle",
            Self::Sleeping => "sleeping",
            Self::Calling => "calling",
            Self::Queued => "queued",
            Self::Retrying => "retrying",
            Self::Deadlocked => "deadlocked",
        }
    }
}

/// The facts about a run's waits that its shard stores.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Waiting {
    /// The reason why it waits.
    pub state: WaitState,
    /// Whether it may be waiting for another run.
    pub awaits_runs: bool,
    /// If so, whether it holds a call or a slot, for which other runs may be waiting.
    pub holds_others: bool,
}

impl Worker {
    /// Classifies the run's waits. The result depends only on the stored run.
    pub fn waiting(&self, program: &Program) -> Waiting {
        let is_queued = self.waits_for_slot(program);
        let state = match self.tasks.as_deref() {
            _ if is_queued => WaitState::Queued,
            Some(tasks) => tasks.wait_state(),
            None => self.tree_wait_state(),
        };
        // To a tree or a stored async `act`, a worker of another program looks like a service.
        let is_to_run = |call: &Call| call.request.is_none() || !program.rules().has_workflows();
        let awaits_runs = match self.tasks.as_deref() {
            Some(tasks) if !is_queued => tasks.calls().any(is_to_run),
            _ => state >= WaitState::Calling,
        };
        let definition = program.definition(self.core.definition);
        let holds_slot = || !is_queued && definition.is_some_and(|it| it.has_limit());
        Waiting {
            state,
            awaits_runs,
            holds_others: awaits_runs && (self.unanswered().next().is_some() || holds_slot()),
        }
    }

    fn tree_wait_state(&self) -> WaitState {
        let mut branches = self.tree.branches.iter();
        if self.calls().next().is_some() {
            WaitState::Calling
        } else if branches.any(|branch| matches!(branch.wait, Wait::Time { .. })) {
            WaitState::Sleeping
        } else {
            WaitState::Idle
        }
    }

    /// Describes the run's waits in one line, such as `a reply from Bank`.
    pub fn describe_waits(&self, program: &Program) -> String {
        if self.waits_for_slot(program) {
            return "a slot of its `limit`".to_owned();
        }
        if let Some(call) = self.backing_off_calls().first() {
            return format!("the next attempt of a call to {}", call.service);
        }
        let mut all: Vec<String> = match self.tasks.as_deref() {
            Some(tasks) => tasks
                .chains(program)
                .into_iter()
                .map(|it| it.waits_for)
                .collect(),
            None => self
                .open_waits(program)
                .into_iter()
                .map(|it| it.waits_for)
                .collect(),
        };
        // Such a promise is usually settled by one of the other waits, which precede it.
        all.dedup_by(|later, earlier| *later == *earlier || later.as_str() == "a promise");
        match all.as_slice() {
            [] => "a message".to_owned(),
            [only] => only.clone(),
            [first, second] => format!("{first} and {second}"),
            [first, ..] => format!("{first} and other events"),
        }
    }
}

impl Tasks {
    fn wait_state(&self) -> WaitState {
        let table = self.table();
        let is_at_work = self.kind == Kind::Function || !table.handlers.is_empty();
        if self.is_retrying() {
            WaitState::Retrying
        } else if self.calls().next().is_some() {
            WaitState::Calling
        } else if table.waits.iter().any(|open| open.kind == wait::SLEEP)
            || (is_at_work && table.timers.len() > table.schedule_timers(|id| self.node(id)))
        {
            WaitState::Sleeping
        } else {
            WaitState::Idle
        }
    }
}
