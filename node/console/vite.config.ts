// Builds the console into `dist`, and serves it during development with a proxy to a node.
import { appendFileSync, mkdirSync, readdirSync, readFileSync, writeFileSync } from "node:fs";
import { dirname, join, resolve } from "node:path";
import { gzipSync } from "node:zlib";
import subsetFont from "subset-font";
import { defineConfig, type Plugin } from "vite";

const NODE = new URL(process.env.TROUPE_URL ?? "http://127.0.0.1:7070").origin;
const MODULES = resolve(import.meta.dirname, "node_modules");
const INTER = join(MODULES, "@fontsource-variable/inter");
/** The modules that most screens with a list share. */
const LIST_PARTS =
  /DataTable|ActionMenu|IndexingNotice|SegmentedControl|useInfiniteQuery|filters.(filter|controls|TimeFilter)/;

const read = (file: string): string => readFileSync(file, "utf8");
const captures = (text: string, pattern: RegExp): string[] => Array.from(text.matchAll(pattern), (match) => match[1]);

function filesIn(directory: string, name: RegExp): string[] {
  const names = readdirSync(directory, { recursive: true, encoding: "utf8" });
  return names.filter((found) => name.test(found)).map((found) => join(directory, found));
}

/** Returns the CSS classes of the Mantine components that the console imports, directly or through others. */
function usedMantineClasses(): Set<string> {
  const core = join(MODULES, "@mantine/core/esm");
  const sources = [
    ...filesIn(resolve(import.meta.dirname, "src"), /\.tsx?$/),
    ...filesIn(join(MODULES, "@mantine/notifications/esm"), /\.mjs$/),
  ];
  const imports = sources.flatMap((file) => captures(read(file), /import \{([^}]+)\} from "@mantine\/core"/g));
  const names = new Set(imports.join().split(/\W+/));
  const files = new Set<string>();
  for (const [, exported, file] of read(join(core, "index.mjs")).matchAll(/import \{([^}]+)\} from "(\.[^"]+)"/g)) {
    if (exported.split(/\W+/).some((name) => name && names.has(name))) files.add(join(core, file));
  }
  const classes = new Set<string>();
  for (const file of files) {
    const code = read(file);
    for (const imported of captures(code, /from "(\.[^"]+)"/g)) files.add(join(dirname(file), imported));
    for (const name of captures(code, /\b(m_[0-9a-f]+)\b/g)) classes.add(name);
  }
  return classes;
}

/** Removes the styles of unused components from Mantine's style sheet, which is part of the first load. */
function pruneMantineStyles(): Plugin {
  return {
    name: "troupe:prune-mantine-styles",
    apply: "build",
    config() {
      const used = usedMantineClasses();
      const isUnused = (selector: string): boolean => {
        const classes = captures(selector, /\.(m_[0-9a-f]+)/g);
        return classes.length > 0 && !classes.some((name) => used.has(name));
      };
      const prune = (rule: { selectors: string[]; source?: { input: { from: string } }; remove: () => void }): void => {
        if (/@mantine[\\/]core/.test(rule.source?.input.from ?? "") && rule.selectors.every(isUnused)) rule.remove();
      };
      return { css: { postcss: { plugins: [{ postcssPlugin: "prune-mantine-styles", Rule: prune }] } } };
    },
  };
}

/** Provides `inter-basic.woff2`: the characters and weights that `global.css` declares for it. */
function basicFont(): Plugin {
  return {
    name: "troupe:basic-font",
    async config() {
      const ascii = String.fromCharCode(...Array.from({ length: 95 }, (_, index) => 32 + index));
      const font = await subsetFont(
        readFileSync(join(INTER, "files/inter-latin-wght-normal.woff2")),
        `${ascii}\u00a0·×–—’“”…−`,
        {
          targetFormat: "woff2",
          variationAxes: { wght: { min: 400, max: 700 } },
        },
      );
      const file = join(MODULES, ".cache/inter-basic.woff2");
      mkdirSync(dirname(file), { recursive: true });
      writeFileSync(file, font);
      return { resolve: { alias: { "inter-basic.woff2": file } } };
    },
    // Vite lists the licences of scripts only.
    writeBundle({ dir = "dist" }) {
      appendFileSync(join(dir, "licenses.txt"), `\n## Inter (OFL-1.1)\n\n${read(join(INTER, "LICENSE"))}`);
    },
  };
}

/** Writes `NAME.gz` beside every output file; nodes embed only those. */
function compress(): Plugin {
  return {
    name: "troupe:compress",
    writeBundle: {
      sequential: true,
      handler({ dir = "dist" }) {
        for (const file of filesIn(dir, /\.(?!gz$)\w+$/)) {
          writeFileSync(`${file}.gz`, gzipSync(readFileSync(file), { level: 9 }));
        }
      },
    },
  };
}

export default defineConfig({
  base: "/console/",
  // The node replaces the placeholder in each response.
  html: { cspNonce: "__CSP_NONCE__" },
  plugins: [pruneMantineStyles(), basicFont(), compress()],
  build: {
    // The content security policy forbids fonts in data URLs.
    assetsInlineLimit: 0,
    license: { fileName: "licenses.txt" },
    modulePreload: { polyfill: false },
    reportCompressedSize: false,
    chunkSizeWarningLimit: 800,
    rolldownOptions: {
      // Libraries mark their modules with "use client", which means nothing without server rendering.
      onwarn: (warning, warn) => (warning.code === "MODULE_LEVEL_DIRECTIVE" ? undefined : warn(warning)),
      // One file compresses better than the many that shared modules would otherwise be split into.
      output: {
        codeSplitting: {
          groups: [
            { name: "shell", tags: ["$initial"], priority: 1 },
            { name: "lists", test: LIST_PARTS },
          ],
        },
      },
    },
  },
  server: {
    fs: { allow: [".", "../../docs/errors"] },
    // Nodes reject requests from other origins.
    proxy: { "/v1": { target: NODE, changeOrigin: true, headers: { origin: NODE } } },
  },
});
