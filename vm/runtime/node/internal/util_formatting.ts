// The functions of `node:util` that need the inspection library, which is larger than the rest of the module.
//
// @triggers util+inspect node:util+inspect util+format node:util+format util+formatWithOptions
// @triggers node:util+formatWithOptions util+styleText node:util+styleText util+stripVTControlCharacters
// @triggers node:util+stripVTControlCharacters util+debuglog node:util+debuglog util.debug

import util from "../util.ts";
import { coded } from "./errors.ts";
import { format, formatWithOptions, inspect, stripVTControlCharacters } from "./inspect.ts";

function styleText(styles: string | string[], text: string, options?: { validateStream?: boolean }): string {
  const codes = [styles].flat().map(style => {
    if (inspect.colors[style]) return inspect.colors[style];
    throw coded(new TypeError(`The argument 'format' is invalid. Received '${style}'`), "ERR_INVALID_ARG_VALUE");
  });
  // No stream of a worker is a terminal.
  if (options?.validateStream !== false) return text;
  return codes.reduceRight((inner, [start, end]) => `\x1b[${start}m${inner}\x1b[${end}m`, text);
}

Object.assign(util, { inspect, format, formatWithOptions, styleText, stripVTControlCharacters });
