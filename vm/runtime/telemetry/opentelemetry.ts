// The default tracer and context manager of `@opentelemetry/api`, in place of those that do nothing.
//
// The scheduler observes the contexts that this file enters, and records spans if the run is traced. Nothing here knows
// whether it is, so sampling cannot change a result. For the same reason, a script sees no trace or span ids.

const currentContext = native("currentContext");
const runInContext = native("runInContext");

const ATTRIBUTES_MAX = 128;
const EVENTS_MAX = 64;
const ITEMS_MAX = 128;
const NAME_LENGTH_MAX = 256;
const TEXT_LENGTH_MAX = 8192;
const STATUS_OK = 1;
const STATUS_ERROR = 2;

const SPAN_KEY = Symbol.for("OpenTelemetry Context Key SPAN");
const NO_IDS = { traceId: "0".repeat(32), spanId: "0".repeat(16), traceFlags: 0 };

type Attributes = Record<string, unknown>;
type Pairs = [string, unknown][];
type Callback = (...args: unknown[]) => unknown;
/** The context of `node:async_hooks`, which this file shares. */
type Stores = Map<object, unknown> & { troupeActiveSpan?: number };

interface Context {
  getValue(key: symbol): unknown;
  setValue(key: symbol, value: unknown): Context;
  deleteValue(key: symbol): Context;
}

interface Tracer {
  startSpan(name: string, options?: SpanOptions, context?: Context): unknown;
  startActiveSpan(name: string, ...rest: unknown[]): unknown;
}

interface Provider {
  getDelegateTracer(name: string, version?: string, options?: unknown): Tracer | undefined;
}

interface SpanOptions {
  kind?: number;
  attributes?: Attributes;
}

interface SpanEvent {
  name: string;
  time: number;
  attributes: Pairs;
}

/** What the node's exporter reads of a span that has ended. */
interface SpanRecord {
  key: number;
  name: string;
  scope: string;
  kind: number;
  status: number;
  message: string;
  attributes: Pairs;
  events: SpanEvent[];
  isCancelled?: true;
}

function contextOf(values: Map<symbol, unknown>): Context {
  return {
    getValue: (key) => values.get(key),
    setValue: (key, value) => contextOf(new Map(values).set(key, value)),
    deleteValue: (key) => contextOf(new Map([...values].filter(([known]) => known !== key))),
  };
}

const ROOT = contextOf(new Map());
const stores = (): Stores | undefined => currentContext() as Stores | undefined;
const activeContext = (): Context => (stores()?.get(ROOT) as Context | undefined) ?? ROOT;
const short = (value: unknown, length = NAME_LENGTH_MAX): string => String(value).slice(0, length);

function runWith(context: Context, run: () => unknown): unknown {
  const inner: Stores = new Map(stores()).set(ROOT, context);
  inner.troupeActiveSpan = Span.keyIn(context);
  return runInContext(inner, run);
}

function scalarOf(value: unknown): unknown {
  if (typeof value === "string") return value.slice(0, TEXT_LENGTH_MAX);
  return typeof value === "number" || typeof value === "boolean" ? value : undefined;
}

function addAttribute(to: Map<string, unknown>, name: string, value: unknown): void {
  const copy = Array.isArray(value) ? value.slice(0, ITEMS_MAX).map(scalarOf) : scalarOf(value);
  if (copy !== undefined && (to.size < ATTRIBUTES_MAX || to.has(name))) to.set(short(name), copy);
}

function addAttributes(to: Map<string, unknown>, attributes: Attributes | undefined): Map<string, unknown> {
  for (const [name, value] of Object.entries(attributes ?? {})) addAttribute(to, name, value);
  return to;
}

let spanCount = 0;

class Span {
  #key = ++spanCount;
  /** `undefined` once the span has ended. */
  #record: SpanRecord | undefined;
  #attributes = new Map<string, unknown>();

