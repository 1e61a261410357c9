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
    /// Sets the deadline to `time` from now.
    pub(super) fn start(&self, time: Duration) {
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
pub(super) enum PromiseError<'js> {
    /// It was rejected, or the call threw before returning a promise.
    Thrown(Value<'js>),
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
    /// Returns the engine's callback for when a promise is rejected, and for when that rejection is handled later.
    pub(super) fn tracker(self: &Rc<Self>) -> RejectionTracker {
        let rejections = self.clone();
        Box::new(move |ctx, promise, reason, is_handled| {
            if is_handled {
                rejections.remove(&ctx, &promise);
            } else {
                let rejection = (
                    Persistent::save(&ctx, promise),
                    Persistent::save(&ctx, reason),
                );
                rejections.open.borrow_mut().push(rejection);
            }
        })
    }

    fn remove<'js>(&self, ctx: &Ctx<'js>, promise: &Value<'js>) {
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
) -> Result<(), PromiseError<'js>> {
    let promise = called
        .catch(ctx)
        .map_err(|error| classify(error, deadline))?;
    while promise.state() == PromiseState::Pending {
        if deadline.passed.get() || deadline.is_over() {
            return Err(PromiseError::TimedOut);
        }
        if !ctx.execute_pending_job() {
            return Err(PromiseError::Stuck);
        }
    }
    rejections.remove(ctx, promise.as_value());
    match promise.result::<Value<'js>>() {
        Some(result) => {
            let result = result.catch(ctx);
            result.map_err(|error| classify(error, deadline)).map(drop)
        }
        None => Err(PromiseError::Stuck),
    }
}

/// Classifies a caught error. After the deadline, any error counts as a timeout.
pub(super) fn classify<'js>(error: CaughtError<'js>, deadline: &Deadline) -> PromiseError<'js> {
    if deadline.passed.get() {
        return PromiseError::TimedOut;
    }
    match error {
        CaughtError::Exception(exception) => PromiseError::Thrown(exception.into_value()),
        CaughtError::Value(value) => PromiseError::Thrown(value),
        CaughtError::Error(error) => PromiseError::Engine(error),
    }
}
