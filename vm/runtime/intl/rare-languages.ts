// @triggers .maximize .minimize
// The likely subtags of the thousands of languages that have no locale.

import languages from "../libraries/intl-rare-languages.cjs";
import { LIKELY } from "./likely-subtags.ts";

LIKELY.push(languages.likely);
