// The classes through which tests control workers and mock services. The workers run in Rust (`sandbox::testing`).

import { show } from "troupe:format";
import { strict } from "troupe:names";
import { handlerOf, Refusal, Thrown, Work } from "troupe:services";
import { addressText, reactiveFunction, sourceText } from "troupe:sources";
import { revived, tagged } from "troupe:tagged";

export const native = globalThis.__troupe;
delete globalThis.__troupe;

const OPTIONS = ["input", "config", "key", "seed", "now"];

/** Checks the names of options, and returns the start time that they select. */
export function startTime(options, known, what) {
  for (const option of Object.keys(options)) {
    if (!known.includes(option)) throw new TypeError(`unknown option \`${option}\` for ${what}; expected one of ${known.join(", ")}`);
  }
  const now = options.now === undefined ? undefined : new Date(options.now).getTime();
  if (Number.isNaN(now)) throw new TypeError(`\`now\` is not a valid time: ${show(options.now)}`);
  return now;
}

// Starts an instance in a sandbox of its own, and returns the sandbox's id.
function start(script, name, options = {}) {
  const now = startTime(options, OPTIONS, "a worker under test");
  const key = options.key === undefined ? undefined : String(options.key);
  const given = options.input ?? options.config;
  const config = given === undefined ? undefined : json(given, "a config");
  return native.start(script, name, key, config, options.seed ?? 0, now);
}

/** One instance of a worker and its children, on a virtual clock. */
export class WorkerUnderTest {
  #select;
  #services;
  #offered;

  /** `select` points the sandbox at this instance and returns its id. The instances of a sandbox share their mocks. */
  constructor(select, services = new Map(), offered = new Set()) {
    this.#select = select;
    this.#services = services;
    this.#offered = offered;
  }

