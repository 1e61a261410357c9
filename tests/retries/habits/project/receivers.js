// Two mock receivers with one ledger. `bank.example` honours idempotency keys, and `forge.example` ignores them.

/** @typedef {{ status?: number, body?: object, isUnsent?: boolean }} Answer Without a status, the connection fails. */

/** Longer than the default attempts of a step, and shorter than the default lifetime of a key. */
const LASTING_MS = 20 * 3_600_000;

/** @type {(status: number, message: string) => Answer} */
const failure = (status, message) => ({ status, body: { error: { message } } });

/** @type {Record<string, { answer: Answer, isPerformed?: boolean, lasts?: boolean }>} */
const FAULTS = {
  unavailable: { answer: failure(503, "unavailable") },
  throttled: { answer: failure(429, "too many requests") },
  unreachable: { answer: { isUnsent: true } },
  dropped: { answer: {} },
  reset: { answer: {}, isPerformed: true },
  "bad-gateway": { answer: failure(502, "bad gateway"), isPerformed: true },
  outage: { answer: failure(503, "unavailable"), lasts: true },
  "revoked-key": { answer: failure(401, "invalid credentials"), lasts: true },
  "expired-key": { answer: failure(400, "API key expired"), lasts: true },
};

/** @type {(body: string) => string} Identifies a write, whichever client or card makes it. */
function intentOf(body) {
  const { route, item } = JSON.parse(body.startsWith("{") ? body : new URLSearchParams(body).get("description"));
  return `${route} ${item}`;
}

export class Receivers {
  /** @type {string[]} The intent of each effect. */
  ledger = [];
  /** @type {{ at: number, key?: string, intent: string, fault?: string, id?: string }[]} */
  requests = [];
  #faults;
  #ids = new Map();
  #lasting = new Map();

  /** @param {Record<string, string[]>} faults */
  constructor(faults) {
    this.#faults = new Map(Object.entries(faults).map(([intent, all]) => [intent, [...all]]));
  }

  /** @type {(request: { url: string, body: string }, key: string | undefined, at: number) => Answer} */
  receive({ url, body }, key, at) {
    const intent = intentOf(body);
    const fault = this.#nextFault(intent, at);
    const honouredKey = new URL(url).hostname === "bank.example" ? key : undefined;
    const id = !fault || FAULTS[fault].isPerformed ? this.#perform(intent, honouredKey) : undefined;
    this.requests.push({ at, key, intent, fault, id });
    return fault ? FAULTS[fault].answer : { status: 200, body: { id } };
  }

  /** Ends the lasting faults that have begun, as an operator would before a resume. */
  repair() {
    this.#lasting.clear();
  }

  /** @type {(intent: string, at: number) => string | undefined} */
  #nextFault(intent, at) {
    const lasting = this.#lasting.get(intent);
    if (at < lasting?.endsAt) return lasting.fault;
    const fault = this.#faults.get(intent)?.shift();
    if (FAULTS[fault]?.lasts) this.#lasting.set(intent, { fault, endsAt: at + LASTING_MS });
    return fault;
  }

  /** @type {(intent: string, key?: string) => string} */
  #perform(intent, key) {
    if (key !== undefined && this.#ids.has(key)) return this.#ids.get(key);
    this.ledger.push(intent);
    const id = `${intent} #${this.ledger.filter(it => it === intent).length}`;
    this.#ids.set(key, id);
    return id;
  }
}
