//! The messages of a stream between the floor and the last one that was read.
//!
//! Its size bounds the reader's memory, the lists of accepted messages in the shards, and how far other keys can run ahead of an
//! instance that takes no messages.

use std::collections::VecDeque;

use cluster::record::StreamMark;
use parking_lot::Mutex;
use tokio::sync::Semaphore;

/// The size of a window, and the minimum size counted for a message, which together allow 2,048 messages.
const BYTES_MAX: usize = 32 << 20;
const MESSAGE_BYTES_MIN: usize = 16 << 10;

struct Slot {
    mark: StreamMark,
    bytes: usize,
    is_finished: bool,
}

struct Slots {
    floor: StreamMark,
    /// The latest backup cut after which a shard may have accepted a message.
    cut: u64,
    above: VecDeque<Slot>,
}

pub(super) struct Window {
    slots: Mutex<Slots>,
    free_bytes: Semaphore,
}

impl Window {
    pub(super) fn new(floor: StreamMark, cut: u64) -> Window {
        let above = VecDeque::new();
        Window {
            slots: Mutex::new(Slots { floor, cut, above }),
            free_bytes: Semaphore::new(BYTES_MAX),
        }
    }

    /// Returns the floor, and the cut that a shard must make before it stores it. Otherwise a backup could have a floor
    /// without one of its messages.
    pub(super) fn floor(&self) -> (StreamMark, u64) {
        let slots = self.slots.lock();
        (slots.floor, slots.cut)
    }

    /// Returns whether the floor waits for this message.
    pub(super) fn is_oldest(&self, mark: StreamMark) -> bool {
        self.slots.lock().above.front().map(|it| it.mark) == Some(mark)
    }

    /// Adds the next message of the stream, once there is space for it.
    pub(super) async fn add(&self, mark: StreamMark, bytes: usize) {
        let bytes = bytes.clamp(MESSAGE_BYTES_MIN, BYTES_MAX);
        let space = self.free_bytes.acquire_many(bytes as u32).await;
        space.expect("the window is never closed").forget();
        self.slots.lock().above.push_back(Slot {
            mark,
            bytes,
            is_finished: false,
        });
    }

    /// Records that messages need no further delivery. `cut` is the last backup cut of the shard that accepted them, if any.
    pub(super) fn finish(&self, marks: impl IntoIterator<Item = StreamMark>, cut: u64) {
        let mut slots = self.slots.lock();
        slots.cut = slots.cut.max(cut);
        for mark in marks {
            if let Ok(at) = slots.above.binary_search_by_key(&mark, |it| it.mark) {
                slots.above[at].is_finished = true;
            }
        }
        while let Some(slot) = slots.above.pop_front_if(|it| it.is_finished) {
            slots.floor = slots.floor.followed_by(slot.mark);
            self.free_bytes.add_permits(slot.bytes);
        }
    }
}

#[cfg(test)]
mod tests {
    use futures::FutureExt;

    use super::*;

    fn mark(sequence: u64, time_ns: u64) -> StreamMark {
        StreamMark { sequence, time_ns }
    }

    #[test]
    fn the_floor_and_the_space_wait_for_the_oldest_message() {
        let window = Window::new(mark(4, 40), 0);
        let add = |mark| window.add(mark, BYTES_MAX / 2).now_or_never();
        // The stream's clock is set back between the two messages.
        let (first, second, third) = (mark(5, 50), mark(7, 45), mark(8, 60));
        assert_eq!([add(first), add(second)], [Some(()); 2]);
        window.finish([second], 3);
        assert_eq!((window.floor().0, add(third)), (mark(4, 40), None));
        window.finish([first], 0);
        assert_eq!((window.floor(), add(third)), ((mark(7, 50), 3), Some(())));
    }
}
