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

const BILLING: &str = "import { actor, sleep, step, workflow } from 'troupe';
const post = body => step('post', () => fetch('https://bank.example/pay', { method: 'POST', body: JSON.stringify(body) }));
class Numbers { #last = 0; next() { return 'INV-' + ++this.#last; } }
const numbers = new Numbers();
class Basket { #items = []; add(item) { this.#items.push(item); } total() { return this.#items[0].cents - (this.#items[0].rebate ?? 0); } }
export const Account = actor(class {
  basket = new Basket(); plan = null; totals = new Map();
  open(plan, item) { this.plan = plan; this.basket.add(item); }
  invoice() { this.totals.set(1, this.plan.price); return numbers.next() + ` for ${this.plan.iban}`; }
  sum() { return this.basket.total(); }
});
export const Order = workflow(async order => { await sleep('1d'); await post({ amount: order.net - order.fee }); });";

#[test]
fn a_fault_is_found_wherever_its_value_is_and_no_long_string_is_shown() {
    let shop = Shop::with(BILLING);
    shop.call(
        r#"Account/1 open {"price":900,"iban":"DE89370400440532013000"} {"cents":50,"rebate":5}"#,
    );
    shop.call("Account/1 invoice");
    shop.troupe(r#"start Order --key 1 --input {"net":5000,"fee":500} --wait turn"#)
        .expect_code(0);
    for (from, to, cause) in [
        (
            "plan.price",
            "plan.price * this.plan.seats",
            "NaN as `totals[0]`",
        ),
        (
            "plan.iban}",
            "plan.iban} ${this.plan.bic}",
            "a string with \"undefined\"",
        ),
        ("rebate", "discount", "Account/1 holds `rebate`"),
        ("INV-", "INV#", "variable `numbers`"),
    ] {
        let refused = shop.deploy(&BILLING.replace(from, to)).expect_code(1);
        assert!(!refused.stderr.contains("DE8937"), "{}", refused.stderr);
        refused.reports(&[cause]);
    }
    // The run keeps its code, unless it is moved together with its input.
    shop.deploy(&BILLING.replace("fee", "commission"))
        .expect_code(0);
    for command in ["deploy shop.js --migrate", "migrate Order"] {
        let refused = shop.troupe(command).expect_code(1);
        refused.reports(&["failed its rehearsal", "`commission`"]);
    }
    shop.troupe("migrate Order --accept shape").expect_code(0);
}

const LOANS: &str = "import { actor, remote, sleep, step, workflow } from 'troupe';
const payOut = () => step('pay out', () => fetch('https://bank.example/payouts', { method: 'POST' }));
export const Account = actor(class {
  fees = [];
  async open() { /* opened */ this.fees.push(5); }
  get owed() { return this.fees.reduce((sum, fee) => sum + fee, 0); }
  repay(id) { return step('book', () => 1, { key: id }); }
});
export const Loan = workflow(async name => { await sleep('1d'); await remote(Account, name).open(); await payOut(); });";

#[test]
fn no_deploy_orphans_data_or_repeats_a_request_that_has_moved() {
    let shop = Shop::with(LOANS);
    shop.call("Account/Ann open");
    shop.call("Account/Ann repay 1");
    shop.troupe(r#"start Loan --key 1 --input "Ann" --wait turn"#)
        .expect_code(0);
    let cached = LOANS.replace("fees = [];", "fees = []; total = 0;");
    let moved = LOANS.replace(" await payOut(); });", " });");
    for (source, cause) in [
        (
            LOANS.replace("Account, name", "Account, name.toLowerCase()"),
            "Account/ann instead of Account/Ann",
        ),
        (
            cached.replace("this.fees.reduce((sum, fee) => sum + fee, 0)", "this.total"),
            "the new field `total`",
        ),
        (
            LOANS.replace("key: id", "key: `repay:${id}`"),
            "has another form",
        ),
        (
            moved.replace("/* opened */", "await payOut();"),
            "2 times instead of 1",
        ),
    ] {
        shop.deploy(&source).expect_code(1).reports(&[cause]);
    }
}

const TICKETS: &str = "import { actor } from 'troupe';
const prices = new Map(); const seen = new Set();
function priceOf(zone) { if (!prices.has(zone)) prices.set(zone, zone * 300); return prices.get(zone); }
const keyOf = day => `day:${day}`;
export const Office = actor(class {
  sold = new Map();
  events = [];
  quote(zone) { return priceOf(zone); }
  sell(day) { this.sold.set(keyOf(day), (this.sold.get(keyOf(day)) ?? 0) + 1); }
  note({ id }) { if (seen.has(id)) return 'known'; seen.add(id); this.events.push({ id: id }); return 'new'; }
}, { /* Office */ });";

#[test]
fn no_deploy_keeps_a_stale_cache_or_loses_the_entries_of_a_map() {
    let shop = Shop::with(TICKETS);
    for call in ["quote 2", "sell 5", r#"note {"id":"a"}"#] {
        shop.call(&format!("Office/1 {call}"));
    }
    let dearer = TICKETS.replace("300", "350");
    shop.deploy(&dearer)
        .expect_code(1)
        .reports(&["`prices`", "still have 600 instead of 700"]);
    shop.deploy(&TICKETS.replace("day:", "sold:"))
        .expect_code(1)
        .reports(&["another key at shop.js:9"]);
    // Neither a changed answer beside a set that is no cache, nor a client's renamed argument is a finding.
    let reworded = TICKETS.replace("'new'", "'noted'");
    shop.deploy(&reworded.replace("note({ id })", "note({ eventId: id })"))
        .expect_code(0);
    let emptied = dearer.replace("prices = new Map()", "prices = new Map([])");
    shop.deploy(&emptied.replace("/* Office */", "version: 2"))
        .expect_code(0);
    assert_eq!(shop.troupe("call Office/1 quote 2").json(), 700);
}

#[test]
fn a_deploy_is_judged_by_what_the_values_are_for() {
    const SOURCE: &str = "import { actor } from 'troupe';
const hits = new Uint32Array(4), members = new Set(), OFFERS = new Map([['spring', 10]]);
let rate;
const load = async () => 19, key = id => id;
export const Desk = actor(class {
  #held = new Map(); #last = null;
  join(id) { members.add(id); return ++hits[0]; }
  post(text) { return 'ok'; }
  offer() { return OFFERS.get('spring') ?? 0; }
  async tax() { return await (rate ??= load()) + 100; }
  hold(id, count) { this.#held.set(key(id), count); }
  put(item) { const last = { ...this.#last }; this.#last = item; return last.fee ?? 0; }
});";
    let shop = Shop::with(SOURCE);
    for call in [
        "join ann",
        "post ann",
        "offer",
        "tax",
        "hold Ann 1",
        "hold bob 2",
        r#"put {"fee":5}"#,
    ] {
        shop.call(&format!("Desk/1 {call}"));
    }
    for (source, words) in [
        (SOURCE.replace("Array(4)", "Array(8)"), "`hits`"),
        (
            SOURCE.replace("19", "21").replace("100", "200"),
            "219 instead of 221",
        ),
        (
            SOURCE.replace("id => id", "id => id.toLowerCase()"),
            "another key",
        ),
        (
            SOURCE.replace("last.fee", "last.commission"),
            "`commission`",
        ),
    ] {
        shop.deploy(&source).expect_code(1).reports(&[words]);
    }
    let harmless = SOURCE.replace("get('spring')", "get('summer')");
    shop.deploy(&harmless.replace("'ok'", "members.has(text) ? 'ok' : 'join first'"))
        .expect_code(0);
}

#[test]
fn a_run_that_keeps_its_code_can_still_start_a_workflow_with_the_former_input() {
    const SOURCE: &str = "import { sleep, start, until, workflow } from 'troupe';
export const Claim = workflow(async input => { await sleep('400d'); return [input.id, Math.min(9, input.excess)]; });
export const Trip = workflow(class {
  damage = null;
  async run() { await until(() => this.damage); await start(Claim, 2, { id: 2, excess: 5 }); }
  report(damage) { this.damage = damage; }
});";
    let shop = Shop::with(SOURCE);
    shop.troupe(r#"start Claim --key 1 --input {"id":1,"excess":5}"#)
        .expect_code(0);
    shop.troupe("start Trip --key 1").expect_code(0);
    shop.deploy(&SOURCE.replace("excess", "deductible"))
        .expect_code(1)
        .reports(&["`deductible`", "Trip/1"]);
}

#[test]
fn a_stored_value_keeps_its_meaning_until_it_is_converted() {
    const SOURCE: &str = "import { actor } from 'troupe';
const PLANS = ['basic', 'plus'];
export const Member = actor(class {
  plan = 0;
  credit = 0;
  join(plan) { this.plan = PLANS.indexOf(plan); }
  topUp(cents) { this.credit += cents; return this.credit; }
  get planName() { return PLANS[this.plan]; }
}, { /* Member */ });";
    let shop = Shop::with(SOURCE);
    shop.call("Member/ann join plus");
    shop.call("Member/ann topUp 500");
    shop.deploy(&SOURCE.replace("['basic'", "['student', 'basic'"))
        .expect_code(1)
        .reports(&["Member/ann", r#""basic" instead of "plus""#]);
    let in_euros = SOURCE.replace(
        "cents; return this.credit",
        "cents / 100; return this.credit * 100",
    );
    shop.deploy(&in_euros)
        .expect_code(1)
        .reports(&["Member/ann", "50500 instead of 1000"]);
    let forgetful = in_euros.replace("/* Member */", "version: 2, migrate: old => old");
    shop.deploy(&forgetful)
        .expect_code(1)
        .reports(&["Member/ann"]);

    let appended = SOURCE.replace("'plus']", "'plus', 'student']");
    shop.deploy(&appended.replace("+= cents", "+= cents * 2"))
        .expect_code(0);
    let conversion = "version: 2, migrate: old => ({ ...old, credit: old.credit / 100 })";
    shop.deploy(&in_euros.replace("/* Member */", conversion))
        .expect_code(0);
    assert_eq!(shop.troupe("call Member/ann topUp 100").json(), 600);
}

#[test]
fn a_waiting_run_keeps_its_effects_on_actors() {
    const SOURCE: &str = "import { actor, remote, sleep, start, workflow } from 'troupe';
export const Car = actor(class {
  holder = null;
  claims = 0;
  reserve(trip) { this.holder = trip; }
  release(trip) { if (trip === this.holder) this.holder = null; }
  claim() { this.claims++; }
});
export const Claim = workflow(async () => { await remote(Car, 1).claim(); });
export const Trip = workflow(async id => {
  await remote(Car, 1).reserve(id);
  await sleep('400d');
  await remote(Car, 1).release(id);
  await start(Claim, id);
});";
    let shop = Shop::with(SOURCE);
    shop.troupe(r#"start Trip --key 1 --input "t1""#)
        .expect_code(0);
    shop.await_status("Car/1", "waiting");
    let moved = SOURCE
        .replace("{ await remote(Car, 1).claim(); }", "{}")
        .replace("await start(", "await remote(Car, 1).claim(); await start(");
    shop.deploy(&moved)
        .expect_code(1)
        .reports(&["Trip/1", "0 as `claims` instead of 1"]);
    let prefixed = SOURCE
        .replace("(id);", "('trip/' + id);")
        .replace("if (trip", "if (trip.startsWith('trip/') && trip");
    shop.deploy(&prefixed)
        .expect_code(1)
        .reports(&["stored for Car/1", "`holder` instead of null"]);
}

#[test]
fn states_that_differ_on_purpose_prove_nothing_and_keys_stay_hidden() {
    const SOURCE: &str = "import { actor } from 'troupe';
export const Wallet = actor(class {
  credit = 25;
  log = [];
  spent = {};
  buy() { if (this.credit < 10) return false; this.credit -= 10; return true; }
  pay() { this.log.push('paid'); }
  note(email, cents) { this.spent[email] = cents; }
}, { query: { report: it => Object.fromEntries(Object.entries(it.spent).map(([key, cents]) => [key, cents * 1])) } });";
    let shop = Shop::with(SOURCE);
    for call in ["buy", "buy", "buy", "pay", "note kim@example.com 500"] {
        shop.call(&format!("Wallet/1 {call}"));
    }
    let in_euros = SOURCE
        .replace("= cents;", "= cents / 100;")
        .replace("* 1]", "* 100]");
    let refused = shop.deploy(&in_euros).expect_code(1);
    assert!(!refused.stderr.contains("kim@"));
    refused.reports(&["`report`", "50000"]);
    let checked = SOURCE.replace("push('paid')", "push('checked', 'paid')");
    shop.deploy(&checked).expect_code(0);
    shop.deploy(&checked.replace("10", "5")).expect_code(0);
}

#[test]
fn a_run_is_followed_past_a_call_that_nobody_has_made_and_the_keeper_of_a_value_is_named() {
    const SOURCE: &str = "import { actor, remote, until, workflow } from 'troupe';
export const Firm = actor(class {
  markup = 10;
  bill(hours) { return hours * 100 * (100 + this.markup) / 100; }
  setMarkup(percent) { this.markup = percent; }
  hire() {}
});
export const Repair = workflow(class {
  time = null;
  async run() { await remote(Firm, 1).hire(); await until(() => this.time); return await remote(Firm, 1).bill(this.time); }
  finish(time) { this.time = time; }
}, { /* Repair */ });";
    let shop = Shop::with(SOURCE);
    shop.call("Firm/1 setMarkup 25");
    shop.troupe("start Repair --key 1").expect_code(0);
    let in_minutes = SOURCE
        .replace("hours * 100", "hours / 60 * 100")
        .replace("(this.time)", "(this.time * 60)");
    shop.deploy(&in_minutes)
        .expect_code(1)
        .reports(&["Repair/1", "instead of 125"]);
    let fraction = SOURCE
        .replace("= percent", "= percent / 100")
        .replace("+ this.markup", "+ this.markup * 100");
    shop.deploy(&fraction.replace("/* Repair */", "version: 2"))
        .expect_code(1)
        .reports(&["`version` of Firm"]);
}