  get #id() {
    return this.#select();
  }

  /** Sends a message, and returns when all work at the current virtual time is done. */
  processMessage(message, { from } = {}) {
    native.process(this.#id, undefined, sender(from), json(message, "a message"));
    return this.#served();
  }

  processMessages(messages, options) {
    for (const message of messages) this.processMessage(message, options);
    return Promise.resolve();
  }

  /** Calls the worker, and returns its reply if it has already replied. Rejects with the error of a handler. */
  call(message) {
    return this.#call(message, undefined);
  }

  #call(message, user) {
    const call = native.ask(this.#id, json(message, "a message"), user);
    this.#serve();
    const { value, error } = JSON.parse(native.answerTo(this.#id, call) ?? "{}");
    return error === undefined ? Promise.resolve(value) : Promise.reject(errorOf(error));
  }

  /** A stub whose methods call those of the worker's class. */
  get remote() {
    return this.#stub(undefined);
  }

  /** Like `remote`, for the calls of a user, whom `currentUser` returns. */
  remoteAs(user, claims = {}) {
    if (typeof user !== "string" || user === "") throw new TypeError(`\`remoteAs\` needs the id of a user, got ${show(user)}`);
    return this.#stub(json({ id: user, claims }, "the claims"));
  }

  #stub(user) {
    return new Proxy({}, { get: (_, type) => (typeof type === "string" && type !== "then" ? (...args) => this.#call({ type, args }, user) : undefined) });
  }

  /** Advances the virtual clock. Timers fire in order, and mock services reply without delay. */
  advance(time) {
    const ms = typeof time === "string" ? native.duration(time) : time;
    if (!(Number.isFinite(ms) && ms >= 0)) throw new RangeError(`\`advance\` needs milliseconds or a duration such as "30s", got ${show(time)}`);
    const end = native.clock(this.#id) + Math.floor(ms);
    for (;;) {
      this.#serve();
      const due = native.nextDue(this.#id);
      const clock = native.clock(this.#id);
      if (due === undefined || due >= end) {
        native.advance(this.#id, end - clock);
        return this.#served();
      }
      native.advance(this.#id, due - clock);
    }
  }

  /** Cancels the worker, which undoes the steps of its open sagas and ends. */
  cancel() {
    native.cancel(this.#id, undefined);
    return this.#served();
  }

  /** Resumes the suspended runs, after migrating all runs to the script that exports the worker `fixed`. */
  resume(fixed, { accept = [] } = {}) {
    const action = typeof fixed === "object" && !owners.has(fixed) ? Object.keys(fixed ?? {})[0] : undefined;
    if (["resend", "answer", "fail"].includes(action)) {
      native.resume(this.#id, undefined, [], json({ action, value: fixed.answer, message: fixed.fail }, "a decision"));
      return this.#served();
    }
    if (fixed !== undefined && !owners.has(fixed)) throw new TypeError(`\`resume\` needs a worker of the fixed script, got ${show(fixed)}`);
    native.resume(this.#id, owners.get(fixed)?.script, [accept].flat(), undefined);
    return this.#served();
  }

  /** Replies to the oldest pending call to a service. */
  reply(service, body) {
    native.reply(this.#id, addressText(service), replyText(addressText(service), body));
    return this.#served();
  }

  /** Mocks a service with a handler or an object of methods. If a handler returns `undefined`, the call stays pending. */
  answer(service, mock) {
    const [name] = addressText(service).split("/");
    if (native.isDeployed(this.#id, name)) throw new TypeError(`\`${name}\` is deployed; to mock it, use \`deployProject({ without: [${name}] })\``);
    this.#services.set(addressText(service), handlerOf(mock));
    this.#offered.clear();
    return this.#served();
  }

  /** Sets a source to a value, or to an error that is thrown in its readers. */
  setSource(source, value) {
    const text = sourceText(source, json);
    if (value instanceof Error) native.setSource(this.#id, text, value.name, value.message);
    else native.setSource(this.#id, text, undefined, value === undefined ? undefined : json(value, "a value"));
    return this.#served();
  }

  /** The sources currently being read, in script syntax. */
  get sources() {
    return native.sources(this.#id);
  }

  get emittedMessages() {
    return this.emitted.map(each => each.message);
  }

  get emitted() {
    // Request metadata must not take part in comparisons of messages.
    return JSON.parse(native.emitted(this.#id)).map(({ key, attempt, ...message }) =>
      Object.defineProperties(message, { key: { value: key }, attempt: { value: attempt } }));
  }

  get openCalls() {
    return JSON.parse(native.openCalls(this.#id)).map(({ from, to, message }) => ({ from, to, message }));
  }

  getState(name) {
    return native.state(this.#id, undefined, name);
  }

  /** Calls a function of the worker's `query` option. */
  query(name, ...args) {
    return native.query(this.#id, undefined, String(name), json(args, "a list of arguments"));
  }

  /** The instance's labels. */
  get labels() {
    return native.labels(this.#id, undefined);
  }

  get unresolved() {
    return native.unresolved(this.#id, undefined);
  }

  get status() {
    return native.status(this.#id, undefined);
  }

  get result() {
    return native.result(this.#id, undefined);
  }

  get error() {
    return native.error(this.#id, undefined);
  }

  /** Every failure of the worker and its children so far. */
  get failures() {
    return native.failures(this.#id);
  }

  get deadLetters() {
    return native.deadLetters(this.#id);
  }

  get log() {
    return native.log(this.#id);
  }

  get address() {
    return native.address(this.#id);
  }

  get children() {
    return native.children(this.#id).map(address => new Child(this.#select, address, () => this.#served()));
  }

  #served() {
    this.#serve();
    return Promise.resolve();
  }

  #serve() {
    if (this.#services.size === 0) return;
    const attemptOf = call => `${call.id} ${call.attempt}`;
    for (;;) {
      const next = JSON.parse(native.openCalls(this.#id))
        .find(call => call.due && !this.#offered.has(attemptOf(call)) && this.#serviceOf(call));
      if (next === undefined) return;
      this.#offered.add(attemptOf(next));
      const request = next.tagged === undefined ? next.message : revived(next.tagged);
      // As in `emitted`, the key takes no part in comparisons.
      const call = Object.defineProperty({ from: next.from, to: next.to, attempt: next.attempt }, "key", { value: next.key });
      const answer = this.#serviceOf(next)(request, call);
      if (typeof answer?.then === "function") throw new TypeError(`the mock of ${next.to} returned a promise; mock services must reply synchronously`);
      if (answer === undefined) native.leaveOpen(this.#id, next.id, undefined, undefined);
      else if (answer instanceof Work) {
        const progress = answer.progress === undefined ? undefined : json(answer.progress, "progress");
        native.leaveOpen(this.#id, next.id, answer.time, progress);
      }
      else if (answer instanceof Refusal) {
        const body = answer.body === undefined ? undefined : json(answer.body, "the body of an error");
        native.refuseTo(this.#id, next.id, answer.status, answer.message, body);
      } else if (answer instanceof Thrown) native.throwTo(this.#id, next.id, json(answer.fields, "an error"));
      else native.replyTo(this.#id, next.id, replyText(next.to, answer));
      // The sandbox now knows of this attempt. Another can have the same number, if the call has `retry.unless`.
      this.#offered.delete(attemptOf(next));
    }
  }

  #serviceOf({ to }) {
    return this.#services.get(to) ?? this.#services.get(to.split("/")[0]);
  }
}

/** A child of a worker under test. */
class Child {
  #select;
  #served;

  get #id() {
    return this.#select();
  }

  constructor(select, address, served) {
    this.#select = select;
    this.#served = served;
    this.address = address;
    this.name = address.split("/")[0];
  }

  processMessage(message, { from } = {}) {
    native.process(this.#id, this.address, sender(from), json(message, "a message"));
    return this.#served();
  }

  processMessages(messages, options) {
    for (const message of messages) this.processMessage(message, options);
    return Promise.resolve();
  }

  cancel() {
    native.cancel(this.#id, this.address);
    return this.#served();
  }

  getState(name) {
    return native.state(this.#id, this.address, name);
  }

  query(name, ...args) {
    return native.query(this.#id, this.address, String(name), json(args, "a list of arguments"));
  }

  get labels() {
    return native.labels(this.#id, this.address);
  }

  get unresolved() {
    return native.unresolved(this.#id, this.address);
  }

  get status() {
    return native.status(this.#id, this.address);
  }

  get result() {
    return native.result(this.#id, this.address);
  }

  get error() {
    return native.error(this.#id, this.address);
  }
}

strict(WorkerUnderTest, "a worker under test");
strict(Child, "a child of a worker under test", ["address", "name"]);

const classes = new Map();
const owners = new Map();

/** Returns the script and worker name of a worker class. */
export const scriptOf = made => owners.get(made);

/** Returns the class for a worker of a script. */
export function workerClass(script, name) {
  const key = `${script}/${name}`;
  if (!classes.has(key)) {
    const made = class extends WorkerUnderTest {
      constructor(options) {
        const id = start(script, name, options);
        super(() => id);
      }
    };
    Object.defineProperty(made, "name", { value: `${name}Worker` });
    // As in a script, the name of a worker is its address.
    Object.defineProperty(made, "$address", { value: name });
    classes.set(key, made);
    owners.set(made, { script, name });
  }
  return classes.get(key);
}

export { reactiveFunction };

/** Defines the workers and reactive functions under test as globals. `names` maps each name to its candidates. */
export function defineGlobals(names) {
  for (const [name, found] of Object.entries(names)) {
    if (name in globalThis) continue;
    Object.defineProperty(globalThis, name, {
      configurable: true,
      get() {
        const [only] = found;
        if (found.length === 1) return only.reactive ? reactiveFunction(only.name) : workerClass(only.script, only.name);
        const where = found.map(each => `\`${each.name}\` of ${each.file}`).join(", ");
        throw new ReferenceError(`\`${name}\` is ambiguous: it may be ${where}; import the intended one`);
      },
    });
  }
}

const ERRORS = { EvalError, RangeError, ReferenceError, SyntaxError, TypeError, URIError };

// Rebuilds the error that a handler threw from its name, message and own properties.
function errorOf({ name, message, ...properties }) {
  const error = new (Object.hasOwn(ERRORS, name) ? ERRORS[name] : Error)(message);
  if (error.name !== name) error.name = name;
  return Object.assign(error, properties);
}

// Converts the optional sender of a message to an address.
const sender = from => (from === undefined ? undefined : addressText(from));

// Serializes a mock's reply. An address with a key is a worker, whose replies keep their types.
function replyText(from, value) {
  return json(from.includes("/") ? tagged(value) : value, "an answer");
}

/** Serializes a message, with the same restrictions as in scripts. */
export function json(value, what) {
  if (value === undefined) throw new TypeError(`${what} cannot be undefined: JSON has no such value`);
  return JSON.stringify(value, function (key, shown) {
    const own = this[key];
    const kind = own instanceof Map ? "a Map" : own instanceof Set ? "a Set" : typeof own === "function" ? "a function" : typeof own === "symbol" ? "a symbol" : undefined;
    if (kind !== undefined) throw new TypeError(`${what} cannot hold ${kind}${key === "" ? "" : ` (at \`${key}\`)`}: only JSON values can be sent`);
    return own instanceof Error ? { name: own.name, message: own.message } : shown;
  });
}
