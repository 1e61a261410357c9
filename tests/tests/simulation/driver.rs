//! A model of a shard leader's driver, which sends messages, sets timers and calls services for committed entries. It
//! may be rebuilt from the shard's state at any time, which also resends lost packets.

use cluster::Command;
use cluster::action::{Action, ChannelBatch};
use cluster::codes;
use cluster::command::{ChannelAcked, Deliver, EffectDone, EffectResult};
use cluster::cut::marked;
use cluster::dispatch::{
    Dispatch, HostEvent, HostReport, RequestEvent, ServiceError, ServiceReport,
};
use cluster::engine::model::Do;
use transport::Incarnation;

use crate::simulation::bus::{Packet, ReplyTo};
use crate::simulation::random::Random;
use crate::simulation::services::Services;

/// A leader's pending actions.
#[derive(Default)]
pub(crate) struct Driver {
    pub(crate) timer_ms: Option<u64>,
    pub(crate) batches: Vec<ChannelBatch>,
    pub(crate) calls: Vec<Dispatch>,
    pub(crate) continues: bool,
}

impl Driver {
    pub(crate) fn take(&mut self, actions: Vec<Action>) {
        for action in actions {
            match action {
                Action::Send(batch) => self.batches.push(batch),
                Action::Timer { at_ms } => self.timer_ms = Some(at_ms),
                Action::Dispatch(call) => self.calls.push(call),
                Action::Continue => self.continues = true,
                // `Perform` occurs only under old semantics versions, and the model has no in-flight request to
                // abandon.
                Action::Perform(_) | Action::AbandonRequest(_) => {}
                Action::Output(_)
                | Action::Turn(_)
                | Action::Settled(_)
                | Action::Replied(_)
                | Action::Reported { .. }
                | Action::Spans(_)
                | Action::StoryStarted(_)
                | Action::RunEnded(_)
                | Action::Skipped { .. }
                | Action::Missed { .. }
                | Action::Handshake(_) => {}
            }
        }
    }

    /// Returns the commands that are due.
    pub(crate) fn due(&mut self, now_ms: u64) -> Vec<Command> {
        let mut due = Vec::new();
        if self.timer_ms.is_some_and(|at_ms| at_ms <= now_ms) {
            self.timer_ms = None;
            due.push(Command::TimerFired);
        }
        if std::mem::take(&mut self.continues) {
            due.push(Command::Continue);
        }
        due
    }

    /// Returns the packets to send. Each goes to a random node, because the target's leader is unknown.
    pub(crate) fn packets(
        &mut self,
        random: &mut Random,
        from: (u32, usize),
        nodes: usize,
        marks: bool,
    ) -> Vec<Packet> {
        let (source, node) = from;
        let packet = |batch: ChannelBatch, random: &mut Random| Packet::Request {
            shard: batch.target.0,
            node: random.below(nodes as u64) as usize,
            reply_to: ReplyTo::Channel {
                source,
                node,
                target: batch.target.0,
            },
            commands: marked(
                if marks { batch.cut } else { 0 },
                deliver(source, Incarnation(1), batch),
            ),
        };
        let batches = std::mem::take(&mut self.batches);
        batches
            .into_iter()
            .map(|batch| packet(batch, random))
            .collect()
    }

    /// Returns a random report for each service request: a reply, an acknowledgement, progress, an error or a timeout.
    pub(crate) fn answers(
        &mut self,
        random: &mut Random,
        silent_percent: u64,
        services: &Services,
    ) -> Vec<Command> {
        let calls = std::mem::take(&mut self.calls).into_iter();
        let event = |call: &Dispatch, random: &mut Random| match random.below(100) {
            silence if silence < silent_percent => RequestEvent::NoResponse {
                attempt: call.attempt,
                reason: "silence".to_owned(),
            },
            busy if busy % 7 == 0 => RequestEvent::Working { for_ms: busy },
            failed if failed % 7 == 1 => {
                RequestEvent::Error(ServiceError::new(codes::SERVICE_ERROR, "not now", true))
            }
            even if even % 2 == 0 => RequestEvent::Answer(None),
            _ => RequestEvent::Answer(Some(Do::body(&[Do::Key("answer".to_owned())]))),
        };
        calls
            .map(|call| {
                let event = match event(&call, random) {
                    error @ RequestEvent::Error(_) => error,
                    answer @ RequestEvent::Answer(_) => services.perform(&call).unwrap_or(answer),
                    // A service may perform a request although its response is lost.
                    silence => {
                        services.perform(&call);
                        silence
                    }
                };
                report(call, event, random)
            })
            .collect()
    }
}

/// Converts a batch of shard-to-shard messages to the `Deliver` command for the target shard.
pub(crate) fn deliver(
    source: u32,
    source_incarnation: Incarnation,
    batch: ChannelBatch,
) -> Command {
    Command::Deliver(Deliver {
        source: transport::ShardId(source),
        source_incarnation,
        target_incarnation: batch.target_incarnation,
        first: batch.first,
        parcels: batch.parcels,
    })
}

/// Builds the command that acknowledges all messages to shard `target` with a sequence number below `expects`.
pub(crate) fn acked(target: u32, target_incarnation: Incarnation, expects: u64) -> Command {
    Command::ChannelAcked(ChannelAcked {
        target: transport::ShardId(target),
        target_incarnation,
        through: expects.saturating_sub(1),
    })
}

fn is_for_bank(call: &Dispatch) -> bool {
    call.service.name() == "Http"
}

/// Wraps a report as a leader, a connected service or a node of semantics version 1 would.
fn report(call: Dispatch, event: RequestEvent, random: &mut Random) -> Command {
    let (request, form) = (call.stamp.id, random.below(3));
    match event {
        RequestEvent::Answer(None) if form == 0 => Command::EffectDone(EffectDone {
            service: call.service,
            message: request,
            attempt: call.attempt,
            result: EffectResult::Acknowledged,
        }),
        RequestEvent::Answer(_) if form == 1 && !is_for_bank(&call) => {
            Command::HostReport(HostReport {
                service: call.service,
                request,
                stream: None,
                event: HostEvent::Request(event),
            })
        }
        _ => Command::ServiceReport(ServiceReport { request, event }),
    }
}

/// Returns whether an action is the timer of a schedule or a retention period, for which no run waits.
pub(crate) fn is_distant(action: &Action, now_ms: u64) -> bool {
    matches!(action, Action::Timer { at_ms } if *at_ms > now_ms + 3_600_000)
}

/// Returns whether a shard has no work other than distant timers.
pub(crate) fn is_idle(shard: &cluster::Shard, now_ms: u64) -> bool {
    // The announced time is only a lower bound, which can be that of a cancelled timer.
    let stored = cluster::query::pending_work(shard.store()).unwrap();
    let actions = shard.rebuild_actions().unwrap();
    actions
        .iter()
        .all(|action| matches!(action, Action::Timer { .. }))
        && stored
            .next_timer_ms
            .is_none_or(|at_ms| is_distant(&Action::Timer { at_ms }, now_ms))
}
