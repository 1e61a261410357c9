// A mock payment provider. It stores idempotency keys per account for a day, and rejects a key that is reused for other contents.

/** @typedef {{ status?: number, body?: object, isUnsent?: boolean, delayMs?: number }} Answer Without a status, the connection fails. */

export const START_MS = Date.UTC(2000, 0, 1);
export const HOUR_MS = 3_600_000;
const KEY_LIFETIME_MS = 24 * HOUR_MS;
const OUTAGE_MS = 26 * HOUR_MS;
const CREDENTIAL_LIFETIME_MS = 60_000;
const SILENCE_MS = 150_000;
const SLOW_MS = 40_000;

/** @type {(status: number, message: string) => Answer} */
const failure = (status, message) => ({ status, body: { error: { message } } });

/** @type {Record<string, { arrives: boolean, answer: (real?: Answer) => Answer }>} */
const FAULTS = {
  ok: { arrives: true, answer: real => real },
  slow: { arrives: true, answer: real => ({ ...real, delayMs: SLOW_MS }) },
  lost: { arrives: true, answer: () => ({ delayMs: SILENCE_MS }) },
  reset: { arrives: true, answer: () => ({}) },
  "gateway-timeout": { arrives: true, answer: () => failure(504, "gateway timeout") },
  unavailable: { arrives: false, answer: () => failure(503, "unavailable") },
  outage: { arrives: false, answer: () => failure(503, "unavailable") },
  throttled: { arrives: false, answer: () => failure(429, "too many requests") },
  dropped: { arrives: false, answer: () => ({ delayMs: SILENCE_MS }) },
  unreachable: { arrives: false, answer: () => ({ isUnsent: true }) },
};

/** @type {(body: string) => object} */
function parseBody(body) {
  if (body.startsWith("{")) {
    const json = JSON.parse(body);
    return json.messages ? JSON.parse(json.messages[0].content) : json;
  }
  const form = Object.fromEntries(body.split("&").map(pair => pair.split("=").map(decodeURIComponent)));
  return { amount: Number(form.amount), note: form.description, stamp: form["metadata[stamp]"] };
}

/** @type {(message: object) => object} Returns the same fields for every transport. */
function parse({ args, url, headers = {}, body }) {
  if (args) return args[0];
  const [user, issuedAt] = headers.authorization?.slice("Bearer ".length).split(".") ?? [];
  const account = headers["x-account"] ?? headers["stripe-account"];
  return { user, issuedAt, account, payee: url.split("/")[5], ...parseBody(body) };
}

/** @type {(fields: object, headers: Record<string, string>, at: number) => boolean} */
function isAuthorized({ issuedAt, amount, stamp }, headers, at) {
  if (issuedAt !== undefined) return at - Number(issuedAt) <= CREDENTIAL_LIFETIME_MS;
  if (!headers["x-signature"]) return true;
  const isFresh = START_MS + at - Number(headers["x-timestamp"]) <= CREDENTIAL_LIFETIME_MS;
  return isFresh && headers["x-signature"] === [headers["x-timestamp"], headers["x-nonce"], amount, stamp].join("/");
}

/** @type {(payment: import("../scenarios.mjs").Payment) => string} Identifies a payment, whatever values its client has generated. */
export function intentOf({ user, account, payee, amount, note }) {
  return [user, account, payee, amount, note.replace(/\.+/g, "")].join(" ");
}

export class Provider {
  /** @type {import("../invariants.mjs").Request[]} */
  requests = [];
  /** @type {import("../invariants.mjs").Effect[]} */
  effects = [];
  #keys = new Map();
  #tokenCount = 0;
  #outageEnd = 0;
  #faults;
  #refusedIntent;

  /** @param {import("../scenarios.mjs").Scenario} scenario */
  constructor({ faults, payments, refusal, refusedIndex }) {
    this.#faults = [...faults];
    this.#refusedIntent = refusal === "none" ? undefined : intentOf(payments[refusedIndex]);
  }

  /** @type {(message: object, defaultKey: string, at: number) => Answer} */
  receive(message, defaultKey, at) {
    const fields = parse(message);
    if (message.url?.endsWith("/token")) {
      return { status: 200, body: { token: `${fields.user}.${at}.token${++this.#tokenCount}`, lifetimeMs: CREDENTIAL_LIFETIME_MS } };
    }
    const { headers = {} } = message;
    const request = {
      at,
      key: headers["idempotency-key"] ?? defaultKey,
      intent: fields.refund ? `refund ${fields.refund}` : intentOf(fields),
      stamp: fields.stamp,
      nonce: headers["x-nonce"],
      fault: this.#nextFault(at),
    };
    this.requests.push(request);
    const slot = `${fields.user} ${fields.account} ${request.key}`;
    if (at >= this.#keys.get(slot)?.expiresAt) {
      request.isKeyExpired = true;
      this.#keys.delete(slot);
    }
    const { arrives, answer } = FAULTS[request.fault];
    if (!arrives) return answer();
    const real = isAuthorized(fields, headers, at) ? this.#performOnce(request, slot) : failure(401, "invalid credentials");
    request.status = real.status;
    request.id = real.body.id;
    return answer(real);
  }

  /** @param {number} at */
  #nextFault(at) {
    if (at < this.#outageEnd) return "outage";
    const fault = this.#faults.shift() ?? "ok";
    if (fault === "outage") this.#outageEnd = at + OUTAGE_MS;
    return fault;
  }

  /** @type {(request: import("../invariants.mjs").Request, slot: string) => Answer} */
  #performOnce({ at, intent, stamp, fault }, slot) {
    const stored = this.#keys.get(slot);
    if (stored) {
      if (stored.intent !== intent || stored.stamp !== stamp) return failure(400, "the idempotency key was used with other parameters");
      return at < stored.readyAt ? failure(409, "the first request is in progress") : stored.answer;
    }
    const id = `tx_${this.effects.length + 1}`;
    const isRefused = intent === this.#refusedIntent;
    if (!isRefused) this.effects.push({ id, intent, stamp });
    const answer = isRefused ? failure(402, "declined") : { status: 200, body: { id } };
    this.#keys.set(slot, { intent, stamp, answer, readyAt: fault === "slow" ? at + SLOW_MS : at, expiresAt: at + KEY_LIFETIME_MS });
    return answer;
  }
}
