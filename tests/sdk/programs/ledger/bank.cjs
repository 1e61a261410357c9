// The service `Bank`, which reports every booking to the driver. bank.py is the same in Python.

const { existsSync } = require("node:fs");
const { setTimeout: sleep } = require("node:timers/promises");
const { report } = require("./report.cjs");

/** The caller passes the SDK, which it has loaded with either `import` or `require`. */
exports.defineBank = ({ context, service }) =>
  service("Bank", {
    book(entry, ctx) {
      report("booking", { ...entry, key: ctx.key });
      return ctx.key;
    },
    async clear(entry) {
      report("booking", { ...entry, key: context().key });
      while (!existsSync(process.env.GATE_FILE)) await sleep(50);
      return context().key;
    },
  });
