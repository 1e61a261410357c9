// The interface of `node:test`.

import { addTest, runTest } from "./runner.mjs";

export { afterEach, beforeEach, describe } from "./mocha.mjs";

/** Options can precede the body. */
const context = { test: (title, ...rest) => runTest(title, () => rest.at(-1)(context)) };

export const test = (title, ...rest) => addTest(title, () => rest.at(-1)(context));
test.skip = () => {};
export { test as default, test as it };
