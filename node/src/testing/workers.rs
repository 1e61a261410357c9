//! The native functions behind `js/worker.js`, each of which wraps a method of [`sandbox::testing::TestWorker`].

use std::cell::RefCell;
use std::collections::BTreeSet;
use std::rc::Rc;

use rquickjs::function::IntoJsFunc;
use rquickjs::{Array, Ctx, Exception, Function, Object, Result, Value};
use sandbox::recording::RecordedValue;
use sandbox::testing::{
    CALLER_RUN, Emitted, Failure, TestError, TestOptions, TestSource, TestWorker,
};
use sandbox::{Address, InstanceSummary, Namespace};
use vm::data::ErrorKind;
use vm::{CallId, Data, Intent, Limits, codes};

use super::bundle::Bundle;
use super::limits::OUTPUT_LINES;
use super::risks::parse_accept;
use super::values::{error_of, value_of};

/// The state shared by the native functions of one test file.
pub(super) struct Shared {
    pub(super) bundle: Rc<Bundle>,
    workers: RefCell<Vec<WorkerUnderTest>>,
    output: RefCell<Vec<String>>,
    dropped_lines: RefCell<usize>,
}

struct WorkerUnderTest {
    /// The index of the script; `None` for a project.
    script: Option<usize>,
    worker: TestWorker,
    /// The indices of this worker's failures that the test has already read, or that have already failed a test.
    seen: BTreeSet<usize>,
    /// The unhandled rejections that have already failed a test.
    reported_rejections: Vec<String>,
    /// The number of log lines that have been printed.
    printed: usize,
    /// Whether the test has been warned that it sent this instance a message whose key selects another instance.
    mixes_keys: bool,
}

impl Shared {
    pub(super) fn new(bundle: Rc<Bundle>) -> Rc<Shared> {
        Rc::new(Shared {
            bundle,
            workers: RefCell::default(),
            output: RefCell::default(),
            dropped_lines: RefCell::default(),
        })
    }

    /// Appends a line to the test's output.
    pub(super) fn print(&self, line: String) {
        let mut output = self.output.borrow_mut();
        if output.len() < OUTPUT_LINES {
            output.push(line);
        } else {
            *self.dropped_lines.borrow_mut() += 1;
        }
    }

    pub(super) fn take_output(&self) -> Vec<String> {
        let mut output = std::mem::take(&mut *self.output.borrow_mut());
        let dropped = std::mem::take(&mut *self.dropped_lines.borrow_mut());
        if dropped > 0 {
            output.push(format!("… and {dropped} more lines"));
        }
        output
    }

    /// Returns the script errors that the test has not read, each with its script's index. Failures caused by `fail`
    /// are intentional and are excluded.
    pub(super) fn take_unseen(&self) -> Vec<(usize, vm::ScriptError)> {
        let mut unseen = Vec::new();
        for tested in self.workers.borrow_mut().iter_mut() {
            for (at, failure) in tested.worker.all_failures().iter().enumerate() {
                if tested.seen.insert(at) && failure.error.code != codes::FAILED_BY_SCRIPT.code {
                    let script = tested
                        .script
                        .or_else(|| self.bundle.script_of(failure.worker.name()));
                    unseen.push((script.unwrap_or_default(), failure.error.clone()));
                }
            }
        }
        unseen
    }

    /// Describes the rejected promises that have no listener and have not failed an earlier test.
    pub(super) fn take_unhandled(&self) -> Vec<String> {
        let mut unhandled = Vec::new();
        for tested in self.workers.borrow_mut().iter_mut() {
            let mut rejections = tested.worker.unhandled_rejections();
            let reported = std::mem::replace(&mut tested.reported_rejections, rejections.clone());
            for old in reported {
                if let Some(at) = rejections.iter().position(|rejection| *rejection == old) {
                    rejections.remove(at);
                }
            }
            unhandled.append(&mut rejections);
        }
        unhandled
    }

    /// Exempts the errors of handlers without a caller from [`Shared::take_unhandled`], because the test has read the
    /// dead letters that report them.
    fn accept_dead_letters(&self, id: u32) {
        if let Some(tested) = self.workers.borrow_mut().get_mut(id as usize) {
            let letters = tested.worker.dead_letters();
            let mut rejections = tested.worker.unhandled_rejections();
            rejections.retain(|it| {
                let error = it.splitn(3, ": ").last().unwrap_or_default();
                letters
                    .iter()
                    .any(|letter| letter.cause.message.contains(error))
            });
            tested.reported_rejections.append(&mut rejections);
        }
    }

