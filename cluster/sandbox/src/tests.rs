//! Tests the driver: message cycles, service retries, time and `run`.

use cluster::dispatch::{Dispatch, RequestEvent, ServiceError};
use cluster::message::Body;
use compiler::compile;
use vm::data::messages::parse_messages;
use vm::{BuildLimits, Data, Intent, Limits, Program, Source};

use crate::run::{Run, RunOptions};
use crate::{
    Address, Event, ExternalServices, InjectedMessage, Namespace, NoServices, Sandbox,
    SandboxError, Settings, Status,
};

fn program(text: &str) -> Program {
    let compiled = compile(&Source::new("a.js", text), &BuildLimits::default());
    compiled.unwrap().program
}

fn send<O: ExternalServices>(
    sandbox: &mut Sandbox<O>,
    to: &str,
    body: f64,
) -> Result<(), SandboxError> {
    sandbox.inject(InjectedMessage {
        to: Address::parse(Namespace::default(), to).unwrap(),
        from: None,
        body: Data::Number(body),
        intent: Intent::Send,
    })
}

fn dead<O: ExternalServices>(sandbox: &mut Sandbox<O>) -> Vec<String> {
    let events = sandbox.take_events().into_iter();
    let dead = events.filter_map(|event| match event {
        Event::DeadLetter { cause, .. } => Some(cause.code),
        _ => None,
    });
    dead.collect()
}

#[test]
fn a_message_cycle_ends_in_a_dead_letter() {
    let ping = "export const Ping = act(() => whileLoop(() => waitFor(m => true, m => send(Pong, m))), { daemon: true });
                export const Pong = act(() => whileLoop(() => waitFor(m => true, m => send(Ping, m))), { daemon: true });";
    let settings = Settings {
        chain_hops: 50,
        ..Settings::default()
    };
    let mut sandbox = Sandbox::empty(settings, NoServices).unwrap();
    sandbox.deploy(&program(ping), &["Ping", "Pong"]).unwrap();
    send(&mut sandbox, "Ping", 1.0).unwrap();
    assert_eq!(dead(&mut sandbox), ["E-chain"]);
}

#[test]
fn an_endless_loop_of_turns_is_an_error() {
    let spin = "export const Spin = act(() => waitFor(m => true, () => whileLoop(() => delay(0))), { daemon: true });";
    let settings = Settings {
        turns_max: 100,
        ..Settings::default()
    };
    let mut sandbox = Sandbox::empty(settings, NoServices).unwrap();
    sandbox.deploy(&program(spin), &["Spin"]).unwrap();
    let result = send(&mut sandbox, "Spin", 1.0).and_then(|()| sandbox.advance(1));
    assert!(
        matches!(result, Err(SandboxError::Endless { turns_max: 100 })),
        "{result:?}"
    );
}

/// Replies to the third attempt, and records every attempt.
#[derive(Default)]
struct Slow(Vec<(u32, u64)>);

impl ExternalServices for Slow {
    fn request(&mut self, request: &Dispatch) -> Option<RequestEvent> {
        self.0.push((request.attempt, request.until_ms));
        match request.attempt {
            1 => None,
            2 => Some(RequestEvent::Error(ServiceError {
                status: Some(503),
                ..ServiceError::new("E-service-error", "not now", false)
            })),
            _ => Some(RequestEvent::Answer(Some(Body::from_data(Data::Number(
                7.0,
            ))))),
        }
    }
}

#[test]
fn requests_are_retried_as_in_a_cluster() {
    let ask = "export const Ask = act((self, { complete }) => call(Bank, 1, r => complete(r)));";
    let program = program(ask);
    let mut sandbox = Sandbox::empty(Settings::default(), Slow::default()).unwrap();
    sandbox.deploy(&program, &[]).unwrap();
    let ask = Address::parse(Namespace::default(), "Ask/a").unwrap();
    sandbox.start(&program, &ask, Data::Undefined).unwrap();
    sandbox.advance(0).unwrap();
    assert_eq!(sandbox.next_due_ms(), Some(30_000), "after a timeout");
    sandbox.advance(30_000).unwrap();
    assert_eq!(
        sandbox.next_due_ms(),
        Some(30_400),
        "after a transient error"
    );
    sandbox.advance(30_400).unwrap();
    let end = sandbox.summary_of(&program, &ask).unwrap().unwrap();
    assert_eq!(
        (end.status, end.result),
        (Status::Completed, Data::Number(7.0))
    );
    assert_eq!(sandbox.services().0.len(), 3);
}

fn run(text: &str, messages: &str) -> Vec<String> {
    let program = program(text);
    let messages = parse_messages(messages, &Limits::default()).unwrap();
    let options = RunOptions {
        until_ms: Some(30 * 24 * 3_600_000),
        ..RunOptions::default()
    };
    let run = Run::new(&program, options).unwrap();
    let (events, end) = run.execute(&messages).unwrap();
    let lines = events.iter().filter_map(Event::to_line);
    lines.chain([end.to_line()]).collect()
}

#[test]
fn a_daemons_first_message_reaches_the_main_instance() {
    let text = "export const Main = act((self, { complete }) => waitFor(m => m === 'hello', m => complete(m)));
                export const Greeter = act(() => send(worker('Main', 'default'), 'hello'), { daemon: true });";
    let program = program(text);
    let options = RunOptions {
        worker: Some("Main".to_owned()),
        ..RunOptions::default()
    };
    let (_, end) = Run::new(&program, options).unwrap().execute(&[]).unwrap();
    assert_eq!(end.result, Data::from("hello"));
}

#[test]
fn the_result_is_known_after_the_instance_is_pruned() {
    let text = "export const Once = act((self, { complete }) => complete(5), { retention: '1d' });";
    assert_eq!(
        run(text, ""),
        [r#"{"status":"completed","result":5,"state":[]}"#]
    );
}

#[test]
fn a_schedule_starts_runs_as_time_passes() {
    let text = "export const Weekly = act((self, { outbox }) => send(outbox, 'report'), { schedule: '0 6 * * 1' });";
    let lines = run(text, "");
    assert_eq!(lines.len(), 1 + 4 + 1, "{lines:#?}");
}
