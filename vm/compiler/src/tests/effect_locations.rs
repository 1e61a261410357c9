//! Tests the source locations reported for the effects of a turn.

use vm::data::Data;
use vm::limits::{BuildLimits, Limits};
use vm::source::Source;
use vm::turn::{Input, Outcome, TurnContext, turn_traced};
use vm::worker::Identity;
use vm::worker::Worker;

const SCRIPT: &str = "export const Till = act((self, { outbox, fail }) =>
  withState(() => 0, sum =>
    whileLoop(() => waitFor(m => true, m => sequence(() => [
      delay(1),
      modifyState(sum, computeState([m], m => s => s + m)),
      send(outbox, sum),
      whenState(computeState(sum, s => s > 5), fail('full')),
    ])))));";

#[test]
fn each_effect_has_the_line_of_its_command() {
    let compiled = crate::compile(&Source::new("till.js", SCRIPT), &BuildLimits::default());
    let program = compiled.unwrap().program;
    let identity = Identity {
        address: vm::Address::keyed("Till", "1"),
        run: [0; 16],
    };
    let mut worker = Worker::new(&program, "Till", identity).unwrap();
    let limits = Limits::default();
    let context = TurnContext {
        now_ms: 0,
        seed: [0; 16],
        limits: &limits,
        input: None,
        cause: None,
        semantics: vm::semantics::LATEST,
        rows: &vm::tables::NoRows,
    };
    let mut run = |input| {
        let shown = turn_traced(&program, &mut worker, input, &context);
        assert_eq!(shown.effect_offsets.len(), shown.turn.effects.len());
        let lines = shown.effect_offsets.iter().map(|span| {
            let (_, position) = program.sources().locate(*span).unwrap();
            position.line
        });
        (lines.collect::<Vec<_>>(), shown)
    };
    let config = Data::Undefined;
    let outbox = None;
    run(Input::Start { config, outbox });
    let message = |body: f64| Input::Message {
        body: Data::Number(body),
        sender: None,
        call: None,
    };
    assert_eq!(run(message(3.0)).0, [4], "the delay");
    let (lines, shown) = run(Input::Timer { timer: 0 });
    assert_eq!(lines, [6]);
    let mut sums = shown
        .commands
        .iter()
        .filter_map(|command| command.states.first());
    assert_eq!(sums.next_back(), Some(&Data::Number(3.0)));
    run(message(4.0));
    let (lines, shown) = run(Input::Timer { timer: 1 });
    assert_eq!(lines, [6], "`fail` preserves earlier sends");
    assert!(matches!(shown.turn.outcome, Outcome::Failed { .. }));
}
