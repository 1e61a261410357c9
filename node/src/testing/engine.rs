//! Runs the tests of one file in a dedicated JavaScript engine.
//!
//! A test that times out, or awaits a promise that can never settle, fails without affecting the following tests.

use std::rc::Rc;
use std::time::Instant;

use rquickjs::{Coerced, Context, Ctx, FromJs, Function, Module, Object, Promise, Runtime, Value};

use super::bundle::{Bundle, TestScript};
use super::drive::{Deadline, Rejections, Trouble, settle};
use super::language::language_names;
use super::limits::{MEMORY_BYTES, STACK_BYTES};
use super::modules::{Modules, stand_ins};
use super::outcome::{Failure, FileOutcome, Place, Status, TestOutcome};
use super::places::{excerpt, expression, places, script_error};
use super::settings::Settings;
use super::workers::{Shared, install};
use super::{recordings, refusals};
use crate::output;

/// A test declared by the file.
struct Declared {
    name: Vec<String>,
    mode: String,
    place: Option<Place>,
}

/// The state of an engine after running tests.
#[derive(PartialEq)]
enum After {
    /// No test left the engine in a bad state.
    Done,
    /// A test timed out or ran out of memory and may have left jobs behind. The remaining tests need a new engine.
    Spoilt,
}

/// The runner for one test file.
struct Engine<'a> {
    bundle: Rc<Bundle>,
    settings: &'a Settings,
    shared: Rc<Shared>,
    deadline: Rc<Deadline>,
    rejections: Rc<Rejections>,
}

/// Runs a test file. Failures are recorded in `settings` for `--bail`.
pub(super) fn run(bundle: Bundle, settings: &Settings) -> FileOutcome {
    let bundle = Rc::new(bundle);
    let began = Instant::now();
    let mut outcome = FileOutcome {
        file: bundle.entry.clone(),
        read: bundle.files(),
        looked_around: bundle.looked_around,
        ..FileOutcome::default()
    };
    loop {
        let engine = Engine {
            shared: Shared::new(bundle.clone()),
            bundle: bundle.clone(),
            settings,
            deadline: Rc::default(),
            rejections: Rc::default(),
        };
        match engine.file(&mut outcome) {
            Ok(After::Done) => break,
            Ok(After::Spoilt) => {}
            Err(error) => {
                let what = format!("error: the JavaScript engine failed: {error}");
                outcome.errors.push(what);
                break;
            }
        }
    }
    outcome.duration = began.elapsed();
    outcome
}

