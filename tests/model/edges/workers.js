import https from "node:https";
import { actor, call, saga, send, service, sleep, spawn, step, until, workflow } from "troupe";
import { bearer, get, post, soon } from "../client.js";

const range = length => Array.from({ length }, (_, at) => at);
const ignore = () => null;

function afterOrder(next) {
  return saga(async () => {
    await step("order", () => post("orders"), { undo: () => post("cancellations") });
    await next();
  });
}

export const Single = workflow(({ body, options }) => step("send", () => post("mails", body), options));
export const Order = workflow(() => afterOrder(() => step("charge", () => post("charges"))));
export const ServiceOrder = workflow(() => afterOrder(() => step("charge", () => service("Bank").charge())));

export const Unconfigured = workflow(() => afterOrder(async () => {
  await get("coupon").catch(ignore);
  await step("charge", () => {
    throw new Error("the API key is not set");
  });
}));

export const Deadline = workflow(() => afterOrder(() => {
  const deadline = soon();
  return step("charge", async () => (await get("charge").catch(ignore)) ?? post("charges", {}, deadline));
}));

export const SlowRead = workflow(() => afterOrder(() => step("rate", async () => {
  await get("cache").catch(ignore);
  if (!(await Promise.race([get("rate"), sleep("4s")]))) throw new Error("timed out");
})));

const LIMITS = {
  date: work => Promise.race([work, sleep(new Date(Date.now() + 4000))]),
  until: work => Promise.race([work, until(() => false, { timeout: "4s" }).catch(ignore)]),
  callback: work => new Promise((resolve, reject) => {
    setTimeout(resolve, 4000);
    work.then(resolve, reject);
  }),
};

export const Racing = workflow(limit => step("charge", async () => {
  while (!(await LIMITS[limit](post("charges"))));
}));

export const Instalments = workflow(({ isInStep, amounts }) => {
  const payAll = async () => {
    for (const cents of amounts) {
      const charge = post("charges", { cents });
      if (!(await Promise.race([charge, sleep("4s")]))) await post("warnings");
      await charge;
      await sleep("10m");
    }
  };
  return isInStep ? step("pay", payAll) : payAll();
});

export const Numbered = workflow(place => {
  let last = 0;
  return step("bill", async () => {
    const number = ++last;
    await (place === "path" ? post(`bills/${number}`) : step(`bill ${number}`, () => post("bills", { number })));
    await get("balance", soon());
  });
});

export const Fallback = workflow(() => step("pay", async () => {
  await post("pay/card").catch(() => post("pay/debit"));
  await get("balance", soon());
}, { retry: { attempts: 2 } }));

export const Seat = workflow(() => step("book", async () => {
  await post("holds");
  try {
    await post("charges", {}, soon());
  } catch (error) {
    await post("releases");
    throw error;
  }
}));

export const Escalation = workflow(async isLast => {
  await step("approval", () => sleep("1h"), { timeout: "1m", retry: false, otherwise: ignore });
  await step("escalate", () => send("Manager/ann", { type: "escalate" }));
  if (!isLast) await sleep("1m");
});

export const Neighbours = workflow(() => Promise.all([
  step("charge", () => sleep("1m").then(() => post("charges", {}, soon()))),
  sleep("90s").then(() => step("audit", () => send("Audit/all", { type: "note" }))),
]));

export const Persistent = workflow(() => step("send", () => post("mails"), {
  idempotent: false,
  classify: error => (error.status === 402 ? "refusal" : "transient"),
}));

export const Mirrors = workflow(async () => {
  await step("rate", () => Promise.any([get("east"), get("west")]), { retry: { attempts: 3 } });
  await sleep("1h");
});

export const SharedToken = workflow(() => step("charge", async () => {
  const token = await call("Tokens/bank", { type: "current" });
  await post("charges", {}, bearer(token));
}));

export const Refreshing = workflow(() => step("charge", async () => {
  await post("charges", {}, bearer("stale-token")).catch(async () => post("charges", {}, bearer((await get("token")).token)));
  await post("receipts", {}, soon());
}));

export const Batch = workflow(() => step("mail", async () => {
  for (const number of range(3)) await post("mails", { number }, soon());
}, { retry: { attempts: 3 } }));

export const Watchdog = workflow(() => step("charge", () => {
  const controller = new AbortController();
  const timer = setInterval(() => controller.abort(), 5000);
  return post("charges", {}, { signal: controller.signal }).finally(() => clearInterval(timer));
}));

export const Hedged = workflow(() => step("send", async () => {
  const controller = new AbortController();
  await Promise.any(["east", "west"].map(path => post(path, {}, { signal: controller.signal })));
  controller.abort();
  await post("receipts", {}, soon());
}));

export const Upload = workflow(() => step("upload", async () => {
  const body = new FormData();
  body.set("file", new Blob(["text"]), "a.txt");
  await post("files", {}, { body, ...soon() });
}));

export const NodeUpload = workflow(() => step("upload", () => new Promise((resolve, reject) => {
  const request = https.request("https://bank.example/files", { method: "POST", timeout: 5000 }, response => response.resume().on("end", resolve));
  request.on("timeout", () => request.destroy(new Error("timed out"))).on("error", reject).end(crypto.randomUUID());
})));

export const Child = workflow(id => sleep("1m").then(() => post("files", { id })));
export const Parent = workflow(() => step("both", () => Promise.all([spawn(Child, crypto.randomUUID()), post("notes", {}, soon())])));
export const Stream = workflow(() => step("ask", () => post("answers", {}, soon())));

export const Account = actor(class {
  pay(card) {
    return step("pay", async () => {
      await step("invoice", () => post("invoices", { id: crypto.randomUUID() }));
      await post("charges", { card, at: Date.now() });
    }, { key: 1 });
  }
});

const mailAll = (count, options) => Promise.all(range(count).map(number => post("mails", { number }, options)));

export const Fan = workflow(({ isInStep, count }) => (isInStep ? step("mail", () => sleep("1s").then(() => mailAll(count))) : mailAll(count)));

export const Vouchers = workflow(amounts => {
  let issued = 0;
  return step("issue", async () => {
    for (; issued < amounts.length; issued++) await post("vouchers", { cents: amounts[issued] }, soon());
  });
});

export const Queued = workflow(() => {
  const tasks = [];
  const startNext = () => {
    tasks.shift();
    tasks[0]?.();
  };
  const enqueue = task => new Promise((resolve, reject) => {
    if (tasks.push(() => task().then(resolve, reject).finally(startNext)) === 1) tasks[0]();
  });
  const guests = ["ann"];
  return Promise.allSettled([
    step("charge", () => enqueue(() => post("charges"))),
    step("invite", async () => {
      for (const guest of guests.splice(0)) await enqueue(() => post("mails", { guest }));
    }),
  ]);
});
