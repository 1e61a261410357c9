//! Tests the reading of signatures, and the routes between their versions.

use super::*;

fn interface(method: &str, formerly: &str) -> Interface {
    Interface::new(std::iter::once(Signature::parse(method)), formerly)
}

/// Shows the positions of the arguments, with `_` for none.
fn shown(route: Option<Route>) -> String {
    let Some(route) = route else {
        return "stops".to_owned();
    };
    let position = |at: &Option<usize>| at.map_or("_".to_owned(), |at| at.to_string());
    let positions: String = route.positions.iter().flatten().map(position).collect();
    format!(
        "{}{positions}{}",
        route.method,
        if route.is_doubtful { "?" } else { "" }
    )
}

/// Routes a call of the first version to the last.
fn outcome(versions: &str, count: usize, formerly: &str) -> String {
    let versions = Vec::from_iter(versions.split(" -> ").map(Signature::parse));
    let mut history = History::new();
    for version in &versions {
        history
            .entry(version.method().to_owned())
            .or_default()
            .push(version.clone());
    }
    shown(interface(versions.last().unwrap().text(), formerly).route(&versions[0], count, &history))
}

#[test]
fn parameters_are_read_from_any_source_and_from_their_stored_form() {
    for (source, text) in [
        ("async f(a, b = g(1, 2), ...c) { h(d) }", "f(a,b?,...c?)"),
        (
            "f<T extends (x: 1) => 2>(this: X, a: Map<T, T[]>, b?: T,) {}",
            "f(a:,b?)",
        ),
        (
            "f(/* x, */ a: (p?: 1) => void, // y)\n b: 1 | undefined) {}",
            "f(a:,b?)",
        ),
        (
            "@log.all('(') @bound f(a = ',)', b = /[,(]/, c = 1 < 2, d = 2 > 1) {}",
            "f(a?:string,b?,c?,d?)",
        ),
        (
            "f(a: number, b: number[], c?: string, d = 1, e: boolean = g()) {}",
            "f(a:number,b:,c?:string,d?:number,e?:boolean)",
        ),
        (
            "f({ id, cents: c = 1, ...more }: { id?: 1 }, größe) {}",
            "f({id, cents}:,größe)",
        ),
        ("async a => g(b)", "f(a)"),
    ] {
        let signature = Signature::of_source("f", source);
        assert_eq!(&**signature.text(), text);
        assert_eq!(Signature::parse(text), signature);
    }
}

#[test]
fn only_changes_that_keep_the_meaning_of_the_arguments_need_no_decision() {
    for (versions, count, expected) in [
        ("f(a) -> f(x)", 1, "f"),
        ("f(a) -> f(x, b?)", 1, "f"),
        ("f(a, b) -> f(_a)", 2, "f"),
        ("f(a, b?) -> f(a, c?, b?)", 1, "f"),
        ("f(order) -> f({ id })", 1, "stops"),
        ("f(a, b) -> f(...all)", 2, "stops"),
        ("f({ a }) -> f({ a, b })", 1, "f"),
        ("f({ a, b }) -> f({ a, c })", 1, "stops"),
        ("f(a, b) -> f(a) -> f(a, c?)", 2, "stops"),
        ("f(from, to) -> f(toId, fromId)", 2, "stops"),
        ("f(userId, cartId) -> f(buyer, cartId)", 2, "f"),
        ("f(cents?) -> f(off?, netCents?)", 1, "stops"),
        ("f(a, b?) -> f(both)", 2, "stops"),
        ("f(a) -> f(a, b)", 1, "f?"),
        ("f(a) -> f(a, b: number)", 1, "stops"),
        ("f(a, b?) -> f(a, c?, b?)", 2, "stops"),
        ("f(a, b?) -> f(b?)", 1, "stops"),
        ("f(a) -> f(x, y)", 1, "stops"),
        ("f(x, y) -> f(a)", 2, "stops"),
        ("f(a) -> f({ a })", 1, "stops"),
        ("f(a, b) -> f(x, y) -> f(y, x)", 2, "stops"),
        ("f(a, b) -> f(b, a) -> f(x, y)", 2, "stops"),
        ("f(a) -> g(a)", 1, "stops"),
        ("f(a?, note?) -> f(fee?, cents?, note?)", 1, "stops"),
        ("f(a) -> f(fee = 0, cents = 0)", 1, "stops"),
        (
            "f(a: number, b: string) -> f(x: string, y: number)",
            2,
            "stops",
        ),
        ("f(a: number, b: string) -> f(x: number, y: Text)", 2, "f"),
        ("f(userId) -> f(customer, couponId?)", 1, "f"),
        ("f(id?) -> f(tenant?, userId?)", 1, "stops"),
    ] {
        assert_eq!(outcome(versions, count, ""), expected, "{versions}");
    }
}

