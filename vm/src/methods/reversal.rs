//! Reverses `formerly`, for the calls that reach an older version of a class than they were written for.

use super::{History, Interface, Route, Signature};

impl Route {
    /// Returns the number of arguments that the method gets from a call with `count` of them.
    pub fn passed(&self, count: usize) -> usize {
        self.positions.as_ref().map_or(count, Vec::len)
    }

    /// Returns the route that has the effect of `earlier` and then of this one.
    #[must_use]
    pub fn after(mut self, earlier: Option<&Route>) -> Route {
        if let Some(first) = earlier.and_then(|it| it.positions.as_ref()) {
            let source = |at: Option<usize>| first.get(at?).copied().flatten();
            self.positions = Some(match self.positions.take() {
                Some(second) => second.into_iter().map(source).collect(),
                None => first.clone(),
            });
        }
        self
    }
}

impl Interface {
    /// Returns the entries of `formerly` that concern a method, with the methods that they name, if there are any.
    pub fn entries_of(&self, method: &str) -> Option<Interface> {
        let is_linked =
            |name: &str| name == method || self.renames().any(|it| it == (name, method));
        let formers = Vec::from_iter(
            self.formers
                .iter()
                .filter(|it| is_linked(&it.name))
                .cloned(),
        );
        if formers.is_empty() {
            return None;
        }
        let mut methods = self.methods.clone();
        methods.retain(|name, _| is_linked(name));
        Some(Interface { methods, formers })
    }

    /// Returns whether this version declares that its method `written` differs from the one of that name in `older`,
    /// which in turn declares nothing about it.
    pub fn disowns(&self, older: &Interface, written: &Signature) -> bool {
        let old = older.method(written.method()).filter(|it| *it != written);
        let entry = old.and_then(|it| self.entry_for(it));
        entry.is_some_and(|it| it.target != it.name) && older.entry_for(written).is_none()
    }

    /// Makes a call of one of its methods a call of the former signature `old`, unless an argument would be lost.
    pub fn reverse(
        &self,
        old: &Signature,
        method: &str,
        count: usize,
        history: &History,
    ) -> Option<Route> {
        let written = self.method(method)?;
        let used = written.used(count);
        let forward = self
            .route(old, old.count(), history)
            .filter(|it| it.method == method)?;
        let mut route = Route::to(old.method());
        let Some(sources) = forward.positions else {
            let is_complete = old.used(count) >= used
                && old.accepts(count)
                && !written.may_lack_argument(old, count);
            return is_complete.then_some(route);
        };
        let position = |at: usize| sources.iter().position(|it| *it == Some(at));
        let mut positions = Vec::from_iter((0..old.count()).map(position));
        if positions.contains(&None) || (0..used).any(|at| !positions.contains(&Some(at))) {
            return None;
        }
        while positions.last().is_some_and(|at| *at >= Some(count)) {
            positions.pop();
        }
        route.positions = Some(positions);
        old.accepts(used).then_some(route)
    }

    /// Finds the method of an `older` version for a call of this one.
    pub fn route_back(
        &self,
        older: &Interface,
        method: &str,
        count: usize,
        history: &History,
    ) -> Option<Route> {
        self.formers
            .iter()
            .filter(|it| it.target == method)
            .find_map(|it| self.reverse(older.method(&it.name)?, method, count, history))
    }
}
