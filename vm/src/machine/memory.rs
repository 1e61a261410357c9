//! The arena of a turn, from which [`Value`](crate::data::value::Value)s borrow so that they can be `Copy`.
//!
//! A stored value keeps its address until the arena is cleared. The first few values need no allocation. The
//! interpreter meters memory; the arena does not. Later turns reuse its allocations, up to a bounded size.

use std::cell::{Cell, OnceCell};
use std::fmt;
use std::sync::{Mutex, PoisonError};

use smallvec::SmallVec;

use crate::data::Data;
use crate::heap::Heap;
use crate::machine::Calls;
use crate::regex::Scratch;
use crate::text::Text;

/// The capacity of the first chunk, which is stored inline.
const FIRST: usize = 8;

/// The largest chunk that is kept for the next turn.
const KEPT_MAX: usize = 4_096;

/// The number of further chunks. Their sizes double.
const SHELVES: usize = 28;

/// The frozen data and strings of one turn, and the interpreter's reusable buffers.
#[derive(Default)]
pub struct Memory {
    data: Shelves<Data>,
    texts: Shelves<Text>,
    room: Cell<Option<Box<Room>>>,
}

/// A pool of arenas from finished turns. They are boxed to avoid moving several hundred bytes per turn.
#[derive(Default)]
pub(crate) struct Spare(Mutex<SmallVec<[Box<Memory>; SPARE_MAX]>>);

/// The size of the pool. More concurrent turns are rare.
const SPARE_MAX: usize = 8;

impl Spare {
    /// Takes an empty arena.
    pub(crate) fn take(&self) -> Box<Memory> {
        let mut spare = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        spare.pop().unwrap_or_default()
    }

    /// Returns an arena to the pool.
    pub(crate) fn give_back(&self, mut memory: Box<Memory>) {
        memory.clear();
        let mut spare = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if spare.len() < SPARE_MAX {
            spare.push(memory);
        }
    }
}

impl Clone for Spare {
    fn clone(&self) -> Spare {
        Spare::default()
    }
}

impl fmt::Debug for Spare {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Spare")
    }
}

/// The empty, reusable buffers of an interpreter.
#[derive(Debug, Default)]
pub(crate) struct Room {
    pub(crate) heap: Heap<'static>,
    pub(crate) scratch: Scratch,
    pub(crate) calls: Calls<'static>,
}

impl Memory {
    /// Stores a value until the arena is cleared.
    #[inline]
    pub fn keep(&self, data: Data) -> &Data {
        self.data.keep(data)
    }

    /// Stores a string until the arena is cleared.
    #[inline]
    pub fn keep_text(&self, text: Text) -> &Text {
        self.texts.keep(text)
    }

    /// Drops all stored values, and keeps the allocations for the next turn.
    pub fn clear(&mut self) {
        self.data.clear();
        self.texts.clear();
    }

    /// Takes the buffers that the previous interpreter left.
    pub(crate) fn take_room(&self) -> Option<Box<Room>> {
        self.room.take()
    }

    /// Stores buffers for the next interpreter.
    pub(crate) fn give_back(&self, room: Box<Room>) {
        self.room.set(Some(room));
    }
}

/// A fixed-size chunk.
type Shelf<T> = Box<[OnceCell<T>]>;

/// An append-only collection whose elements never move.
#[derive(Debug)]
struct Shelves<T> {
    count: Cell<usize>,
    first: [OnceCell<T>; FIRST],
    others: OnceCell<Box<[OnceCell<Shelf<T>>; SHELVES]>>,
}

impl<T> Default for Shelves<T> {
    fn default() -> Self {
        Shelves {
            count: Cell::new(0),
            first: [const { OnceCell::new() }; FIRST],
            others: OnceCell::new(),
        }
    }
}

impl<T> Shelves<T> {
    #[inline]
    fn keep(&self, thing: T) -> &T {
        let at = self.count.get();
        self.count.set(at + 1);
        match self.first.get(at) {
            Some(place) => put(place, thing),
            None => self.keep_behind(at, thing),
        }
    }

    /// Stores a value in a heap chunk. Chunk n starts at index `FIRST << n`.
    fn keep_behind(&self, at: usize, thing: T) -> &T {
        let shelf = (at / FIRST).ilog2();
        let start = FIRST << shelf;
        let others = self
            .others
            .get_or_init(|| Box::new([const { OnceCell::new() }; SHELVES]));
        let shelf = others[shelf as usize]
            .get_or_init(|| std::iter::repeat_with(OnceCell::new).take(start).collect());
        put(&shelf[at - start], thing)
    }

    fn clear(&mut self) {
        let count = self.count.replace(0);
        self.first.iter_mut().take(count).for_each(drop_thing);
        if count > FIRST {
            self.clear_behind(count);
        }
    }

    /// Clears the heap chunks, and frees those larger than `KEPT_MAX`.
    fn clear_behind(&mut self, count: usize) {
        let Some(others) = self.others.get_mut() else {
            return;
        };
        for (shelf, places) in others.iter_mut().enumerate() {
            let start = FIRST << shelf;
            match places.get_mut() {
                None => break,
                Some(_) if start > KEPT_MAX => drop_thing(places),
                Some(places) => {
                    let used = count.saturating_sub(start);
                    places.iter_mut().take(used).for_each(drop_thing);
                }
            }
        }
    }
}

/// Stores a value in an empty cell.
#[inline(always)]
fn put<T>(place: &OnceCell<T>, thing: T) -> &T {
    let is_put = place.set(thing).is_ok();
    debug_assert!(is_put, "each cell is used once");
    place.get().expect("the cell was just filled")
}

fn drop_thing<T>(place: &mut OnceCell<T>) {
    place.take();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn things_stay_until_all_are_forgotten() {
        let mut memory = Memory::default();
        for count in [3, 1_000, 20_000, 5] {
            let kept: Vec<&Data> = (0..count)
                .map(|at| memory.keep(Data::Number(f64::from(at))))
                .collect();
            let texts: Vec<&Text> = (0..count)
                .map(|at| memory.keep_text(Text::from(format!("text {at}"))))
                .collect();
            for (at, (data, text)) in kept.into_iter().zip(texts).enumerate() {
                assert_eq!(*data, Data::Number(at as f64));
                assert_eq!(text.to_string(), format!("text {at}"));
            }
            memory.clear();
        }
    }
}
