//! Generates programs from the ways in which people write payments. Each payment states what its author means by it.

use serde::{Deserialize, Serialize};

use crate::payments::random::Random;

/// The result that the author of a piece of code intends.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Intent {
    /// Charge this often if the code completes, and no more often if it fails.
    Pay(u32),
    /// Charge once if the code completes, and not at all if it fails.
    PayOrFail,
    /// Charge this often if the code completes, and leave no charge if it fails.
    Saga(u32),
    /// Ask for this many separate charges, whichever of them succeed.
    Ask(u32),
    /// Charge once, in code that could as well mean several charges.
    Unclear,
}

use Intent::{Ask, Pay, PayOrFail, Saga, Unclear};

/// `CHARGE`, `REFUND` and `SHIP` stand for calls, `RETRY` for options, and `BUG` for a possible `TypeError`.
const BOTH_EDITIONS: &[(Intent, &str)] = &[
    (PayOrFail, "await CHARGE; BUG"),
    (PayOrFail, "await retry(() => CHARGE);"),
    (Pay(1), "await retry(() => within(500, CHARGE));"),
    (
        Pay(1),
        "await retry(() => within(500, (async () => { await sleep(10); return await CHARGE; })()));",
    ),
    (
        Pay(1),
        "await retry(() => Promise.race([CHARGE, sleep(500).then(late)]));",
    ),
    (
        Pay(1),
        "await retry(() => Promise.race([(async () => [await CHARGE])(), sleep(500).then(late)]));",
    ),
    (
        Pay(1),
        "await retry(() => race([() => CHARGE, () => sleep(500).then(late)]));",
    ),
    (
        Pay(1),
        "await attempt(async () => { await CHARGE; BUG await SHIP; }, { RETRY });",
    ),
    (
        Pay(2),
        "await attempt(() => Promise.all([CHARGE, SHIP, CHARGE]), { RETRY });",
    ),
    (
        Pay(3),
        "for (let i = 0; i < 3; i++) { await retry(() => CHARGE); await sleep(PAUSE); }",
    ),
    (Pay(3), "await Promise.all([CHARGE, CHARGE, CHARGE]);"),
    (
        Pay(2),
        "const first = CHARGE; first.catch(() => {}); await new Promise(done => setTimeout(done, 50)); await Promise.all([first, CHARGE]);",
    ),
    (
        Pay(4),
        "await forEach([1, 2, 3, 4], () => CHARGE, { concurrency: 2 });",
    ),
    (
        Pay(2),
        "const both = (async () => { await CHARGE; await CHARGE; })(); await Promise.race([both, sleep(50)]); await sleep(5000); await both;",
    ),
    (
        Pay(1),
        "while ((await call(Bank, { type: 'status', body: `status ID ${Math.random()}` })).status !== 200) await sleep(300); await CHARGE;",
    ),
    (
        Ask(2),
        "for (let i = 0; i < 2; i++) { try { await Promise.all([CHARGE, SHIP]); } catch {} await sleep('30d'); }",
    ),
    (
        Saga(1),
        "await saga(async undo => { undo(() => REFUND); await CHARGE; BUG await SHIP; await sleep(PAUSE); });",
    ),
    (
        Saga(1),
        "await saga(async undo => { undo(() => REFUND); await Promise.all([CHARGE, SHIP]); });",
    ),
];

