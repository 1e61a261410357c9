//! Checks that popular npm packages give the same results in a worker as in Node.
//!
//! Each file in `samples` exports a function `use`, which is called in three turns. `tests/services/packages.sh` pins
//! and installs the packages.

mod harness;

use std::path::PathBuf;

use harness::{Run, compile, in_node, run};

/// Returns the directory that contains `node_modules`.
fn installed() -> PathBuf {
    let list = tests::services::packages();
    list.canonicalize().unwrap().parent().unwrap().to_owned()
}

fn compare(sample: &str) -> Run {
    let directory = installed();
    let run = run(&compile(&directory, sample));
    assert_eq!(run.results, in_node(&directory, sample));
    run
}

#[test]
fn zod() {
    compare(include_str!("samples/zod.js"));
}

#[test]
fn valibot() {
    compare(include_str!("samples/valibot.js"));
}

#[test]
fn date_fns() {
    compare(include_str!("samples/date-fns.js"));
}

#[test]
fn lodash_es() {
    compare(include_str!("samples/lodash-es.js"));
}

#[test]
fn decimal() {
    compare(include_str!("samples/decimal.js"));
}

#[test]
fn ms() {
    compare(include_str!("samples/ms.js"));
}

#[test]
fn uuid() {
    compare(include_str!("samples/uuid.js"));
}

#[test]
fn immer() {
    compare(include_str!("samples/immer.js"));
}

#[test]
fn handlebars() {
    compare(include_str!("samples/handlebars.js"));
}

#[test]
fn a_template_from_the_top_level_is_compiled_at_deploy_time() {
    // A run that compiles the template has to store the result.
    let sample = "import Handlebars from 'handlebars';
        const list = Handlebars.compile('{{#each items}}<li>{{this}}</li>{{/each}}');
        const use = round => list({ items: [round, 'a'] });";
    let run = compare(sample);
    assert!(run.stored_bytes < 2048, "{}", run.stored_bytes);
}

#[test]
fn an_idle_instance_that_has_used_zod_stores_under_4_kib() {
    let sample = "import { z } from 'zod';
        const Order = z.object({ id: z.string().min(1), cents: z.number().int().positive() });
        const use = round => Order.parse({ id: 'a', cents: round + 1 });";
    let run = compare(sample);
    assert!(run.stored_bytes < 4096, "{}", run.stored_bytes);
}

#[test]
fn each_instance_has_its_own_module_state() {
    let directory = installed();
    let sample = "import uniqueId from 'lodash-es/uniqueId.js'; const use = () => uniqueId();";
    let program = compile(&directory, sample);
    for _ in 0..2 {
        assert_eq!(run(&program).results, [r#""1""#, r#""2""#, r#""3""#]);
    }
}
