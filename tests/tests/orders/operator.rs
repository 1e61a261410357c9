//! An operator who looks at a shard and proposes a random command. The command may be lost, repeated or outdated by the
//! time that it is applied.

use std::num::NonZeroU64;
use std::sync::Arc;
use std::sync::atomic::{AtomicU64, Ordering};

use cluster::command::{
    CallRequest, CancelMessageRequest, CheckedRun, Control, ControlChange, DeadLetterRequest,
    DeadlockAction, DeadlockRequest, DismissRequest, Due, Erase, EraseStep, GatewayHeader,
    GatewaySequence, KillRequest, MigrateChecked, PauseRequest, Prune, QuotaChange, ReadRequest,
    RestartRequest, ResumeRequest, ScheduleAction, ScheduleRequest, SendLaterRequest, SendMode,
    SendRequest, StartOrSendRequest, StartRequest, Sweep, Work, WorkerAction,
};
use cluster::dispatch::CallAction;
use cluster::query::{self, InstanceView, MigrationCheck};
use cluster::record::{DisplayStatus, InstanceStatus, Quota, Rate, ServiceLimit};
use cluster::store::StateRead;
use cluster::{Command, ProgramId};
use serde_json::{Value, json};
use tests::random::Random;
use transport::{Address, HybridTime, Incarnation, MessageId, Namespace, NodeId, ShardId, Stamp};
use vm::migration::{AcceptedRisks, Checker, Plan};

use super::{PROGRAMS, address, body, instances, is_disposable};

const SEND: SendMode = SendMode {
    expects_reply: false,
    is_for_existing_run: false,
};

/// Clones number their requests together.
#[derive(Clone)]
pub(crate) struct Operator {
    shards: u32,
    requests: Arc<AtomicU64>,
}

impl Operator {
    pub(crate) fn new(shards: u32) -> Self {
        let requests = Arc::default();
        Self { shards, requests }
    }

    pub(crate) fn shard_of(&self, address: &Address) -> ShardId {
        cluster::shard_of(address, self.shards)
    }

    pub(crate) fn header(&self) -> GatewayHeader {
        let sequence = self.requests.fetch_add(1, Ordering::Relaxed) + 1;
        let id = MessageId((u128::MAX - u128::from(sequence)).to_le_bytes());
        GatewayHeader {
            origin: GatewaySequence {
                node: NodeId(u64::MAX - 1),
                incarnation: Incarnation(1),
                sequence,
            },
            stamp: Stamp::root(id, HybridTime::new(0, 0), None),
            idempotency: None,
        }
    }

    /// Returns the first instance in a shard whose address starts with `prefix`.
    fn local(&self, prefix: &str, shard: ShardId) -> Address {
        let mut addresses = (0..).map(|number| address(&format!("{prefix}{number}")));
        addresses.find(|one| self.shard_of(one) == shard).unwrap()
    }

    fn send(&self, to: Address, message: &Value) -> SendRequest {
        SendRequest {
            gateway: self.header(),
            to,
            from: None,
            body: body(message),
        }
    }

    /// Returns the commands of one random action.
    pub(crate) fn act(&self, seed: u64, shard: ShardId, reader: &dyn StateRead) -> Vec<Command> {
        let random = &mut Random::new(seed);
        let mut orders = running_orders(reader);
        let mut commands = match random.below(4) {
            0 if !orders.is_empty() => {
                let order = orders.swap_remove(random.below(orders.len()));
                Vec::from_iter(self.act_on_order(random, reader, &order))
            }
            1 => Vec::from_iter(self.act_on_notes(random, shard, reader)),
            2 => vec![self.administer(random, shard)],
            _ => self.request(random, shard),
        };
        commands.extend(self.report_deadlock(reader));
        commands
    }

    /// Reports a run that waits for another. A report can be outdated when it is applied, and must not affect the run.
    fn report_deadlock(&self, reader: &dyn StateRead) -> Option<Command> {
        let suspects = query::waits::suspects(reader, &query::waits::Cursor::default(), 1);
        let (_, target) = suspects.unwrap().pop()?;
        Some(Command::Deadlock(DeadlockRequest {
            gateway: self.header(),
            target,
            action: DeadlockAction::Report(Some("a cycle that has ended".to_owned())),
        }))
    }

