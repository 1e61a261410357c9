// `node:process`, which is the same object as `process`.
//
// @triggers .emitWarning process.stdout process.stderr process.on process.once process.off process.emit
// @triggers process.addListener process.removeListener process.listeners process.exit

import { usesNode } from "troupe:settings";
import { EventEmitter } from "./internal/emitter.ts";
import { refusals } from "./internal/errors.ts";
import { type Callback, host } from "./internal/host.ts";
import { nextTick, process as basics } from "./internal/process_basics.ts";

/** A destination whose writes become entries of the instance's history. */
class Output extends EventEmitter {
  writable = true;
  isTTY = false;
  fd: number;

  constructor(fd: number) {
    super();
    this.fd = fd;
  }

  write(chunk: string | Uint8Array, ...rest: unknown[]): boolean {
    const text = typeof chunk === "string" ? chunk : runtime.decodeUtf8(chunk).text;
    host.console[this.fd === 1 ? "log" : "error"](text.replace(/\n$/, ""));
    const done = rest.at(-1);
    if (typeof done === "function") nextTick(done as Callback);
    return true;
  }
}

interface WarningOptions {
  type?: string;
  code?: string;
  detail?: string;
}

export function emitWarning(warning: string | Error, options?: string | WarningOptions, code?: unknown): void {
  const given = typeof options === "object" ? options : { type: options, code };
  const { type, ...details } = given ?? {};
  const strings = Object.fromEntries(Object.entries(details).filter(([, value]) => typeof value === "string"));
  const name = typeof type === "string" ? type : "Warning";
  const error = typeof warning === "string" ? Object.assign(new Error(warning), { name }, strings) : warning;
  nextTick(() => {
    host.console.warn(`${"code" in error ? `[${error.code}] ` : ""}${error.name}: ${error.message}`);
    process.emit("warning", error);
  });
}

const process = Object.assign(
  Object.setPrototypeOf(basics, EventEmitter.prototype) as typeof basics & EventEmitter,
  { emitWarning, stdout: new Output(1), stderr: new Output(2), features: {} },
  refusals("process", "exit abort", "return from the worker, or throw"),
  // Portable packages test for these, and have a fallback.
  usesNode && refusals("process", "chdir kill umask memoryUsage cpuUsage resourceUsage binding dlopen"),
);

export default process;
