// Provides `runtime` and `native`, on which the runtime's files are built.

function noNetwork() {
  throw new Error("tests have no network; send the request from a worker, and mock it with `answer(Http, …)`");
}

// The engine has no hooks for promises, so a context ends at the first `await`.
/** @type {unknown} */
let context;

const NATIVES = {
  isDeploying: () => false,
  currentContext: () => context,
  runInContext(inner, run) {
    const outer = context;
    context = inner;
    try {
      return run();
    } finally {
      context = outer;
    }
  },
};

function defineGlobals(values, reserved) {
  for (const [name, value] of Object.entries(values)) {
    if (value?.prototype) Object.defineProperty(value.prototype, Symbol.toStringTag, { value: name, configurable: true });
    // A worker or service keeps its name, even if that is `File` or `Event`.
    if (!reserved.includes(name)) Object.defineProperty(globalThis, name, { value, writable: true, configurable: true });
  }
}

/** `builtIn(owner, name)` returns a function of the VM. `reserved` lists the names of workers and services. */
export function install(builtIn, { variables, reserved }) {
  const process = { env: { NODE_ENV: "production", ...variables } };
  const own = {
    api: { worker: noNetwork, call: noNetwork },
    process,
    performance: globalThis["performance"],
    defineGlobals: values => defineGlobals(values, reserved),
    require(name) {
      throw Object.assign(new Error(`cannot find the module \`${name}\``), { code: "MODULE_NOT_FOUND" });
    },
  };
  const runtime = new Proxy(own, { get: (_, name) => own[name] ?? builtIn("runtime", name) });
  const native = name => NATIVES[name] ?? builtIn("native", name);
  Object.defineProperty(globalThis, "troupe:platform", { value: { runtime, native } });
  Object.assign(globalThis, { global: globalThis, self: globalThis, process });
}