#[test]
fn formerly_routes_old_calls_without_guessing() {
    for (versions, formerly, expected) in [
        ("f(a, b) -> g(x, y)", "g=f", "g"),
        ("f(a, b) -> g(b, a)", "g=f", "stops"),
        ("f(a, b) -> g(x, y) -> g(y, x)", "g=f(a, b)", "g10"),
        ("f(a, b) -> f(a, c = 0, b)", "f=f(a, b)", "f0_1"),
        ("f(a, b) -> f(a, c, b)", "f=f(a, b)", "stops"),
        ("f(a, b) -> f(b, x = 0)", "f=f(a, b)", "stops"),
        ("f(a, b) -> f(a, c?)", "f=f(a, b)", "stops"),
        ("f(a, b) -> g(a, c?)", "g=f(a, b)", "stops"),
        ("f(a, b) -> g(a, b) -> g(a, c)", "g=f(a, b)", "g"),
        ("f(a, b) -> f(b)", "f=f(a, b)", "f1"),
        ("f(a, b) -> f(x, a)", "f=f(a, b) by position", "f"),
        (
            "f(a, b) -> f(x, y, z?) -> f(y, x, z?) -> f(q, p, z?)",
            "f=f(x, y, z)",
            "f10_",
        ),
    ] {
        assert_eq!(outcome(versions, 2, formerly), expected, "{versions}");
    }
}

#[test]
fn a_new_call_reaches_an_old_instance_unless_it_would_lose_an_argument() {
    let new = interface("g(b, a, c?)", "g=f(a, b)");
    let back =
        |count| shown(new.route_back(&interface("f(a, b)", ""), "g", count, &History::new()));
    assert_eq!([back(2), back(3)], ["f10", "stops"]);
}

fn history_of_f(versions: [&str; 3]) -> History {
    History::from([("f".to_owned(), versions.map(Signature::parse).to_vec())])
}

#[test]
fn a_rollback_drops_no_argument() {
    let history = history_of_f(["f(a)", "f(a, b?)", "f(a)"]);
    let route = |count| shown(interface("f(a)", "").route(&history["f"][1], count, &history));
    assert_eq!([route(1), route(2)], ["f", "stops"]);
}

#[test]
fn only_a_passed_argument_without_a_parameter_is_dropped() {
    let written = Signature::parse("f(a, b?)");
    let drops = |own, formerly, count| interface(own, formerly).drops_argument(&written, count);
    assert!(drops("f(a)", "", 2));
    assert!(!drops("f(a)", "", 1) && !drops("f(x, y)", "", 2) && !drops("f(a)", "f=f(a, b)", 2));
}

#[test]
fn a_converting_method_gets_only_the_calls_that_precede_it() {
    let history = history_of_f(["f(euros)", "f(cents)", "f(amount)"]);
    let class = |formerly: &str| {
        Interface::new(
            ["f(amount)", "g(euros)"].into_iter().map(Signature::parse),
            formerly,
        )
    };
    let new = class("g=f(euros)");
    let route = |at: usize| shown(new.route(&history["f"][at], 1, &history));
    assert_eq!([route(0), route(1)], ["g", "f"]);
    assert!(new.disowns(&interface("f(euros)", ""), &history["f"][2]));
    for (formerly, count) in [("g=f(euros)", 0), ("g=f", 1), ("g=f(amount)", 1)] {
        assert_eq!(class(formerly).ambiguities().count(), count, "{formerly}");
    }
}
