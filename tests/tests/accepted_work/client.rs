//! Plays a scenario as its client and its operator, and records what the cluster acknowledges.

use std::collections::BTreeSet;

use cluster::command::{
    DeadLetterRequest, GatewayHeader, KillRequest, PauseRequest, RestartRequest, ResumeRequest,
    SendRequest, StartRequest,
};
use cluster::query::InstanceView;
use cluster::record::DisplayStatus;
use cluster::{Command, Outcome, codes};
use serde_json::json;
use tests::random::Random;
use transport::{Address, HybridTime, ShardId};

use super::Cluster;
use super::observation::{Acknowledged, Observation};
use super::oracle::{Fate, Oracle, Violation};
use super::receiver::Receiver;
use super::scenario::{Action, Scenario, Step, Work};
use crate::orders::{Operator, address, body};

const DAY_MS: u64 = 24 * 60 * 60 * 1000;
/// The times between two steps. They let a step meet the requests of the previous one at any stage.
const PAUSES_MS: [u64; 6] = [0, 0, 5, 20, 60, 200];
/// Each resend can be in doubt again, but not this often.
const DECISIONS_MAX: usize = 20;

#[derive(Default)]
pub(crate) struct Report {
    pub(crate) violations: BTreeSet<Violation>,
    /// The fates that any check has seen.
    pub(crate) fates: BTreeSet<Fate>,
    /// The actions, and the state at each violation.
    pub(crate) log: Vec<String>,
}

struct Client<'a, C> {
    cluster: &'a mut C,
    program: &'a vm::Program,
    receiver: &'a Receiver,
    /// Numbers and routes the requests.
    gateway: Operator,
    works: Vec<Acknowledged>,
    /// The steps for which the cluster has acknowledged an operator's answer.
    answered: BTreeSet<(Address, String)>,
    report: Report,
}

/// Plays a scenario up to its end, or up to the first check that fails.
pub(crate) fn play(
    scenario: &'static Scenario,
    seed: u64,
    cluster: &mut impl Cluster,
    program: &vm::Program,
    receiver: &Receiver,
) -> Report {
    let mut random = Random::new(seed);
    let mut client = Client {
        gateway: Operator::new(cluster.shard_count()),
        cluster,
        program,
        receiver,
        works: Vec::new(),
        answered: BTreeSet::new(),
        report: Report::default(),
    };
    for step in &scenario.steps {
        let action = match step {
            Step::Always(action) => action,
            Step::OneOf(actions) => &actions[random.below(actions.len())],
        };
        client.report.log.push(format!("{action:?}"));
        client.act(action);
        if !client.report.violations.is_empty() {
            return client.report;
        }
        client
            .cluster
            .run_for(PAUSES_MS[random.below(PAUSES_MS.len())]);
    }
    let seen = client.observe();
    client.check(&seen, true);
    client.report
}

