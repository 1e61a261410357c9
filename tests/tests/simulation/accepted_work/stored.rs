//! Semantics version 6 keeps the ways in which work has vanished, so its stored program tests the oracle.

use vm::Semantics;
use vm::semantics::LATEST;

use super::Deployment;
use crate::accepted_work::oracle::Violation;
use crate::accepted_work::scenario::{CATALOG, Retries};

/// Each old fault must be detected within this many seeds of its scenario.
const FAULT_SEEDS: u64 = 30;

#[track_caller]
fn assert_found(name: &str, violation: Violation) {
    let scenario = CATALOG.scenarios.iter().find(|it| it.name == name).unwrap();
    let mut old = Deployment::new(Retries::Functions, Semantics::new(6));
    let found =
        (0..FAULT_SEEDS).find(|seed| old.run(scenario, *seed).violations.contains(&violation));
    let Some(seed) = found else {
        panic!("no seed of `{name}` shows {violation:?}");
    };
    // The violation must come from the old behaviour, and not from a mistake in the scenario.
    let report = Deployment::new(scenario.retries(seed), LATEST).run(scenario, seed);
    assert!(report.violations.is_empty(), "{}", report.log.join("\n"));
}

#[test]
fn the_oracle_finds_a_method_that_is_cut_off_silently() {
    assert_found("a method ends its run", Violation::Vanished);
}

#[test]
fn the_oracle_finds_a_call_without_a_reply_or_report() {
    assert_found("a method ends its run", Violation::Unanswered);
}

#[test]
fn the_oracle_finds_a_dropped_retry_of_a_due_time() {
    assert_found("a single due time is refused", Violation::Vanished);
}

#[test]
fn the_oracle_finds_a_repeated_step_of_a_dead_letter() {
    assert_found(
        "a dead letter with a completed step",
        Violation::RepeatedEffect,
    );
}

#[test]
fn the_oracle_finds_a_resend_with_an_expired_key() {
    assert_found(
        "a dead letter with a write in doubt",
        Violation::RepeatedEffect,
    );
}

#[test]
fn the_oracle_finds_a_decision_that_a_divided_turn_drops() {
    assert_found("a decision in a divided turn", Violation::LostDecision);
}

#[test]
fn the_oracle_finds_a_refund_after_a_bug_in_a_called_actor() {
    assert_found("a bug in a called actor", Violation::NeedlessFailure);
}
