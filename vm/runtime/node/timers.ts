// `node:timers`.

import { clear, replaceClearFunctions, setImmediate, setInterval, setTimeout } from "./internal/timers.ts";
import promises from "./timers/promises.ts";

replaceClearFunctions();

export default {
  setTimeout,
  setInterval,
  setImmediate,
  clearTimeout: clear,
  clearInterval: clear,
  clearImmediate: clear,
  promises,
};
