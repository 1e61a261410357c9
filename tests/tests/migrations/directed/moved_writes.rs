//! Moves a completed write into and out of the step at which a run waits. The step's next try must not repeat it.

use super::{compile, function, outcome};

/// The code before the step, and at its start.
const PLACES: [[&str; 2]; 4] = [
    ["await bank.charge();", ""],
    ["await step('pay', () => bank.charge());", ""],
    ["", "await bank.charge();"],
    ["", "await step('pay', () => bank.charge());"],
];

/// Another edit, and its flag. With one, the run keeps its own heap instead of that of its replay.
const OTHER_EDITS: [[&str; 3]; 3] = [
    ["const n = 1;", "const n = 1;", ""],
    ["const n = 1; out(1);", "const n = 1; out(2);", ""],
    ["const n = 1;", "const n = 2;", "values"],
];

/// The run waits in the first try, or between the tries.
const INPUTS: [&str; 2] = ["reply | refuse last-timer", "reply refuse | last-timer"];

fn script(start: &str, [before, inside]: [&str; 2]) -> String {
    function(&format!(
        "{start} {before}
        await step('ship', async () => {{
          {inside}
          await shop.ship();
        }}, {{ classify: () => 'transient' }});
        return n;"
    ))
}

#[test]
fn a_write_that_moves_into_or_out_of_a_waiting_step_is_made_once() {
    let (mut repeated, mut refused) = (Vec::new(), Vec::new());
    for [old_start, new_start, flags] in OTHER_EDITS {
        let olds = PLACES.map(|place| compile(&script(old_start, place)));
        let news = PLACES.map(|place| compile(&script(new_start, place)));
        for (from, to) in
            (0..PLACES.len() * PLACES.len()).map(|it| (it / PLACES.len(), it % PLACES.len()))
        {
            for inputs in INPUTS {
                let log = outcome(&[olds[from].clone(), news[to].clone()], flags, inputs);
                let case = format!(
                    "{new_start} {:?} to {:?}, {inputs}: {log}",
                    PLACES[from], PLACES[to]
                );
                if !log.starts_with("stays: ") {
                    let is_right = log.contains("Shop:ship") && !log.contains("Bank:charge");
                    repeated.extend((!is_right).then_some(case));
                } else if from == to || old_start == new_start {
                    refused.push(case);
                }
            }
        }
    }
    assert_eq!(repeated, [""; 0]);
    assert_eq!(refused, [""; 0]);
}

#[test]
fn no_flag_lets_a_completed_step_move_behind_the_wait() {
    for name in ["'pay'", "`pay ${id}`"] {
        let pay = format!("await step({name}, () => bank.charge());");
        let scripts = [[&pay, "await sleep('1d');"], ["await sleep('1d');", &pay]];
        let programs =
            scripts.map(|lines| compile(&function(&format!("const id = 7; {}", lines.concat()))));
        let log = outcome(&programs, "order", "reply | last-timer");
        assert!(log.contains("would run twice"), "{name}: {log}");
    }
}

#[test]
fn a_run_in_a_saga_needs_its_history_only_if_the_code_before_its_wait_has_changed() {
    let script = |refund: &str, end: &str| {
        compile(&function(&format!(
            "return saga(async () => {{
              await step('pay', () => bank.charge(), {{ undo: () => bank.{refund}() }});
              await sleep('1d');
              return '{end}';
            }});"
        )))
    };
    let migrated = |new| {
        outcome(
            &[script("refund", "shipped"), new],
            "",
            "reply prune | last-timer",
        )
    };
    assert_eq!(migrated(script("refund", "sent")), "=sent");
    assert!(migrated(script("void", "shipped")).starts_with("stays: "));
}
