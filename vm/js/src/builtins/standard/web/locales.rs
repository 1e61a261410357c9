//! The parts of `Intl` that need large tables: time zones, collation and text segmentation.
//!
//! Their results are part of the semantics, so `Cargo.toml` pins the versions of these libraries.

use icu_collator::options::{AlternateHandling, CaseLevel, CollatorOptions, Strength};
use icu_collator::{Collator, CollatorPreferences};
use icu_locale_core::Locale;
use unicode_segmentation::UnicodeSegmentation;

use super::bytes::utf8_of;
use crate::builtins::support::{argument, natives};
use crate::data::value::Value;
use crate::machine::natives::Family;
use crate::machine::standard::Completion;
use crate::machine::{Machine, is_truthy};
use crate::time_zones::{self, TimeZones};

pub(super) static FAMILY: Family = Family {
    natives: natives! {
        "#native.timeZoneNames" / 0 => |machine, _, _| {
            machine.spend(time_zones::names().len() as u64)?;
            let names = time_zones::names().map(|name| machine.new_text(name));
            let names = names.collect::<Result<_, _>>()?;
            machine.new_array(names)
        };
        "#native.timeZoneOffset" / 2 => time_zone_offset;
        "#native.collate" / 5 => collate;
        "#native.segmentEnds" / 2 => segment_ends;
    },
    constants: &[],
};

/// The instructions for finding a time zone or a collation table.
const LOOKUP_INSTRUCTIONS: u64 = 100;
/// The start of 2025, until which the names of zones in the locale data match every release of the rules.
const NAMED_UNTIL_SECONDS: i64 = 1_735_689_600;

fn time_zone_offset<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    machine.spend(LOOKUP_INSTRUCTIONS)?;
    let name = utf8_of(machine, argument(arguments, 0))?;
    let zones = TimeZones::active(machine.limits.time_zones.as_ref(), machine.semantics);
    let Some(zone) = zones.zone(&name) else {
        return Ok(Value::Undefined);
    };
    let seconds = (machine.to_number(argument(arguments, 1))? / 1000.0).floor() as i64;
    let offset = zone.offset_at(seconds);
    let mut parts = vec![
        Value::number(offset.seconds.into()),
        Value::number(offset.daylight_seconds as f64),
        machine.new_text(offset.abbreviation.as_str())?,
    ];
    let named = TimeZones::Legacy
        .zone(&name)
        .filter(|_| seconds >= NAMED_UNTIL_SECONDS);
    if named
        .map(|zone| zone.offset_at(seconds))
        .is_some_and(|named| {
            named.seconds != offset.seconds
                || named.daylight_seconds > offset.daylight_seconds.max(0)
        })
    {
        parts.push(true.into());
    }
    machine.new_array(parts)
}

fn collate<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let left = machine.to_text(argument(arguments, 0))?;
    let right = machine.to_text(argument(arguments, 1))?;
    machine.spend(LOOKUP_INSTRUCTIONS + 4 * (left.len() + right.len()) as u64)?;
    let locale = utf8_of(machine, argument(arguments, 2))?;
    let mut options = CollatorOptions::default();
    let sensitivity = utf8_of(machine, argument(arguments, 3))?;
    options.strength = Some(match sensitivity.as_str() {
        "base" | "case" => Strength::Primary,
        "accent" => Strength::Secondary,
        _ => Strength::Tertiary,
    });
    options.case_level = (sensitivity == "case").then_some(CaseLevel::On);
    options.alternate_handling = Some(if is_truthy(argument(arguments, 4)) {
        AlternateHandling::Shifted
    } else {
        AlternateHandling::NonIgnorable
    });
    let preferences = locale.parse::<Locale>().map(CollatorPreferences::from);
    let Some(Ok(collator)) = preferences
        .ok()
        .map(|found| Collator::try_new(found, options))
    else {
        return Err(machine.range_error(format!("no collation for the locale `{locale}`")));
    };
    let order = collator.compare_utf16(&left.to_units(), &right.to_units());
    Ok(Value::number(f64::from(order as i8)))
}

/// Returns the end of each segment, in UTF-16 units.
fn segment_ends<'p>(
    machine: &mut Machine<'p>,
    _: &Value<'p>,
    arguments: &[Value<'p>],
) -> Completion<'p> {
    let text = utf8_of(machine, argument(arguments, 0))?;
    machine.spend(8 * text.len() as u64)?;
    let segments: Vec<&str> = match utf8_of(machine, argument(arguments, 1))?.as_str() {
        "word" => text.split_word_bounds().collect(),
        "sentence" => text.split_sentence_bounds().collect(),
        _ => text.graphemes(true).collect(),
    };
    let ends = segments.into_iter().scan(0, |end, segment| {
        *end += segment.encode_utf16().count();
        Some(Value::number(*end as f64))
    });
    machine.new_array(ends.collect())
}
