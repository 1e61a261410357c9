//! A stored program that retries the functions of its steps must report what it cannot get right.

use stored_programs::Sources;

use super::{PAYOUTS, PRELUDE, Shop};

#[test]
fn a_retried_function_reports_that_it_has_confused_similar_requests() {
    let sources = Sources::script("shop.js", &[PRELUDE, PAYOUTS].concat());
    let shop = Shop::of(sources.program("methods"));
    assert!(shop.reports_a_problem(), "{}", shop.ledger());
}
