//! The workload that both simulations run on most seeds: checkouts with sagas, and the actors that they call.
//!
//! The seed decides the fate of each checkout before the run, so the oracle knows the intended payments without asking
//! Troupe. Each simulation defines the script's function `request`, and injects faults on its way to the [`Provider`].

mod customers;
mod oracle;
pub(crate) mod programs;
mod provider;

use cluster::message::Message;

pub(crate) use customers::Customers;
pub(crate) use oracle::{Counts, ShardReport, check};
pub(crate) use provider::{Provider, Totals};

/// The actors of the script, which follow a deploy.
pub(crate) const ACTORS: [&str; 2] = ["Stock", "Account"];

pub(crate) const SCRIPT: &str = r#"
import {
  actor, emit, FinalError, instanceKey, remote, saga, schedule, send, service, sleep, spawn, step, until, workflow,
} from "troupe";

const RELEASE = 0;
const retry = { backoff: 20, most: 200 };
const refund = ({ receipt }) => request({ action: "refund", receipt });
const charge = (payment, isOverdrawn = false) => request({ action: "charge", payment, isOverdrawn });

export const Checkout = workflow(class {
  isConfirmed = false;
  isBilled = false;
  async run({ id, customer, fate, ms }) {
    const stock = remote(Stock, customer);
    await saga(async () => {
      await step("deposit", () => charge(`deposit ${id}`), { retry, undo: refund });
      await step("hold", () => stock.record(`hold ${id}`), { undo: () => stock.record(`release ${id}`) });
      await sleep(ms);
      await step("balance", () => charge(`balance ${id}`, fate === "Declined"), { retry, undo: refund });
      await until(() => this.isConfirmed, { timeout: fate === "Expires" ? ms : "30d" });
      await step("ship", () => stock.ship(id, fate === "SoldOut"));
    });
    await remote(Account, customer).billLater(id, ms);
    await until(() => this.isBilled);
  }
  confirm() {
    this.isConfirmed = true;
    emit("confirmed");
  }
  billed() { this.isBilled = true; }
});

export const Stock = actor(class {
  entries = [];
  record(entry) {
    this.entries.push(entry);
    return RELEASE;
  }
  ship(id, isSoldOut) {
    if (isSoldOut) throw new FinalError("sold out");
    this.record(`ship ${id}`);
  }
});

export const Account = actor(class {
  billLater(id, ms) { schedule.set(`bill${id}`, { after: ms, method: "bill", args: [id] }); }
  async bill(due, id) {
    const customer = instanceKey();
    await step("membership", () => charge(`membership ${customer}`), { retry, key: customer });
    await step("fees", async () => {
      await charge(`postage ${id}`);
      await charge(`duty ${id}`);
    }, { retry });
    await remote(Stock, customer).record(`bill ${id}`);
    remote(Checkout, id, { wait: false }).billed();
    return RELEASE;
  }
});
"#;

/// Returns whether a seed runs this workload. The modulus has no factor in common with the seed's other choices.
pub(crate) fn is_workload_of(seed: u64) -> bool {
    seed % 5 < 3
}

/// Returns a later version of a script that contains [`SCRIPT`], in which methods of the actors have changed.
pub(crate) fn release(script: &str, number: usize) -> String {
    script.replace("RELEASE = 0", &format!("RELEASE = {number}"))
}

/// Returns whether a message is a customer's confirmation, whose duplicate may arrive after the checkout has ended.
pub(crate) fn is_confirmation(message: &Message) -> bool {
    message.to.name() == "Checkout" && message.from.is_none()
}
