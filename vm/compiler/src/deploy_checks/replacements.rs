//! Finds the functions that use a new name in place of a property or a choice. A rehearsal relies on this for the code that it
//! has not reached.

use std::collections::BTreeSet;

use super::outline::{Outline, Unit};

/// A name that a function has ceased to use, and the one that it uses instead.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Replacement {
    /// The unit of the function.
    pub unit: String,
    /// The former name.
    pub gone: String,
    /// The new name.
    pub added: String,
    /// The offset of its use in the new program.
    pub offset: u32,
    /// For a property, the others that the function has read from the same object. `None` for a string that it compares with.
    pub siblings: Option<BTreeSet<String>>,
}

impl Outline {
    fn has_text(&self, text: &str) -> bool {
        let mut units = self.units.values();
        units.any(|it| it.texts.contains(text) || it.choices.contains_key(text))
    }

    /// Returns whether a read has moved to another function.
    fn gains_read(&self, new: &Outline, name: &str) -> bool {
        let mut readers = new.units.iter().filter(|(_, it)| it.reads(name));
        readers.any(|(unit, _)| self.units.get(unit).is_none_or(|old| !old.reads(name)))
    }

    /// Returns the pairs of properties with the offset of the second, and the object's other properties.
    fn replaced_reads(
        &self,
        new: &Outline,
        (unit, before, after): (&str, &Unit, &Unit),
    ) -> Vec<Replacement> {
        let mut found = Vec::new();
        for (object, names) in &before.reads {
            // The object may have another name now.
            let is_same = |other: &String| {
                other == object
                    || !after.reads.contains_key(object) && !before.reads.contains_key(other)
            };
            let objects = after
                .reads
                .iter()
                .filter(|(it, _)| is_same(it) && !after.receivers.contains(*it));
            let used = Vec::from_iter(objects.flat_map(|(_, names)| names));
            let is_gone = |name: &&String| {
                !before.receivers.contains(object)
                    && !after.reads(name)
                    && !self.gains_read(new, name)
            };
            for gone in names.keys().filter(is_gone) {
                let is_unread = !new.units.values().any(|it| it.reads(gone));
                let pairs = used.iter().filter(|(added, _)| {
                    (!before.reads(added) || self.is_successor(new, added, gone))
                        && (is_unread || new.writes(added))
                });
                found.extend(pairs.map(|(added, offset)| Replacement {
                    unit: unit.to_owned(),
                    gone: gone.clone(),
                    added: (*added).clone(),
                    offset: **offset,
                    siblings: Some(names.keys().filter(|it| *it != gone).cloned().collect()),
                }));
            }
        }
        found
    }

    /// Returns the replacements that lead to a `new` program.
    #[must_use]
    pub fn replacements(&self, new: &Outline) -> Vec<Replacement> {
        let mut found = Vec::new();
        for (unit, before, after) in self.changed_in(new) {
            found.extend(self.replaced_reads(new, (unit, before, after)));
            if let Some((added, offset)) = after.choices.iter().find(|(it, _)| !self.has_text(it)) {
                let gone = before.choices.keys().filter(|it| !new.has_text(it));
                found.extend(gone.map(|gone| Replacement {
                    unit: unit.to_owned(),
                    gone: gone.clone(),
                    added: added.clone(),
                    offset: *offset,
                    siblings: None,
                }));
            }
        }
        found
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;

    const SHOP: &str = "import { actor, remote, workflow } from 'troupe';
const net = visit => visit.cents - visit.rebate;
export const Till = actor(class {
  add(visit) { if (visit.status === 'paid') this.total = net(visit); }
  async check() { const answer = await fetch('https://bank.example'); return answer.status && answer.json(); }
});
export const Order = workflow(() => remote(Till, 1).add({ cents: 1, rebate: 0, status: 'paid' }));";

    fn outline(source: &str) -> Outline {
        let files = BTreeMap::from([("a.js".to_owned(), source.to_owned())]);
        let compiled = crate::compile_files("a.js", &files, &vm::BuildLimits::default());
        Outline::of(&compiled.unwrap().program)
    }

    #[test]
    fn a_helper_belongs_to_the_workers_that_call_it() {
        let shop = outline(SHOP);
        let workers = |unit: &str| Vec::from_iter(&shop.units[unit].workers);
        assert_eq!(workers("net"), ["Till"]);
        assert_eq!(workers("Order"), ["Order"]);
    }

    #[test]
    fn a_choice_in_a_constant_or_a_table_can_be_replaced_too() {
        for (constant, test, expected) in [
            ("const PAID = 'paid';", "status === PAID", "PAID"),
            ("const Is = { Paid: 'paid' };", "status !== Is.Paid", "Is"),
            ("const FINAL = ['paid'];", "FINAL.includes(status)", "FINAL"),
            ("const FEES = { paid: 1 };", "FEES[status]", "FEES"),
            ("", "['paid', 'void'].includes(status)", "Bill.check"),
            ("", "this.flags.includes('paid')", "Bill.check"),
            (
                "const Is = { Open: 'open', note: 'paid' };",
                "status === Is.Open",
                "",
            ),
        ] {
            let source = format!(
                "import {{ actor }} from 'troupe'; {constant}
                export const Bill = actor(class {{ check(status) {{ return {test}; }} }});"
            );
            let found = outline(&source).replacements(&outline(&source.replace("paid", "settled")));
            let units = String::from_iter(found.iter().map(|it| it.unit.as_str()));
            assert_eq!(units, expected, "{test}");
        }
    }

    #[test]
    fn only_a_name_that_takes_the_place_of_another_is_a_replacement() {
        for (from, to, expected) in [
            ("rebate", "discount", "net: rebate, discount"),
            ("'paid'", "'settled'", "Till.add: paid, settled"),
            (" - visit.rebate", "", ""),
            ("visit.rebate", "(visit.discount ?? visit.rebate)", ""),
            ("visit.cents", "visit.cents + (visit.tip ?? 0)", ""),
            ("answer.status", "answer.ok", ""),
            ("visit", "booking", ""),
        ] {
            let found = outline(SHOP).replacements(&outline(&SHOP.replace(from, to)));
            let lines = found
                .iter()
                .map(|it| format!("{}: {}, {}", it.unit, it.gone, it.added));
            assert_eq!(String::from_iter(lines), expected, "{from} becomes {to}");
        }
    }
}
