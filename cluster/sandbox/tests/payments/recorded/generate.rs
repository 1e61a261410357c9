//! Generates programs from the parts in `parts.js`, each with the intent of its author.

use super::super::random::Random;

/// The ids of a program are its number times this, plus an offset.
pub(super) const IDS: u64 = 100;
pub(super) const MONTHS: u64 = 12;

/// A mistake outside steps, and its fix.
pub(super) const BUG: [&str; 2] = ["missing.code", "missing?.code"];

const SINGLE: [&str; 11] = [
    "plain",
    "stamped",
    "referenced",
    "signed",
    "bySdk",
    "byService",
    "withUuid",
    "withToken",
    "polled",
    "nested",
    "credited",
];

#[derive(Clone, Copy, Debug, PartialEq)]
pub(super) enum Kind {
    Workflow,
    /// An actor that gets the same event several times.
    Events,
    /// An actor that pays every month, until it is cancelled after a year.
    Subscription,
}

pub(super) struct Order {
    pub name: String,
    pub kind: Kind,
    pub source: String,
    /// The payments that must each be made once if the order succeeds.
    pub ids: Vec<u64>,
    /// Whether they must all be refunded if it does not.
    pub has_undos: bool,
    /// Whether the program has a mistake for which a suspension is the right result.
    pub has_mistake: bool,
}

struct Writer<'r> {
    random: &'r mut Random,
    order: Order,
    next_id: u64,
    /// Whether one keyed step encloses the whole handler, instead of each payment having a key.
    is_enclosed: bool,
}

impl Writer<'_> {
    /// Returns the function of a step and that of its undo, and takes the ids that it pays.
    fn function(&mut self, options: &mut Vec<String>) -> (String, &'static str) {
        let id = self.next_id;
        let (function, undo, count) = match self.random.below(20) {
            0 => (format!("() => p.unpaid({id})"), "p.refundAll", 3),
            1 => (format!("p.queue({id})"), "p.refundAll", 3),
            2 => (format!("() => p.agent({id})"), "p.refundAll", 3),
            3 => (format!("() => p.concurrent({id})"), "p.refundAll", 3),
            4 => {
                options.push("idempotent: false".to_owned());
                (format!("() => p.unkeyed({id})"), "p.refund", 1)
            }
            5 if self.random.one_in(3) => {
                self.order.has_mistake = true;
                (format!("p.changing({id})"), "p.refund", 1)
            }
            _ => {
                let part = self.random.pick(&SINGLE);
                let undo = if part == "credited" {
                    "p.debit"
                } else {
                    "p.refund"
                };
                (format!("() => p.{part}({id})"), undo, 1)
            }
        };
        // The bank declines only ids of the form 10n + 5, so that no list is refused half way.
        self.next_id += 10 - id % 10 + if self.random.one_in(12) { 5 } else { 0 };
        if count > 1 && id % 10 == 5 {
            return self.function(options);
        }
        self.order.ids.extend(id..id + count);
        (function, undo)
    }

    fn payment(&mut self) -> String {
        let mut options = Vec::new();
        let (function, undo) = self.function(&mut options);
        options.extend(self.order.has_undos.then(|| format!("undo: {undo}")));
        options.extend(
            (self.order.kind == Kind::Events && !self.is_enclosed).then(|| "key: event".to_owned()),
        );
        options.extend(self.random.one_in(4).then(|| "timeout: '10s'".to_owned()));
        let step = format!(
            "step('pay {}', {function}, {{ {} }})",
            self.next_id,
            options.join(", ")
        );
        match self.random.below(10) {
            0 if self.order.has_undos => format!("saga(async () => {{ await {step}; }})"),
            1 => format!("forEach([0], () => {step})"),
            _ => step,
        }
    }

    fn body(&mut self) -> String {
        let payments: Vec<String> = (0..=self.random.below(3)).map(|_| self.payment()).collect();
        let mut body = if self.random.one_in(4) {
            format!("await Promise.all([{}]);", payments.join(", "))
        } else {
            format!("await {};", payments.join("; await "))
        };
        if self.random.one_in(12) {
            body = format!("{body} const missing = undefined; String({});", BUG[0]);
        }
        let id = self.order.ids[0];
        body = format!("{body} await step('ship', () => p.post('shipments', {{ id: {id} }}));");
        if self.order.kind == Kind::Workflow && self.random.one_in(15) {
            self.order.has_mistake = true;
            body = format!("await again(async () => {{ {body} }});");
        }
        if self.order.has_undos {
            body = format!("await saga(async () => {{ {body} }});");
        }
        if self.is_enclosed {
            body = format!("await step('all', async () => {{ {body} }}, {{ key: event }});");
        }
        format!("{body} emit({:?});", self.order.ids)
    }

    fn subscription(&mut self) -> String {
        let (first, part) = (self.next_id + 20, self.random.pick(&SINGLE));
        self.order
            .ids
            .extend((0..MONTHS).map(|month| first + 2 * month));
        self.order.has_undos = false;
        format!(
            "actor(class {{
  month = 0;
  buy() {{ schedule.set('bill', {{ every: '30d' }}); }}
  async bill() {{ const id = {first} + 2 * this.month++; await step('pay', () => p.{part}(id)); emit([id]); }}
  stop() {{ schedule.delete('bill'); }}
}}, {{ concurrent: ['stop'] }})"
        )
    }
}

pub(super) fn order(random: &mut Random, number: u64) -> Order {
    let kind = match random.below(20) {
        0 => Kind::Subscription,
        1..=6 => Kind::Events,
        _ => Kind::Workflow,
    };
    let order = Order {
        name: format!("Order{number}"),
        kind,
        source: String::new(),
        ids: Vec::new(),
        has_undos: !random.one_in(3),
        has_mistake: false,
    };
    let mut writer = Writer {
        is_enclosed: kind == Kind::Events && random.one_in(3),
        random,
        order,
        next_id: number * IDS,
    };
    let worker = match kind {
        Kind::Subscription => writer.subscription(),
        Kind::Events => format!(
            "actor(class {{ async buy(event) {{ {} }} }})",
            writer.body()
        ),
        Kind::Workflow if writer.random.one_in(2) => {
            format!("workflow(async () => {{ {} }}, kept)", writer.body())
        }
        Kind::Workflow => format!(
            "workflow(class {{ async run() {{ {} }} }}, kept)",
            writer.body()
        ),
    };
    writer.order.source = format!("export const {} = {worker};", writer.order.name);
    writer.order
}

pub(super) fn script(orders: &[Order]) -> String {
    let header = "import { actor, emit, forEach, saga, schedule, sleep, step, workflow } from 'troupe';
import { again } from 'pay';
import * as p from './parts.js';
const kept = { retention: '1000d' };
export const Balance = actor(class { cents = 0; async add(cents) { await sleep(Math.random() * 12000); this.cents += cents; } });";
    let sources = orders.iter().map(|order| order.source.as_str());
    Vec::from_iter([header].into_iter().chain(sources)).join("\n")
}
