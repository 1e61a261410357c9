// Adds the methods that take a locale to a script that has a locale and calls a method by a computed name.
// @triggers []()+xx-XX

import "./cases.ts";
import "./compare.ts";
import "./dates.ts";
import "./numbers.ts";
