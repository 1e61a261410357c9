//! [`Signature`]: the name and the parameters of a method, and how two versions of them compare.

use std::ops::Range;
use std::sync::Arc;

use serde::{Deserialize, Serialize};

use super::parameters::{self, Need, Parameter};

/// The name and the parameters of a method. It is displayed as `add(cents, note)`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(from = "String", into = "String")]
pub struct Signature {
    method: String,
    parameters: Vec<Parameter>,
    text: Arc<str>,
}

impl From<String> for Signature {
    fn from(text: String) -> Signature {
        Signature::parse(&text)
    }
}

impl From<Signature> for String {
    fn from(signature: Signature) -> String {
        signature.text.to_string()
    }
}

impl std::fmt::Display for Signature {
    fn fmt(&self, formatter: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(
            formatter,
            "{}({})",
            self.method,
            Vec::from_iter(self.names()).join(", ")
        )
    }
}

impl Signature {
    fn new(method: &str, parameters: Vec<Parameter>) -> Signature {
        let list = Vec::from_iter(parameters.iter().map(Parameter::text)).join(",");
        Signature {
            method: method.to_owned(),
            text: format!("{method}({list})").into(),
            parameters,
        }
    }

    /// Reads the parameters of a method from its source.
    pub(crate) fn of_source(method: &str, source: &str) -> Signature {
        Signature::new(method, parameters::read(source))
    }

    /// Reads a name and a parameter list, such as a [`Signature::text`].
    pub fn parse(text: &str) -> Signature {
        let (method, list) = text.split_at(text.find('(').unwrap_or(text.len()));
        Signature::of_source(method.trim(), list)
    }

    /// Returns the method's name.
    pub fn method(&self) -> &str {
        &self.method
    }

    /// Returns the form in which it is stored.
    pub fn text(&self) -> &Arc<str> {
        &self.text
    }

    /// Returns whether its only parameter is the pattern of an object.
    pub fn takes_one_object(&self) -> bool {
        matches!(&self.parameters[..], [only] if only.form() == Some('{'))
    }

    /// Returns the number of parameters.
    pub fn count(&self) -> usize {
        self.parameters.len()
    }

    /// Returns whether so many arguments cover the required parameters.
    pub fn accepts(&self, count: usize) -> bool {
        self.parameters
            .iter()
            .skip(count)
            .all(|it| it.need != Need::Required)
    }

    /// Returns the first parameter that cannot be `undefined`, and that so many arguments do not cover.
    pub(crate) fn missing_parameter(&self, count: usize) -> Option<&str> {
        let mut rest = self.parameters.iter().skip(count);
        rest.find(|it| it.excludes_undefined()).map(|it| &*it.name)
    }

    fn names(&self) -> impl Iterator<Item = &str> {
        self.parameters.iter().map(|it| it.name.as_str())
    }

    fn has_rest(&self) -> bool {
        self.names().any(|name| name.starts_with("..."))
    }

    pub(super) fn has_names_of(&self, other: &Signature) -> bool {
        self.names().eq(other.names())
    }

    /// Returns how many of `count` arguments have a parameter.
    pub(super) fn used(&self, count: usize) -> usize {
        if self.has_rest() {
            count
        } else {
            count.min(self.count())
        }
    }

    /// Returns whether `new` has each of its parameters, at any position.
    pub(super) fn is_within(&self, new: &Signature) -> bool {
        self.names().all(|name| new.names().any(|it| it == name))
    }

    /// Returns whether `new` has no other parameter at any of these positions.
    pub(super) fn keeps_names(&self, new: &Signature, positions: Range<usize>) -> bool {
        let pairs = self.parameters.iter().zip(&new.parameters);
        pairs
            .take(positions.end)
            .skip(positions.start)
            .all(|(old, new)| new.continues(old))
    }

    /// Returns the position at which it first occurs among `versions`.
    pub(super) fn first_in(&self, versions: &[Signature]) -> Option<usize> {
        versions.iter().position(|it| it.has_names_of(self))
    }