impl Engine<'_> {
    fn file(&self, outcome: &mut FileOutcome) -> rquickjs::Result<After> {
        let runtime = Runtime::new()?;
        runtime.set_memory_limit(MEMORY_BYTES);
        runtime.set_max_stack_size(STACK_BYTES);
        runtime.set_interrupt_handler(Some(self.deadline.interrupt()));
        runtime.set_host_promise_rejection_tracker(Some(self.rejections.tracker()));
        let modules = Modules {
            bundle: self.bundle.clone(),
        };
        runtime.set_loader(modules.clone(), modules);
        let context = Context::full(&runtime)?;
        context.with(|ctx| {
            let done = self.tests(&ctx, outcome);
            // Persistent values must not outlive the runtime.
            self.rejections.take(&ctx);
            done
        })
    }

    /// Runs the tests of the file that have not run yet.
    fn tests<'js>(&self, ctx: &Ctx<'js>, outcome: &mut FileOutcome) -> rquickjs::Result<After> {
        let native = install(ctx, &self.shared)?;
        refusals::install(ctx, &native, &self.shared)?;
        recordings::install(ctx, &self.shared, &self.bundle)?;
        self.deadline.begin(self.settings.timeout);
        let main = self.main(ctx)?;
        let read = self.read(ctx);
        let output = self.shared.take_output();
        let done = outcome.tests.len();
        if done == 0 {
            outcome.output = output;
        }
        if let Err(failure) = read {
            outcome.errors.push(failure.to_text());
            return Ok(After::Done);
        }
        let declared = self.declared(&main)?;
        if declared.is_empty() {
            let entry = &self.bundle.entry;
            let what = if self.bundle.modules[entry].plain.makes_workers {
                "it defines workers; put tests in a separate file whose name ends in `.test.js`"
            } else {
                "write `test(\"…\", () => …)`"
            };
            let error = format!("error: `{entry}` has no tests: {what}");
            outcome.errors.push(error);
            outcome.broken = true;
            return Ok(After::Done);
        }
        let runs = |test: &Declared| test.mode == "run" && self.settings.takes(&test.name);
        let chosen: Vec<usize> = (done..declared.len())
            .filter(|at| runs(&declared[*at]))
            .collect();
        main.get::<_, Function<'js>>("choose")?
            .call::<_, ()>((chosen,))?;
        let run: Function<'js> = main.get("run")?;
        for (index, test) in declared.into_iter().enumerate().skip(done) {
            let status = match test.mode.as_str() {
                _ if !self.settings.takes(&test.name) || self.settings.stops() => Status::NotRun,
                "todo" => Status::Todo,
                "skip" => Status::Skipped,
                _ => Status::Passed,
            };
            let mut result = TestOutcome {
                name: test.name,
                status,
                line: test.place.as_ref().map(|place| place.line),
                duration: std::time::Duration::ZERO,
                failure: None,
                output: Vec::new(),
            };
            let mut after = After::Done;
            if status == Status::Passed {
                after = self.test(ctx, &run, index, &mut result);
                self.place(&mut result, test.place.as_ref());
            }
            outcome.tests.push(result);
            if after == After::Spoilt {
                return Ok(after);
            }
        }
        Ok(After::Done)
    }

    /// Loads the built-in modules and defines the workers as globals.
    fn main<'js>(&self, ctx: &Ctx<'js>) -> rquickjs::Result<Object<'js>> {
        let (module, promise) = Module::declare(
            ctx.clone(),
            "troupe:start",
            "import * as main from \"troupe:main\";\nexport { main };",
        )?
        .eval()?;
        promise.finish::<()>()?;
        let main: Object<'js> = module.get("main")?;
        let globals = self.bundle.globals();
        let globals = globals.iter().map(|(name, found)| {
            let found = found.iter().map(|(script, worker)| {
                let TestScript { path, script: of, .. } = &self.bundle.scripts[*script];
                let worker = of.program().worker(worker);
                let name = worker.map(|worker| &worker.name);
                let reactive = worker.is_some_and(|worker| worker.options.reactive);
                serde_json::json!({ "script": script, "name": name, "file": path, "reactive": reactive })
            });
            (name.clone(), found.collect::<serde_json::Value>())
        });
        let globals: serde_json::Map<String, serde_json::Value> = globals.collect();
        let globals = ctx.json_parse(serde_json::Value::Object(globals).to_string())?;
        main.get::<_, Function<'js>>("defineGlobals")?
            .call::<_, ()>((globals,))?;
        ctx.eval::<(), _>(stand_ins(&self.bundle))?;
        Ok(main)
    }

    /// Evaluates the test file, which declares its tests.
    fn read(&self, ctx: &Ctx<'_>) -> Result<(), Failure> {
        let entry = &self.bundle.entry;
        let text = self.bundle.modules[entry].plain.text.clone();
        let evaluated = Module::declare(ctx.clone(), entry.as_str(), text)
            .and_then(|module| module.eval().map(|(_, promise)| promise));
        let settled = settle(ctx, evaluated, &self.deadline, &self.rejections);
        let failed = settled.map_err(|trouble| self.failure(ctx, trouble, "the file"));
        failed.and_then(|()| self.unhandled(ctx))
    }

    /// Fails if a promise rejection is unhandled.
    fn unhandled(&self, ctx: &Ctx<'_>) -> Result<(), Failure> {
        match self.rejections.take(ctx) {
            Some(reason) => {
                let mut failure = self.failure(ctx, Trouble::Thrown(reason), "the test");
                let hint = "unhandled promise rejection; is an `await` missing?";
                failure.message = format!("{hint}\n\n{}", failure.message);
                Err(failure)
            }
            None => Ok(()),
        }
    }

    fn declared<'js>(&self, main: &Object<'js>) -> rquickjs::Result<Vec<Declared>> {
        let list: Vec<Object<'js>> = main.get::<_, Function<'js>>("close")?.call(())?;
        let declared = list.into_iter().map(|test| {
            let stack: String = test.get("stack")?;
            Ok(Declared {
                name: test.get("path")?,
                mode: test.get("mode")?,
                place: places(&stack, &self.bundle).into_iter().next(),
            })
        });
        declared.collect()
    }

    fn test<'js>(
        &self,
        ctx: &Ctx<'js>,
        run: &Function<'js>,
        index: usize,
        result: &mut TestOutcome,
    ) -> After {
        let began = Instant::now();
        self.deadline.begin(self.settings.timeout);
        let called = run.call::<_, Promise<'js>>((index,));
        let settled = settle(ctx, called, &self.deadline, &self.rejections);
        let mut after = match &settled {
            Err(Trouble::TimedOut) => After::Spoilt,
            _ => After::Done,
        };
        let mut failed = settled
            .map_err(|trouble| self.failure(ctx, trouble, "the test"))
            .and_then(|()| self.unhandled(ctx));
        if matches!(&failed, Err(failure) if failure.message.ends_with("out of memory")) {
            after = After::Spoilt;
        }
        self.rejections.take(ctx);
        let unseen = self.shared.take_unseen();
        if failed.is_ok() && !unseen.is_empty() {
            let message = "a worker had a script error that the test did not check; if it is expected, read \
                         `worker.status`, `worker.error` or `worker.failures`";
            failed = Err(Failure {
                message: message.to_owned(),
                ..Failure::default()
            });
        }
        result.duration = began.elapsed();
        result.output = self.shared.take_output();
        if let Err(mut failure) = failed {
            let shown = unseen.iter().map(|(script, error)| {
                let script = &self.bundle.scripts[*script];
                script_error(error, script, output::colours())
            });
            failure.worker_errors = shown.collect();
            result.failure = Some(failure);
            result.status = Status::Failed;
            self.settings.note_failure();
        }
        after
    }

    /// Gives a failure without a location the location of its test.
    fn place(&self, result: &mut TestOutcome, place: Option<&Place>) {
        if let (Some(failure), Some(place)) = (&mut result.failure, place)
            && failure.place.is_none()
        {
            failure.excerpt = excerpt(place, &self.bundle);
            failure.place = Some(place.clone());
        }
    }

    /// Converts an error into a test failure. `subject` is "the test" or "the file".
    fn failure<'js>(&self, ctx: &Ctx<'js>, trouble: Trouble<'js>, what: &str) -> Failure {
        let thrown = match trouble {
            Trouble::Thrown(value) => value,
            Trouble::Engine(error) => return Failure::of(error.to_string()),
            Trouble::TimedOut => {
                let limit = self.settings.timeout.as_millis();
                return Failure::of(format!(
                    "{what} did not finish within {limit} ms; check for an infinite loop, or raise `--timeout MS`"
                ));
            }
            Trouble::Stuck => {
                return Failure::of(format!(
                    "{what} awaits a promise that will never settle; tests have no timers or network, so advance \
                     time with `worker.advance(ms)`"
                ));
            }
        };
        let Some(object) = thrown.as_object() else {
            let shown = text_of(ctx, thrown.clone());
            return Failure::of(format!("threw {shown}"));
        };
        let part = |name: &str| {
            object
                .get::<_, Option<Coerced<String>>>(name)
                .ok()
                .flatten()
                .map(|text| text.0)
        };
        let stack = part("stack").unwrap_or_default();
        let found = places(&stack, &self.bundle);
        let (name, message) = (part("name"), part("message").unwrap_or_default());
        let message = self.explained(message, found.first());
        let message = match name.as_deref() {
            Some("AssertionError") => message,
            Some(name) => format!("{name}: {message}"),
            None => format!("threw {}", text_of(ctx, thrown.clone())),
        };
        // Prefer a line in the test file to one in an imported helper.
        let own = found.iter().find(|place| place.file == self.bundle.entry);
        let place = own.or(found.first());
        Failure {
            message,
            excerpt: place
                .map(|place| excerpt(place, &self.bundle))
                .unwrap_or_default(),
            place: place.cloned(),
            worker_errors: Vec::new(),
        }
    }
}

impl Engine<'_> {
    /// Improves an engine error message by adding the missing name or a spelling suggestion.
    fn explained(&self, message: String, place: Option<&Place>) -> String {
        if message == "not a function" || message == "not a constructor" {
            let named = place.and_then(|place| expression(place, &self.bundle));
            return match named {
                Some(named) => format!("`{named}` is {message}"),
                None => message,
            };
        }
        let Some(name) = message.strip_suffix(" is not defined") else {
            return message;
        };
        let globals = self.bundle.globals();
        let own = globals.keys().map(String::as_str);
        match vm::closest(
            name,
            own.chain(language_names().map(|name| -> &str { name })),
        ) {
            Some(guess) => format!("`{name}` is not defined: did you mean `{guess}`?"),
            None => format!("`{name}` is not defined"),
        }
    }
}

fn text_of<'js>(ctx: &Ctx<'js>, value: Value<'js>) -> String {
    let json = ctx.json_stringify(value.clone()).ok().flatten();
    let json = json.and_then(|json| json.to_string().ok());
    json.or_else(|| {
        Coerced::<String>::from_js(ctx, value)
            .ok()
            .map(|text| text.0)
    })
    .unwrap_or_default()
}
