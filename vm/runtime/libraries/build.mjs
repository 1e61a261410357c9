// Bundles each `NAME.js` in this directory into `dist/NAME.cjs.gz`, and writes the data of each locale.

import { mkdirSync, readdirSync, rmSync, writeFileSync } from "node:fs";
import { builtinModules } from "node:module";
import { dirname } from "node:path";
import { gzipSync } from "node:zlib";
import { build } from "esbuild";
import { localeFiles } from "./locales.mjs";

const entries = readdirSync(".").filter(name => name.endsWith(".js"));

/** Leaves the modules of Node.js to the runtime. An entry file can still bundle a package of such a name. */
const builtIns = {
  name: "built-ins",
  setup(bundler) {
    bundler.onResolve({ filter: /^[a-z]/ }, ({ path, importer }) => {
      const name = path.replace(/^node:|\/$/g, "");
      const isBuiltIn = builtinModules.includes(name) && importer.includes("node_modules");
      return isBuiltIn ? { path: `node:${name}`, external: true } : undefined;
    });
  },
};

const { outputFiles } = await build({
  entryPoints: entries,
  outdir: "/",
  write: false,
  bundle: true,
  format: "cjs",
  target: "es2022",
  minifyWhitespace: true,
  legalComments: "eof",
  plugins: [builtIns],
  logLevel: "warning",
});

/** `inspect` tests whether an instance of any class is a `URL`, and a program has that global only if it mentions it. */
function withOptionalUrl(text) {
  const changed = text.replace(/\.exports=URL\b/, ".exports=globalThis.URL??class{}");
  if (changed === text) throw new Error("the inspection library no longer reads `URL` as expected");
  return changed;
}

const bundles = outputFiles.map(({ path, text }) => [path.slice(1, -3), path === "/inspect.js" ? withOptionalUrl(text) : text]);
const files = [...bundles, ...localeFiles()];
rmSync("dist", { recursive: true, force: true });
for (const [name, text] of files) {
  mkdirSync(dirname(`dist/${name}`), { recursive: true });
  writeFileSync(`dist/${name}.cjs.gz`, gzipSync(text, { level: 9 }));
}
