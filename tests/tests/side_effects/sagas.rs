//! Sagas in situations that the generator does not produce: large values, limits, and the text of reports.

use cluster::ProgramId;
use cluster::dispatch::{Dispatch, RequestEvent, ServiceError};
use cluster::engine::script;
use cluster::message::Body;
use cluster::query::{self, InstanceView};
use cluster::record::InstanceStatus;
use cluster::replay::Replay;
use sandbox::{Address, ExternalServices, InjectedMessage, Namespace, Sandbox, Settings};
use vm::Semantics;
use vm::migration::{AcceptedRisks, Plan};
use vm::semantics::LATEST;
use vm::{BuildLimits, Data, Intent, Program, Source};

/// Replies at once, but rejects requests that contain `refuse` and ignores those that contain `hang`.
#[derive(Default)]
struct Service {
    requests: Vec<String>,
}

impl ExternalServices for Service {
    fn request(&mut self, request: &Dispatch) -> Option<RequestEvent> {
        let json = request.body.data().unwrap().to_json();
        self.requests.push(json.clone());
        if json.contains("refuse") {
            Some(RequestEvent::Error(ServiceError::new(
                "E-service-error",
                "declined",
                false,
            )))
        } else {
            (!json.contains("hang"))
                .then(|| RequestEvent::Answer(request.call.map(|_| Body::from_data(Data::Null))))
        }
    }
}

fn compile(body: &str) -> Program {
    let text = format!(
        "export const Root = act((self, {{ fail, complete }}) => {body}, {{ key: m => 1 }});"
    );
    let compiled = compiler::compile(&Source::new("s.js", text), &BuildLimits::default());
    compiled.unwrap().program
}

struct Case {
    sandbox: Sandbox<Service>,
    program: Program,
    root: Address,
}

impl Case {
    fn start(body: &str) -> Case {
        Case::start_with(body, Settings::default())
    }

    fn start_with(body: &str, settings: Settings) -> Case {
        let program = compile(body);
        let root = Address::bare(Namespace::default(), "Root")
            .unwrap()
            .with_key("1")
            .unwrap();
        let mut sandbox = Sandbox::empty(settings, Service::default()).unwrap();
        sandbox.deploy(&program, &["Root"]).unwrap();
        sandbox.start(&program, &root, Data::Undefined).unwrap();
        sandbox.advance(0).unwrap();
        Case {
            sandbox,
            program,
            root,
        }
    }

    fn send(&mut self, body: Data) {
        let (to, intent) = (self.root.clone(), Intent::Send);
        self.sandbox
            .inject(InjectedMessage {
                to,
                from: None,
                body,
                intent,
            })
            .unwrap();
    }

    fn view(&self) -> InstanceView {
        query::instance(self.sandbox.state(), &self.root)
            .unwrap()
            .unwrap()
    }

    fn requests(&self) -> &[String] {
        &self.sandbox.services().requests
    }

    fn notes(&self) -> Vec<String> {
        let history = query::history(self.sandbox.state(), &self.root, 0, usize::MAX).unwrap();
        history
            .into_iter()
            .flat_map(|(_, step)| step.console)
            .collect()
    }

    fn unresolved(&self) -> Vec<String> {
        let run = script::run(&self.program, &self.view().snapshot.unwrap()).unwrap();
        run.unresolved().iter().map(ToString::to_string).collect()
    }
}

fn small_states(semantics: Semantics) -> Settings {
    let mut settings = Settings {
        semantics,
        ..Settings::default()
    };
    settings.limits.state_bytes = 150_000;
    settings
}

fn rows() -> Data {
    let rows = (0..200).map(|row| Data::text(format!("{row:0100}")));
    Data::array(rows.collect()).unwrap()
}

const OVER_A_LIST: &str = "saga(waitFor(m => true, rows => withState(() => [], booked => sequence([
    forEach(rows, row => sequence([
      compensate(call(Bank, row), send(Bank, { undo: row, of: readState(rows, rows => rows.length) })),
      modifyState(booked, readState(row, row => booked => [...booked, row]))])),
    waitFor(m => true, fail)]))))";

#[test]
fn undos_in_a_loop_share_its_list_and_the_states_that_they_do_not_read() {
    let mut case = Case::start_with(OVER_A_LIST, small_states(LATEST));
    case.send(rows());
    assert_eq!(case.requests().len(), 200);
    assert!(case.view().snapshot.unwrap().len() < 150_000);
    case.sandbox = case.sandbox.fail_over().unwrap();
    case.send(Data::Null);
    let undos = (0..200)
        .rev()
        .map(|row| format!(r#"{{"undo":"{row:0100}","of":200}}"#));
    assert_eq!(case.requests()[200..], undos.collect::<Vec<_>>());
}

#[test]
fn an_undo_sees_a_large_state_as_it_was() {
    let case = Case::start(
        "saga(withState(() => 'x'.repeat(2000), text => sequence([forEach([1, 2, 3], () => sequence([
           modifyState(text, text => text + 'x'),
           compensate(noop(), send(Bank, readState(text, text => text.length)))])), fail(1)])))",
    );
    assert_eq!(case.requests(), ["2003", "2002", "2001"]);
}

