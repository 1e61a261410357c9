//! Repeats the random values and the time in each try of a step, and recognises a turn's random values in requests.

use std::fmt::Write;

use super::{Changes, Scheduler};
use crate::tasks::inspect::module_of;
use crate::tasks::table::{KeySpace, Tag};
use js::bytecode::standard::FileOrigin;
use js::data::FunctionIndex;
use js::data::value::HeapId;
use js::machine::Machine;
use js::source::Lookup;
use xxhash_rust::xxh3::xxh3_64;

/// The number of draws that a turn remembers. A UUID from `Math.random` takes 31.
const DRAWS_MAX: usize = 1 << 16;

/// The number of hexadecimal digits by which a value is recognised, which is the length of a UUID's last group.
pub(super) const DIGITS_MIN: usize = 12;

/// The number of generated UUIDs that a key space remembers.
const GENERATED_MAX: usize = 64;
const UUID_TAIL: u64 = (1 << (4 * DIGITS_MIN)) - 1;

/// 64 random bits, and the code that drew them.
#[derive(Clone, Copy)]
pub(super) struct Draw {
    bits: u64,
    /// The hash of the name of the package that the script had called.
    pub(super) package: Option<u64>,
    /// The scope of the innermost step.
    pub(super) step: Option<HeapId>,
}

#[derive(Default)]
pub(super) struct Draws {
    all: Vec<Draw>,
    /// The ends of the UUIDs that later turns may send, each with the scope that generated it.
    uuids: Vec<(u64, Option<HeapId>)>,
    /// The 16 hexadecimal digits of each draw, and only the first of each, as `Math.random() * 16` gives. Both are
    /// filled in on demand.
    digits: String,
    first_digits: String,
}

impl Draws {
    pub(super) fn count(&self) -> usize {
        self.all.len()
    }

    /// Returns the end of each UUID, and the package that drew it.
    pub(super) fn uuid_tails(&self) -> impl Iterator<Item = (u64, Option<u64>)> {
        self.uuids.iter().map(|(tail, _)| {
            let draw = self.all.iter().find(|draw| draw.bits & UUID_TAIL == *tail);
            (*tail, draw.and_then(|draw| draw.package))
        })
    }

    /// Forgets a UUID that has only served as a library's idempotency key. Their number depends on retries and polls.
    pub(super) fn forget_uuid(&mut self, draw: Draw) {
        self.uuids
            .retain(|(tail, _)| *tail != draw.bits & UUID_TAIL);
    }

    /// Returns the draw from which a word of hexadecimal digits was made.
    pub(super) fn find_hex(&mut self, word: &str) -> Option<Draw> {
        let word = word.get(word.len().checked_sub(DIGITS_MIN)?..)?;
        for draw in &self.all[self.first_digits.len()..] {
            // Writing to a string cannot fail.
            let _ = write!(self.digits, "{:016x}", draw.bits);
            let _ = write!(self.first_digits, "{:x}", draw.bits >> 60);
        }
        let word = word.to_ascii_lowercase();
        let at = self.digits.find(&word).map(|at| at / 16);
        Some(self.all[at.or_else(|| self.first_digits.find(&word))?])
    }

    /// Like `find_hex`, but also recognises the digits after the point of a `Math.random()` in base 10, 16 or 36.
    pub(super) fn find(&mut self, word: &str) -> Option<Draw> {
        self.find_hex(word).or_else(|| {
            let forms = [(10_u32, 11), (16, 9), (36, 7)];
            forms.into_iter().find_map(|(base, length)| {
                let digits = u128::from_str_radix(word.get(..length as usize)?, base).ok()?;
                let scale = u128::from(base).pow(length);
                let mut draws = self.all.iter().copied();
                draws.find(|draw| ((u128::from(draw.bits) * scale) >> 64).abs_diff(digits) <= 1)
            })
        })
    }
}

/// Returns the last words of a text, in which a random id can be, from the end.
pub(super) fn last_words(text: &str) -> impl Iterator<Item = &str> {
    text.rsplit(|character: char| !character.is_ascii_alphanumeric())
        .take(8)
}

/// Returns the hash of the name of the package that contains a call site.
pub(super) fn package_at(machine: &Machine<'_>, function: FunctionIndex) -> Option<u64> {
    let code = machine.code;
    code.details(function)
        .filter(|details| details.origin == FileOrigin::Package)?;
    let (source, _) = code.sources.file_at(code.function(function).span.start)?;
    Some(xxh3_64(module_of(&source.name).as_bytes()))
}