    /// Marks the refusal of the selected run's input as seen, because the test receives it as an exception.
    pub(super) fn accept_refused_input(&self, id: u32) {
        if let Some(tested) = self.workers.borrow_mut().get_mut(id as usize) {
            let refusal = tested.worker.all_failures().iter().rposition(|it| {
                tested.worker.covers(&it.worker) && it.error.code == vm::reserved::INVALID_INPUT
            });
            tested.seen.extend(refusal);
        }
    }

    /// Calls `act` on a worker, then prints the worker's new log lines.
    pub(super) fn with<T>(
        &self,
        ctx: &Ctx<'_>,
        id: u32,
        act: impl FnOnce(&mut TestWorker) -> std::result::Result<T, TestError>,
    ) -> Result<T> {
        let mut workers = self.workers.borrow_mut();
        let Some(tested) = workers.get_mut(id as usize) else {
            return Err(Exception::throw_internal(ctx, "unknown worker"));
        };
        let done = act(&mut tested.worker);
        for line in &tested.worker.all_log()[tested.printed..] {
            self.print(format!("{}: {}", line.worker, line.line));
        }
        tested.printed = tested.worker.all_log().len();
        done.map_err(|error| throw(ctx, &error))
    }

    /// Reads from a worker and marks its failures as seen by the test.
    fn inspect<T>(&self, ctx: &Ctx<'_>, id: u32, see: impl FnOnce(&TestWorker) -> T) -> Result<T> {
        let seen = self.with(ctx, id, |worker| Ok(see(worker)))?;
        if let Some(tested) = self.workers.borrow_mut().get_mut(id as usize) {
            let failures = tested.worker.all_failures().iter().enumerate();
            let covered = failures.filter(|(_, it)| tested.worker.covers(&it.worker));
            tested.seen.extend(covered.map(|(at, _)| at));
        }
        Ok(seen)
    }

    /// Warns, once per worker, about a message that a cluster would route to another instance.
    fn note_key(&self, id: u32, message: &Data) {
        let mut workers = self.workers.borrow_mut();
        let tested = workers
            .get_mut(id as usize)
            .filter(|tested| !tested.mixes_keys);
        let Some(tested) = tested else { return };
        let other = tested.worker.other_key(message);
        let (Some(key), Some(own)) = (other, tested.worker.address()) else {
            return;
        };
        tested.mixes_keys = true;
        self.print(format!(
            "note: a message with the key \"{key}\" was sent to {own}, but a cluster would route it to {}/{key}; \
             a test runs one instance, which `new {}({{ key }})` selects",
            own.name(),
            own.name()
        ));
    }

    /// Resumes a worker's suspended runs, which shows that the test expected their errors.
    fn resume(
        &self,
        ctx: &Ctx<'_>,
        id: u32,
        fixed: Option<u32>,
        accept: &[String],
        decision: Option<String>,
    ) -> Result<()> {
        let accepted = parse_accept(accept).map_err(|error| Exception::throw_type(ctx, &error))?;
        let decision = decision.map(|json| data(ctx, &json)).transpose()?;
        let script = fixed.and_then(|at| self.bundle.scripts.get(at as usize));
        self.inspect(ctx, id, |_| ())?;
        self.with(ctx, id, |worker| {
            worker.decide(
                script.map(|fixed| &fixed.script),
                accepted,
                decision.as_ref(),
            )
        })?;
        if let (Some(at), Some(tested)) = (fixed, self.workers.borrow_mut().get_mut(id as usize)) {
            tested.script = tested.script.and(Some(at as usize));
        }
        Ok(())
    }

    fn start(&self, ctx: &Ctx<'_>, script: u32, options: TestOptions) -> Result<u32> {
        let at = script as usize;
        let Some(script) = self.bundle.scripts.get(at) else {
            return Err(Exception::throw_internal(ctx, "unknown script"));
        };
        let worker = TestWorker::new(script.script.program().clone(), options);
        self.add(ctx, Some(at), worker.map_err(|error| throw(ctx, &error))?)
    }

