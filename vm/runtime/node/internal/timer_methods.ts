// Makes the global timers return objects in a program that calls a method of theirs, which would throw on a number.
//
// @triggers Timeout.unref Timeout.ref Timeout.hasRef Timeout.refresh Timeout.close
// @triggers setTimeout|setInterval+.unref()|.ref()|.hasRef()|.refresh()

import { replaceClearFunctions, setInterval, setTimeout } from "./timers.ts";

Object.assign(globalThis, { setTimeout, setInterval });
replaceClearFunctions();
