// A project's own global `process` replaces that of troupe.d.ts. This file is a script, so its declarations are global.

declare const process: { env: { REGION: string } };

process.env.REGION.toUpperCase();
// @ts-expect-error: only the project's variables exist.
process.env.OTHER?.toUpperCase();
