//! A router builder that requires a permission for every route.

use axum::Router;
use axum::extract::Request;
use axum::handler::Handler;
use axum::middleware::{Next, from_fn};
use axum::routing::{MethodRouter, delete, get, post};

use super::{Context, gate};
use crate::access::Need;

/// A set of routes.
pub(super) struct Routes {
    router: Router<Context>,
    /// Whether the node has access rules. If not, the authorization layer is omitted.
    has_rules: bool,
    #[cfg(test)]
    pub(super) all: Vec<(&'static str, &'static str)>,
}

impl Routes {
    pub(super) fn new(has_rules: bool) -> Routes {
        Routes {
            router: Router::new(),
            has_rules,
            #[cfg(test)]
            all: Vec::new(),
        }
    }

    /// Adds a `GET` route.
    pub(super) fn get<T: 'static>(
        self,
        path: &'static str,
        need: Need,
        by: impl Handler<T, Context>,
    ) -> Routes {
        self.with("get", path, need, get(by))
    }

    /// Adds a `POST` route.
    pub(super) fn post<T: 'static>(
        self,
        path: &'static str,
        need: Need,
        by: impl Handler<T, Context>,
    ) -> Routes {
        self.with("post", path, need, post(by))
    }

    /// Adds a `DELETE` route.
    pub(super) fn delete<T: 'static>(
        self,
        path: &'static str,
        need: Need,
        by: impl Handler<T, Context>,
    ) -> Routes {
        self.with("delete", path, need, delete(by))
    }

    /// Returns the finished router.
    pub(super) fn router(self) -> Router<Context> {
        self.router
    }

    #[cfg_attr(not(test), expect(unused_variables, reason = "only tests list them"))]
    fn with(
        mut self,
        method: &'static str,
        path: &'static str,
        need: Need,
        by: MethodRouter<Context>,
    ) -> Routes {
        let check = from_fn(move |request: Request, next: Next| gate::check(need, request, next));
        let by = match self.has_rules {
            true => by.layer(check),
            false => by,
        };
        self.router = self.router.route(path, by);
        #[cfg(test)]
        self.all.push((method, path));
        self
    }
}
