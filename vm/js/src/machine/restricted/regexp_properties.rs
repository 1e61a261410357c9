//! The `source` and flag properties of regular expressions.

use crate::data::value::Value;
use crate::machine::Machine;
use crate::regex::{Flags, RegExpData};
use crate::text::Text;

impl<'p> Machine<'p> {
    /// Returns an accessor property of `RegExp.prototype`, or `undefined` for any other key.
    pub(crate) fn regexp_property(&self, expression: &RegExpData, key: &Text) -> Value<'p> {
        let flag = match key.as_keyword().unwrap_or("") {
            "source" => return self.text(expression.escaped_source().clone()),
            "flags" => return self.text(expression.flags().to_string()),
            "hasIndices" => Flags::INDICES,
            "global" => Flags::GLOBAL,
            "ignoreCase" => Flags::IGNORE_CASE,
            "multiline" => Flags::MULTILINE,
            "dotAll" => Flags::DOT_ALL,
            "unicode" => Flags::UNICODE,
            "unicodeSets" => Flags::UNICODE_SETS,
            "sticky" => Flags::STICKY,
            _ => return Value::Undefined,
        };
        Value::boolean(expression.flags().has(flag))
    }
}
