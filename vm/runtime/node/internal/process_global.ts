// Makes `process` a property of the global object. SDKs read their keys from `globalThis.process?.env`.
//
// @triggers globalThis.process global.process self.process

Object.defineProperty(globalThis, "process", { value: runtime.process, writable: true, configurable: true });

export {};
