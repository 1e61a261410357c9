//! `JSON.parse` and `JSON.stringify`.
//!
//! Both traverse heap values with an explicit stack, so deep values do not use the native stack. An address is written
//! as `{ "$address": "NAME/KEY" }`.

mod parse;
mod stringify;
mod thaw;

pub(super) use stringify::to_json;
pub(super) use thaw::thaw;

use crate::builtins::support::natives;
use crate::machine::natives::Family;

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "JSON.parse" / 2 => parse::parse;
        "JSON.stringify" / 3 => stringify::stringify;
    },
    constants: &[],
};
