//! Finds a wrong mixture: Old and New agree on an output, but Mixed differs.

use super::finding::Finding;
use super::outcome::{Outcome, Output};
use super::rules::{Comparison, Difference, is_same};
use super::scenes::Cue;
use super::scripts::worker_of;
use super::world::Holder;

impl<'a> Comparison<'a> {
    /// Returns a request that only Old makes, if both have run to their ends.
    pub(super) fn missing_request(&self) -> Option<&'a (String, Output)> {
        let is_whole = [self.old, self.mixed]
            .iter()
            .all(|it| !it.is_blind && !it.is_cut);
        let mut requests = self
            .old
            .outputs
            .keys()
            .filter(|key| matches!(key.1, Output::Request(..)));
        requests
            .find(|key| !self.mixed.outputs.contains_key(*key))
            .filter(|_| is_whole)
    }

    /// Returns a request that only Mixed makes, if Old has run to its end.
    fn extra_request(&self) -> Option<&'a (String, Output)> {
        let mut requests = self
            .mixed
            .outputs
            .keys()
            .filter(|key| matches!(key.1, Output::Request(..)));
        requests
            .find(|key| !self.old.outputs.contains_key(*key))
            .filter(|_| !self.old.is_blind && !self.old.is_cut)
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
        let differs = self.differences().next().is_some()
            || self.missing_request().or(self.extra_request()).is_some()
            || self.miscounted_request(self.old).is_some();
        let is_new_run = matches!(self.scene.cue, Cue::Start(..));
        differs && !is_new_run && self.old_run().is_some() && !self.has_outdated_arguments()
    }

    /// Finds a request that has moved between two workers, so that in Mixed both make it, or neither.
    fn miscounted_request(&self, new: &Outcome) -> Option<(&'a (String, Output), String)> {
        let mut keys = self.old.outputs.keys().chain(self.mixed.outputs.keys());
        keys.find_map(|key| {
            let Output::Request(destination, _) = &key.1 else {
                return None;
            };
            let is_to = |it: &&(String, Output)| matches!(&it.1, Output::Request(to, _) if to == destination);
            let count = |outcome: &Outcome| outcome.outputs.keys().filter(is_to).count();
            let (expected, actual) = (count(self.old), count(self.mixed));
            // A scene that has ended early may lack a request, but has none too many.
            let is_certain = actual > expected || !self.mixed.is_blind && !self.mixed.is_cut;
            let effect = format!("the {} would be sent {actual} times instead of {expected}", key.1);
            (is_certain && actual != expected && count(new) == expected).then_some((key, effect))
        })
    }

    pub(super) fn wrong_mixture(&self, new: &Outcome) -> Option<Finding> {
        let agrees = |it: &Difference<'_>| {
            new.outputs
                .get(it.key)
                .is_some_and(|parts| is_same(parts.get(it.path), Some(it.old)))
        };
        let changed = self
            .differences()
            .find(agrees)
            .map(|it| (it.key, it.to_string()));
        let missing = self
            .missing_request()
            .filter(|key| new.outputs.contains_key(*key));
        let missing = missing.map(|key| (key, format!("{} would not send its {}", key.0, key.1)));
        let extra = self
            .extra_request()
            .filter(|key| !new.outputs.contains_key(*key) && !new.is_blind && !new.is_cut);
        let extra = extra.map(|key| (key, format!("{} would send a further {}", key.0, key.1)));
        let repeated = || self.miscounted_request(new);
        let ((instance, output), effect) = changed.or(missing).or(extra).or_else(repeated)?;
        let run = &self.old_run()?.address;
        Some(Finding {
            cause: format!("{} {output}", worker_of(instance)),
            problem: format!("{run} keeps its old code, and goes wrong together with the new code, although each release is right by itself"),
            effect: Some(effect),
            remedy: "keep the meaning of the values that they exchange, or move the waiting runs with `troupe deploy --migrate`".to_owned(),
        })
    }
}