#[test]
fn history_of_either_semantics_replays_to_the_same_state() {
    for semantics in [vm::Semantics::new(3), LATEST] {
        let mut case = Case::start_with(OVER_A_LIST, small_states(semantics));
        case.send(rows());
        assert_eq!(
            case.view().status == InstanceStatus::Failed,
            semantics == Semantics::new(3)
        );
        let mut replay = Replay::new(
            &script::ScriptEngine,
            case.root.clone(),
            small_states(semantics).limits,
        );
        let program = script::decoded(case.program.clone().into());
        replay.add_decoded(ProgramId(case.program.hash().0), program);
        for (step, record) in
            query::history(case.sandbox.state(), &case.root, 0, usize::MAX).unwrap()
        {
            replay.step(step, &record, &vm::tables::NoRows).unwrap();
        }
        assert_eq!(replay.replayed().first_difference, None);
        assert_eq!(replay.snapshot(), case.view().snapshot);
    }
}

#[test]
fn a_run_that_is_migrated_while_it_undoes_still_fails_with_its_error() {
    let body = |last: &str| {
        format!(
            "sequence([saga(sequence([compensate(call(Bank, 'charge'), call(Bank, 'hang', {{ timeout: 1000, otherwise: noop() }})),
               waitFor(m => true), withState(() => 'x'.repeat(200000), s => noop())])), {last}])"
        )
    };
    let mut case = Case::start_with(&body("complete(1)"), small_states(LATEST));
    case.send(Data::Null);
    assert_eq!(case.requests(), [r#""charge""#, r#""hang""#]);

    let new = compile(&body("complete(2)"));
    case.sandbox.deploy(&new, &["Root"]).unwrap();
    let plan = Plan::new(&case.program, &new, "Root", AcceptedRisks::default()).unwrap();
    case.sandbox
        .migrate(&case.root, &case.program, &plan)
        .unwrap();
    assert_eq!(case.view().program, ProgramId(new.hash().0));

    case.sandbox.advance(1000).unwrap();
    let view = case.view();
    assert_eq!(view.status, InstanceStatus::Failed);
    assert!(view.error.unwrap().code.starts_with("E04"));
}

#[test]
fn an_error_that_rolls_a_turn_back_undoes_the_open_saga_first() {
    let charge = "compensate(call(Bank, 'charge'), call(Bank, 'refund'))";
    for (body, code) in [
        (
            format!(
                "saga(sequence([{charge}, waitFor(m => true), withState(() => 'x'.repeat(200000), s => noop())]))"
            ),
            "E04",
        ),
        (
            format!(
                "sequence([saga(sequence([{charge}, waitFor(m => true)])), withState(() => null.x, s => noop())])"
            ),
            "E03",
        ),
    ] {
        let mut case = Case::start_with(&body, small_states(LATEST));
        case.send(Data::Null);
        assert_eq!(case.requests(), [r#""charge""#, r#""refund""#]);
        let view = case.view();
        assert_eq!(view.status, InstanceStatus::Failed);
        assert!(
            view.error.as_ref().unwrap().code.starts_with(code),
            "{:?}",
            view.error
        );
    }
}

#[test]
fn a_cancellation_reports_failed_undos_and_calls_in_flight() {
    let mut case = Case::start(
        "saga(sequence([
           compensate(call(Hotel, 'book'), call(Hotel, 'refuse')),
           parallel([
             compensate(call(Bank, 'hang'), call(Bank, 'refund')),
             forEach([1, 2], n => call(Mail, 'hang'), { concurrency: 2 })])]))",
    );
    case.sandbox.stop(&case.root, true).unwrap();
    let expected = [
        "outcome unknown and not undone at s.js:4: the call to Bank was in flight",
        "outcome unknown at s.js:5 (2 times): the call to Mail was in flight",
        "undo failed at s.js:2: [E0330] declined",
    ];
    assert_eq!(case.unresolved(), expected);
    assert!(
        expected
            .iter()
            .all(|line| case.notes().contains(&(*line).to_owned()))
    );
}

#[test]
fn an_undo_that_is_recorded_first_covers_a_call_in_flight() {
    let mut case = Case::start(
        "saga(sequence([compensate(noop(), call(Bank, 'refund')), call(Bank, 'hang'),
           compensate(noop(), call(Hotel, 'free'))]))",
    );
    case.sandbox.stop(&case.root, true).unwrap();
    assert_eq!(
        case.unresolved(),
        ["outcome unknown at s.js:1: the call to Bank was in flight"]
    );
}

#[test]
fn a_kill_and_a_restart_report_the_undos_that_they_drop() {
    let body = "saga(sequence([forEach([1, 2], n => compensate(call(Bank, n), call(Bank, 'refund'))), delay('1h')]))";
    let (mut killed, mut restarted) = (Case::start(body), Case::start(body));
    killed.sandbox.stop(&killed.root, false).unwrap();
    restarted.sandbox.restart(&restarted.root).unwrap();
    for case in [killed, restarted] {
        assert_eq!(
            case.notes(),
            ["not undone at s.js:1 (2 times): the run ended before the undo"]
        );
    }
}

#[test]
fn a_parent_reports_a_child_that_could_not_undo() {
    let mut case = Case::start(
        "spawn(Child, 1, { result: complete }), {});
         const Child = act(() => saga(sequence([compensate(noop(), call(Bank, 'refuse')), delay('1h')]))",
    );
    case.sandbox.stop(&case.root, true).unwrap();
    assert_eq!(case.view().status, InstanceStatus::Killed);
    assert!(
        case.unresolved()[0].ends_with("did not undo all of its steps"),
        "{:?}",
        case.unresolved()
    );
}
