// Projects that test how imports are resolved and evaluated.

const TYPE_IMPORTS = {
  "log.ts": "export const log: string[] = [];",
  "shape.ts": `import { log } from "./log.js"; log.push("shape"); export class Shape {}`,
  "inline.ts": `import { log } from "./log.js"; log.push("inline"); export interface Inline {}`,
  "erased.ts": `import { log } from "./log.js"; log.push("erased"); export interface Erased {}`,
  "main.ts": `
    import { log } from "./log.js";
    import { Shape } from "./shape.js";
    import { type Inline } from "./inline.js";
    import type { Erased } from "./erased.js";
    export const work = (_: unknown, a?: Shape, b?: Inline, c?: Erased) => log;`,
};

/** Returns a project whose third line waits for something that a deploy cannot provide. */
const waiting = expression => ({
  files: { "main.ts": `export const work = () => 1;\nawait 0;\nawait ${expression};` },
  fails: true,
  diagnostics: [/main\.ts:3:/],
});

export const modules = {
  "paths, baseUrl, extends and comments": {
    files: {
      "tsconfig.json": `// A comment
        { "extends": ["@company/tsconfig", "./config/base",], /* another */ "include": ["src/**/*"], }`,
      "node_modules/@company/tsconfig/package.json": '{ "name": "@company/tsconfig" }',
      "node_modules/@company/tsconfig/tsconfig.json": '{ "compilerOptions": { "baseUrl": ".", "target": "ES2020" } }',
      "config/base.json": `{ "compilerOptions": { "baseUrl": "../src", "paths": {
        "@/*": ["missing/*", "*"], "@/deep/*": ["other/*"], "exact": ["other/a.ts"], "data/*": ["../data/*"] } } }`,
      "src/a.ts": "export default 'a';",
      "src/folder/index.ts": "export default 'index';",
      "src/deep/a.ts": "export default 'less specific';",
      "src/other/a.ts": "export default 'other';",
      "data/rates.json": '{ "vat": 19 }',
      "main.ts": `
        import a from "@/a"; import same from "@/a.js"; import index from "@/folder"; import deep from "@/deep/a";
        import exact from "exact"; import based from "folder"; import rates from "data/rates.json";
        class Field { declared?: number }
        export const work = () => [a, same, index, deep, exact, based, rates.vat, Object.keys(new Field())];`,
    },
    expected: ["a", "a", "index", "other", "other", "index", 19, []],
  },
  "paths without baseUrl": {
    options: { paths: { "~/*": ["./src/*"] } },
    files: { "src/a.ts": "export const work = () => 1;", "main.ts": 'export { work } from "~/a";' },
    expected: 1,
  },
  "imports used only as types": { files: TYPE_IMPORTS },
  "verbatimModuleSyntax": { files: TYPE_IMPORTS, options: { verbatimModuleSyntax: true } },
  "declaration files and re-exported types": {
    files: {
      "model.d.ts": "export interface Order { id: string }",
      "node_modules/only-types/package.json": '{ "name": "only-types", "types": "index.d.ts" }',
      "node_modules/only-types/index.d.ts": "export type Id = string;",
      "mixed.ts": "export interface Line {}; export type Sku = string; export const enum Unit { Box = 4 }",
      "barrel.ts": `export { Line, Unit } from "./mixed.js"; export type * from "./model.js";
        import { Sku } from "./mixed.js"; export { Sku };`,
      "main.ts": `
        import { Order } from "./model"; import * as model from "./model.js"; import { Id } from "only-types";
        import { Line, Sku, Unit } from "./barrel.js";
        export const work = (_: unknown, a?: Order, b?: model.Order, c?: Id, d?: Line, e?: Sku) => Unit.Box;`,
    },
  },
  "top-level await and import()": {
    files: {
      "slow.ts": `export let total = 0;
        async function* numbers() { yield 1; yield 2; }
        for await (const n of numbers()) total += n;
        try { await Promise.reject(new Error("no")); } catch { total += 10; }
        export default await Promise.all([1, (async () => 2)()]);`,
      "first.ts": "export const name = await Promise.resolve('first');",
      "later.ts": "export let count = 0; export const add = () => ++count; export default 'later';",
      "main.ts": `
        import list, { total } from "./slow.js";
        const { name } = await import("./first.js");
        export async function work(pause: () => Promise<void>) {
          const later = await import("./later.js");
          later.add();
          await pause();
          const again = await import(\`./later.js\`);
          return [list, total, name, later === again, again.count, again.default, Object.keys(again)];
        }`,
    },
  },
  "import() of a module that throws": {
    files: {
      "broken.ts": "export {}; throw new RangeError('broken');",
      "main.ts": "export const work = () => import('./broken.js').catch(error => error.name);",
    },
  },
  "top-level await of a timer": waiting("new Promise(resolve => setTimeout(resolve, 5))"),
  "top-level await of fetch": waiting("fetch('http://127.0.0.1:1/')"),
  "top-level await that never ends": waiting("new Promise(() => {})"),
  "top-level await that rejects": waiting("Promise.reject(new Error('no'))"),
};