const SECOND_EDITION: &[(Intent, &str)] = &[
    (
        Saga(1),
        "await attempt(() => saga(async () => { await step('charge', () => call(Http, { method: 'POST', url: 'https://bank.example/', headers: { 'idempotency-key': 'own ID' }, body: 'charge ID' }, { timeout: 900 }).then(r => r.status === 200 || late()), { undo: () => call(Http, { method: 'POST', url: 'https://bank.example/', body: 'refund ID' }, { timeout: 900 }) }); await SHIP; }), { RETRY });",
    ),
    (
        Pay(3),
        "const queue = [1, 2, 3]; await attempt(async () => { for (; queue.length; queue.shift()) await step('charge', () => call(Bank, { body: `charge ID ${queue[0]}` }), { timeout: 900 }); }, { RETRY });",
    ),
    (
        Unclear,
        "await retry(async () => { await CHARGE; await SHIP; });",
    ),
    (Unclear, "await retry(() => Promise.all([SHIP, CHARGE]));"),
    (
        Saga(1),
        "await saga(async undo => { await CHARGE; undo(() => REFUND); await SHIP; });",
    ),
    (
        Saga(1),
        "await attempt(() => saga(async undo => { undo(() => REFUND); await CHARGE; await SHIP; }), { RETRY });",
    ),
    (
        Ask(2),
        "await attempt(async () => { for (const _ of [1, 2]) send(Bank, { type: 'charge', body: 'charge ID' }); await SHIP; }, { RETRY });",
    ),
    (
        PayOrFail,
        "await step('charge', () => CHARGE, { OPTIONS }); BUG",
    ),
    (
        Pay(1),
        "await retry(() => step('charge', () => CHARGE, { OPTIONS }));",
    ),
    (
        Pay(1),
        "await step('order', async () => { await CHARGE; BUG await SHIP; }, { RETRY, OPTIONS });",
    ),
    (
        Pay(1),
        "await step('charge', async () => { await call(Bank, { body: `charge ID ${uuid()} ${Date.now()}` }); await SHIP; }, { RETRY, OPTIONS });",
    ),
    (
        Pay(3),
        "for (let i = 0; i < 3; i++) { await step('instalment', () => CHARGE, { OPTIONS }); await sleep(PAUSE); }",
    ),
    (
        Ask(2),
        "for (let i = 0; i < 2; i++) { await step('month', () => CHARGE, { OPTIONS }).catch(() => {}); await sleep('30d'); }",
    ),
    (
        Pay(2),
        "await attempt(async () => { for (const _ of [1, 2]) await step('charge', () => CHARGE, { OPTIONS }); await step('ship', () => SHIP); }, { RETRY });",
    ),
    (
        Pay(3),
        "let i = 0; await attempt(async () => { for (; i < 3; i++) await step('charge', () => call(Bank, { body: `charge ID ${i}` }), { timeout: 900 }); }, { RETRY });",
    ),
    (
        Pay(3),
        "await attempt(() => forEach([1, 2, 3], async i => { await sleep(Math.random() * 900); await step('charge', () => call(Bank, { body: `charge ID ${i}` }), { timeout: 900 }); }, { concurrency: 3 }), { RETRY });",
    ),
    (
        Pay(1),
        "await attempt(() => saga(async () => { await step('charge', () => CHARGE); await step('ship', () => SHIP, { undo() {} }); }), { RETRY });",
    ),
    (
        Saga(1),
        "await saga(async () => { await PAY; BUG await step('ship', () => SHIP, { OPTIONS }); await sleep(PAUSE); });",
    ),
    (
        Saga(1),
        "await attempt(() => saga(async () => { await PAY; await step('ship', () => SHIP); }), { RETRY });",
    ),
    (
        Saga(1),
        "await retry(() => saga(async () => { await step('charge', () => CHARGE, { key: ID, undo: () => REFUND }); await SHIP; }));",
    ),
    (
        Saga(2),
        "await saga(() => attempt(async () => { await PAY; await PAY; await SHIP; }, { RETRY }));",
    ),
    (
        Saga(2),
        "await attempt(() => saga(() => Promise.all([PAY, step('ship', () => SHIP), PAY])), { RETRY });",
    ),
    (
        Saga(3),
        "await saga(async () => { await forEach([1, 2, 3], () => PAY, { concurrency: 2 }); await SHIP; });",
    ),
    (
        Saga(1),
        "await saga(() => step('order', async () => { await PAY; await SHIP; }, { RETRY }));",
    ),
];

const PRELUDE: &str = "const late = () => { throw Object.assign(new Error('late'), { passing: true }); }; \
    const within = (ms, work) => new Promise((resolve, reject) => { \
      const timer = setTimeout(() => reject(Object.assign(new Error('late'), { passing: true })), ms); \
      work.then(value => { clearTimeout(timer); resolve(value); }, reject); }); \
    async function retry(work) { for (let tries = 1; ; tries++) { \
      try { return await work(); } catch (error) { if (tries === 3 || !error.passing) throw error; await sleep(400); } } }";

/// The expression that throws, and its fix.
pub(crate) const BUG: [&str; 2] = ["order.coupon.code;", "order.coupon?.code;"];

#[derive(Serialize, Deserialize)]
pub(crate) struct Payment {
    pub id: u64,
    pub intent: Intent,
    /// The number of its line. A worker that serves only this payment is named `For{id}`.
    pub line: usize,
    pub uses_steps: bool,
    pub uses_library: bool,
}

/// A worker that makes payments when it gets a message, and sends the id of each that completes to its outbox.
#[derive(Serialize, Deserialize)]
pub(crate) struct Order {
    pub name: String,
    pub line: usize,
    pub payments: Vec<Payment>,
}

/// Several orders share a script, because compiling takes longer than running.
#[derive(Serialize, Deserialize)]
pub(crate) struct Script {
    #[serde(skip)]
    random: Random,
    edition: u32,
    has_library: bool,
    pub lines: Vec<String>,
    pub orders: Vec<Order>,
}

