import { service, sleep, step, workflow } from "troupe";
import { Limiter, pay, payWithKey, pooledId, sendTraced, uniqueId } from "forge";
import { get, post, soon } from "../client.js";

const bank = service("Bank");
const send = (path, body = {}) => fetch(`https://forge.example/${path}`, { method: "POST", body: JSON.stringify(body) });

async function write(path, body) {
  const response = await send(path, body);
  if (!response.ok) throw new Error(`status ${response.status}`);
}

async function repeat(work) {
  for (let round = 0; round < 3; round++) {
    try {
      return await work();
    } catch {
      await sleep("1s");
    }
  }
}

const WRITES = {
  comment: () => step("comment", () => write("comments")),
  loop: () => repeat(() => step("comment", () => write("comments"), { retry: false })),
  ownKey: () => step("comment", async () => void await fetch("https://forge.example/comments", { method: "POST", headers: { "idempotency-key": "7" } })),
  packageKey: () => step("charge", () => payWithKey("x-idempotency-key")),
  async timedBatch() {
    const startedAt = Date.now();
    for (const item of [1, 2, 3]) await step("comment", () => write("comments", { item, startedAt })).catch(() => {});
  },
  mail: () => step("mail", () => service("Mail", { timeout: "1s" }).send()),
  safeMail: () => step("mail", () => service("Mail", { timeout: "1s" }).send(), { idempotent: true }),
  connection: () => step("connect", () => write("connections", { name: "crm", grant_type: "client_credentials" })),
  token: () => step("login", () => write("oauth/token", { grant_type: "client_credentials" })),
  sms: () => step("sms", async () => void await fetch("https://sms.example/messages", { method: "POST" })),
  fallback: () => step("charge", () => bank.charge(5), { idempotent: false, retry: false }).catch(() => post("charges")),
};
export const Write = workflow(form => WRITES[form]());

const ship = () => step("ship", () => get("slow"), { timeout: "1s", retry: false });
const charge = () => step("charge", () => post("charges"));
const ROUNDS = {
  timeBeforeRead: () => step("charge", async () => {
    const at = Date.now();
    await post("charges", { at, price: await get("price") });
  }).then(ship),
  idOfOuterStep: () => step("all", () => {
    const id = crypto.randomUUID();
    return step("charge", () => post("charges", { id }));
  }).then(ship),
  timeOutsideSteps: () => post("charges", { at: Date.now() }).then(ship),
  idOutsideSteps() {
    const id = crypto.randomUUID();
    return step("charge", () => post("charges", { id })).then(ship);
  },
  idOfPackage: () => step("charge", () => post("charges", { id: uniqueId() })).then(ship),
  idOfPool: () => step("charge", () => post("charges", { id: pooledId() })).then(ship),
  idOfFilledPool() {
    pooledId();
    return step("charge", () => post("charges", { id: String(pooledId()).padStart(10, "0") })).then(ship);
  },
  uuidOfSdk: () => step("charge", () => pay("uuid")).then(ship),
  bytesOfSdk: () => step("charge", () => pay("bytes")).then(ship),
  lettersOfSdk: () => step("charge", () => pay("letters")).then(ship),
  numberOfSdk: () => step("charge", () => pay("random")).then(ship),
  timeOfSdk: () => step("charge", () => pay("time")).then(ship),
  secondsOfSdk: () => step("charge", () => pay("seconds")).then(ship),
  idInsideStep: () => step("all", () => repeat(async () => {
    await post("charges", { id: crypto.randomUUID() });
    await get("slow", soon());
  })),
  async caughtBeforeRequest() {
    await charge();
    if (!(await step("look", () => get("slow", soon()).catch(async () => void await get("health"))))) throw new Error("no answer");
  },
  async settled() {
    await charge();
    const [first] = await step("look", () => Promise.allSettled([get("slow", soon()), get("health")]));
    if (first.status === "rejected") throw new Error("no answer");
  },
  async raced() {
    await charge();
    if (!(await step("look", () => Promise.race([get("slow"), sleep("2s")])))) throw new Error("no answer");
  },
  async caughtInside() {
    await charge();
    if (!(await step("look", () => get("slow", soon()).catch(() => null)))) throw new Error("no answer");
  },
  async returnedResponse() {
    await charge();
    if (!(await step("look", () => fetch("https://bank.example/busy"), { retry: false })).ok) throw new Error("no answer");
  },
};
export const Loop = workflow(form => repeat(ROUNDS[form]));

const limiter = new Limiter();
const SENDERS = { traced: order => sendTraced({ order }), limited: order => limiter.run(() => post("charges", { order, account: "acct_12345" })) };
export const Batch = workflow(async form => {
  for (const order of [1, 2, 3]) await step("charge", () => SENDERS[form](order)).then(ship).catch(() => {});
});
