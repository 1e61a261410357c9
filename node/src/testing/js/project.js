// `deployProject`: all workers of a project in one sandbox, where they share a clock and reach each other.

import { strict } from "troupe:names";
import { addressText } from "troupe:sources";
import { WorkerUnderTest, json, native, startTime } from "troupe:worker";

class ProjectUnderTest {
  #id;
  #services = new Map();
  #offered = new Set();
  #all = this.#handle(undefined, "");

  constructor(id) {
    this.#id = id;
  }

  /** Starts a workflow, and returns its instance. */
  start(workflow, key, input) {
    const instance = this.get(workflow, key);
    native.startSelected(this.#id, input === undefined ? undefined : json(input, "an input"));
    this.advance(0);
    return instance;
  }

  /** Returns an instance, which need not exist yet. */
  get(worker, key = "default") {
    if (typeof key !== "string" && typeof key !== "number") throw new TypeError('expected a worker and a key, as in `(Order, "7")`');
    const name = addressText(worker);
    native.select(this.#id, name, String(key));
    return this.#handle(name, String(key));
  }

  /** Posts an event to a webhook of the manifest, as if its signature were valid. */
  async webhook(name, body, headers = {}) {
    const outcome = native.webhook(this.#id, name, json(body, "an event"), headers);
    this.advance(0);
    return outcome;
  }

  advance(time) {
    return this.#all.advance(time);
  }

  answer(service, mock) {
    return this.#all.answer(service, mock);
  }

  reply(service, body) {
    return this.#all.reply(service, body);
  }

  get openCalls() {
    return this.#all.openCalls;
  }

  get failures() {
    return this.#all.failures;
  }

  get deadLetters() {
    return this.#all.deadLetters;
  }

  get log() {
    return this.#all.log;
  }

  #handle(name, key) {
    const select = () => {
      native.select(this.#id, name, key);
      return this.#id;
    };
    return new WorkerUnderTest(select, this.#services, this.#offered);
  }
}

strict(ProjectUnderTest, "a project under test");

export function deployProject(options = {}) {
  const now = startTime(options, ["without", "seed", "now"], "`deployProject`");
  const without = [options.without ?? []].flat().map(worker => addressText(worker));
  return new ProjectUnderTest(native.deploy(without, options.seed ?? 0, now));
}
