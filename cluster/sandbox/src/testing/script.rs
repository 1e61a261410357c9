//! A compiled script for tests.

use std::sync::Arc;

use compiler::Files;
use serde_json::Value;
use vm::{BuildLimits, Data, Limits, Program, Source};

use super::options::TestOptions;
use super::{TestError, TestWorker};

/// A compiled script, cheap to clone.
#[derive(Clone, Debug)]
pub struct Script {
    program: Arc<Program>,
}

impl Script {
    /// Compiles a script. The extension of `name` selects JavaScript or TypeScript.
    ///
    /// # Errors
    /// Returns the diagnostics as `troupe check` prints them.
    pub fn compile(name: &str, text: &str) -> Result<Script, TestError> {
        let source = Source::new(name, text);
        match compiler::compile(&source, &BuildLimits::default()) {
            Ok(compiled) => Ok(Script::of(Arc::new(compiled.program))),
            Err(diagnostics) => {
                let shown = diagnostics.iter().map(|each| each.render(&source, false));
                Err(TestError::Script(shown.collect()))
            }
        }
    }

    /// Compiles a script and its imports.
    ///
    /// # Errors
    /// See [`Script::compile`].
    pub fn compile_files(entry: &str, files: &dyn Files) -> Result<Script, TestError> {
        match compiler::compile_files(entry, files, &BuildLimits::default()) {
            Ok(compiled) => Ok(Script::of(Arc::new(compiled.program))),
            Err(rejected) => Err(TestError::Script(rejected.rendered(false).collect())),
        }
    }

    /// Wraps a compiled program.
    pub fn of(program: Arc<Program>) -> Script {
        Script { program }
    }

    /// Returns a builder for one of the script's workers.
    pub fn worker(&self, name: &str) -> NewWorker {
        NewWorker {
            script: self.clone(),
            options: TestOptions {
                worker: Some(name.to_owned()),
                ..TestOptions::default()
            },
            config: None,
        }
    }

    /// Starts the script's only worker.
    ///
    /// # Errors
    /// Fails if the script has several workers.
    pub fn start(&self) -> Result<TestWorker, TestError> {
        TestWorker::new(self.program.clone(), TestOptions::default())
    }

    /// Returns the program.
    pub fn program(&self) -> &Arc<Program> {
        &self.program
    }
}

/// A builder for a worker under test.
#[derive(Clone, Debug)]
pub struct NewWorker {
    script: Script,
    options: TestOptions,
    config: Option<Value>,
}

impl NewWorker {
    /// Sets the config.
    #[must_use]
    pub fn config(mut self, config: Value) -> NewWorker {
        self.config = Some(config);
        self
    }

    /// Sets the instance key.
    #[must_use]
    pub fn key(mut self, key: impl Into<String>) -> NewWorker {
        self.options.key = Some(key.into());
        self
    }

    /// Sets the random seed.
    #[must_use]
    pub fn seed(mut self, seed: u64) -> NewWorker {
        self.options.seed = seed;
        self
    }

    /// Sets the start of the virtual clock, in milliseconds since 1970.
    #[must_use]
    pub fn now_ms(mut self, now_ms: u64) -> NewWorker {
        self.options.now_ms = now_ms;
        self
    }

    /// Sets the resource limits for turns.
    #[must_use]
    pub fn limits(mut self, limits: Limits) -> NewWorker {
        self.options.limits = limits;
        self
    }

    /// Starts the worker.
    ///
    /// # Errors
    /// Fails if the script has no such worker or the config is not a valid message.
    pub fn start(mut self) -> Result<TestWorker, TestError> {
        if let Some(config) = &self.config {
            self.options.config = Data::from_json(&config.to_string(), &self.options.limits)?;
        }
        TestWorker::new(self.script.program().clone(), self.options)
    }
}
