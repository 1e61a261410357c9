//! Consumes a plain NATS subject for a worker: in order, at most once, and with a record of every gap.
//!
//! One node reads the subject (`reader`), whichever nodes lead. The others stand by. A reader that stops hands over to one of
//! them (`handover`). If it disappears instead, the leader of the worker's home shard takes over (`vacancy`), and records the gap.

mod delivery;
mod handover;
mod inlet;
mod overlap;
mod reader;
mod source;
mod timing;
mod vacancy;

use std::time::Duration;

use tokio::sync::watch;
use tokio::time::Instant;
use transport::{Address, BusError, SubscribeOptions};

use super::feed::{DEPLOY_WINDOW, RETRY_DELAY};
use crate::gateway::Gateway;
use reader::{Reader, close_for_absent_reader};
pub(super) use source::{Ending, Source};
use source::{Role, SubjectError};
pub use timing::ReaderTiming;
use vacancy::{PING_EVERY, await_vacancy, ping};

/// How long the reader of a removed subscription may take to end, and its shard to elect a leader.
const LAST_READER_PATIENCE: Duration = Duration::from_secs(600);

/// Since when a subscription exists.
#[derive(Clone, Copy)]
pub(super) enum Origin {
    /// This process has seen its deploy.
    Deployed { at: Instant, at_ms: u64 },
    /// It is older than this process, or than the upgrade, but not older than its program.
    Earlier { installed_ms: u64 },
}

impl Origin {
    /// Returns the start of the gap before a first reader that begins now.
    fn unread_since_ms(self) -> Option<u64> {
        match self {
            Origin::Deployed { at, at_ms } => (at.elapsed() > DEPLOY_WINDOW).then_some(at_ms),
            Origin::Earlier { installed_ms } => Some(installed_ms),
        }
    }
}

/// Waits until the reader of a new subscription responds, or else will report a gap.
pub(super) async fn await_first_reader(gateway: &Gateway, name: &Address) {
    let Ok(home) = gateway.shard_of(name) else {
        return;
    };
    let reader = Role::Reader.address(gateway, home, name);
    let response = async {
        while ping(gateway, reader.clone()).await.is_err() {
            tokio::time::sleep(PING_EVERY / 4).await;
        }
    };
    // The reader's node may learn of the deploy later than this one.
    let _ = tokio::time::timeout(2 * DEPLOY_WINDOW, response).await;
}

/// Reads the subject or stands by, until `ending` is set.
pub(super) async fn serve(
    source: Source,
    origin: Origin,
    mut ending: watch::Receiver<Option<Ending>>,
) {
    loop {
        // A takeover or a handover that is cancelled midway leaves no reader, so the next one records a gap.
        let reader = tokio::select! {
            biased;
            ended = await_ending(&mut ending) => {
                if ended == Ending::Removal {
                    watch_last_reader(&source, &mut ending).await;
                }
                return;
            }
            reader = stand_by(&source, origin) => reader,
        };
        let error = match reader {
            Ok(reader) => match reader.run(await_ending(&mut ending)).await {
                Ok(()) => return,
                Err(error) => error,
            },
            Err(error) => error,
        };
        tracing::warn!(worker = %source.name, subject = source.subject, %error, "this node does not read the subject");
        if !matches!(error, SubjectError::Handover(_) | SubjectError::Replaced) {
            let _ = tokio::time::timeout(RETRY_DELAY, await_ending(&mut ending)).await;
        }
    }
}

/// Outlasts the reader of a removed subscription, in case that crashes. The sender of `ending` is dropped if this is no longer needed.
async fn watch_last_reader(source: &Source, ending: &mut watch::Receiver<Option<Ending>>) {
    let work = async {
        loop {
            await_vacancy(source).await;
            if close_for_absent_reader(source).await.is_ok() {
                return;
            }
            tokio::time::sleep(RETRY_DELAY).await;
        }
    };
    tokio::select! {
        biased;
        _ = ending.changed() => {}
        _ = tokio::time::timeout(LAST_READER_PATIENCE, work) => {}
    }
}

async fn await_ending(ending: &mut watch::Receiver<Option<Ending>>) -> Ending {
    let set = ending.wait_for(Option::is_some).await;
    set.ok().and_then(|it| *it).unwrap_or(Ending::Stop)
}

/// Waits until this node has become the reader.
async fn stand_by(source: &Source, origin: Origin) -> Result<Reader<'_>, SubjectError> {
    let one_of_all = SubscribeOptions::default().queue_group("standby");
    let mut offers = source.listen(Role::Standby, one_of_all).await?;
    let offer = tokio::select! {
        offer = offers.receive() => Some(offer.ok_or(BusError::Closed)?),
        () = await_vacancy(source) => None,
    };
    drop(offers);
    match offer {
        Some(offer) => Reader::succeed(source, handover::follow(source, &offer).await?).await,
        None => Reader::take_over(source, || origin.unread_since_ms()).await,
    }
}