    /// Registers a worker or a project, and returns its id.
    pub(super) fn add(
        &self,
        ctx: &Ctx<'_>,
        script: Option<usize>,
        worker: TestWorker,
    ) -> Result<u32> {
        let id = self.workers.borrow().len() as u32;
        self.workers.borrow_mut().push(WorkerUnderTest {
            script,
            worker,
            seen: BTreeSet::new(),
            reported_rejections: Vec::new(),
            printed: 0,
            mixes_keys: false,
        });
        self.with(ctx, id, |_| Ok(()))?;
        Ok(id)
    }
}

fn throw(ctx: &Ctx<'_>, error: &TestError) -> rquickjs::Error {
    Exception::throw_message(ctx, &error.to_string())
}

pub(super) fn data(ctx: &Ctx<'_>, json: &str) -> Result<Data> {
    Data::from_json(json, &Limits::default())
        .map_err(|error| Exception::throw_type(ctx, &format!("invalid message: {error}")))
}

/// Parses the reply of a mock, which has the tags of `js/tagged.js` if it stands for a worker.
fn mock_reply(ctx: &Ctx<'_>, json: &str) -> Result<Data> {
    if !json.contains(vm::data::tagged::TAG_PROPERTY) {
        return data(ctx, json);
    }
    let value = serde_json::from_str(json).map_err(|error| error.to_string());
    let reply = value.and_then(|value| RecordedValue(value).data());
    reply.map_err(|error| Exception::throw_type(ctx, &format!("invalid message: {error}")))
}

/// Parses the optional address of a child.
fn child(text: Option<String>) -> Option<Address> {
    Address::parse(Namespace::default(), &text?).ok()
}

/// Returns the outcome of a child, or of the worker itself.
fn end_of(worker: &TestWorker, child: Option<&Address>) -> Option<InstanceSummary> {
    worker.summary_of(child.or_else(|| worker.address())?)
}

/// Defines the native functions for `js/worker.js` and `js/main.js`. Returns their object, to which more can be added.
pub(super) fn install<'js>(ctx: &Ctx<'js>, shared: &Rc<Shared>) -> Result<Object<'js>> {
    let native = Object::new(ctx.clone())?;
    install_inputs(ctx, &native, shared)?;
    install_calls(ctx, &native, shared)?;
    install_views(ctx, &native, shared)?;
    install_status(ctx, &native, shared)?;
    let own = shared.clone();
    let resume =
        move |ctx: Ctx<'js>,
              id: u32,
              fixed: Option<u32>,
              accept: Vec<String>,
              decision: Option<String>| { own.resume(&ctx, id, fixed, &accept, decision) };
    define(ctx, &native, "resume", resume)?;
    let duration = |text: String| vm::duration_ms(&text).map(|ms| ms as f64);
    define(ctx, &native, "duration", duration)?;
    ctx.globals().set("__troupe", native.clone())?;
    let closest = |name: String, names: Vec<String>| {
        let names = names.iter().map(String::as_str);
        vm::closest(&name, names).map(str::to_owned)
    };
    let closest = Function::new(ctx.clone(), closest)?;
    ctx.globals().set("__closest", closest)?;
    let shared = shared.clone();
    let log = Function::new(ctx.clone(), move |line: String| shared.print(line))?;
    ctx.globals().set("__log", log)?;
    Ok(native)
}

pub(super) fn define<'js, P>(
    ctx: &Ctx<'js>,
    native: &Object<'js>,
    name: &str,
    function: impl IntoJsFunc<'js, P> + 'js,
) -> Result<()> {
    native.set(name, Function::new(ctx.clone(), function)?)
}

