//! Tests of the routes along which actors follow deploys.

use super::*;
use crate::entries::command::{Hop, Offer, Route};

fn source(price: u32) -> String {
    format!(
        "import {{ actor }} from 'troupe';
export const Till = actor(class {{ sum = 0; pay() {{ this.sum += {price}; }} }});"
    )
}

fn offer(old: u32, new: u32) -> Offer {
    let [old, new] = [old, new].map(|price| {
        let source = vm::Source::new("test.js", source(price));
        compiler::compile(&source, &vm::BuildLimits::default())
            .unwrap()
            .program
    });
    let accepted = vm::migration::AcceptedRisks::default();
    let plan = vm::migration::Plan::new(&old, &new, "Till", accepted).unwrap();
    let to = ProgramId(new.hash().0);
    let hops = vec![Hop {
        from: ProgramId(old.hash().0),
        to,
        is_back: false,
        converts: false,
        plan: plan.encode().into(),
    }];
    Offer {
        name: address("Till"),
        route: Route { to, hops },
        precedes_activation: true,
    }
}

fn pay(bench: &mut Bench, till: &str) -> String {
    send_json(bench, till, r#"{ "type": "pay", "args": [] }"#);
    states(bench, till).concat()
}

#[test]
fn a_route_applies_from_the_activation_and_outlasts_a_later_offer() {
    let mut bench = bench(COUNTER);
    bench.one(Command::SetSemantics(vm::semantics::LATEST));
    deploy(&mut bench, "test.js", &source(1));
    assert_eq!(bench.one(Command::Offer(offer(1, 10))), Outcome::Done);
    for till in ["Till/a", "Till/b"] {
        assert_eq!(pay(&mut bench, till), r#"{"sum":1}"#);
    }
    deploy(&mut bench, "test.js", &source(10));
    assert_eq!(pay(&mut bench, "Till/a"), r#"{"sum":11}"#);

    let mut abandoned = offer(10, 100);
    assert_eq!(bench.one(Command::Offer(abandoned.clone())), Outcome::Done);
    bench.reopen(Arc::new(script::ScriptEngine));
    assert_eq!(pay(&mut bench, "Till/b"), r#"{"sum":11}"#);
    abandoned.precedes_activation = false;
    let late = bench.one(Command::Offer(abandoned));
    assert_eq!(rejection(late).code, crate::codes::SUPERSEDED);
}
