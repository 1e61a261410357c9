//! Per-worker counters for the node's metrics.
//!
//! Counters only increase while the node runs. Each turn is counted only by its shard's leader.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use cluster::Action;
use cluster::action::TurnEvent;
use cluster::record::{Fact, Failure, InstanceStatus, MessageFate, TurnOutcome};
use parking_lot::Mutex;
use transport::{Address, Namespace, RunId};

/// The counters of one worker name.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct WorkerActivity {
    /// Turns executed. In a turn, an instance handles one message or timer.
    pub turns: u64,
    /// Turns that failed or were reverted.
    pub failures: u64,
    /// Failures after which the run continued.
    pub restarts: u64,
    /// Failed attempts of service requests.
    pub service_errors: u64,
    /// Instructions executed by turns.
    pub instructions: u64,
    /// Runs that completed.
    pub completed: u64,
    /// Runs that failed permanently.
    pub failed: u64,
    /// Runs that were killed.
    pub killed: u64,
    /// Runs that were cancelled.
    pub cancelled: u64,
    /// Messages to the worker that became dead letters.
    pub dead_letters: u64,
    /// Promises that were rejected while they had no listener.
    pub unhandled_rejections: u64,
    /// Handlers that ended with an error.
    pub handler_errors: u64,
    /// Turns that suspended their run.
    pub suspensions: u64,
    /// Calls that ended with an error.
    pub failed_calls: u64,
}

impl WorkerActivity {
    fn add_turn(&mut self, turn: &TurnEvent, has_run_ended: bool) {
        self.turns += 1;
        self.instructions += turn.instructions;
        self.unhandled_rejections += u64::from(turn.unhandled_rejections);
        self.dead_letters += u64::from(turn.is_dead_letter);
        if let TurnOutcome::Suspended(_) = turn.outcome {
            self.suspensions += 1;
            self.failures += 1;
            return;
        }
        self.failed_calls += u64::from(turn.call_error.is_some());
        let mut has_failed_handler = false;
        for fact in &turn.facts {
            if let Fact::HandlerFailed(failed) = fact {
                has_failed_handler = true;
                self.handler_errors += 1;
                self.dead_letters += u64::from(failed.is_dead_letter);
            }
        }
        self.failures += u64::from(has_failed_handler || has_failed(&turn.outcome));
        self.restarts += u64::from(has_failed(&turn.outcome) && !has_run_ended);
    }
}

type Names = BTreeMap<Namespace, BTreeMap<String, WorkerActivity>>;

/// The per-worker counters of a node.
#[derive(Debug, Default)]
pub struct Activity(Mutex<Names>);

impl Activity {
    pub(crate) fn new() -> Arc<Activity> {
        Arc::new(Activity::default())
    }

    /// Counts the actions of applied entries.
    pub(crate) fn note(&self, actions: &[Action]) {
        let ended = actions.iter().filter_map(|action| match action {
            Action::RunEnded(ended) => Some(ended.run),
            _ => None,
        });
        let ended: BTreeSet<RunId> = ended.collect();
        let mut names = self.0.lock();
        for action in actions {
            match action {
                Action::Turn(turn) => {
                    of(&mut names, &turn.instance).add_turn(turn, ended.contains(&turn.run));
                }
                Action::RunEnded(ended) => {
                    let counts = of(&mut names, &ended.instance);
                    match ended.status {
                        InstanceStatus::Completed => counts.completed += 1,
                        InstanceStatus::Failed => counts.failed += 1,
                        InstanceStatus::Killed if is_cancelled(ended.error.as_ref()) => {
                            counts.cancelled += 1;
                        }
                        InstanceStatus::Killed => counts.killed += 1,
                        InstanceStatus::Running => {}
                    }
                }
                Action::Settled(settled) => {
                    if let MessageFate::DeadLetter { .. } = settled.fate {
                        of(&mut names, &settled.to).dead_letters += 1;
                    }
                }
                _ => {}
            }
        }
    }

    /// Counts a failed attempt of a service request.
    pub(crate) fn note_service_error(&self, from: &Address) {
        let mut names = self.0.lock();
        of(&mut names, from).service_errors += 1;
    }

    /// Returns all counters, by namespace and name.
    #[must_use]
    pub fn all(&self) -> Vec<(Namespace, String, WorkerActivity)> {
        let names = self.0.lock();
        let all = names.iter().flat_map(|(namespace, names)| {
            let counts = names.iter();
            counts.map(move |(name, counts)| (namespace.clone(), name.clone(), *counts))
        });
        all.collect()
    }
}

/// Returns whether a turn failed. A cancellation ends a run with an error but is not a failure.
fn has_failed(outcome: &TurnOutcome) -> bool {
    match outcome {
        TurnOutcome::Failed(error) => !is_cancelled(Some(error)),
        TurnOutcome::Trapped(_) => true,
        _ => false,
    }
}

fn is_cancelled(error: Option<&Failure>) -> bool {
    error.is_some_and(|error| error.code == vm::CANCELLED)
}

fn of<'a>(names: &'a mut Names, address: &Address) -> &'a mut WorkerActivity {
    let names = names.entry(address.namespace().clone()).or_default();
    names.entry(address.name().to_owned()).or_default()
}
