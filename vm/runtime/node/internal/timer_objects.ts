// Makes the global timers return objects if the program is written for Node.js and may call their methods.
//
// @triggers .unref .hasRef .refresh

import { usesNode } from "troupe:settings";
import { replaceClearFunctions, setInterval, setTimeout } from "./timers.ts";

if (usesNode) {
  Object.assign(globalThis, { setTimeout, setInterval });
  replaceClearFunctions();
}
