import { race, remote, sleep, step, workflow } from "troupe";

const soon = () => AbortSignal.timeout(5000);
const post = (path, body, signal) => fetch(`https://bank.example/${path}`, { method: "POST", body: JSON.stringify(body), signal });

/** @returns {Promise<never>} */
async function expire() {
  await sleep("5s");
  throw new Error("no answer in time");
}

const TIMEOUTS = {
  signal: body => post("bills", body, soon()),
  timer(body) {
    const controller = new AbortController();
    const timer = setTimeout(() => controller.abort(), 5000);
    return post("bills", body, controller.signal).finally(() => clearTimeout(timer));
  },
  "Promise.race": body => Promise.race([post("bills", body), expire()]),
  race: body => race([() => post("bills", body), expire]),
};

export const Billing = workflow(async ({ timeout, options }) => {
  let number = 0;
  await step("bill", async () => {
    await TIMEOUTS[timeout]({ number: ++number });
  }, options);
  return number;
});

export const Lookup = workflow(() => step("look up", async () => (await Promise.race([fetch("https://bank.example/rates"), expire()])).status));

export const Fallback = workflow(() => step("bill", () => TIMEOUTS.signal({}), { retry: { attempts: 3 }, otherwise: error => error.name }));

export const Budget = workflow(() => step("upload", async () => {
  const signal = soon();
  await sleep(4900);
  return (await post("files", {}, signal)).status;
}));

export const Fan = workflow(async () => {
  await step("mail", () => Promise.all([1, 2, 3].map(number => post("mails", { number }, soon()))));
});

export const Handled = workflow(() => step("quote", () => fetch("https://bank.example/quotes", { signal: soon() }).catch(() => "cached")));

export const RetryLoop = workflow(() => step("buy", async () => {
  for (;;) {
    await post("charges", {});
    if (await post("receipts", {}, soon()).catch(() => null)) return;
  }
}));

export const Meals = workflow(async () => {
  for (let meal = 0; meal < 2; meal++) {
    await post("portions", { grams: 50 }, soon()).catch(() => null);
    await sleep("8h");
  }
});

export const RacedCall = workflow(async isAwaited => {
  const debit = () => remote("Account", "ann").debit(5);
  if (isAwaited) await debit();
  else await Promise.race([debit(), sleep("4s")]);
  await debit();
});

export const Stoppable = workflow(class {
  isStopped = false;

  run() {
    return step("bid", async () => {
      const controller = new AbortController();
      const watcher = setInterval(() => this.isStopped && controller.abort(), 1000);
      await post("bids", {}, controller.signal).catch(() => null).finally(() => clearInterval(watcher));
    });
  }

  stop() { this.isStopped = true; }
});
