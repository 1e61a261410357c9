// `node:console`: the methods of the global `console`, and the class that writes to streams.

import { format, inspect } from "./internal/inspect.ts";
import { invalidType, refusals } from "./internal/errors.ts";
import { type Callback, host } from "./internal/host.ts";

interface Sink {
  write(text: string): unknown;
}

class Console {
  constructor(options: Sink | { stdout: Sink; stderr?: Sink }, errors?: Sink) {
    const { stdout, stderr = stdout } = "stdout" in options ? options : { stdout: options, stderr: errors };
    if (typeof stdout?.write !== "function") throw invalidType("stdout", "a writable stream", stdout);
    let indent = "";
    const printer = (sink: Sink): Callback => (...values: unknown[]): void => {
      sink.write(`${format(...values).replace(/^/gm, indent)}\n`);
    };
    const [log, error] = [printer(stdout), printer(stderr)];
    Object.assign(this, refusals("console", "assert count countReset table time timeEnd timeLog trace", "use `log`"), {
      log,
      info: log,
      debug: log,
      error,
      warn: error,
      dir: (value: unknown, settings?: object): void => log("%s", inspect(value, settings)),
      group(...labels: unknown[]): void {
        if (labels.length > 0) log(...labels);
        indent += "  ";
      },
      groupEnd(): void {
        indent = indent.slice(2);
      },
    });
  }
}

export default Object.assign(host.console, { Console });
