//! A map from addresses to reusable slots, indexed by the hash of the address.
//!
//! An address keeps its slot until the slot is freed. Hash collisions are chained.

use std::collections::BTreeMap;

use transport::Address;

/// A map from addresses to slots. Each slot holds a `T`, or nothing while the value is taken out.
pub(in crate::shard) struct SlotMap<T> {
    /// The first slot of each hash chain.
    first: BTreeMap<u64, usize>,
    slots: Vec<Slot<T>>,
    free: Vec<usize>,
}

struct Slot<T> {
    /// The address and its hash; `None` if the slot is free.
    owner: Option<(u64, Address)>,
    content: Option<T>,
    /// The next slot with the same hash.
    next: Option<usize>,
}

impl<T> Default for SlotMap<T> {
    fn default() -> Self {
        SlotMap {
            first: BTreeMap::new(),
            slots: Vec::new(),
            free: Vec::new(),
        }
    }
}

impl<T> SlotMap<T> {
    /// Returns the number of slots, including free ones.
    pub(in crate::shard) fn len(&self) -> usize {
        self.slots.len()
    }

    /// Iterates over the values that are not taken out.
    pub(in crate::shard) fn values(&self) -> impl Iterator<Item = &T> {
        self.slots.iter().filter_map(|slot| slot.content.as_ref())
    }

    pub(in crate::shard) fn find(&self, hash: u64, address: &Address) -> Option<usize> {
        let mut at = self.first.get(&hash).copied();
        while let Some(index) = at {
            let slot = &self.slots[index];
            if slot.owner.as_ref().is_some_and(|owner| owner.1 == *address) {
                break;
            }
            at = slot.next;
        }
        at
    }

    /// Assigns a slot to an address that has none.
    pub(in crate::shard) fn add(&mut self, hash: u64, address: Address) -> usize {
        let at = self.free.pop().unwrap_or(self.slots.len());
        let slot = Slot {
            next: self.first.insert(hash, at),
            owner: Some((hash, address)),
            content: None,
        };
        match self.slots.get_mut(at) {
            Some(free) => *free = slot,
            None => self.slots.push(slot),
        }
        at
    }

    pub(in crate::shard) fn content(&mut self, at: usize) -> &mut Option<T> {
        &mut self.slots[at].content
    }

    /// Frees a slot for another address.
    pub(in crate::shard) fn free(&mut self, at: usize) {
        let slot = &mut self.slots[at];
        slot.content = None;
        let next = slot.next.take();
        let (hash, _) = slot.owner.take().expect("a slot is freed once");
        let first = self.first.get(&hash).copied();
        let mut before = first.expect("an occupied slot is found by its hash");
        if before == at {
            match next {
                Some(next) => self.first.insert(hash, next),
                None => self.first.remove(&hash),
            };
        } else {
            while let Some(other) = self.slots[before].next.filter(|other| *other != at) {
                before = other;
            }
            self.slots[before].next = next;
        }
        self.free.push(at);
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use transport::Namespace;

    fn address(number: usize) -> Address {
        Address::instance(Namespace::default(), "A", number.to_string()).unwrap()
    }

    #[test]
    fn colliding_addresses_stay_distinct_in_any_order_of_removal() {
        for order in [[0, 1, 2, 3], [3, 2, 1, 0], [1, 3, 0, 2], [2, 0, 3, 1]] {
            let mut map = SlotMap::default();
            let hash = |number: usize| if number == 3 { 8 } else { 7 };
            for number in 0..4 {
                let at = map.add(hash(number), address(number));
                *map.content(at) = Some(number);
            }
            for (gone, number) in order.into_iter().enumerate() {
                let at = map.find(hash(number), &address(number)).unwrap();
                assert_eq!(map.content(at).take(), Some(number));
                map.free(at);
                for other in 0..4 {
                    let left = !order[..=gone].contains(&other);
                    let found = map.find(hash(other), &address(other));
                    assert_eq!(found.is_some(), left, "{order:?} {number} {other}");
                }
            }
            map.add(9, address(9));
            assert_eq!(map.len(), 4, "a free slot is reused");
        }
    }
}
