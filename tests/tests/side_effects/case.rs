//! Runs the worker `Root` against a service whose reactions a test prescribes.

use cluster::dispatch::{Dispatch, RequestEvent, ServiceError};
use cluster::engine::script;
use cluster::message::Body;
use cluster::query::{self, InstanceView};
use sandbox::{Address, ExternalServices, InjectedMessage, Namespace, Sandbox, Settings};
use transport::MessageId;
use vm::{Data, Intent, Limits, Program, StepKey};

pub(crate) const TICK_MS: u64 = 10;
pub(crate) const LATE_MS: u64 = 100;
pub(crate) const RETRY_AFTER_MS: u64 = 400;

/// Reacts to each request by the next character of `reactions`, and succeeds once they are used up:
///
/// `+` succeeds, `-` stays silent, `l` succeeds late, `p` reports progress and succeeds late, `c` does so
/// with chunks, `d` declines, `b` is busy, `r` is busy with `retryAfter`, `u` is an HTTP response with the status 503, and
/// `L` is a large reply.
#[derive(Default)]
pub(crate) struct Service {
    pub reactions: Vec<char>,
    pub keys: Vec<StepKey>,
    /// Each request as `name:key`, with its time.
    pub requests: Vec<(String, u64)>,
    pub late: Vec<(u64, MessageId, RequestEvent)>,
    pub now_ms: u64,
}

pub(crate) fn json(text: &str) -> Data {
    Data::from_json(text, &Limits::default()).unwrap()
}

impl ExternalServices for Service {
    fn request(&mut self, request: &Dispatch) -> Option<RequestEvent> {
        if !self.keys.contains(&request.key) {
            self.keys.push(request.key);
        }
        let key = self
            .keys
            .iter()
            .position(|key| *key == request.key)
            .unwrap();
        let body = request.body.data().unwrap();
        let name = body.property("body").or(body.property("method"));
        let name = name.unwrap_or(&body).as_text().unwrap();
        let reaction = self.reactions.get(self.requests.len()).copied();
        let letter = char::from(b'A' + (key % 26) as u8);
        self.requests
            .push((format!("{name}:{letter}"), self.now_ms));
        let body = |text| Body::from_data(json(text));
        let success = RequestEvent::Answer(request.call.map(|_| body(r#"{"status":200}"#)));
        let error = |status, retry_after_ms| {
            Some(RequestEvent::Error(ServiceError {
                status: Some(status),
                retry_after_ms,
                ..ServiceError::new("E-service-error", "no", status == 503)
            }))
        };
        match reaction.unwrap_or('+') {
            '+' => Some(success),
            'u' => Some(RequestEvent::Answer(Some(body(r#"{"status":503}"#)))),
            'L' => {
                let large = Data::text("a".repeat(300_000));
                Some(RequestEvent::Answer(Some(Body::from_data(large))))
            }
            '-' => None,
            'd' => error(402, None),
            'b' => error(503, None),
            'r' => error(503, Some(RETRY_AFTER_MS)),
            late => {
                self.late
                    .push((self.now_ms + LATE_MS, request.stamp.id, success));
                matches!(late, 'p' | 'c').then(|| RequestEvent::Progress {
                    for_ms: 10_000,
                    body: body(if late == 'p' {
                        "0.5"
                    } else {
                        r#"{"type":"chunks"}"#
                    }),
                })
            }
        }
    }
}

pub(crate) struct Case {
    pub sandbox: Sandbox<Service>,
    pub program: Program,
    program_of: fn(&str) -> Program,
    pub root: Address,
}

fn deploy(sandbox: &mut Sandbox<Service>, program: &Program) {
    let exported = program.workers().filter(|worker| worker.exported);
    let names: Vec<&str> = exported.map(|worker| worker.name.as_str()).collect();
    sandbox.deploy(program, &names).unwrap();
}

impl Case {
    /// Edits the script and migrates the run, which also resumes it if it is suspended.
    pub(crate) fn edit(&mut self, from: &str, to: &str) -> &mut Case {
        let edited = (self.program_of)(&self.program.source().text.trim_end().replace(from, to));
        deploy(&mut self.sandbox, &edited);
        let plan =
            vm::migration::Plan::new(&self.program, &edited, "Root", Default::default()).unwrap();
        if self.is_suspended() {
            self.sandbox.resume(&self.root, Some(&plan)).unwrap();
        } else {
            assert_eq!(
                self.sandbox
                    .migrate(&self.root, &self.program, &plan)
                    .unwrap(),
                1
            );
        }
        self.program = edited;
        self
    }

    pub(crate) fn is_suspended(&self) -> bool {
        self.view().display_status() == cluster::record::DisplayStatus::Suspended
    }

    pub(crate) fn cancel(&mut self) -> &mut Case {
        self.sandbox.stop(&self.root, true).unwrap();
        self
    }

    /// Starts the program that `program_of` returns for a script.
    pub(crate) fn new(text: &str, program_of: fn(&str) -> Program, reactions: &str) -> Case {
        let program = program_of(text);
        let service = Service {
            reactions: reactions.chars().collect(),
            ..Service::default()
        };
        let mut sandbox = Sandbox::empty(Settings::default(), service).unwrap();
        sandbox.disable_cache();
        let root = Address::parse(Namespace::default(), "Root/1").unwrap();
        sandbox.enable_validation();
        deploy(&mut sandbox, &program);
        sandbox.start(&program, &root, Data::Undefined).unwrap();
        sandbox.advance(0).unwrap();
        Case {
            sandbox,
            program,
            program_of,
            root,
        }
    }

    pub(crate) fn pass(&mut self, time_ms: u64) -> &mut Case {
        for _ in 0..time_ms / TICK_MS {
            let service = self.sandbox.services_mut();
            service.now_ms += TICK_MS;
            let now_ms = service.now_ms;
            let due = service.late.extract_if(.., |late| late.0 <= now_ms);
            let due: Vec<_> = due.collect();
            self.sandbox.advance(now_ms).unwrap();
            for (_, request, event) in due {
                self.sandbox.report(request, event).unwrap();
            }
        }
        self
    }

    pub(crate) fn send(&mut self, body: &str) -> &mut Case {
        let message = InjectedMessage {
            to: self.root.clone(),
            from: None,
            body: json(body),
            intent: Intent::Send,
        };
        self.sandbox.inject(message).unwrap();
        self
    }

    pub(crate) fn requests(&self) -> String {
        let requests = self.sandbox.services().requests.iter();
        let names: Vec<&str> = requests.map(|(name, _)| name.as_str()).collect();
        names.join(" ")
    }

    pub(crate) fn view(&self) -> InstanceView {
        let view = query::instance(self.sandbox.state(), &self.root);
        view.unwrap().unwrap()
    }

    pub(crate) fn notes(&self) -> Vec<String> {
        let history = query::history(self.sandbox.state(), &self.root, 0, usize::MAX).unwrap();
        history
            .into_iter()
            .flat_map(|(_, step)| step.console)
            .collect()
    }

    pub(crate) fn unresolved(&self) -> Vec<String> {
        let run = script::run(&self.program, &self.view().snapshot.unwrap()).unwrap();
        run.unresolved().iter().map(ToString::to_string).collect()
    }
}
