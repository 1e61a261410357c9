//! Runs the language cases with tracing: no result may change, and the spans must form trees.

use std::collections::BTreeSet;

use sandbox::run::{Observed, Run, RunOptions};
use vm::data::messages::parse_messages;
use vm::spans::Operation;
use vm::{BuildLimits, Limits};

use crate::language::cases::{Case, Document};
use crate::language::pages::{event_text, name_of, options_of, pages};
use crate::language::stored;

type ProgramOf = fn(&Case) -> Option<vm::Program>;

fn compile(case: &Case) -> Option<vm::Program> {
    let (entry, files) = case.sources();
    let compiled = compiler::compile_files(&entry, &files, &BuildLimits::default());
    Some(compiled.ok()?.program)
}

/// Returns the runs of a case without and with tracing. Instances are stored and loaded between turns.
fn runs_of(case: &Case, program_of: ProgramOf) -> Option<(Observed, Observed)> {
    case.expectations
        .iter()
        .find(|(_, block)| block.language == "output")?;
    let program = program_of(case)?;
    let messages = parse_messages(&case.messages, &Limits::default()).unwrap();
    let run = |is_traced| {
        let options = RunOptions {
            reload: true,
            ..options_of(case)
        };
        Run::new(&program, options)
            .ok()?
            .observe(&messages, is_traced)
            .ok()
    };
    Some((run(false)?, run(true).expect(&case.title)))
}

fn result_of(run: &Observed) -> (Vec<String>, String, u64) {
    let lines = run.events.iter().filter_map(event_text).collect();
    (lines, run.end.to_line(), run.instructions)
}

fn faults_of(run: &Observed) -> Vec<String> {
    let spans = || {
        run.spans
            .iter()
            .flat_map(|batch| batch.spans.iter().map(move |span| (batch, span)))
    };
    let (mut ids, mut faults) = (BTreeSet::new(), Vec::new());
    for (_, ended) in spans() {
        let context = ended.span.context;
        if !ids.insert((context.trace.id, context.id)) || ended.end_us < context.time_us {
            faults.push(format!("repeated or backwards: {ended:?}"));
        }
    }
    let has_ended = ["completed", "failed", "killed"]
        .iter()
        .any(|end| run.end.to_line().contains(&format!("\"{end}\"")));
    let main = run
        .spans
        .first()
        .map(|batch| batch.run)
        .filter(|_| has_ended && run.spans.iter().all(|it| it.run == run.spans[0].run));
    for (_, ended) in spans().filter(|(batch, _)| Some(batch.run) == main) {
        let span = &ended.span;
        let is_outermost = matches!(span.operation, Operation::Run | Operation::Handler { .. });
        if !is_outermost
            && !span
                .parent
                .is_some_and(|id| ids.contains(&(span.context.trace.id, id)))
        {
            faults.push(format!("orphan: {ended:?}"));
        }
    }
    faults
}

#[test]
fn tracing_changes_no_result_and_leaves_no_orphan() {
    let (mut failures, mut spans) = (Vec::new(), 0);
    let current = pages().into_iter().map(|page| (page, compile as ProgramOf));
    let of_stored: ProgramOf = |case| Some(stored::program(case));
    let stored = stored::pages().into_iter().map(|page| (page, of_stored));
    for (page, program_of) in current.chain(stored) {
        for case in Document::parse(&std::fs::read_to_string(&page).unwrap()).cases {
            let Some((plain, traced)) = runs_of(&case, program_of) else {
                continue;
            };
            let mut faults = faults_of(&traced);
            if result_of(&plain) != result_of(&traced) || !plain.spans.is_empty() {
                faults.push(format!(
                    "{:?}\nbecame {:?}",
                    result_of(&plain),
                    result_of(&traced)
                ));
            }
            spans += traced
                .spans
                .iter()
                .map(|batch| batch.spans.len())
                .sum::<usize>();
            failures.extend(
                faults
                    .first()
                    .map(|fault| format!("{}: {}: {fault}", name_of(&page), case.title)),
            );
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    assert!(spans > 1000, "only {spans} spans");
}