    /// Returns the commands that let a shard's orders end, or none if they have.
    pub(crate) fn settle(&self, reader: &dyn StateRead) -> Vec<Command> {
        let orders = running_orders(reader);
        let stopped = orders
            .iter()
            .filter(|order| order.display_status() != DisplayStatus::Waiting);
        let resumes = stopped.map(|order| self.resume(reader, order));
        let release = (!orders.is_empty()).then(|| control(ControlChange::Resume));
        resumes.chain(release).collect()
    }

    fn resume(&self, reader: &dyn StateRead, order: &InstanceView) -> Command {
        let is_suspended = order.display_status() == DisplayStatus::Suspended;
        let request = ResumeRequest {
            gateway: self.header(),
            target: order.address.clone(),
            migration: is_suspended.then(|| migration(reader, order)).flatten(),
        };
        // A decision that no step waits for must be an ordinary resume.
        let decision = body(&json!({ "action": "resend" }));
        if is_suspended && request.gateway.origin.sequence.is_multiple_of(3) {
            let suspension = cluster::command::Suspension {
                run: order.run,
                step: order.step,
            };
            Command::DecideAt(request, decision, suspension)
        } else if request.migration.is_none() && order.step.is_multiple_of(2) {
            Command::Decide(request, decision)
        } else {
            Command::Resume(request)
        }
    }

    fn act_on_order(
        &self,
        random: &mut Random,
        reader: &dyn StateRead,
        order: &InstanceView,
    ) -> Option<Command> {
        let (gateway, target) = (self.header(), order.address.clone());
        let must_ship = target
            .key()?
            .parse()
            .is_ok_and(|number: u64| number.is_multiple_of(2));
        Some(match random.below(6) {
            0 | 1 if !must_ship => Command::Cancel(KillRequest { gateway, target }),
            2 => Command::Pause(PauseRequest {
                gateway,
                target,
                paused: true,
            }),
            3 => Command::slice(Work::MigrateChecked(migration(reader, order)?)),
            4 => {
                let program = PROGRAMS.iter().find(|it| it.hash().0 == order.program.0)?;
                let requests = query::run(program, order).unwrap()?.requests();
                Command::Call(CallRequest {
                    gateway,
                    caller: target,
                    call: requests.first()?.0,
                    action: CallAction::Retry,
                })
            }
            _ => self.resume(reader, order),
        })
    }

    fn act_on_notes(
        &self,
        random: &mut Random,
        shard: ShardId,
        reader: &dyn StateRead,
    ) -> Option<Command> {
        let (gateway, target) = (self.header(), self.local("Notes/n", shard));
        let mut letters = query::dead_letters(reader, 0, 1000).unwrap().into_iter();
        let letter = letters.find(|(_, letter)| is_disposable(&letter.message.to));
        Some(match (random.below(8), letter) {
            (0, _) => Command::Kill(KillRequest { gateway, target }),
            (1, _) => Command::Restart(RestartRequest { gateway, target }),
            (2, _) => Command::Dismiss(DismissRequest {
                gateway,
                target,
                problem: None,
            }),
            (3, _) => Command::Erase(Erase {
                target,
                stamp: gateway.stamp,
                force: true,
                step: [EraseStep::Instance(0), EraseStep::DeadLetters(0)][random.below(2)],
            }),
            (4, Some((number, _))) => {
                Command::RetryDeadLetter(DeadLetterRequest { gateway, number })
            }
            (5, Some((number, _))) => {
                Command::DiscardDeadLetter(DeadLetterRequest { gateway, number })
            }
            (6, _) => Command::StartOrSend(StartOrSendRequest {
                start: StartRequest {
                    gateway,
                    to: target,
                    config: None,
                    message: Some(body(&json!({ "type": "add" }))),
                },
                mode: SEND,
            }),
            _ => Command::Send(self.send(target, &json!({ "type": "fail" }))),
        })
    }

