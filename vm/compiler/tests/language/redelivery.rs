//! Tests that a worker asks for messages left in its mailbox to be redelivered only if it may now accept or drop them.

use compiler::compile;
use vm::{
    Address, BuildLimits, Data, Identity, Input, Limits, Outcome, Program, Source, Turn,
    TurnContext, Worker, turn,
};

struct Desk {
    program: Program,
    worker: Worker,
}

impl Desk {
    fn new(branches: &str) -> Desk {
        let script = format!(
            "export const Desk = act((self, {{ outbox }}) => withState(() => 2, limit => parallel([{branches}])))"
        );
        let compiled = compile(&Source::new("desk.js", script), &BuildLimits::default());
        let program = compiled.unwrap().program;
        let identity = Identity {
            address: Address::keyed("Desk", "default"),
            run: [1; 16],
        };
        let worker = Worker::new(&program, "Desk", identity).unwrap();
        let mut desk = Desk { program, worker };
        let (config, outbox) = (Data::Undefined, None);
        assert!(
            desk.deliver(Input::Start { config, outbox })
                .retries_deferred
        );
        desk
    }

    fn deliver(&mut self, input: Input) -> Turn {
        let context = TurnContext {
            now_ms: 0,
            seed: [0; 16],
            limits: &Limits::default(),
            input: None,
            cause: None,
            semantics: vm::semantics::LATEST,
            rows: &vm::tables::NoRows,
        };
        turn(&self.program, &mut self.worker, input, &context)
    }

    fn send(&mut self, number: f64) -> Turn {
        self.deliver(Input::Message {
            body: Data::Number(number),
            sender: None,
            call: None,
        })
    }

    fn fire_timer(&mut self) -> Turn {
        let timer = self.worker.timers().next().unwrap();
        self.deliver(Input::Timer { timer })
    }
}

#[test]
fn returning_to_the_same_wait_needs_no_redelivery() {
    let mut desk = Desk::new(
        "sequence([delay(100), waitFor(m => m === 2), waitFor(m => m === 3)]), whileLoop(() => waitFor(m => m === 1))",
    );
    let before = desk.worker.clone();
    let kept = desk.send(2.0);
    assert_eq!(kept.outcome, Outcome::Deferred);
    assert_eq!(desk.worker, before, "nothing has changed");
    let taken = desk.send(1.0);
    assert_eq!(taken.outcome, Outcome::Waiting);
    assert!(!taken.retries_deferred);
    assert!(
        desk.fire_timer().retries_deferred,
        "the first branch waits now"
    );
    let taken = desk.send(2.0);
    assert!(
        taken.retries_deferred,
        "the first branch waits for a different message now"
    );
    assert!(!desk.send(1.0).retries_deferred);
}

#[test]
fn a_predicate_that_reads_state_needs_redelivery() {
    let mut desk = Desk::new(
        "delay(100), whileLoop(() => waitFor(readState(limit, n => m => m === n), m => modifyState(limit, n => n + 1), { others: 'keep' }))",
    );
    assert_eq!(desk.send(3.0).outcome, Outcome::Deferred);
    assert!(desk.send(2.0).retries_deferred);
    assert_eq!(desk.send(3.0).outcome, Outcome::Waiting);
}

#[test]
fn a_message_that_no_branch_can_accept_is_not_kept() {
    let mut desk = Desk::new("delay(100), whileLoop(() => waitFor(m => m === 1))");
    let unaccepted = desk.send(2.0);
    assert_eq!(unaccepted.outcome, Outcome::Waiting);
    assert_eq!(unaccepted.notes, [vm::Note::Unaccepted].into());
    assert!(!unaccepted.retries_deferred);
}

#[test]
fn a_kept_message_is_offered_again_once_no_branch_can_accept_it() {
    let mut desk = Desk::new(
        "race([delay(100), sequence([delay(200), waitFor(m => m === 2)])]), whileLoop(() => waitFor(m => m === 1))",
    );
    assert_eq!(desk.send(2.0).outcome, Outcome::Deferred);
    assert!(desk.fire_timer().retries_deferred);
    assert_eq!(desk.send(2.0).notes, [vm::Note::Unaccepted].into());
}
