//! The compiled form of a pattern: instructions for the backtracking matcher, and their tables.
//!
//! Its size is proportional to the pattern, because Unicode properties are looked up and counted repetitions are loops.

use super::Flags;
use super::class::Class;
use crate::text::Text;

/// The value of a register that holds no position.
pub(super) const NOWHERE: u32 = u32::MAX;

/// The maximum of an unbounded repetition.
pub(super) const UNBOUNDED: u32 = u32::MAX;

/// A compiled regular expression.
#[derive(Debug)]
pub(crate) struct Program {
    pub(super) flags: Flags,
    pub(super) ops: Vec<Op>,
    pub(super) classes: Vec<Class>,
    pub(super) loops: Vec<Loop>,
    pub(super) runs: Vec<Run>,
    /// The groups of each backreference. There are several if alternatives share a group name.
    pub(super) references: Vec<Vec<u32>>,
    /// The number of registers. The first ones hold the start and end of each group.
    pub(super) registers: u32,
    /// The number of groups, including the whole match.
    pub(super) groups: u32,
    /// The group names with their groups, in source order.
    pub(super) names: Vec<(Text, Vec<u32>)>,
    /// The ASCII units that can start a match, if known.
    pub(super) first: Option<u128>,
    /// Whether every match starts at the beginning of the input.
    pub(crate) starts_at_beginning: bool,
}

/// An instruction. `back` is set inside a lookbehind, which matches backwards.
#[derive(Clone, Copy, Debug)]
pub(super) enum Op {
    /// Matches one character.
    One {
        single: Single,
        back: bool,
    },
    /// Matches a greedy repetition of one character.
    Run(u32),
    Jump(u32),
    /// Continues with the next instruction, and backtracks to this target on failure.
    Try(u32),
    /// Stores the position in a register.
    Save(u32),
    /// `^`
    Begin {
        multiline: bool,
    },
    /// `$`
    End {
        multiline: bool,
    },
    /// `\b` or `\B`. `class` holds the word characters.
    Boundary {
        negated: bool,
        class: u32,
    },
    /// `\1`, `\k<name>`
    Reference {
        table: u32,
        back: bool,
        fold: bool,
    },
    /// Resets the counter of a loop.
    LoopInit(u32),
    /// Chooses between another iteration and the exit.
    LoopEnter(u32),
    LoopIteration(u32),
    LoopEnd(u32),
    /// Starts a lookaround. `register` and its successor save the stack height and the position.
    Look {
        negative: bool,
        register: u32,
        after: u32,
    },
    /// Ends a lookaround whose body has matched.
    LookEnd {
        negative: bool,
        register: u32,
    },
    /// The end of the pattern.
    Match,
}

/// A test for one character.
#[derive(Clone, Copy, Debug)]
pub(super) enum Single {
    Exactly(u32),
    Class(u32),
    Any,
}

/// A general repetition.
#[derive(Debug)]
pub(super) struct Loop {
    pub(super) minimum: u32,
    pub(super) maximum: u32,
    pub(super) is_greedy: bool,
    /// The index of its `LoopEnter`.
    pub(super) enter: u32,
    /// The index of the instruction after the loop.
    pub(super) exit: u32,
    /// The register that counts iterations.
    pub(super) counter: u32,
    /// The register that holds the start position of the iteration, if an iteration can be empty.
    pub(super) start_register: Option<u32>,
    /// The range of the registers of nested groups, which each iteration resets.
    pub(super) inside: (u32, u32),
}

/// A greedy repetition of one character.
#[derive(Debug)]
pub(super) struct Run {
    pub(super) single: Single,
    pub(super) minimum: u32,
    pub(super) maximum: u32,
    pub(super) back: bool,
}

impl Program {
    /// Returns the group names with their groups, in source order.
    pub(crate) fn names(&self) -> &[(Text, Vec<u32>)] {
        &self.names
    }

    /// Frees spare capacity, for which the bounds in `size` leave no room.
    pub(super) fn shrink_to_fit(&mut self) {
        self.ops.shrink_to_fit();
        self.classes.shrink_to_fit();
        self.loops.shrink_to_fit();
        self.runs.shrink_to_fit();
    }

    #[cfg(test)]
    pub(super) fn byte_size(&self) -> usize {
        let each = |count: usize, bytes: usize| count * bytes;
        let classes = self.classes.iter().map(Class::byte_size);
        let references = self.references.iter().map(|groups| 24 + groups.len() * 4);
        let names = self.names.iter();
        let names = names.map(|(name, groups)| 64 + name.byte_size() + groups.len() * 4);
        each(self.ops.capacity(), size_of::<Op>())
            + each(self.loops.capacity(), size_of::<Loop>())
            + each(self.runs.capacity(), size_of::<Run>())
            + classes.chain(references).chain(names).sum::<usize>()
    }
}