/// Returns the outermost package that is running without the script's own code below it.
pub(super) fn called_package(machine: &Machine<'_>) -> Option<u64> {
    let origin = |function: &FunctionIndex| Some(machine.code.details(*function)?.origin);
    let functions = machine.running_functions();
    let packages = functions
        .take_while(|function| origin(function) != Some(FileOrigin::Script))
        .filter(|function| origin(function) == Some(FileOrigin::Package));
    package_at(machine, packages.last()?)
}

impl Changes {
    /// Returns the first time that the current step has read, during the turn in which its try first reads one. A
    /// package that continues on its own, for example to sign a request, gets the real time.
    pub(super) fn step_time(
        &mut self,
        machine: &Machine<'_>,
        turn: u64,
        now_ms: u64,
    ) -> Option<u64> {
        let ledger = &mut self.table.ledger;
        let at = machine
            .scopes_from(machine.state.scope)
            .find_map(|scope| ledger.step_at(scope))?;
        let mut callers = machine
            .running_functions()
            .filter_map(|function| machine.code.details(function));
        callers.find(|details| details.origin == FileOrigin::Script)?;
        let clock = &mut ledger.steps[at].clock;
        if clock.turn.is_none() && !clock.is_pinned {
            clock.time_ms = now_ms;
        }
        (*clock.turn.get_or_insert(turn) == turn).then_some(clock.time_ms)
    }

    /// Remembers random bytes. In a step, first replaces them with the next ones from the step's own seed, which
    /// `new_seed` provides on first use.
    pub(super) fn draw(
        &mut self,
        machine: &Machine<'_>,
        bytes: &mut [u8],
        is_secure: bool,
        new_seed: impl FnOnce() -> [u8; 16],
    ) {
        let ledger = &mut self.table.ledger;
        let mut scopes = machine.scopes_from(machine.state.scope);
        let step = scopes.find_map(|scope| ledger.step_at(scope));
        let step = step.map(|at| &mut ledger.steps[at]).map(|step| {
            let count = &mut step.draws[usize::from(is_secure)];
            *count = count.wrapping_add(1);
            blake3::Hasher::new()
                .update(step.seed.get_or_insert_with(new_seed))
                .update(&[u8::from(is_secure)])
                .update(&count.to_le_bytes())
                .finalize_xof()
                .fill(bytes);
            step.scope
        });
        let Draws { all, uuids, .. } = &mut **self.draws.get_or_insert_default();
        if let Ok(uuid) = <[u8; 16]>::try_from(&*bytes)
            && uuids.len() < GENERATED_MAX
        {
            uuids.push((
                u128::from_be_bytes(uuid) as u64 & UUID_TAIL,
                machine.state.scope,
            ));
        }
        if all.len() >= DRAWS_MAX {
            return;
        }
        let package = called_package(machine);
        all.extend(bytes.chunks(8).take(DRAWS_MAX - all.len()).map(|chunk| {
            let mut bits = [0; 8];
            bits[..chunk.len()].copy_from_slice(chunk);
            Draw {
                bits: u64::from_be_bytes(bits),
                package,
                step,
            }
        }));
    }
}

impl Scheduler<'_, '_> {
    /// Returns the draw of this turn whose digits end a text.
    pub(super) fn draw_in(&mut self, text: &str) -> Option<Draw> {
        let draws = self.changes.draws.as_mut()?;
        self.machine.scan(draws.count());
        last_words(text).find_map(|word| draws.find(word))
    }

    /// Remembers the UUIDs of this turn, because a restored run generates other ones and must still derive its old keys.
    pub(super) fn store_uuids(&mut self) {
        let Some(draws) = self.changes.draws.take() else {
            return;
        };
        for (tail, scope) in draws.uuids {
            let at = self.space_of(self.handler_of(scope));
            let generated = &mut self.ledger_mut().spaces[at].generated;
            if generated.len() < GENERATED_MAX && !generated.contains(&tail) {
                generated.push(tail);
            }
        }
    }

    /// Returns the UUIDs that the current work has generated in earlier turns.
    pub(super) fn earlier_uuids(&mut self) -> Vec<u64> {
        let spaces = &self.ledger().spaces;
        if spaces
            .tagged(KeySpace::WITH_UUIDS, Tag::SET)
            .next()
            .is_none()
        {
            return Vec::new();
        }
        let at = self.space_of(self.handler_of(self.machine.state.scope));
        self.ledger().spaces[at].generated.clone()
    }
}
