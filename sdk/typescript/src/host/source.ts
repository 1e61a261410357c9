// Reads the source of a handler. That of a bound function is hidden from scripts, but not from the inspector.

const KEY = "troupe.inspected";

export function sourceOf(handler: Function): string {
  const source = Function.prototype.toString.call(handler);
  return (source.includes("[native code]") && handler.name.startsWith("bound ") && boundSource(handler)) || source;
}

/** Returns `undefined` if arguments are bound too, or if the runtime has no inspector for this context. */
function boundSource(handler: Function): string | undefined {
  let source: string | undefined;
  try {
    const session = new (process.getBuiltinModule("node:inspector").Session)();
    Reflect.set(globalThis, Symbol.for(KEY), handler);
    session.connect();
    // A session within the process opens no port, and responds before `post` returns.
    session.post("Runtime.evaluate", { expression: `globalThis[Symbol.for("${KEY}")]` }, (_, evaluated) => {
      const objectId = evaluated?.result.objectId;
      if (!objectId) return;
      session.post("Runtime.getProperties", { objectId, ownProperties: true }, (_, found) => {
        const text = (name: string) => found?.internalProperties?.find(one => one.name === name)?.value?.description;
        if (text("[[BoundArgs]]") === "Array(0)") source = text("[[TargetFunction]]");
      });
    });
    session.disconnect();
  } catch {
    // The handler stays opaque.
  }
  Reflect.deleteProperty(globalThis, Symbol.for(KEY));
  return source;
}
