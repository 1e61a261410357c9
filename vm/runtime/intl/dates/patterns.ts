// Date patterns and skeletons, as Unicode Technical Standard 35 defines them.

/** Each token is a field such as `MMM`, a placeholder such as `{0}`, or an apostrophe followed by literal text. */
export type Pattern = readonly string[];

/** The fields that a pattern has, without their order. */
export interface Skeleton {
  /** The token of each field, by its index in `FIELDS`. */
  tokens: string[];
  /** A number for each field, which is positive if the field is numeric. Similar forms have close numbers. */
  forms: number[];
  /** A bit for each field that is present. */
  mask: number;
}

/** The usual letter of each field, from the largest to the smallest. */
export const FIELDS = "GyMEdaHmsSv";
export const [ERA, YEAR, MONTH, WEEKDAY, DAY, PERIOD, HOUR, MINUTE, SECOND, FRACTION, ZONE] = [...FIELDS].keys();
export const DATE_MASK = (1 << PERIOD) - 1;

export const FIELD_OF: Record<string, number> = {
  G: ERA, y: YEAR, Y: YEAR, M: MONTH, L: MONTH, E: WEEKDAY, c: WEEKDAY, e: WEEKDAY, d: DAY,
  a: PERIOD, b: PERIOD, B: PERIOD, h: HOUR, H: HOUR, k: HOUR, K: HOUR, m: MINUTE, s: SECOND, S: FRACTION,
  v: ZONE, z: ZONE, O: ZONE,
};

/** How far a letter is from the usual one of its field. The weights are ICU's, so that the same pattern wins. */
const LETTER_DISTANCES: Record<string, number | undefined> = {
  Y: 16, L: 16, e: 16, c: 32, b: 16, B: 48, K: 16, H: 160, k: 176, O: 16, v: 32,
};
const TOKEN = /([a-zA-Z])\1*|\{\d\}|(?:'[^']*'|[^a-zA-Z'{])+/g;

export const isLiteral = (token: string): boolean => token[0] === "'";

export function parsePattern(text: string): Pattern {
  const unquote = (token: string): string => token.replace(/''?/g, quotes => quotes.slice(1));
  return (text.match(TOKEN) ?? []).map(token => (/^[a-zA-Z{]/.test(token) ? token : `'${unquote(token)}`));
}

/** Replaces the placeholders of a pattern. */
export function combine(template: Pattern, first: Pattern, second: Pattern): Pattern {
  const result: string[] = [];
  for (const token of template.flatMap(it => (it === "{0}" ? first : it === "{1}" ? second : it))) {
    const last = result.length - 1;
    if (last >= 0 && isLiteral(token) && isLiteral(result[last])) result[last] += token.slice(1);
    else result.push(token);
  }
  return result;
}

export function isNumeric(token: string): boolean {
  return "yYdhHkKmsS".includes(token[0]) || (token.length < 3 && "MLce".includes(token[0]));
}

function formOf(token: string): number {
  const distance = LETTER_DISTANCES[token[0]] ?? 0;
  if (isNumeric(token)) return 256 + distance + token.length;
  return (token.length < 4 ? -259 : token.length === 4 ? -260 : -257) - distance;
}

export function skeletonOf(pattern: Pattern): Skeleton {
  const tokens = ["", "", "", "", "", "", "", "", "", "", ""];
  for (const token of pattern) {
    if (!isLiteral(token)) tokens[FIELD_OF[token[0]]] = token;
  }
  if (tokens[MINUTE] && tokens[FRACTION]) tokens[SECOND] ||= "s";
  if (tokens[HOUR]) tokens[PERIOD] = "hK".includes(tokens[HOUR][0]) ? tokens[PERIOD] || "a" : "";
  const forms = [0, 0, 0, 0, 0, 0, 0, 0, 0, 0, 0];
  let mask = 0;
  for (let field = 0; field <= ZONE; field++) {
    if (!tokens[field]) continue;
    forms[field] = formOf(tokens[field]);
    mask |= 1 << field;
  }
  return { tokens, forms, mask };
}
