//! Finds a wrong mixture: Old and New agree on an output, but Mixed differs.

use super::finding::{Deviation, Finding};
use super::outcome::{Outcome, Output, Place};
use super::ruins::quote;
use super::rules::{Comparison, is_same};
use super::scenes::Cue;
use super::world::Holder;

type Key = (String, Output);

/// Iterates over the requests that one outcome has and another lacks.
fn requests_beyond<'a>(one: &'a Outcome, other: &'a Outcome) -> impl Iterator<Item = &'a Key> {
    let requests = one.outputs.keys();
    requests.filter(|key| matches!(key.1, Output::Request(..)) && !other.outputs.contains_key(*key))
}

impl<'a> Comparison<'a> {
    /// Returns a request that only Old makes, if both have run to their ends.
    pub(super) fn missing_request(&self) -> Option<&'a Key> {
        if !self.old.is_whole() || !self.mixed.is_whole() {
            return None;
        }
        requests_beyond(self.old, self.mixed).next()
    }

    /// Returns a request that only Mixed makes, if Old has run to its end.
    fn extra_request(&self) -> Option<&'a Key> {
        if !self.old.is_whole() {
            return None;
        }
        requests_beyond(self.mixed, self.old).next()
    }

    /// Returns the places in which Mixed differs from Old, those of requests first.
    fn changed_places(&self) -> Vec<Place<'a>> {
        let mut places = self.old.places();
        let added = self.mixed.places().into_iter();
        // A new property is no change of an old one.
        places.extend(
            added.filter(|it| self.old.part_at(*it).is_none() && self.old.has_property_of(*it)),
        );
        let (own, is_cut) = (
            self.scene.instance.to_string(),
            self.old.is_cut || self.mixed.is_cut,
        );
        places.retain(|place| {
            let is_comparable = match place.output {
                Output::Request(..) | Output::Getter(_) => true,
                Output::Fields => !is_cut,
                // The results of other instances are numbered by calls that a deploy may add or remove.
                Output::Result => {
                    *place.instance == own && self.old.is_whole() && self.mixed.is_whole()
                }
            };
            is_comparable
                && self.old.covers(*place)
                && self.mixed.covers(*place)
                && !is_same(self.old.part_at(*place), self.mixed.part_at(*place))
        });
        places.sort_by_key(|place| (place.output == &Output::Fields, place.output));
        places
    }

    /// Returns whether Mixed differs from Old in a way that New could show to be wrong.
    pub(super) fn has_changes(&self) -> bool {
        !self.changed_places().is_empty()
            || self.missing_request().or(self.extra_request()).is_some()
            || self.miscounted_request(self.old).is_some()
    }

    fn old_run(&self) -> Option<&'a Holder> {
        let has_run = |it: &&Holder| self.mixed.instances.contains(&it.address.to_string());
        let has_plan = |it: &&Holder| {
            self.scripts
                .change
                .plans
                .contains_key(&(it.address.name().to_owned(), it.program))
        };
        self.holders.iter().filter(has_run).find(has_plan)
    }

    /// Returns whether the scene is worth playing in New.
    pub(super) fn may_be_wrong_mixture(&self) -> bool {
        let is_new_run = matches!(self.scene.cue, Cue::Start(..));
        !is_new_run
            && self.old_run().is_some()
            && self.has_changes()
            && !self.has_outdated_arguments()
    }

    /// Finds a request that has moved between two workers, so that in Mixed both make it, or neither.
    fn miscounted_request(&self, new: &Outcome) -> Option<Deviation> {
        let mut keys = self.old.outputs.keys().chain(self.mixed.outputs.keys());
        keys.find_map(|key| {
            let Output::Request(destination, _) = &key.1 else {
                return None;
            };
            let is_to = |it: &&Key| matches!(&it.1, Output::Request(to, _) if to == destination);
            let count = |outcome: &Outcome| outcome.outputs.keys().filter(is_to).count();
            let (expected, actual) = (count(self.old), count(self.mixed));
            // A scene that has ended early may lack a request, but has none too many.
            let is_certain = actual > expected || self.mixed.is_whole();
            let effect = format!(
                "the {} would be sent {actual} times instead of {expected}",
                key.1
            );
            (is_certain && actual != expected && count(new) == expected)
                .then(|| Deviation::new(key, effect))
        })
    }

    fn changed_part(&self, new: &Outcome) -> Option<Deviation> {
        let mut places = self.changed_places().into_iter();
        let place = places.find(|it| {
            new.covers(*it)
                    && is_same(new.part_at(*it), self.old.part_at(*it))
                    // Items of collections that differ in their form agree only by chance.
                    && new.collection_of(*it) == self.old.collection_of(*it)
        })?;
        let Place {
            instance,
            output,
            path,
            ..
        } = place;
        let property = if path.is_empty() {
            String::new()
        } else {
            format!(" as `{path}`")
        };
        let [mixed, old] = [self.mixed, self.old].map(|it| quote(it.part_at(place)));
        let effect =
            format!("the {output} of {instance} would have {mixed}{property} instead of {old}");
        Some(Deviation::new(&(instance.clone(), output.clone()), effect))
    }

    /// Finds an output on which Old and `new` agree, and Mixed does not.
    pub(super) fn deviation(&self, new: &Outcome) -> Option<Deviation> {
        let missing = || {
            let key = self.missing_request()?;
            let effect = format!("{} would not send its {}", key.0, key.1);
            new.outputs
                .contains_key(key)
                .then(|| Deviation::new(key, effect))
        };
        let extra = || {
            let key = self.extra_request()?;
            let effect = format!("{} would send a further {}", key.0, key.1);
            (new.is_whole() && !new.outputs.contains_key(key)).then(|| Deviation::new(key, effect))
        };
        (self.changed_part(new))
            .or_else(missing)
            .or_else(extra)
            .or_else(|| self.miscounted_request(new))
    }

    pub(super) fn wrong_mixture(&self, new: &Outcome) -> Option<Finding> {
        Some(Finding::mixed_run(
            &self.old_run()?.address,
            self.deviation(new)?,
        ))
    }
}
