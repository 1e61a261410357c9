#!/usr/bin/env node
// Generates programs that concentrate on variables and scopes, and compares their logs in Node.js and in workers.
//
//   tests/generated/run.mjs BINARY [--programs N] [--seed S] [--seconds T] [--differences N]
//
// The programs have the seeds S, S + 1, and so on, so `--seed S --programs 1` repeats one of them. The run ends after
// N programs or T seconds, by default after 2,000 programs, or once it has shrunk and printed `--differences` (10).
// TROUPE_TEST_SEED and TROUPE_TEST_SECONDS are the defaults of S and T; without a seed, it is random.
// harness/probe.mjs describes the functions that the programs call.
// Exit code: 0 if all programs agree, 1 if not or if too many exceed a limit, 2 for invalid usage.

import { randomInt } from "node:crypto";
import { parseArgs } from "node:util";
import { compare } from "./compare.mjs";
import { generate } from "./grammar/program.mjs";
import { POSITIONS } from "./positions.mjs";
import { Random } from "./random.mjs";
import { reference } from "./reference.mjs";
import { shrink } from "./shrink.mjs";
import { format, render } from "./syntax.mjs";
import { Troupe } from "./troupe.mjs";

/** Each program is a file, and a deploy can have 256. */
const BATCH_PROGRAMS = 200;
/** A string that doubles in a loop can exhaust a turn's memory. Any other limit is out of a correct program's reach. */
const MEMORY_LIMIT = /turn_allocated_bytes|value_bytes|message_bytes|state_bytes/;
const LIMITED_SHARE_MAX = 0.001;
const POSITION_CYCLE = POSITIONS.flatMap(position => Array.from({ length: position.share }, () => position));

function parseOptions() {
  const { TROUPE_TEST_SEED, TROUPE_TEST_SECONDS } = process.env;
  const options = Object.fromEntries(["programs", "seed", "seconds", "differences"].map(name => [name, { type: "string" }]));
  try {
    const { values, positionals } = parseArgs({ options, allowPositionals: true });
    const seconds = values.seconds ?? (values.programs ? undefined : TROUPE_TEST_SECONDS);
    const numbers = {
      seed: Number(values.seed ?? TROUPE_TEST_SEED ?? randomInt(2 ** 40)),
      seconds: Number(seconds ?? Infinity),
      programs: Number(values.programs ?? (seconds ? Infinity : 2000)),
      differences: Number(values.differences ?? 10),
    };
    const { seed, ...bounds } = numbers;
    if (positionals.length !== 1) throw new Error("expected one binary");
    if (!Number.isSafeInteger(seed) || seed < 0) throw new Error("the seed must be an integer from 0 to 2^53 - 1");
    if (!Object.values(bounds).every(bound => bound > 0)) throw new Error("counts and durations must be positive");
    return { binary: positionals[0], ...numbers };
  } catch (error) {
    console.error(error.message);
    console.error("usage: tests/generated/run.mjs BINARY [--programs N] [--seed S] [--seconds T] [--differences N]");
    process.exit(2);
  }
}

const options = parseOptions();
const totals = { programs: 0, lines: 0, redrawn: 0, limited: 0, differences: 0 };

/** @param {number} seed Generates a program and runs it in Node.js. */
async function createProgram(seed) {
  const random = new Random(seed);
  const position = POSITION_CYCLE[seed % POSITION_CYCLE.length];
  for (; ; totals.redrawn++) {
    const tree = generate(random, position);
    const source = render(tree);
    const expected = await reference(source, position).catch(cause => {
      throw new Error(`the program of seed ${seed} is invalid:\n${format(source)}`, { cause });
    });
    if (expected) return { seed, position, tree, source, expected };
  }
}

/** @type {(troupe: Troupe, batch: Awaited<ReturnType<typeof createProgram>>[]) => Promise<void>} */
async function check(troupe, batch) {
  const outcomes = troupe.run(batch.map(({ source }) => source), batch[0].position);
  for (const [index, program] of batch.entries()) {
    if (totals.differences >= options.differences) return;
    totals.programs++;
    totals.lines += program.expected.length;
    const difference = compare(program.expected, outcomes[index]);
    if (!difference) continue;
    const title = `seed ${program.seed} (${program.position.name})`;
    if (MEMORY_LIMIT.test(difference.kind + difference.detail)) {
      totals.limited++;
      console.log(`LIMIT ${title}: ${difference.detail}`);
      continue;
    }
    totals.differences++;
    const { kind, detail } = await shrink(troupe, program, difference);
    console.log(`FAIL ${title}: ${kind}\n${format(render(program.tree))}\n${detail}\n`);
  }
}

/** @param {Troupe} troupe */
async function checkAll(troupe) {
  const deadline = performance.now() + options.seconds * 1000;
  const batches = new Map(POSITIONS.map(position => [position, []]));
  const continues = () => performance.now() < deadline && totals.differences < options.differences;
  for (let index = 0; index < options.programs && continues(); index++) {
    const program = await createProgram(options.seed + index);
    const batch = batches.get(program.position);
    if (batch.push(program) === BATCH_PROGRAMS) await check(troupe, batch.splice(0));
  }
  for (const batch of batches.values()) if (batch.length > 0) await check(troupe, batch);
}

console.log(`first seed: ${options.seed}`);
const troupe = new Troupe(options.binary);
await checkAll(troupe).finally(() => troupe.close());
const { programs, lines, redrawn, limited, differences } = totals;
console.log(`${programs} programs with ${lines} log lines: ${differences} differ from Node.js, ${limited} exceeded a limit`);
console.log(`${redrawn} drafts were replaced because their top level throws in Node.js`);
process.exitCode = differences === 0 && limited <= programs * LIMITED_SHARE_MAX ? 0 : 1;
