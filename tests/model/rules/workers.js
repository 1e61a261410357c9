import { openIssue } from "forge";
import { FinalError, actor, emit, remote, saga, sleep, spawn, step, workflow } from "troupe";
import { get, post, soon } from "../client.js";

async function send(url, options) {
  const response = await fetch(url, { method: "POST", body: "{}", ...options });
  if (!response.ok) throw Object.assign(new Error(`status ${response.status}`), { status: response.status });
  return response.json();
}

const open = options => send("https://forge.example/issues", options);

const WRITES = {
  plain: () => step("report", open),
  bare: () => open(),
  caught: () => step("report", open, { retry: { attempts: 2 } }).catch(() => "caught"),
  ignored: () => step("report", () => open().catch(() => "ignored")),
  replaced: () => step("report", () => open().catch(() => post("backups"))),
  replacedLater: () => step("report", () => open().catch(() => sleep("1s").then(() => post("backups")))),
  refused: () => step("text", () => send("https://sms.example/texts")),
  put: () => step("report", () => open({ method: "PUT" })),
  keyed: () => step("report", () => open({ headers: { "idempotency-key": "issue-1" } })),
  option: () => step("report", open, { idempotent: true }),
  ownRetry: () => step("report", () => open().catch(() => open())),
  sdkRetry: () => step("report", () => openIssue(2)),
  loopAroundSdk: () => step("report", async () => {
    try {
      return await openIssue(1);
    } catch {
      return await openIssue(1);
    }
  }),
  fallback: () => step("report", open, { otherwise: () => "unknown" }),
};

export const Report = workflow(form => WRITES[form]());

export const Hotel = workflow(() => step("hotel", () => post("hotels")));
export const Desk = actor(class {
  book() { return step("hotel", () => post("hotels")); }
});

const hotel = () => step("hotel", () => post("hotels"));

const BOOKINGS = {
  step: hotel,
  bare: () => post("hotels"),
  child: () => spawn(Hotel),
  method: () => remote(Desk, "a").book(),
  async cleanup() {
    try {
      await hotel();
    } finally {
      await post("locks");
    }
  },
  wrapped: () => hotel().catch(cause => Promise.reject(new Error("no hotel", { cause }))),
  decided: () => hotel().catch(() => Promise.reject(new Error("sold out"))),
  final: () => step("hotel", () => post("hotels").catch(cause => Promise.reject(new FinalError("sold out", { cause })))),
  late: () => hotel().catch(error => sleep("1s").then(() => Promise.reject(error))),
};

export const Trip = workflow(form => saga(async () => {
  await step("flight", () => post("flights"), { undo: () => post("refunds") });
  await BOOKINGS[form]();
}));

export const Query = workflow(() => step("shop", async () => {
  const { errors } = await post("graphql");
  if (errors) throw new Error(errors[0]);
  return "Acme";
}));

export const Collect = workflow(isKnown => step("collect", () => post("payments").catch(error => {
  if (isKnown && error.status === 409) return "exists";
  throw error;
})));

export const Wallet = workflow(class {
  cents = 0;
  notes = { all: [] };
  #draft = "";

  async run({ change, isRerun }) {
    let count = 0;
    const changes = {
      field: () => (this.cents += 5),
      variable: () => count++,
      deep: () => this.notes.all.push("paid"),
      output: () => emit("paid"),
      conditional: () => {
        this.total ??= 0;
        this.total++;
      },
      literal: () => (this.status = "paid"),
      reset: () => {
        this.cents = 0;
        this.cents += 5;
      },
      private: () => {
        this.#draft = "";
        this.#draft += "paid";
      },
      own: () => [].push("paid"),
    };
    await step("top up", async () => {
      await post("charges");
      changes[change]();
      await post("receipts", {}, isRerun ? soon() : {});
    });
    return this.cents + count + this.notes.all.length + (this.total ?? 0) + this.#draft.length;
  }
});

export const Nested = workflow(() => step("outer", async () => {
  const ids = [];
  await step("inner", async () => void ids.push(await get("ids")));
  await post("receipts", {}, soon());
  return ids.length;
}));

export const Rounds = workflow(async ({ options, isUnique, before = 0 }) => {
  const charge = () => post("charges", isUnique ? { id: Math.random() } : {});
  for (let round = 0; round < 2; round++) {
    try {
      await step("charge", charge, options);
      for (let item = 0; item < before; item++) await step("reserve", () => post("items", { item }));
      return await step("book", () => post("bookings"));
    } catch {
      await sleep("1s");
    }
  }
});

export const Backup = workflow(async () => {
  const paid = await Promise.race([step("main", () => post("charges", { card: 1 })), sleep("2s")]);
  if (!paid) await step("backup", () => post("charges", { card: 2 }));
});

const ERRORS = {
  plain: () => new Error("no"),
  typed: () => new TypeError("no"),
  subclass: () => new (class Refused extends Error {})("no"),
  text: () => "no",
  engine: () => null.field,
  runtime: () => new URL("no"),
  wrapped() {
    try {
      return null.field;
    } catch (cause) {
      return new Error("no", { cause });
    }
  },
};

export const Throwing = workflow(async kind => {
  await sleep("1s");
  throw ERRORS[kind]();
});
