//! Runs the engine's job queue until a promise settles or the test times out.

use std::cell::{Cell, RefCell};
use std::rc::Rc;
use std::time::{Duration, Instant};

use rquickjs::promise::PromiseState;
use rquickjs::runtime::{InterruptHandler, RejectionTracker};
use rquickjs::{CatchResultExt, CaughtError, Ctx, Error, Persistent, Promise, Value};

/// The time limit of the code that is currently running.
#[derive(Default)]
pub(super) struct Deadline {
    at: Cell<Option<Instant>>,
    passed: Cell<bool>,
}

impl Deadline {
    /// Restarts the timer.
    pub(super) fn begin(&self, time: Duration) {
        self.at.set(Instant::now().checked_add(time));
        self.passed.set(false);
    }

    fn is_over(&self) -> bool {
        let over = self.at.get().is_some_and(|at| Instant::now() >= at);
        self.passed.set(self.passed.get() || over);
        over
    }

    /// Returns the handler that the engine calls between instructions, which stops infinite loops.
    pub(super) fn interrupt(self: &Rc<Self>) -> InterruptHandler {
        let deadline = self.clone();
        Box::new(move || deadline.is_over())
    }
}

/// The reason why a promise was not fulfilled.
pub(super) enum Trouble<'js> {
    /// It was rejected, or the call threw before returning a promise.
    Thrown(Value<'js>),
    /// The engine failed.
    Engine(Error),
    TimedOut,
    /// The promise is pending and the job queue is empty.
    Stuck,
}

type Rejection = (Persistent<Value<'static>>, Persistent<Value<'static>>);

/// Unhandled promise rejections, with their reasons.
#[derive(Default)]
pub(super) struct Rejections {
    open: RefCell<Vec<Rejection>>,
}

impl Rejections {
    /// Returns the callback through which the engine reports rejections, and handlers that are attached later.
    pub(super) fn tracker(self: &Rc<Self>) -> RejectionTracker {
        let rejections = self.clone();
        Box::new(move |ctx, promise, reason, is_handled| {
            if is_handled {
                rejections.forget(&ctx, &promise);
            } else {
                let rejection = (
                    Persistent::save(&ctx, promise),
                    Persistent::save(&ctx, reason),
                );
                rejections.open.borrow_mut().push(rejection);
            }
        })
    }

    fn forget<'js>(&self, ctx: &Ctx<'js>, promise: &Value<'js>) {
        let is_other = |(known, _): &Rejection| {
            let known = known.clone().restore(ctx);
            known.map_or(true, |known| known != *promise)
        };
        self.open.borrow_mut().retain(is_other);
    }

    /// Clears all rejections and returns the reason of the first.
    pub(super) fn take<'js>(&self, ctx: &Ctx<'js>) -> Option<Value<'js>> {
        let all = std::mem::take(&mut *self.open.borrow_mut());
        let (_, reason) = all.into_iter().next()?;
        reason.restore(ctx).ok()
    }
}

/// Runs jobs until the promise that a call returned has settled.
pub(super) fn settle<'js>(
    ctx: &Ctx<'js>,
    called: rquickjs::Result<Promise<'js>>,
    deadline: &Deadline,
    rejections: &Rejections,
) -> Result<(), Trouble<'js>> {
    let promise = called
        .catch(ctx)
        .map_err(|error| trouble(error, deadline))?;
    while promise.state() == PromiseState::Pending {
        if deadline.passed.get() || deadline.is_over() {
            return Err(Trouble::TimedOut);
        }
        if !ctx.execute_pending_job() {
            return Err(Trouble::Stuck);
        }
    }
    rejections.forget(ctx, promise.as_value());
    match promise.result::<Value<'js>>() {
        Some(result) => {
            let result = result.catch(ctx);
            result.map_err(|error| trouble(error, deadline)).map(drop)
        }
        None => Err(Trouble::Stuck),
    }
}

/// Classifies a caught error. After the deadline, any error counts as a timeout.
pub(super) fn trouble<'js>(error: CaughtError<'js>, deadline: &Deadline) -> Trouble<'js> {
    if deadline.passed.get() {
        return Trouble::TimedOut;
    }
    match error {
        CaughtError::Exception(exception) => Trouble::Thrown(exception.into_value()),
        CaughtError::Value(value) => Trouble::Thrown(value),
        CaughtError::Error(error) => Trouble::Engine(error),
    }
}
