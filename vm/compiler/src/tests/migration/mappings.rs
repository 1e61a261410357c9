//! Tests migrations that map old script positions to new ones with `--place`, and the hints that suggest doing so.

use super::*;

#[test]
fn a_mapping_replaces_a_removed_wait() {
    let script = r#"waitFor(m => m.type === "ORDER", order => sequence(() => [
    send(worker("Stock"), "reserve"),
    waitFor(m => m.type === "CHECKED", () => send(worker("Stock"), "wrap")),
    waitFor(m => m.type === "SETTLED", () => send(worker("Stock"), "ship fast")),
]))"#;
    let line = |text: &str, of: &str| {
        let source = program(text);
        let at = source.source().text.find(of).unwrap();
        source.source().text[..at].lines().count()
    };
    let pair = format!(
        "{}={}",
        line(ORDER, r#"m.type === "PAID""#),
        line(script, r#"m.type === "SETTLED""#)
    );
    assert_eq!(rejection(ordered(), script), Blocker::NoMatch);
    let accepted = AcceptedRisks {
        order: true,
        ..changed_requests()
    };
    let mut migrated = ordered()
        .migrated_with_mappings(script, accepted, &[&pair])
        .unwrap();
    migrated.sent();
    let mut migrated = migrated.send_messages(&[r#"{"type":"SETTLED"}"#]);
    assert_eq!(migrated.sent(), [r#"Stock "ship fast""#]);
}

#[test]
fn a_mapping_renames_a_state() {
    let page =
        "withState(() => ({ n: 1 }), page => waitFor(m => m.show, () => send(outbox, page)))";
    let account = "withState(() => ({ n: 2 }), account => withState(() => ({ n: 3 }), log => \
                   waitFor(m => m.show, () => send(outbox, account))))";
    let start = || TestRun::start(page);
    assert!(matches!(
        rejection(start(), account),
        Blocker::AmbiguousState(_)
    ));
    let migrated =
        start().migrated_with_mappings(account, AcceptedRisks::default(), &["page=account"]);
    let mut migrated = migrated.unwrap().send_messages(&[r#"{"show":true}"#]);
    assert_eq!(migrated.sent(), [r#"outbox {"n":1}"#]);
}

#[test]
fn a_concurrent_for_each_can_be_mapped_as_a_wait() {
    let script = program(
        "forEach([1, 2],
           item => waitFor(m => m.end, () => send(outbox, item)),
           { concurrency: 2 })",
    );
    let at = script.source().text.find("forEach").unwrap();
    let line = script.source().text[..at].lines().count();
    let pair: ManualPair = format!("{line}=99").parse().unwrap();
    assert!(pair.is_in(&script, "W"));
}

#[test]
fn invalid_mappings_are_rejected() {
    let (old, new) = (program(ORDER), program(ORDER));
    let plan = |pair: &str| {
        let pair: ManualPair = pair.parse().unwrap();
        assert!(pair.is_in(&old, "W") || pair.to_string().starts_with("99="));
        Plan::with_pairs(&old, &new, "W", AcceptedRisks::default(), &[pair])
    };
    let here = old.source().text[..old.source().text.find("PAID").unwrap()]
        .lines()
        .count();
    assert!(plan(&format!("{here}=99")).is_err());
    assert!(
        plan("99=1").is_ok(),
        "the mapping applies to instances of another program"
    );
    assert!("14".parse::<ManualPair>().is_err() && "=2".parse::<ManualPair>().is_err());
}

#[test]
fn an_older_script_rejects_a_converted_state() {
    let of = |options: &str| {
        format!(
            "withState(() => ({{ n: 1 }}), page => waitFor(m => m.show, () => send(outbox, page)){options})"
        )
    };
    let new = of(", { version: 2, migrate: old => ({ ...old, m: old.n }) }");
    let converted = || TestRun::start(&of("")).migrated(&new).unwrap();
    assert!(matches!(
        rejection(converted(), &of("")),
        Blocker::LaterVersion(_)
    ));
    let back = of(", { version: 1, migrate: (old, from) => ({ n: from }) }");
    let rollback = AcceptedRisks {
        back: true,
        ..AcceptedRisks::default()
    };
    let why = converted().migrated_accepting(&back, rollback).map(|_| ());
    assert!(matches!(why, Err(Blocker::LaterVersion(_))), "{why:?}");
    let mut migrated = converted()
        .migrated(&back)
        .unwrap()
        .send_messages(&[r#"{"show":true}"#]);
    assert_eq!(migrated.sent(), [r#"outbox {"n":2}"#]);
}

#[test]
fn each_rejection_has_a_remedy() {
    let remedy = |old: &str, new: &str| {
        let (old, new) = (program(old), program(new));
        let plan = Plan::new(&old, &new, "W", AcceptedRisks::default()).unwrap();
        let mut waits = plan.waits(&old, &new).into_iter();
        let (at, why) = waits.find_map(|(at, to)| Some((at, to.err()?))).unwrap();
        (why.to_string(), plan.remedy(&old, &new, &at, &why).unwrap())
    };
    let both =
        "sequence(() => [waitFor(m => m.ok),\nsend(outbox, 1),\nwaitFor(m => m.ok), complete()])";
    let (_, which) = remedy("sequence(() => [waitFor(m => m.ok), complete()])", both);
    assert!(
        which.contains("similar waits are at test.js:1, test.js:3"),
        "{which}"
    );
    assert!(which.ends_with("--place 1=1 or --place 1=3"), "{which}");

    let page = |initial: &str| format!("withState(() => ({initial}), page => waitFor(m => m.ok))");
    let (why, version) = remedy(&page("{ n: 1 }"), &page("{ n: 1, m: 1 }"));
    assert!(
        why.starts_with("the initial value of the state `page`"),
        "{why}"
    );
    assert!(
        version.contains("`version`") && version.contains("--accept shape"),
        "{version}"
    );
    let (_, lost) = remedy(&page("{ n: 1 }"), "waitFor(m => m.ok)");
    assert!(lost.contains("--accept lost"), "{lost}");
}
