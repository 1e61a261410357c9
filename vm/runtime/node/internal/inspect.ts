// `inspect` and `format`, as extracted from Node.js.

import { removePlaceholders } from "./inspect_globals.ts";
import { format, formatWithOptions, inspect, stripVTControlCharacters } from "../../libraries/inspect.cjs";

removePlaceholders();

export { format, formatWithOptions, inspect, stripVTControlCharacters };
