// The packages whose suites run, with their repositories on GitHub.
//
//   tests, except   select the test files
//   alone           the files that get a program of their own, because their top level or their tests affect other files
//   root            the package's directory in the checkout
//   manifest        the fields of package.json that let tests import the source by the package's name
//   siblings        other packages of the checkout that the source imports
//   globals         the file of the adapter that defines the globals of the test framework
//   setup           CommonJS code that runs before the tests
//   sloppy          the tests are CommonJS modules that may rely on sloppy mode
//   edits           replacements in the code of tests, mostly to import the source instead of a build
//   locales         the locales that the program includes
//   fixtures        the files that tests can read
//   readers         the dependencies that read fixtures for the tests

/** Chai 5 is an ES module, and the adapter needs it. */
const CHAI_4 = [/(["'])chai\1/g, '"chai4"'];

/** Returns an edit that leaves out the test or group whose title starts with a match of the pattern. */
const omit = title => [new RegExp(`\\b(it|test|describe)(?=\\(["']${title})`, "g"), "$1.skip"];

export const SUITES = [
  {
    name: "date-fns", repository: "date-fns/date-fns", tag: "v4.1.0",
    tests: /^src\/\w+\/test\.ts$/, locales: ["de", "en-GB", "es", "ko"],
    // They list every minute and hour between 2024 and now.
    except: /each(Minute|Hour)/,
    // This namespace of a test helper has only types, and would keep half of the files from loading.
    edits: [[/^export namespace assertType \{[^]*?^\}/gm, ""]],
  },
  {
    name: "dayjs", repository: "iamkun/dayjs", tag: "v1.11.23",
    tests: /^test\/(plugin\/)?[\w-]+\.test\.js$/,
    // It reads the directory of type declarations.
    except: /declarations/, alone: /badMutable|preParsePostFormat|\/locale\.|updateLocale|localeData|customParse/,
    globals: "vitest", manifest: { main: "src/index.js" },
  },
  {
    name: "diff", repository: "kpdecker/jsdiff", tag: "v9.0.0",
    tests: /^test\/\w+\/.*\.js$/,
    // It writes files.
    except: /readme-rename/,
    globals: "mocha", manifest: { main: "src/index.ts" },
    // One test has a million lines, and the other waits in a loop for the clock, which stands still within a turn.
    edits: [["/libesm/", "/src/"], omit("should not crash when encountering an enormous hunk"), omit("Should terminate early if exec")],
  },
  {
    name: "eventemitter3", repository: "primus/eventemitter3", tag: "5.0.4",
    tests: /^test\/test\.js$/, globals: "mocha", sloppy: true,
  },
  {
    name: "fast-xml-parser", repository: "NaturalIntelligence/fast-xml-parser", tag: "v5.11.0",
    tests: /^spec\/\w+_spec\.js$/,
    // Large inputs and attacks.
    except: /large|security|nfr/,
    globals: "vitest", fixtures: /^spec\/assets\/(?!large|midsize).*\.(xml|svg)$/,
    edits: [[/^const __(file|dir)name = .*/gm, ""], omit("should allow very long tag expression")],
  },
  {
    name: "html-to-text", repository: "html-to-text/node-html-to-text", tag: "9.0.5", root: "packages/html-to-text",
    tests: /^test\/.*\.js$/, globals: "mocha", fixtures: /^test\/.*\.(html|txt)$/,
    // These inputs have megabytes.
    edits: [omit("should handle a (very )?large number of wbr"), omit("should respect \\w+ (limit of )?maxInputLength")],
    siblings: { "@html-to-text/base": { path: "../base", main: "src/index.js" } },
  },
  {
    name: "immer", repository: "immerjs/immer", tag: "v11.1.18",
    tests: /^__tests__\/[\w-]+\.[jt]s$/, globals: "vitest",
    // They are only about types.
    except: /spec_ts|type-external/,
    // These unused imports do not exist.
    edits: [["\tsetUseProxies,", ""], [", isEnumerable, DRAFT_STATE}", "}"]],
  },
  {
    name: "json5", repository: "json5/json5", tag: "v2.2.3",
    tests: /^test\/(errors|parse|stringify)\.js$/, sloppy: true,
  },
  {
    name: "lodash", repository: "lodash/lodash", tag: "4.18.1",
    tests: /^test\/test\.js$/, globals: "qunit", sloppy: true,
    // The suite takes its subject from globals, as in a browser. The edits remove the parts that reload it or need realms.
    setup: `globalThis._ = require("lodash/lodash.js");
      globalThis.lodashStable = _.runInContext();
      globalThis.ui = { buildPath: "lodash.js", loaderPath: "", urlParams: {} };`,
    edits: [
      ["typeof require != 'function'", "true"],
      [/require\('(vm|webpage|system|qunit-extras)'\)/g, "undefined"],
      // This has no effect in sloppy mode, and in strict mode it would keep all tests from loading.
      ["delete sparseString[0];", ""],
      // They wait in a loop for the clock, which stands still within a turn.
      omit("should support `maxWait` in a tight loop"),
      omit("should invoke the trailing call with the correct arguments"),
      omit("should trigger a call when invoked repeatedly"),
    ],
  },
  {
    name: "luxon", repository: "moment/luxon", tag: "3.7.2",
    tests: /^test\/.*\.test\.js$/, globals: "vitest",
    locales: "ar ar-QA be bn de en-GB es es-MX fr gu he id it ja kn ml my pt ru ta te th zh".split(" "),
    // The helpers mix both module systems, which only a transpiler accepts.
    edits: [
      [/^(?:(?:const|var) Helpers = require\(|import Helpers from )("[./\w]+")\)?/gm, "import * as Helpers from $1"],
      ["import Helpers, {", 'import * as Helpers from "../helpers"; import {'],
      [/^exports\.(\w+) =/gm, "export const $1 ="],
    ],
    alone: /datetime\/(toFormat|format)\.|info\/zones/,
  },
  {
    name: "markdown-it", repository: "markdown-it/markdown-it", tag: "14.1.1",
    tests: /^test\/(commonmark|misc|ruler|token|utils)\.mjs$/, globals: "mocha",
    fixtures: /^test\/fixtures\/commonmark\/good\.txt$/, readers: ["markdown-it-testgen"],
  },
  {
    name: "mdast-util-to-markdown", repository: "syntax-tree/mdast-util-to-markdown", tag: "2.1.2",
    tests: /^test\/index\.js$/,
  },
  {
    name: "neverthrow", repository: "supermacro/neverthrow", tag: "v8.2.0",
    tests: /^tests\/.*\.test\.ts$/, globals: "vitest",
    // This library hooks into the module loader, so the tests that use it do not count.
    edits: [["import * as td from 'testdouble'", "const td = {}"]],
  },
  {
    name: "p-limit", repository: "sindresorhus/p-limit", tag: "v7.3.1",
    tests: /^test\.js$/,
    // A worker has no version of Node.js to test for.
    edits: [["process.versions.node.startsWith('20.')", "false"]],
  },
  {
    name: "p-queue", repository: "sindresorhus/p-queue", tag: "v9.3.3",
    tests: /^test\/.*\.ts$/,
  },
  {
    name: "papaparse", repository: "mholt/PapaParse", tag: "5.5.3",
    tests: /^tests\/test-cases\.js$/, globals: "mocha", sloppy: true, edits: [CHAI_4],
  },
  {
    name: "picomatch", repository: "micromatch/picomatch", tag: "4.0.5",
    tests: /^test\/[^/]+\.js$/,
    // Attacks.
    except: /malicious|maxExtglobRecursion/,
    globals: "mocha", sloppy: true,
  },
  {
    name: "qs", repository: "ljharb/qs", tag: "v6.15.3",
    tests: /^test\/(parse|stringify|utils)\.js$/, manifest: { main: "lib/index.js" }, sloppy: true,
    // This probe needs sloppy mode, and would keep a whole file from loading.
    edits: [["require('has-override-mistake')()", "true"]],
  },
  {
    name: "ramda", repository: "ramda/ramda", tag: "v0.32.0",
    tests: /^test\/\w+\.js$/, globals: "mocha", sloppy: true,
    // They need random inputs, the package sanctuary, realms or the file system.
    except: new RegExp(
      "/(add|always|both|collectBy|complement|compose|curry|either|equals|flip|index|invoker|o|of|partition|prop|" +
        "reverse|sequence|symmetricDifference|traverse)\\.js",
    ),
  },
  {
    name: "semver", repository: "npm/node-semver", tag: "v7.8.5",
    tests: /^test\/(classes|functions|ranges)\/.*\.js$/, sloppy: true,
    // Their assertions are outside of any test.
    except: /index|simplify|subset/,
  },
  {
    name: "superjson", repository: "flightcontrolhq/superjson", tag: "v2.2.5",
    tests: /^src\/.*\.(test|spec)\.ts$/, edits: [["'mongodb'", "'bson'"]],
  },
  {
    name: "ts-pattern", repository: "gvergnaud/ts-pattern", tag: "v5.9.0",
    tests: /^tests\/.*\.test\.ts$/, globals: "vitest",
  },
  {
    name: "unified", repository: "unifiedjs/unified", tag: "11.0.5",
    tests: /^test\/[\w-]+\.js$/, except: /index/,
  },
  {
    name: "uuid", repository: "uuidjs/uuid", tag: "v14.0.1",
    tests: /^src\/test\/.*\.test\.ts$/,
  },
  {
    name: "validator", repository: "validatorjs/validator.js", tag: "13.15.35",
    tests: /^test\/.*\.test\.js$/,
    // They test the builds.
    except: /clientSide|exports/,
    globals: "mocha", manifest: { main: "src/index.js" },
    edits: [["'../index'", "'../src/index'"], [/fs\.readFileSync\(require\.resolve.*/g, '"";']],
  },
  {
    name: "yaml", repository: "eemeli/yaml", tag: "v2.9.0",
    tests: /^tests\/(doc\/)?[^/_]+\.ts$/,
    // They need processes, other repositories or random inputs.
    except: /cli|test-suite|properties/,
    globals: "vitest", manifest: { exports: { ".": "./src/index.ts", "./util": "./src/util.ts", "./*": "./*" } },
    // They overflow the stack, which ends a turn instead of throwing.
    edits: [omit("Resource exhaustion attacks"), omit("circular reference.*\\s+const src = '&A")],
  },
  {
    name: "zod", repository: "colinhacks/zod", tag: "v4.4.3", root: "packages/zod",
    tests: /^src\/v4\/classic\/tests\/.*\.test\.ts$/,
    // They need large tools or a polyfill.
    except: /\/(datetime|to-json-schema|file)\.test/, alone: /locales_|prototypes|jitless/,
    manifest: { exports: { ".": "./src/index.ts", "./*": "./src/*/index.ts", "./src/*": "./src/*" } },
    // Its inputs have 10 MiB.
    edits: [omit("big base64")],
  },
];
