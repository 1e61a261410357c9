//! A run whose program has the placeholders of an earlier release moves to one with those of its cluster.

use std::sync::Arc;

use vm::{Program, placeholder};

use super::{function, program};
use crate::migrations::directed::outcome;

fn script(body: &str, key: &str, result: u32) -> Arc<Program> {
    let worker = function(&format!("{body}; await receive(); return {result}"));
    let manifest = serde_json::json!({ "edition": 2, "variables": { "KEY": key } });
    program(&format!("{worker}\n//// troupe.project.json\n{manifest}"))
}

#[test]
fn only_another_secret_is_a_difference() {
    let post = |fields: &str| {
        format!("call(Http, {{ url: 'https://bank.test/pay', method: 'POST', {fields} }})")
    };
    let bearer = post("headers: { authorization: 'Bearer ' + process.env.KEY }");
    let form = post("body: 'secret=' + process.env.KEY");
    for (body, inputs) in [
        (format!("await {bearer}"), "reply | 0"),
        (format!("await {form}"), "reply | 0"),
        (
            format!(
                "await {}",
                post("headers: { authorization: 'Basic ' + btoa(process.env.KEY + ':') }")
            ),
            "reply | 0",
        ),
        (
            format!("await {}", post("base64: btoa(process.env.KEY)")),
            "reply | 0",
        ),
        (
            format!("await step('pay', () => {form}, {{ retry: {{ attempts: 3 }} }})"),
            "| reply 0",
        ),
        (
            "const client = { key: process.env.KEY }; await receive(); if (!client.key) return"
                .to_owned(),
            "| 0 0",
        ),
    ] {
        let migrate_to = |secret: &str| {
            let tagged = placeholder::with_tags(&placeholder::new(secret, ""), &[1; 16]);
            let scripts = [
                script(&body, &placeholder::new("pay", ""), 1),
                script(&body, &tagged, 2),
            ];
            outcome(&scripts, "", inputs)
        };
        assert_eq!(migrate_to("pay"), "=2", "{body}");
        assert!(migrate_to("tax").starts_with("stays: "), "{body}");
    }
}

/// A run that keeps its own variables also keeps the hashes of its requests, by which a retry finds its key.
#[test]
fn a_run_stays_if_a_retry_would_not_find_its_key() {
    let plain = placeholder::new("pay", "");
    let tagged = placeholder::with_tags(&plain, &[1; 16]);
    for (fields, must_stay) in [
        ("body: 'secret=' + process.env.KEY", true),
        ("headers: { 'x-account': process.env.KEY }", true),
        ("headers: { authorization: process.env.KEY }", false),
    ] {
        let body = |label: &str| {
            format!(
                "const label = ['{label}'].join();
                 const pay = () => call(Http, {{ url: 'https://bank.test/pay', method: 'POST', {fields} }}, {{ timeout: '1s' }});
                 try {{ await pay() }} catch {{ await sleep('1s'); await pay() }} out(label)"
            )
        };
        let scripts = [
            script(&body("old"), &plain, 1),
            script(&body("new"), &tagged, 1),
        ];
        for inputs in ["|", "timer |"] {
            let actual = outcome(&scripts, "values", inputs);
            assert_eq!(
                actual.starts_with("stays: "),
                must_stay,
                "{fields}, {inputs}: {actual}"
            );
        }
    }
}