impl<C: Cluster> Client<'_, C> {
    fn act(&mut self, action: &'static Action) {
        match action {
            Action::Nothing => {}
            Action::Start(work) | Action::Send(work) => self.request(work, false),
            Action::Call(work) => self.request(work, true),
            Action::Cancel { to } => self.stop(to, Command::Cancel),
            Action::Kill { to } => self.stop(to, Command::Kill),
            Action::Restart { to } => {
                self.operate(&address(to), |gateway, target| {
                    Command::Restart(RestartRequest { gateway, target })
                });
            }
            Action::Pause { to } => {
                self.operate(&address(to), |gateway, target| {
                    Command::Pause(PauseRequest {
                        gateway,
                        target,
                        paused: true,
                    })
                });
            }
            Action::Resume { to } => {
                self.operate(&address(to), |gateway, target| {
                    Command::Resume(resume(gateway, target))
                });
            }
            Action::Settle => {
                self.settle();
            }
            Action::Skip { days } => self.cluster.skip(days * DAY_MS),
            Action::Repair => self.receiver.repair(),
            Action::Retry => self.retry(),
            Action::Decide => self.decide(),
        }
    }

    fn header(&self) -> GatewayHeader {
        let mut header = self.gateway.header();
        header.stamp.time = HybridTime::new(self.cluster.now_ms(), 0);
        header
    }

    /// Returns whether the command was acknowledged. That includes a start which has attached to a run.
    fn submit(&mut self, shard: ShardId, command: &Command) -> bool {
        match self.cluster.submit(shard, command) {
            Outcome::Rejected(rejection) if rejection.code != codes::RUNNING => {
                self.report.log.push(format!("{rejection:?}"));
                false
            }
            _ => true,
        }
    }

    fn operate(
        &mut self,
        target: &Address,
        command: impl FnOnce(GatewayHeader, Address) -> Command,
    ) -> bool {
        let command = command(self.header(), target.clone());
        self.submit(self.gateway.shard_of(target), &command)
    }

    fn request(&mut self, work: &'static Work, is_call: bool) {
        let gateway = self.header();
        let to = address(&work.to);
        let accepted = Acknowledged {
            work,
            to: to.clone(),
            message: gateway.stamp.id,
            is_call,
            is_stopped: false,
        };
        let command = if let Some(method) = &work.method {
            let body = body(&json!({ "type": method, "args": [work.argument()] }));
            let request = SendRequest {
                gateway,
                to,
                from: None,
                body,
            };
            if is_call {
                Command::Ask(request)
            } else {
                Command::Send(request)
            }
        } else {
            Command::StartOnce(StartRequest {
                gateway,
                to,
                config: Some(body(&work.argument())),
                message: None,
            })
        };
        if self.submit(self.gateway.shard_of(&accepted.to), &command) {
            self.works.push(accepted);
        } else if work.must_succeed {
            self.report.violations.insert(Violation::NeedlessFailure);
        }
    }

    fn stop(&mut self, to: &str, command: fn(KillRequest) -> Command) {
        if !self.operate(&address(to), |gateway, target| {
            command(KillRequest { gateway, target })
        }) {
            return;
        }
        for accepted in self.works.iter_mut().filter(|it| it.work.to == to) {
            accepted.is_stopped = true;
        }
    }

    fn retry(&mut self) {
        for (shard, number, _) in self.settle().letters {
            let gateway = self.header();
            self.submit(
                shard,
                &Command::RetryDeadLetter(DeadLetterRequest { gateway, number }),
            );
        }
    }

    fn decide(&mut self) {
        for _ in 0..DECISIONS_MAX {
            let seen = self.settle();
            let Some(doubt) = seen.instances.iter().find_map(step_in_doubt) else {
                return;
            };
            if self.answered.contains(&doubt) {
                self.report.violations.insert(Violation::LostDecision);
                self.report.log.extend(seen.describe());
                return;
            }
            let (instance, step) = &doubt;
            let effects = self.receiver.effects();
            let is_performed = effects
                .iter()
                .any(|((_, effect), count)| effect == step && *count > 0);
            let decision = if is_performed {
                json!({ "action": "answer", "value": {} })
            } else {
                json!({ "action": "resend" })
            };
            self.report
                .log
                .push(format!("{instance} {step}: {decision}"));
            let is_acknowledged = self.operate(instance, |gateway, target| {
                Command::Decide(resume(gateway, target), body(&decision))
            });
            if is_acknowledged && is_performed {
                self.answered.insert(doubt);
            }
        }
    }

    fn settle(&mut self) -> Observation {
        let seen = self.observe();
        self.check(&seen, false);
        seen
    }

    fn observe(&mut self) -> Observation {
        self.cluster.settle();
        let mut seen = Observation::default();
        for shard in (0..self.cluster.shard_count()).map(ShardId) {
            seen.add(self.cluster.observe(shard, &self.works));
        }
        seen
    }

    fn check(&mut self, seen: &Observation, is_final: bool) {
        let effects = self.receiver.effects();
        let oracle = Oracle {
            program: self.program,
            seen,
            effects: &effects,
            is_final,
        };
        let report = &mut self.report;
        for accepted in &self.works {
            match oracle.judge(accepted) {
                Ok(fate) => {
                    report.fates.insert(fate);
                }
                Err(violation) => {
                    report.violations.insert(violation);
                    let id = accepted.work.id();
                    let waits = oracle.waits(accepted);
                    report
                        .log
                        .push(format!("{violation:?}: {id}, with the waits [{waits}]"));
                }
            }
        }
        if !report.violations.is_empty() {
            report.log.push(format!("effects {effects:?}"));
            report.log.extend(seen.describe());
        }
    }
}

fn resume(gateway: GatewayHeader, target: Address) -> ResumeRequest {
    ResumeRequest {
        gateway,
        target,
        migration: None,
    }
}

/// Returns the step for which an instance needs a decision. Steps have the names of their effects.
fn step_in_doubt(view: &InstanceView) -> Option<(Address, String)> {
    let error = view.error.as_ref()?;
    let codes = [vm::codes::IN_DOUBT, vm::codes::RETRIES_EXHAUSTED];
    let needs_decision = view.display_status() == DisplayStatus::Suspended
        && codes.iter().any(|it| it.code == error.code);
    let step = error.message.split('"').nth(1).filter(|_| needs_decision)?;
    Some((view.address.clone(), step.to_owned()))
}
