//! Runs the tests of one file in a dedicated JavaScript engine.
//!
//! A test that times out, or awaits a promise that can never settle, fails without affecting the following tests.

use std::rc::Rc;
use std::time::Instant;

use rquickjs::{Coerced, Context, Ctx, FromJs, Function, Module, Object, Promise, Runtime, Value};

use super::bundle::{Bundle, TestScript};
use super::event_loop::{Deadline, PromiseError, Rejections, settle};
use super::language::language_names;
use super::limits::{MEMORY_BYTES, STACK_BYTES};
use super::locations::{excerpt, expression, locations, script_error};
use super::modules::{Modules, placeholders};
use super::outcome::{Failure, FileOutcome, SourceLocation, Status, TestOutcome};
use super::settings::Settings;
use super::workers::{Shared, install};
use super::{mock_services, platform, recordings};
use crate::output;

struct DeclaredTest {
    name: Vec<String>,
    mode: String,
    location: Option<SourceLocation>,
}

/// Whether the JavaScript engine can still be used after running tests.
#[derive(PartialEq)]
enum EngineState {
    Done,
    /// A test timed out or ran out of memory and may have left jobs behind. The remaining tests need a new engine.
    Tainted,
}

/// The runner for one test file.
struct Engine<'a> {
    bundle: Rc<Bundle>,
    settings: &'a Settings,
    shared: Rc<Shared>,
    deadline: Rc<Deadline>,
    rejections: Rc<Rejections>,
}

/// Runs a test file. A failure is also recorded in `settings`, so that `--bail` stops the other files.
pub(super) fn run(bundle: Bundle, settings: &Settings) -> FileOutcome {
    let bundle = Rc::new(bundle);
    let started = Instant::now();
    let mut outcome = FileOutcome {
        file: bundle.entry.clone(),
        read: bundle.files(),
        discovered_scripts: bundle.discovered_scripts,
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
            Ok(EngineState::Done) => break,
            Ok(EngineState::Tainted) => {}
            Err(error) => {
                let detail = format!("error: the JavaScript engine failed: {error}");
                outcome.errors.push(detail);
                break;
            }
        }
    }
    outcome.duration = started.elapsed();
    outcome
}

