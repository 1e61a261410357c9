//! Everything that exists only so that stored programs and logs compute what they always did.

pub mod messages;
mod predicates;
mod rules;

pub use rules::Rules;
