//! Holds back a shard's side effects and timers while a restored cluster is paused.
//!
//! Nothing is reported to the shard, so a pause uses up no attempt, and a new leader derives the same actions from the
//! state. Timers are held because a timeout would end a call whose request was never sent. They remain held for a grace
//! period after the pause, in which services can answer the requests of overdue calls.

use cluster::system::Pause;
use cluster::{Action, BuiltIn, SystemState};

/// The bytes of output that a shard holds. Later output is not published, but can be read over HTTP.
const OUTPUT_BYTES_MAX: usize = 8 << 20;

/// Which actions a leader may perform.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(super) enum Phase {
    /// Requests, output and timers wait.
    Paused,
    /// Timers wait until this time, in milliseconds of shard time.
    Resumed { timers_from_ms: u64 },
    /// The cluster has never been paused.
    Running,
}

impl Phase {
    pub(super) fn of(state: &SystemState) -> Phase {
        match state.pause {
            Some(Pause::Active) => Phase::Paused,
            Some(Pause::Ended { timers_from_ms }) => Phase::Resumed { timers_from_ms },
            // A joining node can lead a group before it has the system state.
            None if state.cluster.is_none() => Phase::Paused,
            None => Phase::Running,
        }
    }
}

/// The actions of one shard that wait for the end of the pause. The dispatchers' windows bound their number.
pub(super) struct HeldActions {
    phase: Phase,
    held: Vec<Action>,
    output_bytes: usize,
    /// The shard's next timer, before it was postponed.
    timer_ms: Option<u64>,
}

impl HeldActions {
    pub(super) fn new(phase: Phase) -> HeldActions {
        HeldActions {
            phase,
            held: Vec::new(),
            output_bytes: 0,
            timer_ms: None,
        }
    }

    /// Returns the actions to perform now, and holds the others.
    pub(super) fn admit(&mut self, mut actions: Vec<Action>) -> Vec<Action> {
        let timers_from_ms = match self.phase {
            Phase::Paused => u64::MAX,
            Phase::Resumed { timers_from_ms } => timers_from_ms,
            Phase::Running => 0,
        };
        if self.phase == Phase::Paused {
            actions = Vec::from_iter(actions.into_iter().filter_map(|action| self.hold(action)));
        }
        for action in &mut actions {
            match action {
                Action::Timer { at_ms } => {
                    self.timer_ms = Some(*at_ms);
                    *at_ms = timers_from_ms.max(*at_ms);
                }
                // No call can time out before the timers fire.
                Action::Dispatch(request) if self.phase != Phase::Paused => {
                    request.until_ms = request.until_ms.max(timers_from_ms);
                    request.deadline_ms = request.deadline_ms.map(|ms| ms.max(timers_from_ms));
                }
                _ => {}
            }
        }
        actions
    }

    /// Switches to another phase. Returns the actions that it releases, in their original order.
    pub(super) fn enter(&mut self, phase: Phase) -> Vec<Action> {
        (self.phase, self.output_bytes) = (phase, 0);
        let mut actions = std::mem::take(&mut self.held);
        if matches!(phase, Phase::Resumed { .. }) {
            // A restored shard leaves semantics version 1, and then sends these calls again as requests.
            actions.retain(|action| !matches!(action, Action::Perform(_)));
        }
        actions.extend(self.timer_ms.map(|at_ms| Action::Timer { at_ms }));
        self.admit(actions)
    }

    /// Holds an action that would leave the cluster, and returns any other.
    fn hold(&mut self, action: Action) -> Option<Action> {
        let forget = |held: &mut Vec<Action>, id: transport::MessageId| {
            held.retain(|old| !matches!(old, Action::Dispatch(old) if old.stamp.id == id));
        };
        match &action {
            Action::Dispatch(request)
                if BuiltIn::of(request.service.name()) != Some(BuiltIn::Log) =>
            {
                forget(&mut self.held, request.stamp.id);
            }
            Action::Perform(_) => {}
            Action::Output(output) => {
                self.output_bytes += size_of::<Action>() + output.body.bytes().len();
                if self.output_bytes > OUTPUT_BYTES_MAX {
                    return None;
                }
            }
            Action::AbandonRequest(id) | Action::Reported { request: id, .. } => {
                forget(&mut self.held, *id);
                return Some(action);
            }
            _ => return Some(action),
        }
        self.held.push(action);
        None
    }
}
