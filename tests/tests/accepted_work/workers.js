// The workers of scenarios.toml. Each simulation appends the function `request`, which reaches the receiver.

import { actor, allMethodsFinished, FinalError, remote, saga, schedule, sleep, start, step, until, workflow } from "troupe";

/** @typedef {{ id: string } & Record<string, any>} Work The argument of a start or a message. */

const retry = { backoff: 20, most: 200 };

/**
 * Performs an effect in a step of the same name. The work's property of that name selects a fault of the receiver.
 * @param {Work} work
 * @param {string} effect
 * @param {Record<string, unknown>} options
 */
function perform(work, effect, options = {}) {
  const message = { work: work.id, effect, fault: work[effect] ?? null, isKeyless: options.idempotent === false };
  return step(effect, () => request(message), { retry, ...options });
}

/**
 * @param {Work} work
 * @param {string} effect
 */
function performWithUndo(work, effect) {
  return perform(work, effect, { undo: () => request({ work: work.id, effect, isUndo: true }) });
}

class Sale {
  ending;

  async run(work) {
    await until(() => this.ending);
    if (work.awaitsMethods) await until(allMethodsFinished);
    if (this.ending === "failure") throw new FinalError("sold out");
    return work.id;
  }

  finish(work) {
    this.ending = work.ending ?? "result";
    return work.id;
  }

  async withdraw(work) {
    this.finish(work);
    await perform(work, "refund");
    return work.id;
  }

  async redirect(work) {
    await sleep(100);
    await perform(work, "carrier");
    return work.id;
  }

  async annotate(work) {
    await perform(work, "note");
    return work.id;
  }
}

export const Order = workflow(class extends Sale {});
export const Limited = workflow(class extends Sale {}, { limit: { runs: 1 } });

export const Trial = actor(class {
  begin(work) { schedule.set("convert", { after: work.after, args: [work] }); }

  async convert(due, work) { await perform(work, "charge"); }

  subscribe(work) { schedule.set("bill", { every: 1000, args: [work, Date.now()] }); }

  async bill(due, work, since) {
    const number = Math.round((due.getTime() - since) / 1000);
    if (number === 2) schedule.delete("bill");
    await perform(work, `bill${number}`);
  }
});

export const Till = actor(class {
  async topUp(work) {
    await perform(work, "wire", { idempotent: !work.isKeyless });
    await perform(work, "receipt");
  }

  async book(work) {
    await perform(work, "fee");
    await saga(async () => {
      await performWithUndo(work, "hotel");
      await perform(work, "flight");
    });
  }

  async payOut(work) {
    await perform(work, "payout", { retry: { ...retry, attempts: 3 }, otherwise: error => { throw error; } });
    await perform(work, "receipt");
  }

  async relay(work) {
    await step("relay", () => remote(work.worker, "1")[work.next](work));
    if (work.receipt) await perform(work, "receipt");
    return work.id;
  }

  async launch(work) {
    await start(Order, "1", { id: "Order/1 run" });
    return work.id;
  }

  ping() {}
});

export const Balance = actor(class {
  owner;

  async credit(work) {
    await sleep(50);
    await perform(work, "entry");
    return work.id;
  }

  async callBack() { await remote(Till, "1").ping(); }

  greet() { return this.owner.name; }

  register(work) {
    this.owner = { name: "Ann" };
    return work.id;
  }
});

export const Purchase = workflow(async work => saga(async () => {
  await performWithUndo(work, "charge");
  await step("greet", () => remote(Balance, "1").greet());
  return work.id;
}));

export const Transfer = workflow(async work => {
  await perform(work, "wire", { idempotent: false });
  return work.id;
});

/** Its state is so large, and its summary so long, that the turn in which it is suspended is divided. */
export const Audit = workflow(async work => {
  const scan = new Uint8Array(2 << 20);
  const suspension = Promise.withResolvers();
  const summary = suspension.promise.then(async () => {
    let sum = 0;
    for (let page = 0; page < 100; page++) {
      for (let at = 0; at < 500; at++) sum += scan[at];
      await Promise.resolve();
    }
    return sum;
  });
  let tries = 0;
  await step("wire", () => {
    if (++tries === 2) suspension.resolve();
    return request({ work: work.id, effect: "wire", fault: "timeout", isKeyless: true });
  }, { idempotent: false, retry });
  suspension.resolve();
  await summary;
  return work.id;
});
