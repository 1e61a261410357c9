// `node:tty`. A worker has no terminal.

import { refusals } from "./internal/errors.ts";

export default { isatty: (): boolean => false, ...refusals("tty", "ReadStream WriteStream") };
