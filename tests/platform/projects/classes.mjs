// Projects that test class fields and decorators.

const FIELDS = {
  "main.ts": `
    const log: unknown[] = [];
    class Base {
      kept: unknown = "base";
      set watched(value: unknown) { log.push(value); }
      static set shared(value: unknown) { log.push(value); }
    }
    class Derived extends Base {
      kept: unknown; watched = 1; static shared = 2; static absent?: number; declare typed: string;
      #own?: number; ["com" + "puted"] = 3; early = this.given;
      constructor(public given: number) { super(); log.push(this.#own); }
    }
    export const work = () => [Object.entries(new Derived(4)), Object.keys(Derived), log];`,
};

const STANDARD = `
  (Symbol as any).metadata ??= Symbol.for("Symbol.metadata");
  const log: unknown[] = [];
  const trace = (label: string) => (log.push("evaluate " + label), (value: any, context: any) => {
    log.push([label, typeof value, context.kind, context.name, context.static, Object.keys(context.access ?? {})]);
    context.metadata[label] = true;
    context.addInitializer(function (this: any) { log.push(["initialise", label, typeof this]); });
  });
  const twice = (method: any) => function (this: any, ...args: any[]) { return 2 * method.apply(this, args); };
  const append = (text: string) => () => (initial: string) => initial + text;
  const bound = (_: any, { name, addInitializer }: any) =>
    addInitializer(function (this: any) { this[name] = this[name].bind(this); });
  const extend = (base: any) => class extends base { extended = true; };
  const key = Symbol("key");

  @trace("outer") @trace("inner")
  class Sample {
    @trace("field") @append("a") @append("b") text = "";
    @trace("static field") static count = log.push("static value");
    @trace("method") @twice @bound size() { return this.text.length; }
    @trace("getter") @twice get one() { return 1; }
    @trace("setter") set one(_: number) {}
    @trace("static method") static make() { return new Sample(); }
    @twice [key]() { return 4; }
    @append("!") empty?: string;
  }
  @extend class Replaced { static self = Replaced; static make() { return new Replaced(); } }
  class Child extends Sample { @trace("child") other() {} }
  const Anonymous = @trace("expression") class {};

  export async function work(pause: () => Promise<void>) {
    const sample = Sample.make(), { size } = sample;
    await pause();
    const inherited = (Child as any)[(Symbol as any).metadata];
    const replaced = [Replaced.make(), Replaced.self === Replaced];
    return [sample, size(), sample.one, sample[key](), replaced, inherited, inherited.outer, Anonymous.name, log];
  }`;

const LEGACY = `
  import { Service } from "./service.js";
  import { Shape } from "./shape.js";
  const log: unknown[] = [], metadata: Record<string, unknown> = {};
  const show = (type: any): unknown => Array.isArray(type) ? type.map(show) : type?.name ?? String(type);
  (Reflect as any).metadata = (name: string, value: unknown) => (_: unknown, key?: string) =>
    void (metadata[\`\${key} \${name}\`] = show(value));
  const trace = (label: string): any => (target: any, key: any, more: any) =>
    void log.push([label, typeof target, key, typeof more === "object" ? Object.keys(more) : more].join());
  const twice = (_: any, __: string, descriptor: any) => {
    const { value } = descriptor;
    descriptor.value = function (...args: any[]) { return 2 * value.apply(this, args); };
  };
  const upper = (target: any, key: string) => void Object.defineProperty(target, key, {
    set(value) { this["_" + key] = value.toUpperCase(); },
  });
  const extend = (base: any): any => class extends base { extended = true; };
  enum Level { Low } enum Colour { Red = "red" }

  @trace("outer") @trace("inner")
  class Sample {
    constructor(@trace("first") readonly service?: Service, @trace("second") shape?: Shape) {}
    @trace("static") static make(): Sample { return new Sample(); }
    @upper text: string = "a";
    @trace("level") level?: Level;
    @trace("colour") colour?: Colour;
    @trace("method") @twice size(@trace("parameter") a: number, b?: string[], c?: Date): number { return a; }
    @trace("async") async load() {}
    @trace("getter") get one(): boolean { return true; }
    only(@trace("only") callback: () => void): void {}
  }
  class Types {
    @trace("") literal?: "a" | "b";
    @trace("") optional: number | undefined;
    @trace("") list?: readonly string[];
    @trace("") bracketed?: (string);
  }
  @extend class Replaced { static make() { return new Replaced(); } }

  export async function work(pause: () => Promise<void>) {
    const sample = Sample.make();
    await pause();
    return [sample, sample.size(2), Replaced.make(), log, metadata];
  }`;

const LEGACY_FILES = {
  "main.ts": LEGACY,
  "service.ts": "export class Service {}",
  "shape.ts": "export interface Shape {}",
};

/** Returns a project with an actor, whose decorators `twice` and `tagged` have the given definitions. */
const worker = (options, definitions) => ({
  options,
  files: {
    "entry.ts": `import { actor, remote, sleep, workflow } from "troupe";
      ${definitions}
      @tagged class Counter {
        count = 0;
        @twice async add(amount: number) { await sleep(1); return this.count += amount; }
        tag() { return (Counter as any).tagName; }
      }
      export const Counters = actor(Counter);
      export const Sample = workflow(async () => {
        const counter = remote(Counters, "a");
        return JSON.stringify([await counter.add(1), await counter.add(2), await counter.tag()]);
      });`,
  },
  args: ["--worker", "Sample"],
  expected: [2, 6, "tagged"],
});

const TWICE = "async function (this: any, ...args: any[]) { return 2 * await method.apply(this, args); }";
const TAGGED = "const tagged = (target: any) => { target.tagName = 'tagged'; };";
const legacy = { experimentalDecorators: true, useDefineForClassFields: false };

export const classes = {
  "fields are defined from ES2022": { files: FIELDS },
  "fields are assigned before ES2022": { files: FIELDS, options: { target: "ES2020" } },
  "useDefineForClassFields overrides the target": { files: FIELDS, options: { useDefineForClassFields: false } },
  "standard decorators": { files: { "main.ts": STANDARD } },
  "accessor fields are rejected": {
    files: { "main.ts": "class A { accessor a = 1 }; export const work = () => new A().a;" },
    fails: true,
    diagnostics: [/error.*`accessor`/],
  },
  "experimentalDecorators": { files: LEGACY_FILES, options: legacy },
  "emitDecoratorMetadata": { files: LEGACY_FILES, options: { ...legacy, emitDecoratorMetadata: true } },
  "standard decorators on a worker": worker({}, `${TAGGED} const twice = (method: any) => ${TWICE};`),
  "experimentalDecorators on a worker": worker(
    legacy,
    `${TAGGED} const twice = (_: any, __: string, { value: method }: any) => ({ value: ${TWICE} });`,
  ),
};