fn install_inputs<'js>(ctx: &Ctx<'js>, native: &Object<'js>, shared: &Rc<Shared>) -> Result<()> {
    let own = shared.clone();
    let start = move |ctx: Ctx<'js>,
                      script: u32,
                      name: String,
                      key: Option<String>,
                      config: Option<String>,
                      seed: f64,
                      now: Option<f64>| {
        let default = TestOptions::default();
        let config = config
            .map(|config| data(&ctx, &config))
            .transpose()?
            .unwrap_or_default();
        let options = TestOptions {
            worker: Some(name),
            key,
            config,
            seed: seed.to_bits(),
            now_ms: now.map_or(default.now_ms, |now| now as u64),
            ..default
        };
        own.start(&ctx, script, options)
    };
    define(ctx, native, "start", start)?;
    let own = shared.clone();
    let process =
        move |ctx: Ctx<'js>, id: u32, to: Option<String>, from: Option<String>, json: String| {
            let body = data(&ctx, &json)?;
            if to.is_none() {
                own.note_key(id, &body);
            }
            own.with(&ctx, id, |worker| {
                worker.process_data(child(to).as_ref(), from.as_deref(), body)
            })
        };
    define(ctx, native, "process", process)?;
    install_sources(ctx, native, shared)?;
    let own = shared.clone();
    let cancel = move |ctx: Ctx<'js>, id: u32, of: Option<String>| {
        own.with(&ctx, id, |worker| worker.cancel(child(of).as_ref()))
    };
    define(ctx, native, "cancel", cancel)?;
    let own = shared.clone();
    let advance = move |ctx: Ctx<'js>, id: u32, ms: f64| {
        own.with(&ctx, id, |worker| worker.advance(ms as u64))
    };
    define(ctx, native, "advance", advance)?;
    let own = shared.clone();
    let clock =
        move |ctx: Ctx<'js>, id: u32| own.with(&ctx, id, |worker| Ok(worker.clock_ms() as f64));
    define(ctx, native, "clock", clock)?;
    let own = shared.clone();
    let next_due = move |ctx: Ctx<'js>, id: u32| {
        own.with(&ctx, id, |worker| {
            Ok(worker.next_due_ms().map(|ms| ms as f64))
        })
    };
    define(ctx, native, "nextDue", next_due)
}

/// Defines the functions through which a test lists the inputs of reactive functions, and sets them or makes them fail.
fn install_sources<'js>(ctx: &Ctx<'js>, native: &Object<'js>, shared: &Rc<Shared>) -> Result<()> {
    let own = shared.clone();
    let set = move |ctx: Ctx<'js>,
                    id: u32,
                    source: String,
                    kind: Option<String>,
                    text: Option<String>| {
        let source: TestSource = serde_json::from_str(&source)
            .map_err(|error| Exception::throw_type(&ctx, &format!("invalid source: {error}")))?;
        if let Some(kind) = kind {
            let mut known = ErrorKind::ALL.into_iter();
            let kind = known.find(|each| each.name() == kind);
            let message = text.unwrap_or_default();
            return own.with(&ctx, id, |worker| {
                worker.fail_source(&source, kind.unwrap_or(ErrorKind::Error), &message)
            });
        }
        let value = text.map(|json| data(&ctx, &json)).transpose()?;
        own.with(&ctx, id, |worker| {
            worker.set_source_data(&source, value.unwrap_or_default())
        })
    };
    define(ctx, native, "setSource", set)?;
    let own = shared.clone();
    let sources = move |ctx: Ctx<'js>, id: u32| own.with(&ctx, id, |worker| Ok(worker.sources()));
    define(ctx, native, "sources", sources)
}

fn install_calls<'js>(ctx: &Ctx<'js>, native: &Object<'js>, shared: &Rc<Shared>) -> Result<()> {
    let own = shared.clone();
    let ask = move |ctx: Ctx<'js>, id: u32, json: String, user: Option<String>| {
        let mut body = data(&ctx, &json)?;
        if let Some(user) = user {
            body = vm::reserved::with_user(&body, &data(&ctx, &user)?).unwrap_or(body);
        }
        let call = own.with(&ctx, id, |worker| worker.start_call(body))?;
        Ok::<_, rquickjs::Error>(call.number as f64)
    };
    define(ctx, native, "ask", ask)?;
    let own = shared.clone();
    let answer_to = move |ctx: Ctx<'js>, id: u32, number: f64| {
        own.with(&ctx, id, |worker| {
            let answer = worker.reply_of(CallId {
                run: CALLER_RUN,
                number: number as u64,
            });
            Ok(answer.map(|answer| match sandbox::error_fields(answer) {
                Some(error) => format!("{{\"error\":{}}}", error.to_json()),
                None => format!("{{\"value\":{}}}", answer.to_json()),
            }))
        })
    };
    define(ctx, native, "answerTo", answer_to)?;
    let own = shared.clone();
    let open = move |ctx: Ctx<'js>, id: u32| own.with(&ctx, id, |worker| Ok(open_calls(worker)));
    define(ctx, native, "openCalls", open)?;
    let own = shared.clone();
    let reply = move |ctx: Ctx<'js>, id: u32, service: String, json: String| {
        let body = mock_reply(&ctx, &json)?;
        own.with(&ctx, id, |worker| worker.reply_data(&service, body))
    };
    define(ctx, native, "reply", reply)?;
    let own = shared.clone();
    let reply_to = move |ctx: Ctx<'js>, id: u32, call: String, json: String| {
        let body = mock_reply(&ctx, &json)?;
        own.with(&ctx, id, |worker| {
            let open = worker.open_calls();
            let call = open
                .iter()
                .map(|open| open.call)
                .find(|each| call_name(*each) == call);
            call.map_or(Ok(false), |call| worker.reply_to(call, body))
        })
    };
    define(ctx, native, "replyTo", reply_to)
}

