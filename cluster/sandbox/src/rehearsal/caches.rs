//! Finds a stale cache: a top-level variable that keeps a result of the old code across a deploy.
//!
//! The scene is played again with the variables of the modules in their initial state. If an output does not depend on that under
//! the deployed release, but does under the new one, then the new code would compute something else than it finds there.

use super::finding::Finding;
use super::outcome::{Outcome, Place};
use super::ruins::quote;
use super::rules::{Comparison, is_same};
use super::world::Holder;

impl<'a> Comparison<'a> {
    /// Returns an instance of the scene that takes changed top-level variables to the new code.
    pub(super) fn keeper_of_variables(&self) -> Option<&'a Holder> {
        self.holders.iter().find(|it| {
            let has_run = it.address == self.scene.instance
                || self.mixed.instances.contains(&it.address.to_string());
            has_run
                && !it.kept.is_empty()
                && self.scripts.is_new(it.program)
                && !self.scripts.raises_version(it.address.name())
        })
    }

    /// Compares the scene with its outcomes in Old and Mixed without the changes of top-level variables.
    pub(super) fn stale_cache(&self, keeper: &Holder, cleared: &[Outcome; 2]) -> Option<Finding> {
        let [old_cleared, mixed_cleared] = cleared;
        // The old code fills a cache again. Data that it does not touch in this scene is something else.
        let refilled = old_cleared.variables.get(&keeper.address.to_string())?;
        let names = Vec::from_iter(
            keeper
                .kept
                .iter()
                .filter(|it| refilled.contains(it))
                .cloned(),
        );
        let names = (!names.is_empty()).then(|| names.join("` or `"))?;
        self.old.places().into_iter().find_map(|place| {
            let (stale, fresh) = (self.mixed.part_at(place), mixed_cleared.part_at(place)?);
            if is_same(stale, Some(fresh)) || !is_same(self.old.part_at(place), old_cleared.part_at(place)) {
                return None;
            }
            let Place { instance, output, .. } = place;
            let worker = keeper.address.name();
            Some(Finding {
                cause: format!("the cache {names}"),
                problem: format!("{} keeps results of the old code in the top-level variable `{names}`", keeper.address),
                effect: Some(format!(
                    "the {output} of {instance} would still have {} instead of {}",
                    quote(stale),
                    quote(Some(fresh))
                )),
                remedy: format!(
                    "to empty it, edit its initial value, as from `new Map()` to `new Map([])`, and raise the option `version` of \
                     {worker}; to keep those results, only raise `version`"
                ),
            })
        })
    }
}
