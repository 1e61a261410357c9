// The workflows and actors of the suite.

import { actor, emit, service, step, until, workflow } from "troupe";

const issues = [{ message: "must be positive", path: ["cents"] }];
const amount = { "~standard": { version: 1, vendor: "suite", validate: value => (value?.cents > 0 ? { value } : { issues }) } };

export const Parcel = workflow(class {
  tracking;

  async run({ cents }) {
    emit("paid");
    await until(() => this.tracking);
    return { cents, tracking: this.tracking };
  }

  ship(tracking) {
    this.tracking = tracking;
    return "shipped";
  }
}, { input: amount });

export const Wallet = actor(class {
  cents = 0;

  get balance() { return this.cents; }
  add({ cents }) { return (this.cents += cents); }
}, { methods: { add: amount } });

/** Its only attempt fails, which suspends it until there is a decision. */
export const Payout = workflow(async id => step("pay", () => service("Work").failOnce(id), { retry: false }));
