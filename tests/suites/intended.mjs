// The known differences between workers and Node.js, with the failures that each one explains.
//
// A failure is expected if a pattern matches `PACKAGE/PATH > TITLES: MESSAGE`.

const REASONS = [
  [
    "the engine's errors are worded differently from those of V8",
    /^immer\/.*including 'Cannot (set property|assign to read only property) .* but got 'cannot set /,
    /^immer\/.*`\[TypeError: cannot perform 'get' on a proxy that has been revoked\]` instead of `\[TypeError: Cannot perform/,
    /^ramda\/.* throws error for non-function transformations: .*TypeError: 2 is not a function/,
    /^zod\/.* codec transform error handling: a snapshot has `"message": "JSON: unexpected character/,
  ],
  [
    "an ES module has no `require`, which the test framework provides in Node.js",
    /^immer\/.* immer should have no dependencies: ReferenceError: require is not defined/,
  ],
  [
    "the top level of a package runs at deploy time, and sees the time 0",
    /^dayjs\/.* Constructor from Object( UTC)?: .* to be '1970-01-01 /,
  ],
  [
    "dates that are not in a standard format are parsed differently",
    /^dayjs\/.* parses negative years: .*expected '-2021-01-03' to be 'Invalid Date'/,
    // Moment, the reference of these tests, passes a time such as `1:1:1:223` to `Date`.
    /^dayjs\/.* (moment-js like formatted dates|2021-1-4 0:42:53:000): .*expected \d+ to be NaN/,
  ],
  [
    "`Function` generates code only if it is called by its name",
    /^lodash\/.* calling bound class constructors with the `new` operator: the test skipped itself/,
  ],
  [
    "`Intl` lacks the Coptic and Islamic calendars",
    /^luxon\/.*RangeError: the calendar "(coptic|islamic)" in the locale/,
    /^luxon\/.*expected 'be' to be 'be-u-ca-coptic-/,
  ],
  ["`Intl.Segmenter` has no dictionary for Chinese", /^diff\/.* supports tokenizing with an Intl\.Segmenter: .*word\.js:334:/],
  [
    "the clock stands still within a turn",
    /^fast-xml-parser\/.* should pre-compile Expression objects .*expected 0 to be greater than 0/,
  ],
  [
    "`process` has no events for uncaught errors",
    /^unified\/test\/run-sync\.js .*of undefined \(reading '(uncaughtException|unhandledRejection)'\)/,
  ],
  ["`getEventListeners` rejects an `EventTarget`", /^p-queue\/.*because an EventTarget does not list its listeners/],
  [
    "a failed assignment or `delete` throws even in sloppy mode",
    /^lodash\/.* strict mode checks > `_\.\w+` should not throw strict mode errors: /,
    /^lodash\/.* lodash\.unset > should return `false` for non-configurable properties: TypeError: cannot delete/,
  ],
];

export function reasonFor(failure) {
  return REASONS.find(([, ...patterns]) => patterns.some(pattern => pattern.test(failure)))?.[0];
}
