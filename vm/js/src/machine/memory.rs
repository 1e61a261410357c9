//! The arena of a turn, from which [`Value`](crate::data::value::Value)s borrow so that they can be `Copy`.
//!
//! A stored value keeps its address until the arena is cleared. The first few values need no allocation. The
//! interpreter meters memory; the arena does not. Later turns reuse its allocations, up to a bounded size.

use std::cell::{Cell, OnceCell};
use std::fmt;
use std::sync::{Arc, Mutex, PoisonError};

use num_bigint::BigInt;
use smallvec::SmallVec;

use crate::data::Data;
use crate::heap::HeapBuffers;
use crate::machine::Calls;
use crate::regex::Scratch;
use crate::text::Text;

/// The capacity of the first chunk, which is stored inline.
const FIRST: usize = 8;

/// The largest chunk that is kept for the next turn.
const KEPT_MAX: usize = 4_096;

/// The maximum number of heap chunks. Each is twice as large as the previous chunk.
const CHUNKS: usize = 28;

/// The number of strings that `share_text` remembers.
const RECENT: usize = 256;

/// The frozen data and strings of one turn, and the interpreter's reusable buffers.
#[derive(Default)]
pub struct Memory {
    data: Arena<Data>,
    texts: Arena<Text>,
    /// The positions in `texts` of strings that were recently read from nodes, by the hash of their identity.
    recent: OnceCell<Box<[Cell<u32>; RECENT]>>,
    bigints: OnceCell<Box<Arena<Arc<BigInt>>>>,
    buffers: Cell<Option<Box<Buffers>>>,
}

/// A pool of arenas from finished turns. They are boxed to avoid moving several hundred bytes per turn.
#[derive(Default)]
pub struct MemoryPool(Mutex<SmallVec<[Box<Memory>; POOL_MAX]>>);

/// The size of the pool. More concurrent turns are rare.
const POOL_MAX: usize = 8;

impl MemoryPool {
    /// Takes an empty arena.
    #[inline]
    pub fn take(&self) -> Box<Memory> {
        let mut pool = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        pool.pop().unwrap_or_default()
    }

    /// Returns an arena to the pool.
    #[inline]
    pub fn give_back(&self, mut memory: Box<Memory>) {
        memory.clear();
        let mut pool = self.0.lock().unwrap_or_else(PoisonError::into_inner);
        if pool.len() < POOL_MAX {
            pool.push(memory);
        }
    }
}

impl Clone for MemoryPool {
    fn clone(&self) -> MemoryPool {
        MemoryPool::default()
    }
}

impl fmt::Debug for MemoryPool {
    fn fmt(&self, formatter: &mut fmt::Formatter<'_>) -> fmt::Result {
        formatter.write_str("Spare")
    }
}

/// The empty, reusable buffers of an interpreter.
#[derive(Debug, Default)]
pub(crate) struct Buffers {
    pub(crate) heap: HeapBuffers,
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

    /// Returns a string that equals `text`. A loop that reads the same strings again does not make the arena grow.
    #[inline(never)]
    pub(crate) fn share_text(&self, text: &Text) -> &Text {
        let identity = text.identity();
        let recent = self
            .recent
            .get_or_init(|| Box::new([const { Cell::new(0) }; RECENT]));
        let position = &recent[(identity.wrapping_mul(0x9e37_79b9_7f4a_7c15) >> 56) as usize];
        match self.texts.get(position.get() as usize) {
            Some(kept) if kept.identity() == identity => kept,
            _ => {
                position.set(self.texts.count.get() as u32);
                self.texts.keep(text.clone())
            }
        }
    }

    /// Stores a BigInt until the arena is cleared.
    pub fn keep_bigint(&self, integer: Arc<BigInt>) -> &Arc<BigInt> {
        self.bigints.get_or_init(Box::default).keep(integer)
    }

    /// Drops all stored values, and keeps the allocations for the next turn.
    pub fn clear(&mut self) {
        self.data.clear();
        self.texts.clear();
        self.bigints.take();
    }

    /// Takes the buffers that the previous interpreter left.
    pub(crate) fn take_buffers(&self) -> Option<Box<Buffers>> {
        self.buffers.take()
    }

    /// Stores buffers for the next interpreter.
    #[inline]
    pub(crate) fn give_back(&self, buffers: Box<Buffers>) {
        self.buffers.set(Some(buffers));
    }
}

/// A fixed-size chunk.
type Chunk<T> = Box<[OnceCell<T>]>;

/// An append-only collection whose elements never move.
#[derive(Debug)]
struct Arena<T> {
    count: Cell<usize>,
    first: [OnceCell<T>; FIRST],
    others: OnceCell<Box<[OnceCell<Chunk<T>>; CHUNKS]>>,
}

impl<T> Default for Arena<T> {
    fn default() -> Self {
        Arena {
            count: Cell::new(0),
            first: [const { OnceCell::new() }; FIRST],
            others: OnceCell::new(),
        }
    }
}

impl<T> Arena<T> {
    #[inline]
    fn keep(&self, item: T) -> &T {
        let at = self.count.get();
        self.count.set(at + 1);
        match self.first.get(at) {
            Some(cell) => put(cell, item),
            None => self.keep_in_chunk(at, item),
        }
    }

    /// Stores a value in a heap chunk. Chunk n starts at index `FIRST << n`.
    #[inline]
    fn get(&self, at: usize) -> Option<&T> {
        let Some(chunk) = (at / FIRST).checked_ilog2() else {
            return self.first[at % FIRST].get();
        };
        let cells = self.others.get()?.get(chunk as usize)?.get()?;
        cells.get(at - (FIRST << chunk))?.get()
    }

    fn keep_in_chunk(&self, at: usize, item: T) -> &T {
        let chunk = (at / FIRST).ilog2();
        let start = FIRST << chunk;
        let others = self
            .others
            .get_or_init(|| Box::new([const { OnceCell::new() }; CHUNKS]));
        let chunk = others[chunk as usize]
            .get_or_init(|| std::iter::repeat_with(OnceCell::new).take(start).collect());
        put(&chunk[at - start], item)
    }

    fn clear(&mut self) {
        let count = self.count.replace(0);
        self.first.iter_mut().take(count).for_each(drop_item);
        if count > FIRST {
            self.clear_chunks(count);
        }
    }

    /// Clears the heap chunks, and frees those larger than `KEPT_MAX`.
    fn clear_chunks(&mut self, count: usize) {
        let Some(others) = self.others.get_mut() else {
            return;
        };
        for (chunk, cells) in others.iter_mut().enumerate() {
            let start = FIRST << chunk;
            match cells.get_mut() {
                None => break,
                Some(_) if start > KEPT_MAX => drop_item(cells),
                Some(cells) => {
                    let used = count.saturating_sub(start);
                    cells.iter_mut().take(used).for_each(drop_item);
                }
            }
        }
    }
}

/// Stores a value in an empty cell.
#[inline(always)]
fn put<T>(cell: &OnceCell<T>, item: T) -> &T {
    let is_put = cell.set(item).is_ok();
    debug_assert!(is_put, "each cell is used once");
    cell.get().expect("the cell was just filled")
}

fn drop_item<T>(cell: &mut OnceCell<T>) {
    cell.take();
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn values_stay_valid_until_cleared() {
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
