// Generates a program in the habits of Node.js from a seed, and the faults that its writes meet.

import { Random } from "../../generated/random.mjs";

/**
 * @typedef {{ seed: number, source: string, forms: string[], faults: Record<string, string[]>, background: string[] }} Program
 *   `faults` and `background` name writes by their intent.
 * @typedef {{ intent: string, call: (via?: string) => string, options: string[] }} Write
 */

/** Each outlasts the attempts of a step, unless an operator acts. project/receivers.js defines all faults. */
const LASTING_FAULTS = ["outage", "revoked-key"];
const BRIEF_FAULTS = ["unavailable", "throttled", "unreachable", "dropped", "reset", "bad-gateway"];

/** The clients of project/, and whether the receiver of each honours idempotency keys. */
const CLIENTS = { plain: { bank: true, forge: false }, sdk: { stripe: true, openai: false } };

/** @type {(name: string, body: string, options: string[]) => string} */
function stepOf(name, body, options) {
  return `step("${name}", ${body}${options.length > 0 ? `, { ${options.join(", ")} }` : ""})`;
}

/** @type {(write: Write, ...options: string[]) => string} */
function stepFor(write, ...options) {
  return stepOf(write.intent, `() => ${write.call()}`, [...write.options, ...options]);
}

/** @type {(lines: string[]) => string[]} */
function indented(lines) {
  return lines.map(line => `  ${line}`);
}

/** @type {Record<string, (writer: Writer) => string[]>} Each returns the lines of a statement. */
const FORMS = {
  step: writer => [`this.notes.push(await ${stepFor(writer.write("charges"))});`],

  outside: writer => [`this.notes.push(await ${writer.write("mails").call()});`],

  loop(writer) {
    const items = writer.items();
    const write = writer.writes("mails", items);
    return [`for (const item of ${JSON.stringify(items)}) this.notes.push(await ${stepFor(write)});`];
  },

  all(writer) {
    const items = writer.items();
    const write = writer.writes("charges", items);
    return [`this.notes.push(...await Promise.all(${JSON.stringify(items)}.map(item => ${stepFor(write)})));`];
  },

  assignment(writer) {
    const client = writer.client();
    const [charge, mail] = ["charges", "mails"].map(route => writer.write(route, client));
    const changes = ["this.total += 5;", "this.add(7);", "count++;", 'this.notes.push("credited");'];
    if (!writer.isInChild) changes.push('emit("credited");');
    const body = ["async () => {", ...indented([`await ${charge.call()};`, writer.random.pick(changes), `await ${mail.call()};`]), "}"];
    return `await ${stepOf(charge.intent, body.join("\n"), charge.options)};`.split("\n");
  },

  fallback(writer) {
    const charge = writer.write("charges");
    return [
      "try {",
      `  this.notes.push(await ${stepFor(charge, "retry: { attempts: 2 }")});`,
      "} catch {",
      `  this.notes.push(await ${stepOf(`${charge.intent} by backup`, `() => ${charge.call("backup")}`, charge.options)});`,
      "}",
    ];
  },

  race(writer) {
    const charge = writer.write("charges");
    const backup = stepOf(`${charge.intent} by backup`, `() => ${charge.call("backup")}`, charge.options);
    return [`this.notes.push(await Promise.race([${stepFor(charge)}, sleep(200)]) ?? await ${backup});`];
  },

  retry(writer) {
    const isNumbered = writer.random.chance(0.5);
    const steps = ["charges", "bookings"].map(route => {
      const write = writer.write(route);
      const text = stepFor(write, "retry: { attempts: 1 }");
      return `await ${isNumbered ? text.replace(`"${write.intent}"`, `"${write.intent} " + round`) : text};`;
    });
    const attempt = ["try {", ...indented([...steps, "break;"]), "} catch {", '  await sleep("4h");', "}"];
    return ["for (let round = 1; ; round++) {", ...indented(attempt), "}"];
  },

  saga(writer) {
    const client = writer.client();
    const [charge, booking] = ["charges", "bookings"].map(route => writer.write(route, client));
    // Only a saga with something to undo must wait for this key.
    if (writer.isFaulty && writer.random.chance(0.3)) writer.faults[booking.intent] = ["expired-key"];
    const steps = [charge, booking].map(write => `await ${stepFor(write, `undo: () => ${writer.write("refunds", client).call()}`)};`);
    if (writer.random.chance(0.5)) steps.push('throw new Error("sold out");');
    const saga = ["await saga(async () => {", ...indented(steps), "});"];
    return ["try {", ...indented(saga), "} catch (error) {", "  this.notes.push(error.message);", "}"];
  },

  child: writer => [`this.notes.push(await spawn(${writer.child()}));`],

  background(writer) {
    const write = writer.write("audits");
    writer.background.push(write.intent);
    return [`void ${stepFor(write)};`];
  },
};

