// Runs many programs in one `troupe run`, and attributes a failure of that process to the program that caused it.

import { spawnSync } from "node:child_process";
import { cpSync, mkdirSync, mkdtempSync, rmSync, writeFileSync } from "node:fs";
import { tmpdir } from "node:os";
import { join, resolve } from "node:path";
import { fileURLToPath } from "node:url";
import { POSITIONS } from "./positions.mjs";

/**
 * @import { Position } from "./positions.mjs"
 * @typedef {{ log: string[], failure?: undefined } | { failure: string, detail: string }} Outcome
 */

const TIMEOUT_MS = 120_000;

/** @type {(stderr: string) => Map<number, Outcome>} Finds the errors of the deploy or the run that name a program's file. */
function reportedErrors(stderr) {
  const errors = new Map();
  for (const detail of stderr.split(/^(?=error|warning)/m)) {
    const [, message, index] = /^(error\[.*)[^]*?\bprogram(\d+)\.js/.exec(detail) ?? [];
    if (message) errors.set(Number(index), { failure: message, detail: "expected: no error" });
  }
  return errors;
}

export class Troupe {
  /** @param {string} binary */
  constructor(binary) {
    this.binary = resolve(binary);
    this.directory = mkdtempSync(join(tmpdir(), "troupe-generated-"));
    for (const { directory } of POSITIONS) {
      mkdirSync(join(this.directory, directory), { recursive: true });
      cpSync(fileURLToPath(new URL("harness", import.meta.url)), join(this.directory, directory), { recursive: true });
    }
    writeFileSync(join(this.directory, "node_modules/generated/package.json"), '{ "name": "generated" }');
  }

  close() {
    rmSync(this.directory, { recursive: true });
  }

  /** @type {(sources: string[], position: Position) => Outcome[]} */
  run(sources, position) {
    const directory = join(this.directory, position.directory);
    sources.forEach((source, index) => writeFileSync(join(directory, `program${index}.js`), position.file(source)));
    const outcomes = new Map();
    this.#runFiles([...sources.keys()], position, outcomes);
    return sources.map((_, index) => outcomes.get(index));
  }

  /** @type {(indexes: number[], position: Position, outcomes: Map<number, Outcome>) => void} */
  #runFiles(indexes, position, outcomes) {
    if (indexes.length === 0) return;
    const { logs, status, stderr, exit } = this.#spawn(indexes, position);
    if (status?.status === position.status && exit === 0 && logs.length === indexes.length) {
      indexes.forEach((index, order) => outcomes.set(index, { log: logs[order] }));
      return;
    }
    const errors = reportedErrors(stderr);
    if (indexes.some(index => errors.has(index))) {
      for (const [index, error] of errors) outcomes.set(index, error);
      this.#runFiles(indexes.filter(index => !errors.has(index)), position, outcomes);
      return;
    }
    const failure = status?.error ? `run failure ${status.error.code}` : `exit ${exit}`;
    const outcome = { failure, detail: status ? JSON.stringify(status) : stderr.slice(-1000) };
    const middle = Math.ceil(indexes.length / 2);
    if (indexes.length > 1) {
      this.#runFiles(indexes.slice(0, middle), position, outcomes);
      this.#runFiles(indexes.slice(middle), position, outcomes);
      if (indexes.some(index => outcomes.get(index).failure)) return;
      outcome.failure += `, only in a batch of ${indexes.length}`;
    }
    outcomes.set(indexes[0], outcome);
  }

  /**
   * @param {number[]} indexes
   * @param {Position} position
   */
  #spawn(indexes, position) {
    const imports = indexes.map(index => `import program${index} from "${position.specifier}/program${index}.js";\n`);
    const list = `const programs = [${indexes.map(index => `program${index}`)}];`;
    writeFileSync(join(this.directory, "entry.js"), imports.join("") + list + position.worker);
    const { PATH, TROUPE_RUNTIME_DIR } = process.env;
    const { stdout, stderr, status, signal, error } = spawnSync(this.binary, ["run", "entry.js", "--reload"], {
      cwd: this.directory,
      env: { PATH, NO_COLOR: "1", TROUPE_RUNTIME_DIR },
      encoding: "utf8",
      timeout: TIMEOUT_MS,
      maxBuffer: 1 << 28,
    });
    if (error && !signal) throw error;
    const records = stdout.split("\n").filter(line => /^\{.*\}$/.test(line)).map(line => JSON.parse(line));
    const logs = records.filter(record => record.to === "outbox").map(record => record.message);
    return { logs, status: records.find(record => record.status), stderr, exit: signal ?? status };
  }
}
