// Workers whose work does not fit into one turn.

import { actor, forEach, sleep, step, until, workflow } from "troupe";

const TEXT = "a".repeat(1e6);

/** Uses about a fifth of a turn's memory, in little time. */
function work() {
  for (let round = 0; round < 4; round++) TEXT.toUpperCase();
}

async function post(path) {
  const response = await fetch(`https://shop.example/${path}`, { method: "POST" });
  if (!response.ok) throw new Error(`status ${response.status}`);
}

const range = count => Array.from({ length: count }, (_, index) => index);

function charge(index) {
  work();
  return step("charge", () => post(`charges/${index}`));
}

async function chargeAll(count) {
  return (await forEach(range(count), charge, { concurrency: count })).length;
}

async function loop(count) {
  for (let round = 0; round < count; round++) {
    work();
    await Promise.resolve();
  }
  return count;
}

export const Wide = workflow(chargeAll);

export const Interrupted = workflow(async () => {
  const started = [];
  const start = index => {
    started.push(index);
    work();
    if (index === 5) throw new RangeError("item 5");
    return sleep("1s");
  };
  return await forEach(range(10), start, { concurrency: 10 }).catch(() => started);
});

/** The first item is long, and ends while the others are still waiting for their start. */
export const Ordered = workflow(async () => {
  const started = [];
  const start = index => {
    started.push(index);
    if (index === 1) work();
  };
  await forEach(range(9), start, { concurrency: 4 });
  return started;
});

export const Woken = workflow(class {
  isOpen = false;

  async run() {
    await until(() => this.isOpen);
    return await loop(40);
  }

  open() {
    this.isOpen = true;
  }
});

export const Loop = workflow(loop);

async function nameOfError(promise) {
  try {
    await promise;
  } catch (error) {
    return [error.name];
  }
}

const HANDLERS = {
  none: results => Promise.all(results),
  finally: results => Promise.all(results).finally(() => {}),
  rethrow: results => Promise.all(results).catch(error => { throw error; }),
  callback: results => Promise.all(results).catch(error => [error.name]),
  catch: results => nameOfError(Promise.all(results)),
  aggregate: results => Promise.any([Promise.all(results), Promise.reject(new Error("lost"))]),
  any: results => Promise.any(results).then(() => nameOfError(results[0])),
  race: results => Promise.race([Promise.resolve(["winner"]), ...results]),
  allSettled: async results => (await Promise.allSettled(results)).map(({ reason }) => reason?.name).filter(Boolean),
};

/** For a day, the first item has a bug, whose error reaches its handler only after the long jobs of the others. */
export const Settled = workflow(async ({ handler, count, isInStep }) => {
  const fixedAt = Date.now() + 24 * 3_600_000;
  await sleep("1s");
  const compute = index => (index === 0 && Date.now() < fixedAt ? index.missing.property : work());
  const results = range(count).map(async index => {
    await Promise.resolve();
    return isInStep ? await step("compute", () => compute(index)) : compute(index);
  });
  return await HANDLERS[handler](results);
});

/** The large reply arrives while the work before it is divided. */
export const LargeReply = workflow(async count => {
  const [response] = await Promise.all([fetch("https://shop.example/export"), loop(20)]);
  await response.text();
  return await loop(count);
});

export const Sum = workflow(last => {
  let sum = 0;
  for (let n = 1; n <= last; n++) sum += n;
  return sum;
});

export const Spin = workflow(async () => {
  await loop(10);
  for (;;) work();
});

/** The function runs again after an error of its own, and gets all earlier answers at once. */
export const Copy = workflow(count => {
  let tries = 0;
  const copy = async () => {
    for (const page of range(count)) {
      await post(`pages/${page}`);
      work();
    }
    if (++tries === 1) throw new Error("once");
    return tries;
  };
  return step("copy", copy, { classify: () => "transient", retry: { attempts: 2 } });
});

export const Billing = actor(class {
  runs = 0;

  charge(count) {
    this.runs++;
    return chargeAll(count);
  }

  async spin() {
    this.runs++;
    await forEach([1], () => {});
    await loop(Infinity);
  }

  async compute(count, hasBug) {
    await forEach(range(count), async () => {
      this.runs++;
      work();
    });
    if (hasBug) this.missing.property = 1;
  }

  async chargeTogether(count) {
    await Promise.all(range(count).map(index => Promise.resolve(index).then(charge)));
    this.runs++;
  }
});
