//! Calls in a test: the test replies to the worker's calls on behalf of services, and can call the worker.
//!
//! A mock service sees each attempt once. Errors and progress reports are in `service_errors`.

use cluster::dispatch::RequestEvent;
use cluster::message::{Body, error_fields};
use serde_json::Value;
use transport::Address;
use vm::{CallId, Data, Intent, StepKey};

use super::record::OriginalCall;
use super::services::PendingCall;
use super::{TestError, TestWorker, address, json, listed};
use crate::Event;

/// The sender of calls that a test makes.
const CALLER: &str = "caller";
/// The sender in a project. The replies that the shard makes itself are visible only as the dead letters of an instance.
const PROJECT_CALLER: &str = "caller/test";

/// The run id in the calls that a test makes. It must differ from that of [`CallId::CLIENT`].
pub const CALLER_RUN: [u8; 16] = [0xff; 16];

/// A mock service. `None` leaves the call unanswered.
pub(super) type Service = Box<dyn FnMut(&Value) -> Option<Value>>;

/// A call by the worker or a child that awaits a reply.
#[derive(Clone, Debug, PartialEq)]
pub struct OpenCall<'a> {
    /// The caller.
    pub from: &'a Address,
    /// The target.
    pub to: &'a str,
    /// The request body.
    pub message: &'a Data,
    /// The call's id.
    pub call: CallId,
    /// The idempotency key.
    pub key: StepKey,
    /// The attempt number, starting at 1.
    pub attempt: u32,
    /// Whether this attempt has not yet been passed to a mock service.
    pub is_due: bool,
}

impl OpenCall<'_> {
    /// Returns the request body as JSON.
    pub fn json(&self) -> Value {
        json::value_of(self.message)
    }

    /// Returns whether the target has this name or address.
    fn is_to(&self, name: &str) -> bool {
        let named = address(self.to).is_some_and(|to| to.name() == name);
        self.to == name || named
    }
}

