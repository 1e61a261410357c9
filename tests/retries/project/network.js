// Carries the requests of a worker under test to the provider, and the answers back.

/** @type {(answer: import("./provider.js").Answer) => object} */
function httpReply({ status, body, isUnsent }) {
  if (!status) return { type: "error", code: "E-http-connection", message: "the connection failed", passing: true, sent: !isUnsent };
  const headers = { "content-type": "application/json" };
  if (status === 429) headers["retry-after"] = "25";
  return { status, headers, body: JSON.stringify(body) };
}

/** @type {(answer: import("./provider.js").Answer) => unknown} */
function serviceReply({ status, body, delayMs }) {
  if (!status) return undefined;
  if (status !== 200) return refuse(status, body.error.message);
  return delayMs ? working("2m") : body;
}

export class Network {
  /** @type {import("../invariants.mjs").Abandonment[]} */
  abandonments = [];
  #collectedCount = 0;
  #unanswered = [];
  #delayed = [];
  #worker;
  #provider;
  #target;

  /**
   * @param {object} worker
   * @param {import("./provider.js").Provider} provider
   * @param {"Http" | "Bank"} target
   */
  constructor(worker, provider, target) {
    this.#worker = worker;
    this.#provider = provider;
    this.#target = target;
    worker.answer(target, (message, { attempt, key }) => this.#answer(JSON.stringify(message), attempt, key));
  }

  /** Passes on the new requests. A mock alone would miss those that were withdrawn before its turn. */
  collect() {
    for (const { to, message, key, attempt, at } of this.#worker.emitted.slice(this.#collectedCount)) {
      this.#collectedCount++;
      if (to === "outbox") this.abandonments.push({ ...message, at, requestCount: this.#provider.requests.length });
      if (to !== this.#target) continue;
      // Mocks take no time, so an earlier request without an answer was withdrawn.
      this.#unanswered = this.#unanswered.filter(call => call.at === at);
      this.#unanswered.push({ at, key, attempt, text: JSON.stringify(message), answer: this.#provider.receive(message, key, at) });
    }
  }

  /** @type {(text: string, attempt: number, key: string) => unknown} */
  #answer(text, attempt, key) {
    this.collect();
    const position = this.#unanswered.findIndex(call => call.key === key && call.attempt === attempt);
    if (position < 0) throw new Error(`attempt ${attempt} of this request is not in \`emitted\`: ${text}`);
    const [call] = this.#unanswered.splice(position, 1);
    const { answer } = call;
    const isService = this.#target !== "Http";
    const staysOpen = isService ? !answer.status || (answer.status === 200 && answer.delayMs) : answer.delayMs;
    if (staysOpen) this.#delayed.push(call);
    if (isService) return serviceReply(answer);
    return staysOpen ? undefined : httpReply(answer);
  }

  /** @param {number} now Delivers the answers that are due. A test can only reply to the oldest open call. */
  deliverDelayed(now) {
    while (this.#delayed.length > 0) {
      const open = this.#worker.openCalls.map(({ message }) => JSON.stringify(message));
      this.#delayed = this.#delayed.filter(({ text }) => open.includes(text));
      const candidates = this.#delayed.filter(({ text }) => text === open[0]);
      const openCount = open.filter(text => text === open[0]).length;
      const call = candidates.at(-openCount);
      if (!call || now < call.at + (call.answer.delayMs ?? 0)) return;
      // Open calls have no visible key. If one of several equal requests was withdrawn, lose the answer rather than misdeliver it.
      const isCertain = candidates.length === openCount || candidates.every(({ key }) => key === call.key);
      const answer = isCertain ? call.answer : {};
      // A silent service's attempt ends by itself.
      if (this.#target !== "Http" && !answer.status) return;
      if (isCertain) this.#delayed.splice(this.#delayed.indexOf(call), 1);
      this.#worker.reply(this.#target, this.#target === "Http" ? httpReply(answer) : answer.body);
    }
  }
}
