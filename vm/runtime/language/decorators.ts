// Applies the decorators of a class. The compiler passes them in source order.
// @triggers @

type Callable = (this: unknown, ...args: unknown[]) => unknown;
type Constructor = Callable & { prototype: object };

/** A decorator, a parameter's position with its decorator, or the name and value of an item of metadata. */
type Item = Callable | [number, Callable] | [string, unknown];
type Member = [key: string | symbol, items: Item[], kind: "method" | "getter" | "setter" | "field", isStatic: boolean];

const DESCRIPTOR_FIELD = { method: "value", getter: "get", setter: "set" } as const;
const METADATA = ((Symbol as { metadata?: symbol }).metadata ??= Symbol.for("Symbol.metadata"));

/** Replaces the object of an enum with the class of its values. */
function classOf(type: unknown): unknown {
  if (Array.isArray(type)) return type.map(classOf);
  if (typeof type !== "object" || type === null) return type;
  return Object.values(type).some(value => typeof value === "number") ? Number : String;
}

/** Returns the decorator that an item of `experimentalDecorators` stands for. */
function legacyDecorator(item: Item): Callable {
  if (typeof item === "function") return item;
  if (!Array.isArray(item)) throw new TypeError("a decorator must be a function");
  const [first, second] = item;
  if (typeof first === "number") return (target, key) => void (second as Callable)(target, key, first);
  const { metadata } = Reflect as { metadata?: (name: string, value: unknown) => Callable };
  return metadata?.(first, classOf(second)) ?? (() => undefined);
}

export function decorateLegacy(original: Constructor, items: Item[], members: Member[]): unknown {
  for (const [key, decorators, kind, isStatic] of members.toSorted((a, b) => Number(a[3]) - Number(b[3]))) {
    const target = isStatic ? original : original.prototype;
    let descriptor = kind === "field" ? undefined : Object.getOwnPropertyDescriptor(target, key);
    for (const item of decorators.toReversed()) {
      descriptor = (legacyDecorator(item)(target, key, descriptor) as PropertyDescriptor | undefined) || descriptor;
    }
    if (descriptor) Object.defineProperty(target, key, descriptor);
  }
  // Metadata alone does not decorate a class.
  if (items.every(item => Array.isArray(item) && typeof item[0] === "string")) return original;
  return items.reduceRight<unknown>((value, item) => legacyDecorator(item)(value) || value, original);
}

/** Calls standard decorators from last to first. `replace` receives each result, and returns the next argument. */
function apply(
  items: Item[],
  value: unknown,
  context: object,
  added: Callable[],
  replace: (result: Callable) => unknown,
): unknown {
  for (const decorator of items.toReversed() as Callable[]) {
    let isRunning = true;
    const addInitializer = (initializer: Callable): void => {
      if (!isRunning) throw new TypeError("`addInitializer` can be called only while its decorator runs");
      added.push(initializer);
    };
    const result = decorator(value, { ...context, addInitializer });
    isRunning = false;
    if (result === undefined) continue;
    if (typeof result !== "function") throw new TypeError("a decorator must return a function or nothing");
    value = replace(result as Callable);
  }
  return value;
}

function accessTo(key: string | symbol, kind: Member[2]): object {
  return {
    has: (object: object) => key in object,
    ...(kind !== "setter" && { get: (object: object): unknown => Reflect.get(object, key) }),
    ...((kind === "setter" || kind === "field") && {
      set: (object: Record<PropertyKey, unknown>, value: unknown) => void (object[key] = value),
    }),
  };
}

/** Applies standard decorators, and returns the steps that the class runs later. */
export function decorate(original: Constructor, items: Item[], members: Member[]): object {
  const metadata: unknown = Object.create(Reflect.get(original, METADATA) ?? null);
  const [instance, statics] = [0, 1].map(() => ({
    initializers: [] as Callable[],
    fields: new Map<unknown, { transforms: Callable[]; added: Callable[] }>(),
  }));
  const rank = (member: Member): number => (member[2] === "field" ? 2 : 0) + (member[3] ? 0 : 1);
  for (const [key, decorators, kind, isStatic] of members.toSorted((a, b) => rank(a) - rank(b))) {
    const [side, target] = isStatic ? [statics, original] : [instance, original.prototype];
    const context = { kind, name: key, static: isStatic, private: false, access: accessTo(key, kind), metadata };
    if (kind === "field") {
      const field = { transforms: [] as Callable[], added: [] };
      side.fields.set(key, field);
      apply(decorators, undefined, context, field.added, result => void field.transforms.unshift(result));
    } else {
      const name = DESCRIPTOR_FIELD[kind];
      const value: unknown = Object.getOwnPropertyDescriptor(target, key)?.[name];
      const replaced = apply(decorators, value, context, side.initializers, result => result);
      Object.defineProperty(target, key, { [name]: replaced });
    }
  }
  const last: Callable[] = [];
  const value = apply(items, original, { kind: "class", name: original.name, metadata }, last, result => result);
  Object.defineProperty(value, METADATA, { value: metadata, writable: true, enumerable: true, configurable: true });
  const run = (initializers: Callable[], self: unknown): void =>
    initializers.forEach(initializer => initializer.call(self));
  return {
    value,
    startInstance: (self: unknown) => run(instance.initializers, self),
    startClass: (self: unknown) => run(statics.initializers, self),
    initialValue(self: object, key: string | symbol, isStatic: boolean, initial: unknown): unknown {
      const { transforms = [], added = [] } = (isStatic ? statics : instance).fields.get(key) ?? {};
      const result = transforms.reduce((current, transform) => transform.call(self, current), initial);
      if (added.length === 0) return result;
      // These initializers expect the field to exist.
      Object.defineProperty(self, key, { value: result, writable: true, enumerable: true, configurable: true });
      run(added, self);
      return Reflect.get(self, key);
    },
    finish(): unknown {
      run(last, value);
      return value;
    },
  };
}