    /// Returns the `versions` from its last occurrence on.
    pub(super) fn onward<'v>(&self, versions: &'v [Signature]) -> &'v [Signature] {
        let own = versions.iter().rposition(|it| it.has_names_of(self));
        &versions[own.unwrap_or(versions.len())..]
    }

    /// Returns whether one of the `later` versions has removed a parameter whose position `new` gives to another.
    pub(super) fn has_lost_position(
        &self,
        new: &Signature,
        count: usize,
        later: &[Signature],
    ) -> bool {
        later.iter().any(|it| {
            !self.keeps_names(new, it.used(count)..count)
                && self.fits(&it.with_latest_names(later), count)
        })
    }

    /// Returns whether `new` would ignore an argument because the addition of its parameter has been undone.
    pub(super) fn has_undone_argument(
        &self,
        new: &Signature,
        count: usize,
        versions: &[Signature],
    ) -> bool {
        let ignores = |it: &Signature| it.used(count) < self.used(count);
        let earlier = &versions[..self.first_in(versions).unwrap_or(0)];
        ignores(new) && versions.last().is_some_and(ignores) && earlier.iter().any(ignores)
    }

    /// Returns whether it begins with the parameters for which a call has arguments.
    pub(super) fn extends(&self, call: &Signature, count: usize) -> bool {
        self.names().take(count).eq(call.names().take(count))
    }

    /// Iterates over the needs of the parameters of `new` that a call has not known of, or was free to omit.
    fn omitted<'a>(&'a self, new: &'a Signature, count: usize) -> impl Iterator<Item = Need> + 'a {
        let without_argument = new.parameters.iter().enumerate().skip(count);
        without_argument
            .filter(|(at, _)| {
                self.parameters
                    .get(*at)
                    .is_none_or(|old| old.need == Need::Optional)
            })
            .map(|(_, it)| it.need)
    }

    pub(super) fn may_lack_argument(&self, new: &Signature, count: usize) -> bool {
        self.omitted(new, count).any(|need| need == Need::Unknown)
    }

    /// Returns whether the first `count` arguments mean the same to `new`, and are enough for it.
    pub(super) fn fits(&self, new: &Signature, count: usize) -> bool {
        let mut is_renamed = false;
        for (at, old) in self.parameters.iter().enumerate().take(count) {
            let successor = new.parameters.get(at);
            if successor.is_some_and(|it| it.continues(old)) {
                continue;
            }
            let has_moved = new.parameters.iter().any(|it| it.shares_name_with(old));
            let is_displaced = successor
                .is_some_and(|new| self.parameters.iter().any(|it| it.shares_name_with(new)));
            if has_moved || is_displaced {
                return false;
            }
            let Some(successor) = successor else {
                continue;
            };
            let has_closer_name = new.parameters.iter().any(|it| {
                it.likeness(old) > successor.likeness(old)
                    && !self.parameters.iter().any(|known| it.continues(known))
            });
            // An inserted parameter needs a default, which a rename has no reason to add.
            let looks_inserted = new.count() > self.count()
                && successor.need == Need::Optional
                && old.need != Need::Optional;
            if has_closer_name || looks_inserted || !successor.can_rename(old) {
                return false;
            }
            is_renamed = true;
        }
        if is_renamed && self.has_shifted(new, count) {
            return false;
        }
        // Beside a new name, a longer or shorter list may hide an insertion or a removal at any position.
        let removed = self.parameters.iter().skip(new.count());
        let added = new.parameters.iter().skip(self.count());
        let is_ambiguous = is_renamed
            && !(self.has_rest() || new.has_rest())
            && (self.used(count) > new.count()
                || removed.chain(added).any(|it| it.need != Need::Optional));
        !is_ambiguous && self.omitted(new, count).all(|need| need != Need::Required)
    }

    /// Returns whether a parameter after the first `count` has another position in `new`. That shows an insertion or a
    /// removal before it, even to a call that omits its argument.
    fn has_shifted(&self, new: &Signature, count: usize) -> bool {
        let mut later = self.parameters.iter().enumerate().skip(count);
        later.any(|(at, old)| {
            let position = new.parameters.iter().position(|it| it.continues(old));
            position.is_some_and(|position| position != at)
        })
    }

    /// Returns for each parameter of `new` the position of the one with its name, unless that needs a guess.
    pub(super) fn positions_in(&self, new: &Signature, count: usize) -> Option<Vec<Option<usize>>> {
        let position = |new: &Parameter| self.parameters.iter().position(|old| new.continues(old));
        let positions: Vec<_> = new.parameters.iter().map(position).collect();
        let is_filled = |(new, at): (&Parameter, &Option<usize>)| {
            new.need == Need::Optional
                || at.is_some_and(|at| at < count || self.parameters[at].need != Need::Optional)
        };
        let may_be_renamed =
            positions.contains(&None) && (0..count).any(|at| !positions.contains(&Some(at)));
        let is_unclear = may_be_renamed || self.has_rest() || new.has_rest();
        (!is_unclear && new.parameters.iter().zip(&positions).all(is_filled)).then_some(positions)
    }

    /// Takes the names that `other` has at the same positions.
    pub(super) fn named_like(&self, other: &Signature) -> Signature {
        let mut parameters = self.parameters.clone();
        for (own, other) in parameters.iter_mut().zip(&other.parameters) {
            own.name.clone_from(&other.name);
        }
        Signature::new(&self.method, parameters)
    }

    /// Applies the renames of parameters since this was one of the `versions`. Without that, a rename in one deploy would
    /// hide a reordering in another.
    pub(super) fn with_latest_names(&self, versions: &[Signature]) -> Signature {
        self.renamed_along(self.onward(versions))
    }

    /// Applies the renames of parameters in the `later` versions.
    pub(super) fn renamed_along(&self, later: &[Signature]) -> Signature {
        let mut parameters = self.parameters.clone();
        let steps = std::iter::once(self).chain(later).zip(later);
        for (before, after) in steps.filter(|(before, after)| before.fits(after, before.count())) {
            for own in &mut parameters {
                let mut pairs = before.names().zip(after.names());
                if let Some((_, name)) = pairs.find(|(name, _)| *name == own.name) {
                    name.clone_into(&mut own.name);
                }
            }
        }
        Signature::new(&self.method, parameters)
    }
}
