//! Reports the messages that a stream has deleted before they were read, or that no worker can accept.
//!
//! A gap is stored before the floor passes it, so that a crash cannot hide it. The floor is then stored too, so that the next reader
//! does not count the same messages again.

use std::collections::BTreeSet;

use cluster::record::StreamMark;
use cluster::system::GapCause;

use super::consumer::StreamError;
use super::delivery::Delivery;

/// Follows the numbers of the messages that a reader sees.
pub(super) struct Losses<'a> {
    delivery: &'a Delivery<'a>,
    /// The messages that earlier readers have delivered, which the stream may have deleted for that reason.
    accepted: &'a BTreeSet<StreamMark>,
    /// The number of the last message that was read or missed. `None` if the start of the stream is unknown.
    read: Option<u64>,
    /// The time of the last message that was read.
    read_ns: u64,
    /// The last number that no shard will accept, until a stored floor has reached it.
    unstored: Option<u64>,
}

impl<'a> Losses<'a> {
    pub(super) fn new(
        delivery: &'a Delivery<'a>,
        accepted: &'a BTreeSet<StreamMark>,
        read: Option<u64>,
    ) -> Self {
        Losses {
            delivery,
            accepted,
            read,
            read_ns: delivery.window.floor().0.time_ns.max(delivery.created_ns),
            unstored: None,
        }
    }

    /// Notes the next message, before it is added to the window.
    pub(super) async fn note_read(&mut self, mark: StreamMark) {
        self.note_deleted(mark.sequence - 1).await;
        (self.read, self.read_ns) = (Some(mark.sequence), mark.time_ns);
    }

    /// Notes that the stream has no unread message up to the number `through`.
    pub(super) async fn note_deleted(&mut self, through: u64) {
        let Some(read) = self.read.filter(|it| *it < through) else {
            return;
        };
        self.read = Some(through);
        let gap = read + 1..=through;
        let delivered = self.accepted.iter().filter(|it| gap.contains(&it.sequence));
        let count = (through - read).saturating_sub(delivered.count() as u64);
        if count == 0 {
            return;
        }
        let Delivery {
            gateway,
            status,
            window,
            ..
        } = self.delivery;
        (status.record_gap(gateway, GapCause::Deleted, self.read_ns, count)).await;
        // Their times are unknown, so the floor keeps its own.
        let mark = StreamMark {
            sequence: through,
            time_ns: 0,
        };
        window.add(mark, 0).await;
        window.finish([mark], 0);
        self.unstored = Some(through);
    }

    /// Notes a message that no shard will accept, before the window passes it.
    pub(super) async fn note_invalid(&mut self, mark: StreamMark) {
        let Delivery {
            gateway, status, ..
        } = self.delivery;
        (status.record_gap(gateway, GapCause::Invalid, mark.time_ns, 1)).await;
        self.unstored = Some(mark.sequence);
    }

    /// Stores the floor if it has passed the dropped messages. A quiet stream has no batch that would do so.
    pub(super) async fn store_floor(&mut self) -> Result<(), StreamError> {
        let floor = self.delivery.window.floor().0;
        match self.unstored.take_if(|it| *it <= floor.sequence) {
            Some(_) => self.delivery.store_floor().await,
            None => Ok(()),
        }
    }
}
