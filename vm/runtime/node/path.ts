// `node:path`, with the conventions of POSIX.

// The library calls `process.cwd`.
import "./internal/process_basics.ts";
import * as library from "../libraries/path.cjs";
import { refusals } from "./internal/errors.ts";

const globs = refusals("path", "matchesGlob", "use a package such as `picomatch`");
const variants = { posix: { ...library.posix, ...globs }, win32: { ...library.win32, ...globs } };
Object.assign(variants.win32, variants);

export default Object.assign(variants.posix, variants);
