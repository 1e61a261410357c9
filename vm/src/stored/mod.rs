//! Everything that exists only so that stored programs run as they did when they were compiled.

mod rules;

pub use js::stored::Rules;
pub use rules::{SAFE_RULES_EXPORTS, settings_exports};
