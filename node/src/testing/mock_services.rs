//! The native functions through which a mock service rejects a call or leaves it pending.

use std::rc::Rc;

use rquickjs::{Ctx, Exception, Object, Result};
use sandbox::testing::{MockError, TestWorker, WorkReport};
use vm::data::ErrorKind;
use vm::{CallId, Data};

use super::workers::{Shared, call_name, data, define};

/// Defines `refuseTo`, `throwTo` and `leaveOpen`.
pub(super) fn install<'js>(
    ctx: &Ctx<'js>,
    native: &Object<'js>,
    shared: &Rc<Shared>,
) -> Result<()> {
    let own = shared.clone();
    let refuse = move |ctx: Ctx<'js>,
                       id: u32,
                       call: String,
                       status: u16,
                       message: String,
                       body: Option<String>| {
        let body = body.map(|body| data(&ctx, &body)).transpose()?;
        let refusal = MockError {
            status,
            message,
            body,
        };
        own.with(&ctx, id, |worker| match open(worker, &call) {
            Some(call) => worker.fail_call(call, &refusal),
            None => Ok(false),
        })
    };
    define(ctx, native, "refuseTo", refuse)?;
    let own = shared.clone();
    let throw = move |ctx: Ctx<'js>, id: u32, call: String, fields: String| {
        let error = handler_error(data(&ctx, &fields)?);
        let error =
            error.ok_or_else(|| Exception::throw_type(&ctx, "the error is nested too deeply"))?;
        own.with(&ctx, id, |worker| match open(worker, &call) {
            Some(call) => worker.reply_to(call, error),
            None => Ok(false),
        })
    };
    define(ctx, native, "throwTo", throw)?;
    let own = shared.clone();
    let leave = move |ctx: Ctx<'js>,
                      id: u32,
                      call: String,
                      time: Option<String>,
                      progress: Option<String>| {
        let for_ms = time.map(|time| {
            vm::duration_ms(&time).ok_or_else(|| {
                let detail = format!("`working` needs a duration such as \"30s\", got {time:?}");
                Exception::throw_type(&ctx, &detail)
            })
        });
        let progress = progress.map(|progress| data(&ctx, &progress)).transpose()?;
        let work = for_ms
            .transpose()?
            .map(|for_ms| WorkReport { for_ms, progress });
        own.with(&ctx, id, |worker| match open(worker, &call) {
            Some(call) => worker.leave_open(call, work),
            None => Ok(()),
        })
    };
    define(ctx, native, "leaveOpen", leave)
}

/// Returns the reply of a handler that throws an error with these fields. `value` marks its outcome as definite.
fn handler_error(fields: Data) -> Option<Data> {
    let Data::Object(object) = &fields else {
        return None;
    };
    let mut properties = object.properties().clone();
    for (name, value) in [("code", Data::text("E0301")), ("value", fields)] {
        if !properties.contains(&name.into()) {
            properties.insert(name.into(), value);
        }
    }
    Data::error(ErrorKind::Error, properties).ok()
}

/// Returns the pending call with this name.
fn open(worker: &TestWorker, name: &str) -> Option<CallId> {
    let open = worker.open_calls();
    let mut calls = open.iter().map(|open| open.call);
    calls.find(|call| call_name(*call) == name)
}