    fn administer(&self, random: &mut Random, shard: ShardId) -> Command {
        let gateway = self.header();
        let (schedule, function) = (address("Yearly"), address("Constant/[]"));
        match random.below(12) {
            0 => control(ControlChange::Pause),
            1 | 2 => control(ControlChange::Resume),
            3 => Command::slice(Work::Sweep(Box::new(Sweep {
                name: address("Order"),
                stamp: gateway.stamp,
                action: WorkerAction::Resume,
                after: None,
            }))),
            4 => Command::Share(2_000),
            // The checks need the history of running instances.
            5 => Command::Prune(Prune {
                keep_bytes: 0,
                floor_steps: 1_000,
                from: None,
            }),
            6 => {
                let instances = (random.below(2) == 0).then_some(10_000);
                let quota = Quota {
                    instances,
                    ..Quota::default()
                };
                Command::Quota(QuotaChange::Set(Namespace::default(), quota))
            }
            7 | 8 if self.shard_of(&schedule) == shard => Command::Schedule(ScheduleRequest {
                action: ScheduleAction::Run(vec![gateway.origin.sequence]),
                gateway,
                name: schedule,
            }),
            9 | 10 if self.shard_of(&function) == shard => Command::Read(ReadRequest {
                gateway,
                source: function,
                arguments: body(&json!([])),
            }),
            // Shards get different limits, as they do while an operator changes one.
            7..=11 if random.below(3) > 0 => {
                let limit = ServiceLimit {
                    concurrency: NonZeroU64::new(random.below(3) as u64),
                    rate: NonZeroU64::new(random.below(2) as u64 * 20).map(|requests| Rate {
                        requests,
                        per_ms: NonZeroU64::new(1_000).unwrap(),
                    }),
                };
                Command::LimitService(address("Http/bank"), limit)
            }
            _ => Command::SpansExported(0),
        }
    }

    /// Starts another order, or sends a shelf an entry that it must record at most once.
    fn request(&self, random: &mut Random, shard: ShardId) -> Vec<Command> {
        let (gateway, id) = (self.header(), format!("{:x}", random.bits()));
        let entry = json!({ "type": "record", "entry": format!("note {id}") });
        let send = self.send(self.local("Shelf/s", shard), &entry);
        let later = |send, ms| {
            let (mode, due) = (SEND, Due::After(ms));
            Command::SendLater(SendLaterRequest { send, mode, due })
        };
        let start = StartRequest {
            gateway,
            to: self.local(&format!("Order/x{id}-"), shard),
            config: Some(body(&json!({ "id": id, "ms": random.below(900) }))),
            message: None,
        };
        vec![match random.below(7) {
            0 => Command::Ask(send),
            1 => Command::AskExisting(send),
            2 => Command::SendExisting(send),
            3 => Command::BusMessage(send),
            4 => later(send, random.below(500) as u64),
            5 => {
                let cancel = CancelMessageRequest {
                    gateway: self.header(),
                    to: send.to.clone(),
                    message: send.gateway.stamp.id,
                };
                return vec![later(send, 500), Command::CancelMessage(cancel)];
            }
            _ => Command::StartOnce(start),
        }]
    }
}

fn running_orders(reader: &dyn StateRead) -> Vec<InstanceView> {
    let mut orders = instances(reader, "Order");
    orders.retain(|order| order.status == InstanceStatus::Running);
    orders
}

fn control(change: ControlChange) -> Command {
    Command::Control(Control {
        names: vec![address("Order")],
        operation: MessageId([1; 16]),
        change,
    })
}

/// Checks the migration of an order to the fix, as a gateway does. Returns `None` if it has the fix already.
fn migration(reader: &dyn StateRead, order: &InstanceView) -> Option<MigrateChecked> {
    let [old, new] = &*PROGRAMS;
    if order.program.0 != old.hash().0 {
        return None;
    }
    let plan = Plan::new(old, new, "Order", AcceptedRisks::default()).unwrap();
    let check = MigrationCheck {
        reader,
        programs: &|id| Ok(query::decoded_program(reader, id)?.map(|(it, _)| Arc::new(it))),
        new,
        now_ms: order.started_ms,
        limits: &vm::Limits::default(),
        is_busy: false,
    };
    let worker = query::run(old, order).unwrap()?;
    let checked = check.check(&mut Checker::new((old, new), &plan), order, &worker);
    let verdict = checked.unwrap().outcome.ok()?.1.encode().into();
    Some(MigrateChecked {
        name: address("Order"),
        to: ProgramId(new.hash().0),
        plans: vec![(order.program, plan.encode().into())],
        runs: vec![CheckedRun {
            address: order.address.clone(),
            run: order.run,
            program: order.program,
            verdict,
        }],
    })
}
