//! The methods of actors and workflow classes, and how calls that were written for another version reach them.
//!
//! Shards deliver calls by these rules, so they are part of the semantics.

mod parameters;
mod reversal;
mod signature;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use js::data::Data;
use serde::{Deserialize, Serialize};

pub use signature::Signature;

/// Ends an entry of `formerly` which declares that old arguments are right as they are.
const BY_POSITION: &str = "by position";

/// The signatures with which each method has been deployed, oldest first.
pub type History = BTreeMap<String, Vec<Signature>>;

/// The calls that a version of a class accepts.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
pub struct Interface {
    methods: BTreeMap<String, Signature>,
    formers: Vec<Former>,
}

/// An entry of the option `formerly`.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
struct Former {
    /// The method that old calls name.
    name: String,
    /// Its parameters, if the entry lists them.
    signature: Option<Signature>,
    is_by_position: bool,
    /// The method that takes those calls.
    target: String,
}

/// The way in which a call is delivered.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Route {
    /// The method that runs.
    pub method: String,
    /// For each of its parameters, the position of the argument. `None` if the arguments stay as they are.
    positions: Option<Vec<Option<usize>>>,
    /// Whether the method has a further parameter without a type or a default, which it may need.
    pub is_doubtful: bool,
}

/// Returns the method that a message names, and the number of its arguments if it has a list of them.
pub fn call_in(message: &Data) -> Option<(String, Option<usize>)> {
    let method = message.property("type")?.as_text()?.to_string_lossy();
    let arguments = message.property("args").and_then(Data::as_array);
    Some((method, arguments.map(<[Data]>::len)))
}

fn versions<'h>(history: &'h History, method: &str) -> &'h [Signature] {
    history.get(method).map_or(&[], Vec::as_slice)
}

impl Route {
    fn to(method: &str) -> Route {
        Route {
            method: method.to_owned(),
            positions: None,
            is_doubtful: false,
        }
    }

    /// Returns the message that the method gets, or `None` if it is the same.
    pub fn apply(&self, message: &Data) -> Option<Data> {
        let Data::Object(object) = message else {
            return None;
        };
        if self.positions.is_none() && call_in(message)?.0 == self.method {
            return None;
        }
        let mut fields = object.properties().clone();
        fields.insert("type".into(), Data::text(self.method.as_str()));
        if let Some(positions) = &self.positions
            && let Some(given) = message.property("args").and_then(Data::as_array)
        {
            let argument = |at: &Option<usize>| {
                at.and_then(|at| given.get(at))
                    .cloned()
                    .unwrap_or(Data::Undefined)
            };
            fields.insert(
                "args".into(),
                Data::array(positions.iter().map(argument).collect()).ok()?,
            );
        }
        Data::object(fields).ok()
    }
}

impl Interface {
    /// `formerly` has a line `METHOD=ENTRY` for each entry of that option.
    pub(crate) fn new(methods: impl Iterator<Item = Signature>, formerly: &str) -> Interface {
        let entries = formerly.lines().filter_map(|line| line.split_once('='));
        let formers = entries.map(|(target, entry)| {
            let signature = Signature::parse(entry);
            Former {
                name: signature.method().to_owned(),
                signature: entry.contains('(').then_some(signature),
                is_by_position: entry.ends_with(BY_POSITION),
                target: target.to_owned(),
            }
        });
        Interface {
            methods: methods.map(|it| (it.method().to_owned(), it)).collect(),
            formers: formers.collect(),
        }
    }

    /// Returns the signature of a method.
    pub fn method(&self, name: &str) -> Option<&Signature> {
        self.methods.get(name)
    }

    /// Iterates over the methods.
    pub fn methods(&self) -> impl Iterator<Item = &Signature> {
        self.methods.values()
    }

    /// Returns whether a method has this [`Signature::text`].
    pub fn has(&self, text: &str) -> bool {
        let method = text.split_once('(').and_then(|(name, _)| self.method(name));
        method.is_some_and(|it| **it.text() == *text)
    }

    /// Iterates over the former and the present name of each entry of `formerly`.
    pub fn renames(&self) -> impl Iterator<Item = (&str, &str)> {
        self.formers
            .iter()
            .map(|it| (it.name.as_str(), it.target.as_str()))
    }

    /// Iterates over the names for which `next` may treat a call differently.
    pub fn changed_in<'a>(&'a self, next: &'a Interface) -> impl Iterator<Item = &'a str> {
        let differs = move |name: &str| self.method(name) != next.method(name);
        let formers = self.formers.iter().filter(move |it| {
            !next.formers.contains(it) || differs(&it.target) || differs(&it.name)
        });
        let methods = self
            .methods
            .keys()
            .map(String::as_str)
            .filter(move |name| differs(name));
        methods.chain(formers.map(|it| it.name.as_str()))
    }