impl Engine<'_> {
    fn file(&self, outcome: &mut FileOutcome) -> rquickjs::Result<EngineState> {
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
            // Clear the stored rejections, because QuickJS values must not outlive their runtime.
            self.rejections.take(&ctx);
            done
        })
    }

    fn install_natives(&self, ctx: &Ctx<'_>) -> rquickjs::Result<()> {
        let native = install(ctx, &self.shared)?;
        mock_services::install(ctx, &native, &self.shared)?;
        super::project::install(ctx, &native, &self.shared)?;
        recordings::install(ctx, &self.shared, &self.bundle)
    }

    /// Runs the tests of the file that have not run yet.
    fn tests<'js>(
        &self,
        ctx: &Ctx<'js>,
        outcome: &mut FileOutcome,
    ) -> rquickjs::Result<EngineState> {
        self.install_natives(ctx)?;
        self.deadline.start(self.settings.timeout);
        let main = self.main(ctx)?;
        let read = self.read(ctx, &main);
        let output = self.shared.take_output();
        let done = outcome.tests.len();
        if done == 0 {
            outcome.output = output;
        }
        if let Err(failure) = read {
            outcome.errors.push(failure.to_text());
            return Ok(EngineState::Done);
        }
        let declared = self.declared(&main)?;
        if declared.is_empty() {
            let entry = &self.bundle.entry;
            let detail = if self.bundle.modules[entry].plain.defines_workers {
                "it defines workers; put tests in a separate file whose name ends in `.test.js`"
            } else {
                "write `test(\"…\", () => …)`"
            };
            let error = format!("error: `{entry}` has no tests: {detail}");
            outcome.errors.push(error);
            outcome.broken = true;
            return Ok(EngineState::Done);
        }
        let runs =
            |test: &DeclaredTest| test.mode == "run" && self.settings.matches_filter(&test.name);
        let chosen: Vec<usize> = (done..declared.len())
            .filter(|at| runs(&declared[*at]))
            .collect();
        main.get::<_, Function<'js>>("choose")?
            .call::<_, ()>((chosen,))?;
        let run: Function<'js> = main.get("run")?;
        for (index, test) in declared.into_iter().enumerate().skip(done) {
            let status = match test.mode.as_str() {
                _ if !self.settings.matches_filter(&test.name) || self.settings.stops() => {
                    Status::NotRun
                }
                "todo" => Status::Todo,
                "skip" => Status::Skipped,
                _ => Status::Passed,
            };
            let mut result = TestOutcome {
                name: test.name,
                status,
                line: test.location.as_ref().map(|location| location.line),
                duration: std::time::Duration::ZERO,
                failure: None,
                output: Vec::new(),
            };
            let mut state = EngineState::Done;
            if status == Status::Passed {
                state = self.test(ctx, &run, index, &mut result);
                self.location(&mut result, test.location.as_ref());
            }
            outcome.tests.push(result);
            if state == EngineState::Tainted {
                return Ok(state);
            }
        }
        Ok(EngineState::Done)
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
        ctx.eval::<(), _>(placeholders(&self.bundle))?;
        Ok(main)
    }

    /// Evaluates the test file, which declares its tests.
    fn read<'js>(&self, ctx: &Ctx<'js>, main: &Object<'js>) -> Result<(), Failure> {
        let entry = &self.bundle.entry;
        let text = self.bundle.modules[entry].plain.text.clone();
        let evaluated = platform::install(ctx, main, &self.bundle)
            .and_then(|()| Module::declare(ctx.clone(), entry.as_str(), text))
            .and_then(|module| module.eval().map(|(_, promise)| promise));
        let settled = settle(ctx, evaluated, &self.deadline, &self.rejections);
        let failed = settled.map_err(|error| self.failure(ctx, error, "the file"));
        failed.and_then(|()| self.unhandled(ctx))
    }

    /// Fails if a promise rejection is unhandled.
    fn unhandled(&self, ctx: &Ctx<'_>) -> Result<(), Failure> {
        match self.rejections.take(ctx) {
            Some(reason) => {
                let mut failure = self.failure(ctx, PromiseError::Thrown(reason), "the test");
                let hint = "unhandled promise rejection; is an `await` missing?";
                failure.message = format!("{hint}\n\n{}", failure.message);
                Err(failure)
            }
            None => Ok(()),
        }
    }

    fn declared<'js>(&self, main: &Object<'js>) -> rquickjs::Result<Vec<DeclaredTest>> {
        let list: Vec<Object<'js>> = main.get::<_, Function<'js>>("close")?.call(())?;
        let declared = list.into_iter().map(|test| {
            let stack: String = test.get("stack")?;
            Ok(DeclaredTest {
                name: test.get("path")?,
                mode: test.get("mode")?,
                location: locations(&stack, &self.bundle).into_iter().next(),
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
    ) -> EngineState {
        let started = Instant::now();
        self.deadline.start(self.settings.timeout);
        let called = run.call::<_, Promise<'js>>((index,));
        let settled = settle(ctx, called, &self.deadline, &self.rejections);
        let mut state = match &settled {
            Err(PromiseError::TimedOut) => EngineState::Tainted,
            _ => EngineState::Done,
        };
        let mut failed = settled
            .map_err(|trouble| self.failure(ctx, trouble, "the test"))
            .and_then(|()| self.unhandled(ctx));
        if matches!(&failed, Err(failure) if failure.message.ends_with("out of memory")) {
            state = EngineState::Tainted;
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
        let unhandled = self.shared.take_unhandled();
        if failed.is_ok() && !unhandled.is_empty() {
            failed = Err(Failure {
                message: format!(
                    "a promise of a worker was rejected and never handled; await it or add a `catch`. If a handler \
                     without a caller is expected to throw, read `worker.deadLetters`\n{}",
                    unhandled.join("\n")
                ),
                ..Failure::default()
            });
        }
        result.duration = started.elapsed();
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
        state
    }

    /// If a test failed without a source location, points the failure at the line that declares the test.
    fn location(&self, result: &mut TestOutcome, location: Option<&SourceLocation>) {
        if let (Some(failure), Some(location)) = (&mut result.failure, location)
            && failure.place.is_none()
        {
            failure.excerpt = excerpt(location, &self.bundle);
            failure.place = Some(location.clone());
        }
    }

    /// Converts an error into a test failure. `subject` is "the test" or "the file".
    fn failure<'js>(&self, ctx: &Ctx<'js>, trouble: PromiseError<'js>, subject: &str) -> Failure {
        let thrown = match trouble {
            PromiseError::Thrown(value) => value,
            PromiseError::Engine(error) => return Failure::of(error.to_string()),
            PromiseError::TimedOut => {
                let limit = self.settings.timeout.as_millis();
                return Failure::of(format!(
                    "{subject} did not finish within {limit} ms; check for an infinite loop, or raise `--timeout MS`"
                ));
            }
            PromiseError::Stuck => {
                return Failure::of(format!(
                    "{subject} awaits a promise that will never settle; tests have no timers or network, so advance \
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
        let found = locations(&stack, &self.bundle);
        let (name, message) = (part("name"), part("message").unwrap_or_default());
        let message = self.explained(message, found.first());
        let message = match name.as_deref() {
            Some("AssertionError") => message,
            Some(name) => format!("{name}: {message}"),
            None => format!("threw {}", text_of(ctx, thrown.clone())),
        };
        // Prefer a line in the test file to one in an imported helper.
        let own = found
            .iter()
            .find(|location| location.file == self.bundle.entry);
        let location = own.or(found.first());
        Failure {
            message,
            excerpt: location
                .map(|location| excerpt(location, &self.bundle))
                .unwrap_or_default(),
            place: location.cloned(),
            worker_errors: Vec::new(),
        }
    }
}

impl Engine<'_> {
    /// Improves an engine error message by adding the missing name or a spelling suggestion.
    fn explained(&self, message: String, location: Option<&SourceLocation>) -> String {
        if message == "not a function" || message == "not a constructor" {
            let named = location.and_then(|location| expression(location, &self.bundle));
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
