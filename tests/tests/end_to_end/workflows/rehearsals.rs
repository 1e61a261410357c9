//! A deploy is refused if its code would misread a stored value or a waiting run, and only then.

use super::*;

const CLINIC: &str = "import { actor, remote, sleep, step, workflow } from 'troupe';
const seen = new Set();
export const Calendar = actor(class {
  #visits = new Map();
  book(visit) { this.#visits.set(visit.id, visit); seen.add(visit.id); }
  payer(id, copies) { return this.#visits.get(id).insured ? 'insurer' : 'patient'; }
  get revenue() { return [...this.#visits.values()].filter(it => it.status === 'paid').reduce((sum, it) => sum + it.cents, 0); }
}, { /* Calendar */ });
export const Prices = actor(class { quote() { return { net: 500, shipping: 90 }; } });
export const Order = workflow(async () => {
  await sleep('400d');
  const quote = await remote(Prices, 1).quote();
  await step('charge', () => fetch(`${BANK}/charges`, { method: 'POST', body: JSON.stringify({ amount: quote.net + quote.shipping }) }));
}, { /* Order */ });
const BANK = 'https://bank.example';
";

fn clinic() -> Shop {
    let shop = Shop::with(CLINIC);
    shop.call(r#"Calendar/north book {"id":"a","cents":700,"status":"paid","insured":true}"#);
    shop
}

fn edited(changes: &[(&str, &str)]) -> String {
    changes
        .iter()
        .fold(CLINIC.to_owned(), |source, (from, to)| {
            assert!(source.contains(from), "{from}");
            source.replace(from, to)
        })
}

#[test]
fn a_stored_value_keeps_its_readers_until_it_is_converted_or_given_up() {
    let shop = clinic();
    for (change, words) in [
        (
            ("it.cents", "(it.amount ?? 0)"),
            &[
                "`amount` at shop.js:7",
                "Calendar/north holds `cents`",
                "0 instead of 700",
            ][..],
        ),
        (
            (".insured", ".covered"),
            &["`covered` at shop.js:6", "holds `insured`"],
        ),
        (
            ("'paid'", "'settled'"),
            &[r#""settled" at shop.js:7"#, r#"holds "paid""#],
        ),
        (
            ("it.cents", "it.cents.value.total"),
            &["getter `revenue`", "would throw at shop.js:7"],
        ),
        (
            ("it.cents", "it.cents * it.rate"),
            &["`rate`", "NaN instead of 700"],
        ),
        (
            ("new Set()", "new Set(['x'])"),
            &["Calendar/north would lose", "`seen`"],
        ),
    ] {
        shop.deploy(&edited(&[change]))
            .expect_code(1)
            .reports(words);
    }
    assert_eq!(
        shop.troupe("get Calendar/north --query revenue").json(),
        700
    );

    let both = edited(&[("it.cents", "(it.amount ?? it.cents) + (it.tip ?? 1)")]);
    shop.deploy(&both).expect_code(0);
    assert_eq!(
        shop.troupe("get Calendar/north --query revenue").json(),
        701
    );
    let ignored = edited(&[
        ("it.cents", "(it.price ?? 0)"),
        ("/* Calendar */", "version: 2"),
    ]);
    shop.deploy(&ignored).expect_code(0);
    shop.deploy(&format!("{ignored}// A further deploy asks nothing."))
        .expect_code(0);
}

#[test]
fn a_result_keeps_its_form_and_its_meaning_while_a_run_waits_for_it() {
    let shop = clinic();
    shop.troupe("start Order --key 7 --wait turn")
        .expect_code(0);
    let renamed = edited(&[("shipping", "postage")]);
    let words = [
        "Order/7 keeps its old code",
        "`shipping` at shop.js:13",
        "null as `body.amount` instead of 590",
    ];
    shop.deploy(&renamed).expect_code(1).reports(&words);
    let in_euros = edited(&[
        ("shipping: 90", "shipping: 0.9"),
        ("quote.shipping", "quote.shipping * 100"),
    ]);
    shop.deploy(&in_euros)
        .expect_code(1)
        .reports(&["each release is right by itself", "500.9"]);

    shop.deploy(&edited(&[("net: 500", "net: 550")]))
        .expect_code(0);
    std::fs::write(shop.1.path().join("shop.js"), renamed).unwrap();
    shop.troupe("deploy shop.js --migrate").expect_code(0);
}

#[test]
fn a_rehearsal_sends_nothing_and_names_what_it_has_not_reached() {
    let bank = HttpServer::start(|_| None);
    let source = CLINIC.replace("https://bank.example", &format!("http://{}", bank.host()));
    let shop = Shop::with(&source);
    shop.call(r#"Calendar/north book {"id":"a"}"#);
    shop.troupe("start Order --key 7 --wait turn")
        .expect_code(0);
    let deployed = shop
        .deploy(&source.replace("'patient'", "'guest'"))
        .expect_code(0);
    deployed.reports(&["has not reached the changes in `Calendar.payer`"]);
    assert!(bank.requests().is_empty());
    shop.await_status("Order/7", "waiting");
}

#[test]
fn a_rollback_reports_a_misread_value_and_proceeds() {
    let shop = Shop::with(CLINIC);
    shop.deploy(&edited(&[("it.cents", "it.amount")]))
        .expect_code(0);
    shop.call(r#"Calendar/north book {"id":"a","amount":700,"status":"paid"}"#);
    shop.troupe("rollback Calendar")
        .expect_code(0)
        .reports(&["misreads", "holds `amount`"]);
}

#[test]
fn a_called_actor_that_is_not_in_the_sample_is_rehearsed_too() {
    let source = "import { actor, remote, schedule, sleep, step, workflow } from 'troupe';
export const Prices = actor(class {
  open() { schedule.set('close', { at: new Date(Date.now() + 50 * 365 * 86_400_000) }); }
  close() {}
  quote() { return { net: 500 }; }
});
export const Order = workflow(async () => {
  await sleep('1d');
  const quotes = [];
  for (const key of [1, 2, 3]) quotes.push(await remote(Prices, key).quote());
  await step('charge', () => fetch('https://bank.example', { method: 'POST', body: `${quotes.map(it => it.net)}` }));
});";
    let shop = Shop::with(source);
    for key in 1..=3 {
        shop.troupe(&format!("call Prices/{key} open"))
            .expect_code(0);
    }
    shop.troupe("start Order --key 1 --wait turn")
        .expect_code(0);
    let refused = shop.deploy(&source.replace("net", "gross")).expect_code(1);
    refused.reports(&["failed its rehearsal", "`net`"]);
}