  constructor(scope: string, name: string, options: SpanOptions | undefined, context: Context) {
    const [key, kind] = [this.#key, Number(options?.kind ?? 0)];
    this.#record = { key, name: short(name), scope, kind, status: 0, message: "", attributes: [], events: [] };
    addAttributes(this.#attributes, options?.attributes);
    // A step that has begun inside the active span is the nearer parent, and the scheduler knows it.
    const chosen = Span.keyIn(context);
    const parent = chosen === Span.keyIn(activeContext()) ? undefined : chosen;
    runInContext({ troupeStartedSpan: { key, name: this.#record.name, parent } }, () => {});
  }

  static keyIn(context: Context): number | undefined {
    const span = context.getValue(SPAN_KEY);
    return typeof span === "object" && span !== null && #key in span ? span.#key : undefined;
  }

  spanContext(): typeof NO_IDS {
    return { ...NO_IDS };
  }

  isRecording(): boolean {
    return this.#record !== undefined;
  }

  setAttribute(name: string, value: unknown): this {
    if (this.#record) addAttribute(this.#attributes, name, value);
    return this;
  }

  setAttributes(attributes: Attributes): this {
    if (this.#record) addAttributes(this.#attributes, attributes);
    return this;
  }

  addEvent(name: string, attributesOrTime?: unknown): this {
    const isTime = typeof attributesOrTime !== "object" || Array.isArray(attributesOrTime);
    if (this.#record && this.#record.events.length < EVENTS_MAX) {
      const attributes = addAttributes(new Map(), isTime ? undefined : (attributesOrTime as Attributes));
      this.#record.events.push({ name: short(name), time: Date.now(), attributes: [...attributes] });
    }
    return this;
  }

  /** A script has no ids to which it could link. */
  addLink(): this {
    return this;
  }

  addLinks(): this {
    return this;
  }

  setStatus({ code, message }: { code: number; message?: string }): this {
    if (this.#record && this.#record.status !== STATUS_OK && code) {
      this.#record.status = Number(code);
      this.#record.message = short(message ?? "", TEXT_LENGTH_MAX);
    }
    return this;
  }

  updateName(name: string): this {
    if (this.#record) this.#record.name = short(name);
    return this;
  }

  recordException(thrown: string | { code?: unknown; name?: string; message?: string; stack?: string }): void {
    const error = typeof thrown === "object" && thrown !== null ? thrown : { message: String(thrown) };
    this.addEvent("exception", {
      "exception.type": error.code === undefined ? error.name : String(error.code),
      "exception.message": error.message,
      "exception.stacktrace": error.stack,
    });
  }

  /** Ends the span with an error or as cancelled, unless it has ended. */
  fail(thrown: unknown): void {
    if (!this.#record) return;
    if ((thrown as { code?: unknown } | null)?.code === "E-cancelled") {
      this.#record.isCancelled = true;
      return this.end();
    }
    const error = thrown instanceof Error ? thrown : { message: typeof thrown === "string" ? thrown : undefined };
    this.recordException(error);
    this.setStatus({ code: STATUS_ERROR, message: error.message }).end();
  }

  end(): void {
    const record = this.#record;
    if (!record) return;
    record.attributes = [...this.#attributes];
    this.#attributes.clear();
    this.#record = undefined;
    runInContext({ troupeEndedSpan: record }, () => {});
  }
}

/** Records spans in the run's trace, unless the script has registered a provider of its own. */
export class ProxyTracer implements Tracer {
  #provider: Provider;
  name: string;
  version: string | undefined;
  options: unknown;

  constructor(provider: Provider, name: string, version?: string, options?: unknown) {
    this.#provider = provider;
    this.name = name;
    this.version = version;
    this.options = options;
  }

  #registered(): Tracer | undefined {
    return this.#provider.getDelegateTracer(this.name, this.version, this.options);
  }

  startSpan(name: string, options?: SpanOptions, context?: Context): unknown {
    const span = this.#registered()?.startSpan(name, options, context);
    return span ?? new Span(short(this.name), name, options, context ?? activeContext());
  }

  startActiveSpan(name: string, ...rest: unknown[]): unknown {
    const registered = this.#registered();
    if (registered) return registered.startActiveSpan(name, ...rest);
    const run = rest.pop() as Callback | undefined;
    if (!run) return undefined;
    const [options, context = activeContext()] = rest as [SpanOptions?, Context?];
    const span = new Span(short(this.name), name, options, context);
    // Otherwise a span that its callback never ends would last as long as the run, and show no error.
    const fail = (thrown: unknown): never => {
      span.fail(thrown);
      throw thrown;
    };
    try {
      const result = runWith(context.setValue(SPAN_KEY, span), () => run(span));
      return result instanceof Promise ? result.catch(fail) : result;
    } catch (thrown) {
      return fail(thrown);
    }
  }
}

/** Carries the active context across waits. The API imports its default context manager by this name. */
export class NoopContextManager {
  active(): Context {
    return activeContext();
  }

  with(context: Context, run: Callback, receiver?: unknown, ...args: unknown[]): unknown {
    return runWith(context, () => run.apply(receiver, args));
  }

  bind(context: Context, target: unknown): unknown {
    if (typeof target !== "function") return target;
    return function (this: unknown, ...args: unknown[]): unknown {
      return runWith(context, () => target.apply(this, args));
    };
  }

  enable(): this {
    return this;
  }

  disable(): this {
    return this;
  }
}