/** Collects the workflows of one program, and the faults of their writes. */
class Writer {
  /** @type {string[]} */
  lines = [];
  /** @type {Set<string>} */
  forms = new Set();
  /** @type {Program["faults"]} */
  faults = {};
  /** @type {string[]} */
  background = [];
  isInChild = false;
  #nameCount = 0;

  /**
   * @param {number} seed
   * @param {keyof CLIENTS} set
   */
  constructor(seed, set) {
    this.seed = seed;
    this.random = new Random(seed);
    this.clients = CLIENTS[set];
    this.isFaulty = this.random.chance(0.85);
  }

  client() {
    return this.random.pick(Object.keys(this.clients));
  }

  #name() {
    return `n${++this.#nameCount}`;
  }

  /** Two items may be equal on purpose. */
  items() {
    const items = this.random.list(2, 3, () => this.#name());
    return this.random.chance(0.3) ? [...items, items[0]] : items;
  }

  /** @type {(route: string, client?: string) => Write} */
  write(route, client = this.client()) {
    const item = this.#name();
    return { ...this.writes(route, [item], client, `"${item}"`), intent: `${route} ${item}` };
  }

  /** @type {(route: string, items: string[], client?: string, argument?: string) => Write} One call for all items. */
  writes(route, items, client = this.client(), argument = "item") {
    const honoursKeys = this.clients[client];
    if (!honoursKeys) this.forms.add("keyless");
    for (const item of items) {
      if (!this.isFaulty || this.random.chance(0.6)) continue;
      const brief = this.random.list(0, 3, () => this.random.pick(BRIEF_FAULTS));
      this.faults[`${route} ${item}`] = this.random.chance(0.3) ? [...brief, this.random.pick(LASTING_FAULTS)] : brief;
    }
    return {
      intent: `${route} ${items[0]} and others`,
      call: via => `clients.${client}("${route}", ${argument}${via ? `, "${via}"` : ""})`,
      options: honoursKeys && this.random.chance(0.8) ? ["idempotent: true"] : [],
    };
  }

  child() {
    const name = `Child${this.seed}${this.#name()}`;
    this.isInChild = true;
    this.workflow(`const ${name}`, ["return [...this.notes.sort(), this.total].join();"]);
    this.isInChild = false;
    return name;
  }

  /** @type {(declaration: string, ending: string[]) => void} */
  workflow(declaration, ending) {
    const available = Object.keys(FORMS).filter(form => !this.isInChild || !["child", "background"].includes(form));
    const forms = this.random.list(1, this.isInChild ? 1 : 3, () => this.random.pick(available));
    for (const form of forms) this.forms.add(form);
    const body = ["let count = 0;", ...forms.flatMap(form => FORMS[form](this)), "this.total += count;", ...ending];
    const members = ["total = 0;", "notes = [];", "add(amount) { this.total += amount; }", "async run() {", ...indented(body), "}"];
    this.lines.push(`${declaration} = workflow(class {`, ...indented(members), "});");
  }
}

/** @type {(seed: number, set: keyof CLIENTS) => Program} */
export function generate(seed, set) {
  const writer = new Writer(seed, set);
  const fails = writer.random.chance(0.1);
  if (fails) writer.forms.add("throw");
  writer.workflow(`export const Main${seed}`, [fails ? 'throw new Error("over the limit");' : "return this.total;"]);
  const { lines, forms, faults, background } = writer;
  return { seed, source: lines.join("\n"), forms: [...forms].sort(), faults, background };
}

/** @type {(programs: Program[], imports: { api: string, clients: string }) => string} Returns the text of a module. */
export function moduleOf(programs, { api, clients }) {
  return [
    `import { emit, saga, sleep, spawn, step, workflow } from ${JSON.stringify(api)};`,
    `import * as clients from ${JSON.stringify(clients)};`,
    ...programs.map(({ source }) => source),
  ].join("\n");
}
