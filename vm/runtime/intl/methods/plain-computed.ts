// Keeps a method that is called by a computed name from ignoring its locale, as the engine's own methods would.
// @triggers []()

import "./plain-compare.ts";
import "./plain-dates.ts";
import "./plain-numbers.ts";