fn install_views<'js>(ctx: &Ctx<'js>, native: &Object<'js>, shared: &Rc<Shared>) -> Result<()> {
    let own = shared.clone();
    let emitted =
        move |ctx: Ctx<'js>, id: u32| own.with(&ctx, id, |worker| Ok(emitted(worker.emitted())));
    define(ctx, native, "emitted", emitted)?;
    let own = shared.clone();
    let state = move |ctx: Ctx<'js>, id: u32, of: Option<String>, name: Option<String>| {
        let found = own.with(&ctx, id, |worker| {
            Ok(match child(of) {
                Some(child) => worker.state_of(&child, name.as_deref()),
                None => worker.state_data(name.as_deref()),
            })
        })?;
        value_of(&ctx, &found.unwrap_or_default())
    };
    define(ctx, native, "state", state)?;
    let own = shared.clone();
    let query =
        move |ctx: Ctx<'js>, id: u32, of: Option<String>, name: String, arguments: String| {
            let arguments = data(&ctx, &arguments)?;
            let arguments = arguments.as_array().unwrap_or_default();
            let value = own.with(&ctx, id, |worker| {
                worker.query(child(of).as_ref(), &name, arguments)
            })?;
            value_of(&ctx, &value)
        };
    define(ctx, native, "query", query)?;
    let own = shared.clone();
    let labels = move |ctx: Ctx<'js>, id: u32, of: Option<String>| {
        own.with(&ctx, id, |worker| worker.labels(child(of).as_ref()))
    };
    define(ctx, native, "labels", labels)?;
    let own = shared.clone();
    let unresolved = move |ctx: Ctx<'js>, id: u32, of: Option<String>| {
        own.with(&ctx, id, |worker| Ok(worker.unresolved(child(of).as_ref())))
    };
    define(ctx, native, "unresolved", unresolved)?;
    let own = shared.clone();
    let children = move |ctx: Ctx<'js>, id: u32| {
        own.with(&ctx, id, |worker| {
            let children = worker.children();
            Ok(children.iter().map(ToString::to_string).collect::<Vec<_>>())
        })
    };
    define(ctx, native, "children", children)?;
    let own = shared.clone();
    let address = move |ctx: Ctx<'js>, id: u32| {
        own.with(&ctx, id, |worker| {
            Ok(worker.address().map(ToString::to_string))
        })
    };
    define(ctx, native, "address", address)?;
    let own = shared.clone();
    let log = move |ctx: Ctx<'js>, id: u32| {
        own.with(&ctx, id, |worker| {
            let lines = worker.log().iter().map(|line| line.line.clone());
            Ok(lines.collect::<Vec<_>>())
        })
    };
    define(ctx, native, "log", log)
}

