//! Tests the timers that packages set while they load, across deploys.

use std::collections::BTreeMap;

use compiler::modules::FileSet;
use sandbox::testing::Script;
use sandbox::{Address, Event, InjectedMessage, Namespace, NoServices, Sandbox, Settings};
use vm::migration::{AcceptedRisks, Plan};
use vm::{Data, Intent, Limits};

const MAIN: &str = "import { actor } from 'troupe'; import 'other'; import { cache } from 'cache';
    export const A = actor(class { show() { console.log(cache.sweeps); } });";
const CACHE: &str = "export const cache = { sweeps: 0 };
    function sweep() { cache.sweeps++; cache.timer = setTimeout(sweep, 100); }
    sweep();";

fn files(other: &str) -> FileSet {
    let texts = [
        ("main.js", MAIN),
        ("node_modules/cache/index.js", CACHE),
        ("node_modules/other/index.js", other),
    ];
    FileSet {
        texts: BTreeMap::from(texts.map(|(path, text)| (path.to_owned(), text.to_owned()))),
        ..FileSet::default()
    }
}

fn sweeps_at(sandbox: &mut Sandbox<NoServices>, to: &Address, at_ms: u64) -> String {
    sandbox.advance(at_ms).unwrap();
    let message = InjectedMessage {
        to: to.clone(),
        from: None,
        body: Data::from_json(r#"{"type":"show","args":[]}"#, &Limits::default()).unwrap(),
        intent: Intent::Send,
    };
    sandbox.inject(message).unwrap();
    sandbox.advance(at_ms).unwrap();
    let lines = sandbox
        .take_events()
        .into_iter()
        .filter_map(|event| match event {
            Event::Console { line, .. } => Some(line),
            _ => None,
        });
    lines.collect()
}

#[test]
fn a_timer_survives_a_deploy_that_adds_another() {
    let old = Script::compile_files("main.js", &files("")).unwrap();
    let new = Script::compile_files("main.js", &files("setTimeout(() => {}, 5)")).unwrap();
    let at = Address::parse(Namespace::default(), "A/1").unwrap();
    let mut sandbox = Sandbox::empty(Settings::default(), NoServices).unwrap();
    sandbox.disable_cache();
    sandbox.deploy(old.program(), &["A"]).unwrap();
    assert_eq!(sweeps_at(&mut sandbox, &at, 0), "1");
    assert_eq!(sweeps_at(&mut sandbox, &at, 1000), "2");
    sandbox.deploy(new.program(), &["A"]).unwrap();
    let plan = Plan::new(old.program(), new.program(), "A", AcceptedRisks::default()).unwrap();
    assert_eq!(sandbox.migrate(&at, old.program(), &plan).unwrap(), 1);
    assert_eq!(sweeps_at(&mut sandbox, &at, 2000), "3");
}
