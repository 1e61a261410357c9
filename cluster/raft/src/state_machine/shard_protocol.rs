//! The commands and outcomes of a group of shards, as its proposer handles them.

use bytes::Bytes;
use cluster::command::StartOrSendRequest;
use cluster::command::{ScheduleAction, Work};
use cluster::{Command, Entry, EntryStamp, Outcome};
use transport::Address;

use super::machine::{Background, Cost, Protocol};

/// The protocol of a group of shards.
#[derive(Debug, Clone, Copy)]
pub struct ShardProtocol;

impl Protocol for ShardProtocol {
    type Command = Command;
    type Outcome = Outcome;

    fn encode(stamp: EntryStamp, commands: Vec<Command>) -> Result<Bytes, String> {
        let entry = Entry { stamp, commands };
        entry.encode().map_err(|error| error.to_string())
    }

    fn encode_commands(commands: &[Command]) -> Result<Bytes, String> {
        cluster::entry::encode_commands(commands).map_err(|error| error.to_string())
    }

    fn outcomes(bytes: &[u8]) -> Result<Vec<Outcome>, String> {
        let response = postcard::from_bytes::<(Cost, Vec<Outcome>)>(bytes);
        response
            .map(|(_, outcomes)| outcomes)
            .map_err(|error| error.to_string())
    }

    fn cost(response: &[u8]) -> Cost {
        postcard::from_bytes(response).unwrap_or_default()
    }

    fn slice(command: &mut Command) -> Option<(Background, &mut u64)> {
        let Command::Slice(slice) = command else {
            return None;
        };
        let kind = match slice.work {
            Work::Backlog => Background::Backlog,
            Work::Migrate(_) | Work::MigrateChecked(_) => Background::Migration,
            Work::Prune(_) => Background::Pruning,
            Work::Sweep(_) => Background::Sweep,
        };
        Some((kind, &mut slice.instructions))
    }

    fn parallel(commands: &[Command], threads: u32) -> Option<Command> {
        let is_parallel = match commands {
            [Command::Select(_), Command::Slice(slice)] => slice.work == Work::Backlog,
            [Command::Select(_), ..] => commands.iter().filter(|it| it.is_parallel()).count() > 1,
            _ => false,
        };
        is_parallel.then_some(Command::Parallel(threads))
    }

    fn size(command: &Command) -> usize {
        const AROUND: usize = 256;
        let body =
            |body: &Option<cluster::Body>| body.as_ref().map_or(0, |body| body.bytes().len());
        if let Command::Select(_) = command {
            return size_of::<u32>();
        }
        AROUND
            + match command {
                Command::Deliver(deliver) => {
                    deliver.parcels.iter().map(|parcel| parcel.len() + 4).sum()
                }
                Command::Send(send)
                | Command::SendExisting(send)
                | Command::Ask(send)
                | Command::AskExisting(send)
                | Command::BusMessage(send) => send.body.bytes().len(),
                Command::SendLater(later) => later.send.body.bytes().len(),
                Command::StreamBatch(batch) => batch.messages.iter().map(|it| it.bytes()).sum(),
                Command::HostReport(report) => report.event.bytes(),
                Command::Start(start)
                | Command::StartOnce(start)
                | Command::StartOrSend(StartOrSendRequest { start, .. }) => {
                    body(&start.config) + body(&start.message)
                }
                Command::Install(install) => install.program.len(),
                Command::InstallShared(install) => install.program.len(),
                Command::Offer(offer) => offer.route.bytes(),
                Command::RemovePrograms(removal) => size_of_val(&*removal.programs),
                Command::Activate(activate) => activate.names.len() * 64,
                Command::EffectDone(done) => match &done.result {
                    cluster::command::EffectResult::Answer(body) => body.bytes().len(),
                    _ => 0,
                },
                Command::ServiceReport(report) => report.event.bytes(),
                Command::Slice(slice) if let Work::MigrateChecked(runs) = &slice.work => {
                    runs.bytes()
                }
                Command::Decide(resume, decision) | Command::DecideAt(resume, decision, _) => {
                    decision.bytes().len()
                        + resume.migration.as_ref().map_or(0, |runs| runs.bytes())
                }
                Command::Resume(resume) if let Some(runs) = &resume.migration => runs.bytes(),
                Command::Call(call) => call.action.bytes(),
                Command::Expire(timers) => timers.iter().map(Bytes::len).sum(),
                _ => 0,
            }
    }

    fn is_maintenance(command: &Command) -> bool {
        match command {
            Command::Slice(slice) => matches!(slice.work, Work::Prune(_) | Work::Sweep(_)),
            Command::Schedule(request) => request.action == ScheduleAction::Pause,
            // Stopping work and removing data.
            Command::Kill(_)
            | Command::Cancel(_)
            | Command::CancelMessage(_)
            | Command::Pause(_)
            | Command::Control(_)
            | Command::Quota(_)
            | Command::LimitService(..)
            | Command::Activate(_)
            | Command::Offer(_)
            | Command::Erase(_)
            | Command::Expire(_)
            | Command::Unwatch(_)
            | Command::Prune(_)
            | Command::RemovePrograms(_)
            | Command::DiscardDeadLetter(_)
            | Command::Dismiss(_)
            | Command::Deadlock(_)
            | Command::ChannelAcked(_)
            // Backups, recovery and the upkeep of the group.
            | Command::Cut(_)
            | Command::BeginIncarnation(_)
            | Command::Handshake(_)
            | Command::HandshakeAck(_)
            | Command::Split(_)
            | Command::WithholdRequests
            | Command::Checkpoint
            | Command::Agreed(_)
            | Command::Configure(_)
            | Command::SetSemantics(_)
            | Command::Share(_)
            | Command::SetTracing(_)
            | Command::SetTimeZones(_)
            | Command::SpansExported(_)
            | Command::Select(_) => true,
            _ => false,
        }
    }

    fn client_target(command: &Command) -> Option<&Address> {
        match command {
            Command::Send(send)
            | Command::SendExisting(send)
            | Command::Ask(send)
            | Command::AskExisting(send) => Some(&send.to),
            Command::SendLater(later) => Some(&later.send.to),
            Command::StreamBatch(batch) => Some(&batch.reader.name),
            Command::Start(start)
            | Command::StartOnce(start)
            | Command::StartOrSend(StartOrSendRequest { start, .. }) => Some(&start.to),
            Command::Read(read) | Command::Watch(read) => Some(&read.source),
            _ => None,
        }
    }

    fn is_from_client(command: &Command) -> bool {
        Self::client_target(command).is_some() || matches!(command, Command::RetryDeadLetter(_))
    }
}