    /// Finds the method for a call with `count` arguments that was written for the signature `written`.
    pub fn route(&self, written: &Signature, count: usize, history: &History) -> Option<Route> {
        let name = written.method();
        if self.has(written.text()) {
            return Some(Route::to(name));
        }
        let past = versions(history, name);
        let latest = |signature: &Signature| signature.with_latest_names(past);
        let call = latest(written);
        let own = self.method(name).map(latest).filter(|own| {
            call.fits(own, count)
                && !call.has_lost_position(own, count, written.onward(past))
                && !written.has_undone_argument(own, count, past)
        });
        // If an entry and the method differ only in names, the calls of later versions are meant for the method.
        let applies = |entry: &&Signature| {
            let order = entry.first_in(past).zip(written.first_in(past));
            own.is_none() || order.is_none_or(|(entry, written)| written <= entry)
        };
        let formers = || self.formers.iter().filter(|it| it.name == name);
        let listed = || {
            formers().filter_map(|it| Some((it, latest(it.signature.as_ref().filter(applies)?))))
        };
        let similar = listed().find(|(_, listed)| listed.has_names_of(&call));
        if let Some(former) = self.entry_for(written).or(similar.map(|(it, _)| it)) {
            return self.follow(former, &call, count, history);
        }
        if let Some(own) = &own {
            return Some(Route {
                is_doubtful: call.may_lack_argument(own, count),
                ..Route::to(name)
            });
        }
        // An entry also covers the earlier versions of its signature.
        if let Some((former, _)) = listed().find(|(_, listed)| listed.extends(&call, count)) {
            return self.follow(former, &call, count, history);
        }
        let former = formers().find(|it| it.signature.is_none())?;
        if call.has_lost_position(self.method(&former.target)?, count, written.onward(past)) {
            return None;
        }
        self.follow(former, &call, count, history)
    }

    /// Returns whether a call reaches a method that ignores one of its arguments, without an entry that allows that.
    pub fn drops_argument(&self, written: &Signature, count: usize) -> bool {
        let route = self.route(written, count, &History::new());
        let own = route.and_then(|it| self.method(&it.method));
        self.entry_for(written).is_none()
            && own.is_some_and(|it| it.used(count) < written.used(count))
    }

    /// Returns the entry that lists exactly these parameters.
    fn entry_for(&self, written: &Signature) -> Option<&Former> {
        self.formers.iter().find(|it| {
            it.name == written.method()
                && it
                    .signature
                    .as_ref()
                    .is_some_and(|it| it.has_names_of(written))
        })
    }

    fn follow(
        &self,
        former: &Former,
        call: &Signature,
        count: usize,
        history: &History,
    ) -> Option<Route> {
        let present = self.method(&former.target)?;
        let mut route = Route::to(&former.target);
        if former.is_by_position {
            return Some(route);
        }
        let versions = versions(history, &former.target);
        let latest = present.with_latest_names(versions);
        let is_renamed = former.target != former.name;
        let adapt = |named: &Signature| {
            if is_renamed {
                named.renamed_along(versions)
            } else {
                call.clone()
            }
        };
        let Some(listed) = &former.signature else {
            // A new name alone does not allow other parameters.
            let call = adapt(call);
            let fits =
                call.fits(&latest, count) && !call.has_lost_position(&latest, count, versions);
            return fits.then_some(route);
        };
        let named = call.named_like(listed);
        let (call, target) = if named.is_within(present) {
            (named.clone(), present)
        } else {
            (adapt(&named), &latest)
        };
        if !call.fits(target, count) {
            route.positions = Some(call.positions_in(target, count)?);
            return Some(route);
        }
        // The entry asks for arguments by name, so another name counts as a rename only if it came later.
        let was_alike = is_renamed
            && versions.iter().any(|it| it.has_names_of(listed))
            && call.keeps_names(target, 0..count);
        (was_alike || named.keeps_names(present, 0..count)).then_some(route)
    }

    /// Describes each entry of `formerly` whose calls cannot be told from those of a present method, as the predicate
    /// of a sentence about the worker.
    pub fn ambiguities(&self) -> impl Iterator<Item = String> {
        self.formers.iter().filter_map(|former| {
            let Former { name, target, signature, .. } = former;
            let own = self.method(name).filter(|_| name != target)?;
            signature.as_ref().is_none_or(|it| it.has_names_of(own)).then(|| {
                format!(
                    "has `{own}`, whose calls cannot be told from those that `formerly` sends to `{target}`; rename \
                     `{name}`, or list the former parameters in the entry and give a present one another name"
                )
            })
        })
    }

    /// Finds the method for a call of a former name whose signature is unknown.
    pub fn route_by_name(
        &self,
        name: &str,
        count: Option<usize>,
        history: &History,
    ) -> Option<Route> {
        let former = self.formers.iter().rfind(|it| it.name == name)?;
        match versions(history, name)
            .last()
            .or(former.signature.as_ref())
            .zip(count)
        {
            Some((written, count)) => self.route(written, count, history),
            None => Some(Route::to(&former.target)),
        }
    }

    /// Describes why a call has no route, as the predicate of a sentence about the worker.
    pub fn mismatch(&self, written: &Signature) -> String {
        match self.successor(written) {
            Some(own) => format!("has `{own}` instead of `{written}`"),
            None => format!("has no method `{}`", written.method()),
        }
    }

    fn successor(&self, written: &Signature) -> Option<&Signature> {
        let renamed = || self.renames().find(|(name, _)| *name == written.method());
        self.method(written.method())
            .or_else(|| self.method(renamed()?.1))
    }

    /// Describes the decisions that would give a call a route.
    pub fn remedy(&self, written: &Signature) -> String {
        let Some(own) = self.successor(written) else {
            return format!(
                "if it was renamed, add `formerly: {{ NEW: \"{}\" }}`, and otherwise keep it",
                written.method()
            );
        };
        let name = own.method();
        let by_name =
            format!("add `formerly: {{ {name}: \"{written}\" }}` to pass the arguments by name");
        let first = match written.positions_in(own, written.count()) {
            Some(_) => by_name,
            None => format!(
                "add a method that converts the arguments, with `formerly: {{ METHOD: \"{written}\" }}`; or keep the \
                 parameters' names, give each new one a default, and {by_name}"
            ),
        };
        format!("{first}; if they are right as they are, write \"{written} {BY_POSITION}\"")
    }
}
