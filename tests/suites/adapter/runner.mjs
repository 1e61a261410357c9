// Collects tests and runs them, in the same way in Node.js and in a worker. The other files here give it the interfaces
// of the test frameworks.

const TIMEOUT_MS = 20_000;
/** A reload takes longer than most tests, so a few tests share a turn. */
const TESTS_PER_TURN = 25;
const MESSAGE_LENGTH_MAX = 400;

// Some tests replace these.
const { setTimeout, clearTimeout } = globalThis;

const files = [];
const results = [];
let collecting;
let running;
let pause;
let started = 0;

function createGroup(title, parent, body) {
  return { title, parent, body, children: [], beforeAll: [], afterAll: [], beforeEach: [], afterEach: [] };
}

/** Starts the group to which the next module adds its tests. */
export function beginFile(path) {
  collecting = createGroup(path);
  files.push(collecting);
}

/** The body runs in the worker's turns, because its work could exceed the instruction limit of a deploy. */
export function addGroup(title, body) {
  collecting.children.push(createGroup(title, collecting, body));
}

export function addTest(title, body) {
  collecting.children.push({ title, body });
}

export function addHook(kind, hook) {
  collecting[kind].push(hook);
}

/** Records a value that must be the same in Node.js and in the worker. */
export function observe(text) {
  running.observed = [...(running.observed ?? []), text];
}

/** A test that skips itself does not count as passed. */
export function skip() {
  running.error ??= "the test skipped itself";
}

/** Fails the current test, for assertions in callbacks, whose exceptions would not reach it. */
export function fail(error) {
  const place = /\(?(npm:(?!chai|@vitest|suite-adapter)\S+?)\)?$/m.exec(error?.stack)?.[1];
  const text = error instanceof Error ? `${error.name}: ${error.message}` : String(error);
  running.error ??= text.slice(0, MESSAGE_LENGTH_MAX) + (place ? ` at ${place}` : "");
}

async function withTimeout(result) {
  if (typeof result?.then !== "function") return;
  let timer;
  const expired = new Promise((_, reject) => {
    timer = setTimeout(() => reject(new Error("the test timed out")), TIMEOUT_MS);
  });
  await Promise.race([result, expired]).finally(() => clearTimeout(timer));
}

/**
 * Runs a test, or a subtest of the current one. Its id is its position, because titles repeat and can contain values
 * that vary. A parent's timeout also covers its subtests.
 */
export async function runTest(title, body, parent = running) {
  if (started++ % TESTS_PER_TURN === 0) await pause();
  const outer = running;
  const result = { id: `${parent.id}/${parent.count++}`, title: `${parent.title} > ${title}`, count: 0 };
  running = result;
  try {
    await withTimeout(body());
  } catch (error) {
    fail(error);
  }
  running = outer;
  // A test that only holds subtests is a group.
  if (result.count === 0 || result.error !== undefined) results.push(result);
}

function hooksOf(group, kind) {
  return group ? [...hooksOf(group.parent, kind), ...group[kind]] : [];
}

async function runWithHooks(group, body) {
  try {
    for (const hook of hooksOf(group, "beforeEach")) await hook();
    await body();
  } finally {
    for (const hook of hooksOf(group, "afterEach").reverse()) await hook();
  }
}

async function runGroup(group, id, title) {
  const position = { id, title, count: 0 };
  running = position;
  try {
    collecting = group;
    await group.body?.();
    for (const hook of group.beforeAll) await hook();
    // Finished tests leave the heap, which keeps the reloads fast.
    for (let child; (child = group.children.shift()); ) {
      if (child.children) await runGroup(child, `${id}/${position.count++}`, `${title} > ${child.title}`);
      else await runTest(child.title, () => runWithHooks(group, child.body), position);
    }
    for (const hook of group.afterAll) await hook();
  } catch (error) {
    running = position;
    fail(error);
    results.push(position);
  }
}

/** Returns `{ id, title, error, observed }` for each test, and for each group that threw. */
export async function runAll(wait) {
  pause = wait;
  for (const file of files) await runGroup(file, file.title, file.title);
  return results;
}
