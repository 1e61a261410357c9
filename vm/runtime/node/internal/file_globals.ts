// `__dirname` and `__filename`. Packages compute paths from them while they load, also if they never open a file.
//
// @node-globals __dirname __filename

for (const [name, value] of Object.entries({ __dirname: "/", __filename: "/index.js" })) {
  Object.defineProperty(globalThis, name, { value, writable: true, configurable: true });
}

export {};
