// Adds all of `Intl` to a program that selects a member by a computed name.
// @triggers Intl[]

import "./collator.ts";
import "./date-time-format.ts";
import "./display-names.ts";
import "./duration-format.ts";
import "./list-format.ts";
import "./locale.ts";
import "./number-format.ts";
import "./plural-rules.ts";
import "./relative-time-format.ts";
import "./segmenter.ts";
import "./supported-values.ts";
