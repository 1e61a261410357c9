import { FinalError, actor, saga, service, sleep, spawn, step, until, workflow } from "troupe";
import { bearer, get, post, request, soon } from "../client.js";

const impatiently = (path, body) => post(path, body, { signal: AbortSignal.timeout(5000) });

export const TopUp = workflow(async options => {
  let credits = 0;
  await step("top up", async () => {
    await post("charges", { at: Date.now() });
    credits++;
    await post("receipts", { at: Date.now() });
  }, options);
  return credits;
});

export const Export = workflow(() => step("export", async () => {
  const name = [Date.now(), new Date().toISOString(), Math.random(), crypto.randomUUID(), crypto.getRandomValues(new Uint8Array(4))].join();
  await impatiently("files", { name });
  return name;
}));

export const Counter = workflow(() => {
  let number = 0;
  return step("bill", () => impatiently("bills", { number: ++number }));
});

export const Changing = workflow(part => {
  let tries = 0;
  return step("send", () => {
    const changed = String(++tries);
    const padding = ".".repeat(9000);
    const bodies = { time: { at: Date.now() }, middle: { text: padding + changed + padding } };
    const options = { account: { headers: { account: changed } }, token: bearer(changed), attempt: { headers: { "x-attempt": changed } } };
    return post("mails", bodies[part], { ...options[part], ...soon() });
  });
});

export const Login = workflow(() => step("charge", async () => {
  const { token } = await post("tokens", { grant_type: "client_credentials" });
  await post("charges", {}, bearer(token));
}));

export const Outbox = workflow(() => {
  const names = ["ann"];
  return step("flush", async () => {
    while (names.length > 0) await impatiently("mails", { name: names.shift() });
  });
});

export const Racing = workflow(isInStep => {
  const charge = async () => {
    for (;;) {
      const charged = await Promise.race([post("charges"), sleep("4s")]);
      if (charged) return charged;
    }
  };
  return isInStep ? step("charge", charge) : charge();
});

export const Deadline = workflow(async () => {
  const signal = AbortSignal.timeout(10_000);
  const outcome = await step("bid", () => post("bids", {}, { signal })).catch(error => error.name);
  await sleep("1h");
  return outcome;
});

export const Signed = workflow(() => step("hook", () => post("hooks", { at: Date.now() }, { headers: { "x-timestamp": String(Date.now()) } })));

export const Tenant = workflow(() => step("provision", async () => {
  const { token } = await post("tenants");
  await post("settings", {}, { headers: { authorization: `Bearer ${token}` } });
}));

export const Replace = workflow(method => saga(async () => {
  await step("subscribe", () => post("subscriptions"), { undo: () => post("cancellations") });
  await step("end", () => request(method, "old", {})).catch(error => Promise.reject(new FinalError(error.message)));
}));

export const Stars = workflow(() => step("stars", () => get("stars")).catch(error => error.status));

export const Remove = workflow(() => step("remove", () => request("DELETE", "file")).catch(error => error.status));

export const Extract = workflow(options => step("extract", async () => JSON.parse((await post("model")).text), options));

export const Poll = workflow(() => step("job", async () => {
  await post("jobs");
  if (!(await get("status")).isDone) throw new Error("not yet");
}, { retry: { attempts: 5 } }));

export const Classified = workflow(() => step("lock", () => post("locks"), { classify: error => (error.status === 423 ? "transient" : undefined) }));

export const Guests = workflow(async () => {
  await Promise.allSettled(["ann", "bob"].map(async guest => step("invite", () => post("mails", { guest }))));
});

export const Mutating = workflow(() => step("pay", () => {
  const order = { cents: 1 };
  const paid = service("Bank").pay(order);
  order.cents = 2;
  return paid;
}));

export const Payroll = actor(class {
  pay(names) {
    return step("pay", async () => {
      for (const name of names) await post("transfers", { name, id: crypto.randomUUID() });
    }, { key: "march" });
  }

  async check() {
    await get("members");
    throw new Error("members only");
  }
});

export const Payouts = actor(class {
  pay(names) {
    return step("pay", async () => {
      if (names.length === 0) throw new FinalError("nobody to pay");
      for (const name of names) await post("transfers", { name });
    }, { key: "march" });
  }
});

export const Ledger = actor(class {
  async book() {
    const { rate } = await get("rate");
    await post("entries", { cents: rate.cents });
  }
});

export const Reminder = workflow(() => until(() => false, { timeout: "1h", otherwise: () => "remind" }));

export const Parcel = workflow(() => {
  throw new FinalError("too heavy");
});

export const Reroute = workflow(() => spawn(Parcel).catch(error => error instanceof FinalError));
