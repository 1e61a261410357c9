//! Conditions on the value of a label, and the parts of its ordered index that can satisfy them.

use serde::{Deserialize, Serialize};

use super::ranges::end_of;
use crate::keys::index::{NUMBER_VALUE, TEXT_VALUE, label_number, number_value, text_value};
use crate::record::LabelsRecord;

/// The encoded values `from ≤ value < until`.
pub(super) type Interval = (Vec<u8>, Vec<u8>);

/// A condition on one label, which an instance without that label does not meet.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub struct Condition {
    /// The label's name.
    pub label: String,
    /// The test of its value.
    pub test: Test,
}

/// A test of a label's value.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Test {
    /// It equals one of these.
    AnyOf(Vec<String>),
    /// It is a number that compares so with the number that has these bits.
    Number(Comparison, u64),
    /// Its text compares so with this one, by code points. A number is compared with the number in this text.
    Text(Comparison, String),
}

/// A comparison of a value with a bound.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub enum Comparison {
    /// `<`
    Less,
    /// `<=`
    LessOrEqual,
    /// `>`
    Greater,
    /// `>=`
    GreaterOrEqual,
}

impl Comparison {
    fn holds<T: PartialOrd>(self, value: &T, bound: &T) -> bool {
        match self {
            Comparison::Less => value < bound,
            Comparison::LessOrEqual => value <= bound,
            Comparison::Greater => value > bound,
            Comparison::GreaterOrEqual => value >= bound,
        }
    }

    /// Returns the matching values among those of the same kind as the encoded `bound`.
    fn interval(self, kind: u8, bound: Vec<u8>) -> Interval {
        match self {
            Comparison::Less => (vec![kind], bound),
            Comparison::LessOrEqual => (vec![kind], end_of(&bound)),
            Comparison::Greater => (end_of(&bound), vec![kind + 1]),
            Comparison::GreaterOrEqual => (bound, vec![kind + 1]),
        }
    }
}

impl Condition {
    pub(super) fn is_met_by(&self, record: &LabelsRecord) -> bool {
        record
            .labels
            .get(&self.label)
            .is_some_and(|value| match &self.test {
                Test::AnyOf(values) => values.contains(value),
                Test::Number(comparison, bits) => label_number(value)
                    .is_some_and(|it| comparison.holds(&it, &f64::from_bits(*bits))),
                // A bound from a form or a URL is text, but 1000 is still more than "500".
                Test::Text(comparison, bound) if record.numbers.contains(&self.label) => {
                    let numbers = value.parse::<f64>().ok().zip(bound.parse().ok());
                    numbers.is_some_and(|(value, bound)| comparison.holds(&value, &bound))
                }
                Test::Text(comparison, bound) => comparison.holds(value, bound),
            })
    }

    fn intervals(&self) -> Vec<Interval> {
        match &self.test {
            Test::AnyOf(values) => {
                let numbers = values
                    .iter()
                    .filter_map(|it| label_number(it))
                    .map(number_value);
                let texts = values.iter().map(|it| text_value(it));
                let mut values: Vec<Vec<u8>> = numbers.chain(texts).collect();
                values.sort();
                values.dedup();
                values.iter().map(|it| (it.clone(), end_of(it))).collect()
            }
            // A string that reads like a number is compared as one, and starts with a sign or a digit.
            Test::Number(comparison, bits) => vec![
                comparison.interval(NUMBER_VALUE, number_value(f64::from_bits(*bits))),
                (vec![TEXT_VALUE, b'-'], vec![TEXT_VALUE, b'9' + 1]),
            ],
            // Any number can match, and before semantics version 8, a string of digits was indexed among them.
            Test::Text(comparison, bound) => vec![
                (vec![NUMBER_VALUE], vec![TEXT_VALUE]),
                comparison.interval(TEXT_VALUE, text_value(bound)),
            ],
        }
    }
}

/// Returns disjoint intervals that contain every value of a label which meets the conditions.
pub(super) fn intervals_of(label: &str, conditions: &[Condition]) -> Vec<Interval> {
    let mut all = vec![(vec![NUMBER_VALUE], vec![TEXT_VALUE + 1])];
    for condition in conditions.iter().filter(|it| it.label == label) {
        let allowed = condition.intervals();
        let pairs = all
            .iter()
            .flat_map(|one| allowed.iter().map(move |other| (one, other)));
        let common = pairs.map(|(one, other)| ((&one.0).max(&other.0), (&one.1).min(&other.1)));
        let common = common.filter(|(from, until)| from < until);
        all = common
            .map(|(from, until)| (from.clone(), until.clone()))
            .collect();
    }
    all
}
