//! Tests calls between workers and to services, with a service that each test scripts.

mod at_most_once;
mod attempts;
mod forks;
mod one_way;
mod stored;
mod timeouts;
mod values;

use cluster::Body;
use cluster::dispatch::{Dispatch, RequestEvent, ServiceError};
use sandbox::{Address, Event, ExternalServices, Namespace, Sandbox, Settings};
use transport::MessageId;
use vm::Semantics;
use vm::{BuildLimits, Data, Limits, Program, Source};

type Respond = fn(&Dispatch) -> Option<RequestEvent>;

struct Service {
    respond: Respond,
    requests: Vec<Dispatch>,
    aborts: usize,
}

impl ExternalServices for Service {
    fn request(&mut self, request: &Dispatch) -> Option<RequestEvent> {
        self.requests.push(request.clone());
        (self.respond)(request)
    }

    fn abandon(&mut self, _: MessageId) {
        self.aborts += 1;
    }
}

/// A sandbox in which `Main/1` runs.
struct World {
    sandbox: Sandbox<Service>,
    program: Program,
}

impl World {
    fn new(script: &str, respond: Respond) -> World {
        World::with(vm::semantics::LATEST, vec![compile(script)], respond)
    }

    /// Deploys the programs, of which the last has `Main`.
    fn with(semantics: Semantics, mut programs: Vec<Program>, respond: Respond) -> World {
        let settings = Settings {
            semantics,
            turns_max: 1000,
            ..Settings::default()
        };
        let mut sandbox = Sandbox::empty(
            settings,
            Service {
                respond,
                requests: Vec::new(),
                aborts: 0,
            },
        )
        .unwrap();
        sandbox.enable_validation();
        sandbox.disable_cache();
        for program in &programs {
            let names: Vec<&str> = program
                .workers()
                .filter(|worker| worker.exported)
                .map(|worker| worker.name.as_str())
                .collect();
            sandbox.deploy(program, &names).unwrap();
        }
        let program = programs.pop().unwrap();
        sandbox
            .start(&program, &address("Main/1"), Data::Undefined)
            .unwrap();
        sandbox.advance(0).unwrap();
        World { sandbox, program }
    }

    fn at(&mut self, ms: u64) -> &mut World {
        self.sandbox.advance(ms).unwrap();
        self
    }

    fn fail_over(self) -> World {
        World {
            sandbox: self.sandbox.fail_over().unwrap(),
            ..self
        }
    }

    fn requests(&self) -> &[Dispatch] {
        &self.sandbox.services().requests
    }

    /// Returns the result of `Main/1` as JSON, or else its error or status.
    fn result(&self) -> String {
        let end = self
            .sandbox
            .summary_of(&self.program, &address("Main/1"))
            .unwrap()
            .unwrap();
        match (end.result, end.error) {
            (_, Some(error)) => format!("{}: {}", error.code, error.message),
            (Data::Undefined, _) => end.status.as_str().to_owned(),
            (result, _) => result.to_json(),
        }
    }

    fn dead_letters(&mut self) -> usize {
        self.sandbox
            .take_events()
            .iter()
            .filter(|event| matches!(event, Event::DeadLetter { .. }))
            .count()
    }
}

fn compile(script: &str) -> Program {
    let compiled = compiler::compile(&Source::new("test.js", script), &BuildLimits::default());
    compiled.unwrap().program
}

fn address(text: &str) -> Address {
    Address::parse(Namespace::default(), text).unwrap()
}

fn body(json: &str) -> Body {
    Body::from_data(Data::from_json(json, &Limits::default()).unwrap())
}

fn answer(json: &str) -> RequestEvent {
    RequestEvent::Answer(Some(body(json)))
}

fn error(status: u16) -> ServiceError {
    ServiceError {
        status: Some(status),
        ..ServiceError::new("E-service-error", "it failed", false)
    }
}

fn working(for_ms: u64) -> RequestEvent {
    RequestEvent::Working { for_ms }
}
