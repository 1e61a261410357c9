// Builds the console into `dist`, and serves it during development with a proxy to a node.
import { readdirSync, readFileSync, writeFileSync } from "node:fs";
import { join } from "node:path";
import { gzipSync } from "node:zlib";
import { defineConfig, type Plugin } from "vite";

const node = new URL(process.env.TROUPE_URL ?? "http://127.0.0.1:7070").origin;

/** Writes `NAME.gz` beside every output file; nodes embed only those. */
function compress(): Plugin {
  return {
    name: "troupe:compress",
    writeBundle({ dir = "dist" }) {
      for (const name of readdirSync(dir, { recursive: true, encoding: "utf8" })) {
        if (!/\.\w+$/.test(name) || name.endsWith(".gz")) continue;
        writeFileSync(join(dir, `${name}.gz`), gzipSync(readFileSync(join(dir, name)), { level: 9 }));
      }
    },
  };
}

export default defineConfig({
  base: "/console/",
  // The node replaces the placeholder in each response.
  html: { cspNonce: "__CSP_NONCE__" },
  plugins: [compress()],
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
      output: { codeSplitting: { groups: [{ name: "shell", tags: ["$initial"] }] } },
    },
  },
  server: {
    fs: { allow: [".", "../../docs/errors"] },
    // Nodes reject requests from other origins.
    proxy: { "/v1": { target: node, changeOrigin: true, headers: { origin: node } } },
  },
});
