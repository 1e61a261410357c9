//! Regular expression searches under the turn's limits, and the `lastIndex` of frozen regular expressions.
//!
//! A frozen regular expression (captured, or in state) has `lastIndex` 0 whenever a command calls a script function.
//! The index is stored by pattern and flags, so it does not depend on which values share memory.

use std::collections::BTreeMap;

use super::Machine;
use crate::codes;
use crate::data::ErrorKind;
use crate::data::value::Value;
use crate::error::Trap;
use crate::limits::Limit;
use crate::regex::{Budget, Captures, Exhausted, Flags, RegExpData, SearchStart, search};
use crate::text::Text;

/// The nonzero `lastIndex` values of frozen regular expressions, by pattern and flags.
pub(super) type LastIndices<'p> = BTreeMap<(Text, Flags), Value<'p>>;

/// The fixed cost of a search, in instructions.
const SEARCH_INSTRUCTIONS: u64 = 4;

impl<'p> Machine<'p> {
    /// Prepares a call from a command or an option, which must not see earlier calls: resets the `lastIndex` of frozen
    /// regular expressions, and all changes to module state.
    #[inline]
    pub fn begin_isolated_call(&mut self) {
        if self.is_standard() {
            let steps = self.heap.nodes.discard_writes();
            if steps > 0 {
                self.spend_on_copy(steps);
            }
            self.state.protects_modules = true;
            self.state.watch.below = u32::MAX;
        }
        if !self.last_indices.is_empty() {
            self.last_indices.clear();
        }
    }

    /// Returns the `lastIndex` of a frozen regular expression.
    pub(crate) fn frozen_last_index(&self, expression: &RegExpData) -> Value<'p> {
        if self.last_indices.is_empty() {
            return Value::number(0.0);
        }
        let key = (expression.source().clone(), expression.flags());
        let index = self.last_indices.get(&key).cloned();
        index.unwrap_or_else(|| Value::number(0.0))
    }

    pub(super) fn set_frozen_last_index(
        &mut self,
        expression: &RegExpData,
        index: Value<'p>,
    ) -> Result<(), Trap> {
        let key = (expression.source().clone(), expression.flags());
        if index.as_number() == Some(0.0) {
            self.last_indices.remove(&key);
            return Ok(());
        }
        self.charge(64)?;
        self.last_indices.insert(key, index);
        Ok(())
    }

    /// Records that the turn creates or uses a regular expression, which it may then store.
    pub(crate) fn note_pattern(&mut self) {
        self.heap.nodes.bounds_patterns_closely = self.semantics.bounds_patterns_closely();
    }

    /// Returns the first match at or after a position, or only at that position if the search is anchored.
    pub(crate) fn search(
        &mut self,
        expression: &RegExpData,
        text: &Text,
        mut from: SearchStart,
    ) -> Result<Option<Captures>, Trap> {
        self.note_pattern();
        self.spend(SEARCH_INSTRUCTIONS + expression.source().len() as u64 / 16)?;
        let program = match expression.program(self.semantics) {
            Ok(program) => program,
            Err(error) => {
                let message = format!("Invalid regular expression: {error}");
                return Err(self.error(ErrorKind::SyntaxError, message));
            }
        };
        from.is_anchored |= program.starts_at_beginning && self.shares_text(text.len());
        let (limits, used) = (self.limits, self.used_since_renewal());
        let mut budget = Budget {
            steps: limits.turn_regex_steps.saturating_sub(used.regex_steps),
            bytes: limits
                .turn_allocated_bytes
                .saturating_sub(used.allocated_bytes),
        };
        let before = budget;
        let found = search(program, text, from, &mut self.scratch, &mut budget);
        self.regex_steps += before.steps - budget.steps;
        self.allocated_bytes += before.bytes - budget.bytes;
        found.map_err(|exhausted| match exhausted {
            Exhausted::Steps => self.limit_exceeded(codes::LIMIT_REGEX, Limit::TurnRegexSteps),
            Exhausted::Bytes => self.limit_exceeded(codes::LIMIT_MEMORY, Limit::TurnAllocatedBytes),
        })
    }
}
