// The part of wpt.mjs that runs in the worker. It stands in for the page and the server that the tests expect.

const loadHarness = require("./harness.cjs");

/** Simulated time, so a test that hangs costs nothing. */
const FILE_TIMEOUT_MS = 60_000;
/** Keeps the result within the size of a message. */
const FAILURES_MAX = 100;

const real = { fetch, Request, redirect: Response.redirect };

/** The tests of `Blob` check its contents with this part of `FileReader`. */
globalThis.FileReader = class {
  readAsText(blob) {
    this.#load(blob.text());
  }

  readAsArrayBuffer(blob) {
    this.#load(blob.arrayBuffer());
  }

  async #load(result) {
    this.result = await result;
    this.onload();
  }
};

/** Gives the test a location, against which relative URLs resolve, and serves its JSON files. */
function simulatePage({ path, resources }) {
  const page = new URL(`http://wpt.invalid/${path}`);
  const absolute = input => (input instanceof real.Request ? input : (URL.parse(input, page)?.href ?? input));
  globalThis.self = globalThis;
  globalThis.location = page;
  globalThis.GLOBAL = { isWindow: () => false, isWorker: () => true, isShadowRealm: () => false };
  globalThis.Request = new Proxy(real.Request, {
    construct: (type, args) => new type(...args.map((value, at) => (at === 0 ? absolute(value) : value))),
  });
  Response.redirect = (url, status) => real.redirect(absolute(url), status);
  globalThis.fetch = async (input, options) => {
    const url = new URL(input?.url ?? input, page);
    if (url.protocol === "data:") return real.fetch(input, options);
    if (!Object.hasOwn(resources, url.pathname)) throw new Error(`${url.pathname} needs a server`);
    return new Response(resources[url.pathname]);
  };
}

function summarize(file, subtests, problem) {
  const patterns = file.excluded.map(pattern => new RegExp(pattern));
  const applicable = subtests.filter(subtest => !patterns.some(pattern => pattern.test(subtest.name)));
  const failed = applicable.filter(subtest => subtest.status !== subtest.PASS);
  const failures = failed.map(subtest => `${subtest.name}: ${subtest.message ?? subtest.format_status()}`);
  if (problem) failures.unshift(`the file failed: ${problem}`);
  return {
    path: file.path,
    passed: applicable.length - failed.length,
    failed: failures.length,
    excluded: subtests.length - applicable.length,
    failures: failures.slice(0, FAILURES_MAX).map(text => JSON.stringify(text.slice(0, 240)).slice(1, -1)),
  };
}

function runFile(file) {
  simulatePage(file);
  loadHarness();
  return new Promise(resolve => {
    const timer = setTimeout(globalThis.timeout, FILE_TIMEOUT_MS);
    let problem;
    globalThis.add_completion_callback((subtests, harness) => {
      clearTimeout(timer);
      resolve(summarize(file, subtests, problem ?? (harness.status === harness.ERROR ? harness.message : undefined)));
    });
    try {
      file.load.call(globalThis);
    } catch (error) {
      problem = `${error}`;
    }
  });
}

exports.runAll = async files => {
  const results = [];
  for (const file of files) {
    results.push(await runFile(file));
    // Each file gets a turn, and thus a budget, of its own.
    await new Promise(resolve => setTimeout(resolve, 1));
  }
  return results;
};