impl TestWorker {
    /// Returns the calls that await a reply, oldest first.
    pub fn open_calls(&self) -> Vec<OpenCall<'_>> {
        let open = self.services().into_iter();
        let open = open.flat_map(|services| &services.open);
        let calls = &self.record.calls;
        open.filter_map(|open| Some(open_call(open, calls.get(&open.call)?)))
            .collect()
    }

    /// Replies to the oldest open call to a service or worker.
    ///
    /// # Errors
    /// Fails if there is no such call.
    pub fn reply(&mut self, name: &str, body: impl Into<Value>) -> Result<(), TestError> {
        let body = self.data_of(&body.into())?;
        self.reply_data(name, body)
    }

    /// Like [`TestWorker::reply`], but takes a script value.
    pub fn reply_data(&mut self, name: &str, body: Data) -> Result<(), TestError> {
        let open = self.open_calls();
        let found = open.iter().find(|open| open.is_to(name));
        let Some(call) = found.map(|open| open.call) else {
            let names = open.iter().map(|call| call.to.to_owned());
            return Err(TestError::NoCall {
                name: name.to_owned(),
                open: listed(names, "there are no open calls"),
            });
        };
        self.reply_to(call, body).map(drop)
    }

    /// Replies to one call. Returns `false` if the call is no longer open.
    pub fn reply_to(&mut self, call: CallId, body: Data) -> Result<bool, TestError> {
        self.report_to(call, RequestEvent::Answer(Some(Body::from_data(body))))
    }

    /// Installs a mock service that replies immediately to open and future calls. Returning `None` leaves a call
    /// unanswered.
    ///
    /// ```
    /// # use serde_json::json;
    /// # use sandbox::testing::Script;
    /// let script = Script::compile("price.js", "
    ///     export const Price = act((self, { complete }) =>
    ///       call(Http, { url: 'https://example.com/price' }, answer =>
    ///         complete(readState(answer, a => a.body.price))));
    /// ")?;
    /// let mut price = script.start()?;
    /// price.serve("Http", |request| Some(json!({ "status": 200, "body": { "price": 7 } })))?;
    /// assert_eq!(price.result(), Some(json!(7)));
    /// # Ok::<(), sandbox::testing::TestError>(())
    /// ```
    ///
    /// # Errors
    /// Fails if a reply is not a valid message.
    pub fn serve(
        &mut self,
        name: &str,
        answer: impl FnMut(&Value) -> Option<Value> + 'static,
    ) -> Result<(), TestError> {
        self.served.insert(name.to_owned(), Box::new(answer));
        let open = self.open_calls();
        let matching: Vec<CallId> = open
            .iter()
            .filter(|open| open.is_to(name))
            .map(|open| open.call)
            .collect();
        for open in self
            .services_mut()
            .into_iter()
            .flat_map(|all| &mut all.open)
        {
            open.is_due |= matching.contains(&open.call);
        }
        self.settle()
    }

    /// Calls the worker and returns its reply, if it replies immediately.
    ///
    /// # Errors
    /// [`TestError::Handler`] if the handler of a class throws.
    pub fn call(&mut self, message: impl Into<Value>) -> Result<Option<Value>, TestError> {
        let body = self.data_of(&message.into())?;
        let answer = self.call_data(body)?;
        Ok(answer.map(|answer| json::value_of(&answer)))
    }

    /// Like [`TestWorker::call`], but with script values.
    pub fn call_data(&mut self, body: Data) -> Result<Option<Data>, TestError> {
        let call = self.start_call(body)?;
        match self.reply_of(call).and_then(error_fields) {
            Some(error) => Err(TestError::Handler(json::value_of(&error))),
            None => Ok(self.reply_of(call).cloned()),
        }
    }

    /// Calls the worker without waiting. Use [`TestWorker::reply_of`] to get the reply.
    pub fn start_call(&mut self, body: Data) -> Result<CallId, TestError> {
        self.calls_made += 1;
        let call = CallId {
            run: CALLER_RUN,
            number: self.calls_made,
        };
        let caller = if self.project.is_some() {
            PROJECT_CALLER
        } else {
            CALLER
        };
        self.inject(None, address(caller), body, Intent::Call(call))?;
        Ok(call)
    }

    /// Returns the worker's reply to a call of the test, if it has replied.
    pub fn reply_of(&self, call: CallId) -> Option<&Data> {
        let mut answers = self.record.replies.iter();
        let found = answers.find(|(known, _)| *known == call);
        found.map(|(_, answer)| answer)
    }

    /// Passes the oldest new call attempt that has a mock service to that service. Returns `false` if there is none.
    pub(super) fn serve_next(&mut self) -> Result<bool, TestError> {
        let mut served = std::mem::take(&mut self.served);
        let open = self.open_calls();
        let mut due = open.iter().filter(|open| open.is_due);
        let next = due.find_map(|open| {
            let mut services = served.iter_mut();
            let (_, service) = services.find(|(name, _)| open.is_to(name))?;
            Some((open.call, service(&open.json())))
        });
        self.served = served;
        let Some((call, answer)) = next else {
            return Ok(false);
        };
        match answer {
            Some(answer) => {
                let report = RequestEvent::Answer(Some(Body::from_data(self.data_of(&answer)?)));
                if let Some(running) = &mut self.running {
                    running.report(call, report)?;
                }
            }
            None => self.mark_seen(call),
        }
        Ok(true)
    }

    /// Marks the latest attempt of a call as handled, so that it is not passed to a mock service again.
    pub(super) fn mark_seen(&mut self, call: CallId) {
        let services = self.services_mut();
        let mut open = services.into_iter().flat_map(|services| &mut services.open);
        if let Some(open) = open.find(|open| open.call == call) {
            open.is_due = false;
        }
    }

    /// Delivers a service's report on a call and runs the resulting work. Returns `false` if the call is no longer
    /// open.
    pub(super) fn report_to(
        &mut self,
        call: CallId,
        report: RequestEvent,
    ) -> Result<bool, TestError> {
        let was_open = match &mut self.running {
            Some(running) => running.report(call, report)?,
            None => false,
        };
        self.settle()?;
        Ok(was_open)
    }
}

/// Returns the answer to a call of the test that a dead letter stands for: a reply, or the refusal of an ended workflow.
pub(super) fn reply_in(event: &Event) -> Option<(CallId, Data)> {
    let Event::DeadLetter {
        intent,
        message,
        cause,
        ..
    } = event
    else {
        return None;
    };
    match intent {
        Intent::Reply(call) if call.run == CALLER_RUN => Some((*call, message.clone())),
        Intent::Call(call) if call.run == CALLER_RUN && cause.code == cluster::codes::ENDED => {
            let fields = [("code", &cause.code), ("message", &cause.message)];
            let fields = fields
                .into_iter()
                .map(|(name, text)| (name.into(), Data::text(text.as_str())));
            Some((
                *call,
                Data::error(vm::data::ErrorKind::Error, fields.collect()).ok()?,
            ))
        }
        _ => None,
    }
}

fn open_call<'a>(open: &PendingCall, original: &'a OriginalCall) -> OpenCall<'a> {
    OpenCall {
        from: &original.from,
        to: &original.to,
        message: &original.message,
        call: open.call,
        key: open.request.key,
        attempt: open.request.overall_attempt(),
        is_due: open.is_due,
    }
}