impl Script {
    pub(crate) fn generate(seed: u64, edition: u32, orders: u64) -> Script {
        let mut random = Random(seed);
        let has_library = random.one_in(4);
        let import = if has_library {
            "import { post } from 'pay';"
        } else {
            ""
        };
        let lines = vec![format!("'use edition {edition}'; {import} {PRELUDE}")];
        let mut script = Script {
            random,
            edition,
            has_library,
            lines,
            orders: Vec::new(),
        };
        (1..=orders).for_each(|number| script.add_order(number));
        script
    }

    fn add_order(&mut self, number: u64) {
        let (head, tail) = self.random.pick(&[
            ("async (self, { outbox }) => { const order = await receive();", "}"),
            ("async (self, { outbox }) => { for (;;) { const order = await receive();", "} }"),
            ("class { constructor(self, { outbox }) { this.outbox = outbox; } async buy(order) { const { outbox } = this;", "} }"),
        ]);
        let name = format!("Order{number}");
        self.lines.push(format!("export const {name} = act({head}"));
        let (line, mut callees) = (self.lines.len(), Vec::new());
        let ids = number * 10..=number * 10 + self.random.below(2);
        let payments = ids.map(|id| self.add_payment(id, &mut callees)).collect();
        self.lines.push(format!(
            "send(outbox, {number}e3); {tail}, {{ key: () => 1, retention: '2000d' }});"
        ));
        self.lines.append(&mut callees);
        self.orders.push(Order {
            name,
            line,
            payments,
        });
    }

    /// Returns the expressions that charge, refund and ship, and the worker that the first one calls, if any.
    fn calls(&mut self, uses_library: bool) -> ([String; 3], Option<String>) {
        let [mut charge, refund, ship] = ["charge", "refund", "ship"].map(|name| {
            let options = self
                .random
                .pick(&["", "timeout: 1000", "timeout: 1000, RETRY", "RETRY"]);
            if uses_library {
                format!("post('{name} ID')")
            } else {
                format!("call(Bank, {{ type: '{name}', body: '{name} ID' }}, {{ {options} }})")
            }
        });
        let mut callee = None;
        if self.edition == 2 && self.random.one_in(4) {
            let (definition, call) = self.random.pick(&[
                (
                    "class { async charge() { await CHARGE; } }",
                    "remote(ForID, 1).charge()",
                ),
                (
                    "class { async charge() { await CHARGE; } }",
                    "remote(ForID, 1, { timeout: 800 }).charge()",
                ),
                (
                    "async () => { await CHARGE; }",
                    "spawn(ForID, {}, { result: true })",
                ),
            ]);
            callee = Some(format!(
                "export const ForID = act({}, {{ retention: '2000d' }});",
                definition.replace("CHARGE", &charge)
            ));
            charge = call.to_owned();
        }
        ([charge, refund, ship], callee)
    }

    fn add_payment(&mut self, id: u64, callees: &mut Vec<String>) -> Payment {
        let is_second = self.edition == 2;
        let forms = if is_second && !self.random.one_in(3) {
            SECOND_EDITION
        } else {
            BOTH_EDITIONS
        };
        let (mut intent, form) = self.random.pick(forms);
        let uses_library = self.has_library && !self.random.one_in(4);
        let ([charge, refund, ship], callee) = self.calls(uses_library);
        // Edition 1 reports an unknown outcome only in a saga.
        if !is_second && intent == PayOrFail {
            intent = Pay(1);
        }
        let has_bug = is_second && self.random.one_in(3);
        let replacements = [
            (
                "PAY",
                "step('charge', () => CHARGE, { undo: () => REFUND, OPTIONS })",
            ),
            ("CHARGE", &charge),
            ("REFUND", &refund),
            ("SHIP", &ship),
            (
                "OPTIONS",
                self.random
                    .pick(&["", "RETRY", "timeout: 1500", "timeout: 1500, RETRY"]),
            ),
            (
                "RETRY",
                self.random.pick(&[
                    "retry: { attempts: 3, backoff: 200 }",
                    "retry: { attempts: 5, backoff: 2000 }",
                ]),
            ),
            ("PAUSE", self.random.pick(&["0", "700", "'30d'"])),
            ("BUG", if has_bug { BUG[0] } else { "" }),
            ("ID", &id.to_string()),
        ];
        let fill = |text: &str| {
            replacements
                .iter()
                .fold(text.to_owned(), |text, (from, to)| text.replace(from, to))
        };
        let code = fill(form);
        self.lines.push(format!("try {{ {code} send(outbox, {id}); }} catch (error) {{ if (error instanceof TypeError) throw error; }}"));
        callees.extend(callee.as_deref().map(fill));
        Payment {
            id,
            intent,
            line: self.lines.len(),
            uses_steps: code.contains("step("),
            uses_library,
        }
    }
}