fn install_status<'js>(ctx: &Ctx<'js>, native: &Object<'js>, shared: &Rc<Shared>) -> Result<()> {
    let own = shared.clone();
    let status = move |ctx: Ctx<'js>, id: u32, of: Option<String>| {
        own.inspect(&ctx, id, |worker| {
            let end = end_of(worker, child(of).as_ref());
            end.map_or("waiting", |end| end.status.as_str())
        })
    };
    define(ctx, native, "status", status)?;
    let own = shared.clone();
    let result = move |ctx: Ctx<'js>, id: u32, of: Option<String>| {
        let end = own.with(&ctx, id, |worker| Ok(end_of(worker, child(of).as_ref())))?;
        value_of(&ctx, &end.map(|end| end.result).unwrap_or_default())
    };
    define(ctx, native, "result", result)?;
    let own = shared.clone();
    let error = move |ctx: Ctx<'js>, id: u32, of: Option<String>| {
        let end = own.inspect(&ctx, id, |worker| end_of(worker, child(of).as_ref()))?;
        match end.and_then(|end| end.error) {
            Some(error) => error_of(&ctx, &error),
            None => Ok(Value::new_undefined(ctx)),
        }
    };
    define(ctx, native, "error", error)?;
    let own = shared.clone();
    let failures = move |ctx: Ctx<'js>, id: u32| {
        let failures = own.inspect(&ctx, id, |worker| worker.failures().to_vec())?;
        failure_list(&ctx, &failures)
    };
    define(ctx, native, "failures", failures)?;
    let own = shared.clone();
    let dead_letters = move |ctx: Ctx<'js>, id: u32| {
        let letters = own.inspect(&ctx, id, |worker| worker.dead_letters().to_vec())?;
        own.accept_dead_letters(id);
        let list = Array::new(ctx.clone())?;
        for (at, letter) in letters.iter().enumerate() {
            let object = Object::new(ctx.clone())?;
            object.set("at", letter.at_ms as f64)?;
            object.set("to", letter.to.to_string())?;
            object.set("message", value_of(&ctx, &letter.message)?)?;
            object.set("cause", error_of(&ctx, &letter.cause)?)?;
            list.set(at, object)?;
        }
        Ok::<_, rquickjs::Error>(list)
    };
    define(ctx, native, "deadLetters", dead_letters)
}

fn failure_list<'js>(ctx: &Ctx<'js>, failures: &[Failure]) -> Result<Array<'js>> {
    let list = Array::new(ctx.clone())?;
    for (at, failure) in failures.iter().enumerate() {
        let object = Object::new(ctx.clone())?;
        object.set("at", failure.at_ms as f64)?;
        object.set("worker", failure.worker.to_string())?;
        object.set("error", error_of(ctx, &failure.error)?)?;
        object.set("restartsAt", failure.restarts_at_ms.map(|ms| ms as f64))?;
        list.set(at, object)?;
    }
    Ok(list)
}

fn emitted(all: &[Emitted]) -> String {
    let each = all.iter().map(|emitted| {
        let kind = match emitted.intent {
            Intent::Call(_) | Intent::Request(..) => "call",
            Intent::Reply(_) => "reply",
            _ => "send",
        };
        // Include the idempotency key of each message that may be addressed to a service.
        let hex = |key: vm::StepKey| transport::hex(&key.0);
        let step = match emitted.intent {
            Intent::Step(key) | Intent::Repeat(key) | Intent::OneWay(Some(key), _) => {
                format!(",\"key\":\"{}\"", hex(key))
            }
            Intent::Request(call, terms) => {
                let attempt = terms.attempt + call.earlier_sends();
                format!(",\"key\":\"{}\",\"attempt\":{attempt}", hex(terms.key))
            }
            _ => String::new(),
        };
        format!(
            "{{\"at\":{},\"from\":{},\"to\":{},\"kind\":\"{kind}\",\"message\":{}{step}}}",
            emitted.at_ms,
            quoted(&emitted.from.to_string()),
            quoted(&emitted.to),
            emitted.message.to_json()
        )
    });
    format!("[{}]", each.collect::<Vec<_>>().join(","))
}

fn open_calls(worker: &TestWorker) -> String {
    let open = worker.open_calls();
    let each = open.iter().map(|open| {
        let recorded = (open.to.contains('/') && open.message.has_tags())
            .then(|| RecordedValue::of(open.message).0);
        // A recording encodes what its JSON would not reproduce exactly.
        let tagged = recorded
            .filter(|it| it.get("$value").is_none())
            .map(|it| format!(",\"tagged\":{it}"));
        format!(
            "{{\"id\":{},\"key\":\"{}\",\"attempt\":{},\"due\":{},\"from\":{},\"to\":{},\"message\":{}{}}}",
            quoted(&call_name(open.call)),
            transport::hex(&open.key.0),
            open.attempt,
            open.is_due,
            quoted(&open.from.to_string()),
            quoted(open.to),
            open.message.to_json(),
            tagged.unwrap_or_default()
        )
    });
    format!("[{}]", each.collect::<Vec<_>>().join(","))
}

pub(super) fn call_name(call: CallId) -> String {
    format!("{}-{}", u128::from_le_bytes(call.run), call.number)
}

fn quoted(text: &str) -> String {
    Data::from(text).to_json()
}
