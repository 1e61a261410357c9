//! Tells who has drawn an idempotency key at random. A run that is restored from a backup would draw another.
//!
//! The draws of the current turn are known exactly. Of earlier turns, `runtime.outside.uuids` keeps the latest UUIDs, each
//! as the digits of its last group, followed by a mark for the package that drew it.

use std::fmt::Write;

use crate::tasks::turn::Scheduler;
use crate::tasks::turn::randomness::{DIGITS_MIN, last_words, package_at};
use crate::tasks::turn::tries::{property, set};
use js::data::value::HeapId;
use js::image::{Intrinsic, Slot};

const UUIDS: &str = "uuids";
const REMEMBERED_MAX: usize = 32;
const ENTRY_BYTES: usize = DIGITS_MIN + 4;

#[derive(Clone, Copy)]
pub(in crate::tasks::turn) enum Drawer {
    /// A package, for a request of its own.
    Package,
    Script,
}

impl Drawer {
    pub(in crate::tasks::turn) fn name(self) -> &'static str {
        match self {
            Drawer::Package => "package",
            Drawer::Script => "script",
        }
    }
}

fn mark_of(package: Option<u64>) -> String {
    package.map_or_else(|| "none".into(), |hash| format!("{:04x}", hash as u16))
}

impl Scheduler<'_, '_> {
    /// Returns the record with the UUIDs of earlier turns, and their entries. A stored program has none.
    fn remembered_uuids(&self) -> Option<(HeapId, String)> {
        let record = property(self.machine, Intrinsic::Runtime.id(), "outside")?.as_node()?;
        let entries = property(self.machine, record, UUIDS)?.as_text()?;
        Some((record, entries.to_string_lossy()))
    }

    pub(in crate::tasks::turn) fn remember_uuids(&mut self) {
        let Some(draws) = &self.changes.draws else {
            return;
        };
        let mut tails = draws.uuid_tails().peekable();
        let Some((record, mut entries)) = tails.peek().and_then(|_| self.remembered_uuids()) else {
            return;
        };
        for (tail, package) in tails {
            // Writing to a string cannot fail.
            let _ = write!(entries, "{tail:0DIGITS_MIN$x}{}", mark_of(package));
        }
        let latest = &entries[entries.len().saturating_sub(REMEMBERED_MAX * ENTRY_BYTES)..];
        set(self.machine, record, UUIDS, Slot::Text(latest.into()));
    }

    /// Implements the operation `drawerOf`.
    pub(in crate::tasks::turn) fn drawer_of(&mut self, key: &str) -> Option<Drawer> {
        if let Some(draw) = self.draw_in(key) {
            return Some(draw.package.map_or(Drawer::Script, |_| Drawer::Package));
        }
        let (_, entries) = self.remembered_uuids()?;
        let mark = last_words(key).find_map(|word| {
            let tail = word.get(word.len().checked_sub(DIGITS_MIN)?..)?;
            let all = entries.as_bytes().as_chunks::<ENTRY_BYTES>().0.iter();
            all.map(|entry| entry.split_at(DIGITS_MIN))
                .find(|(digits, _)| digits.eq_ignore_ascii_case(tail.as_bytes()))
                .map(|(_, mark)| mark)
        })?;
        // An SDK can wait between the draw and its request, whereas a generator of ids has returned to the script.
        let functions = self.machine.running_functions();
        let mut senders = functions.filter_map(|function| package_at(self.machine, function));
        let is_own = senders.any(|package| mark_of(Some(package)).as_bytes() == mark);
        Some(if is_own {
            Drawer::Package
        } else {
            Drawer::Script
        })
    }
}
