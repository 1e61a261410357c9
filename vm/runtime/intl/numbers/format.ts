// Formats a number or a range: its digits, the affixes of its pattern, and the name of its unit.

import { formOf } from "../data.ts";
import { localDigits } from "../negotiation.ts";
import { fill, literal, merged, type Part, textOf, withSource } from "../parts.ts";
import { type Decimal, scaled } from "./decimal.ts";
import { digitParts, scale, type Scaled } from "./notation.ts";
import { categoryOf, PLURALS, rangeCategory } from "./plurals.ts";
import { CURRENCIES, type NumberSettings, UNITS } from "./settings.ts";

interface Layers {
  number: Scaled;
  prefix: Part[];
  digits: Part[];
  suffix: Part[];
}

const PADDED = /^([\s\u061c\u200e\u200f\u202a-\u202e]*)(.*?)([\s\u061c\u200e\u200f\u202a-\u202e]*)$/s;
const AFFIX_TOKEN = /[-+~%¤]|(?:'[^']*'|[^-+~%¤'])+/g;
const SYMBOL_OR_SPACE = /[\p{S}\p{Z}]/u;
const SIGNS: Record<string, string | undefined> = { "-": "minusSign", "+": "plusSign", "~": "approximatelySign" };

/** White space and direction marks around a field are literals. */
function field(type: string, value: string): Part[] {
  if (value.length === 1 && value > " " && value <= "~") return [{ type, value }];
  const [, before, core, after] = PADDED.exec(value)!;
  return [literal(before), { type, value: core }, literal(after)].filter(part => part.value);
}

function affixParts(format: NumberSettings, affix: string, textType: string): Part[] {
  if (!affix) return [];
  return (affix.length === 1 ? [affix] : affix.match(AFFIX_TOKEN)!).flatMap(token => {
    if (token === "¤") return field("currency", format.currencySymbol!);
    if (token === "%") return field(format.unit ? "unit" : "percentSign", format.symbols.percentSign);
    const sign = token.length === 1 ? SIGNS[token] : undefined;
    return sign ? field(sign, format.symbols[sign]) : field(textType, token.replaceAll("'", ""));
  });
}

function signOf({ signDisplay }: NumberSettings, { isNegative, digits, special }: Decimal): string {
  const isZero = !digits && special !== "infinity";
  if (signDisplay === "never" || (isZero && (signDisplay === "exceptZero" || signDisplay === "negative"))) return "";
  if (isNegative) return "-";
  return signDisplay === "always" || signDisplay === "exceptZero" ? "+" : "";
}

/** Chooses the positive or negative half of a pattern, and puts a sign in the place of its minus. */
function signedPattern(pattern: string, sign: string): string {
  const [positive, negative] = pattern.split(";");
  if (!sign) return positive;
  if (negative?.includes("-")) return negative.replace("-", sign);
  return negative && sign.endsWith("-") ? sign.slice(0, -1) + negative : sign + positive;
}

function compactPattern(format: NumberSettings, number: Scaled): string | undefined {
  const { forms, value } = number;
  if (typeof forms !== "object") return forms;
  const exact = value.isNegative || Number(number.fraction) ? undefined : forms[number.whole];
  const pattern = exact ?? formOf(forms, categoryOf(PLURALS.get(format.owner)!.cardinal, number));
  return pattern === "0" ? undefined : pattern;
}

function exponentParts({ symbols, numbering }: NumberSettings, exponent: number): Part[] {
  return [
    ...field("exponentSeparator", symbols.exponential),
    ...(exponent < 0 ? field("exponentMinusSign", symbols.minusSign) : []),
    { type: "exponentInteger", value: localDigits(`${Math.abs(exponent)}`, numbering) },
  ];
}

function layers(format: NumberSettings, value: Decimal, approximately = ""): Layers {
  const number = scale(format, format.style === "percent" ? scaled(value, 2) : value);
  const compact = compactPattern(format, number);
  const pattern = signedPattern(compact ?? format.pattern, approximately + signOf(format, number.value));
  const [before, after] = pattern.split(/[#0][#0,.]*/);
  const textType = compact ? "compact" : "literal";
  const prefix = affixParts(format, before, textType);
  // A compact pattern can be a word without digits, such as the French "mille".
  if (after === undefined) return { number, prefix, digits: [], suffix: [] };
  const suffix = affixParts(format, after, textType);
  const digits = digitParts(format, number);
  if (!value.special && (format.notation === "scientific" || format.notation === "engineering")) {
    digits.push(...exponentParts(format, number.exponent));
  }
  return { number, prefix, digits, suffix };
}

/** Separates the letters of a currency from the digits. */
function withAffixes({ prefix, suffix }: Layers, digits: Part[]): Part[] {
  if (prefix.length === 0 && suffix.length === 0) return digits;
  const gap = (affix: Part | undefined, end: number, neighbour: Part | undefined): Part[] => {
    const isTight = affix?.type === "currency" && !SYMBOL_OR_SPACE.test(affix.value.at(end)!);
    return isTight && /integer|fraction/i.test(neighbour?.type ?? "") ? [literal("\u00a0")] : [];
  };
  return [...prefix, ...gap(prefix.at(-1), -1, digits[0]), ...digits, ...gap(suffix[0], 0, digits.at(-1)), ...suffix];
}

function unitPattern({ owner, unit = "percent", unitDisplay = "short" }: NumberSettings, category: string): string {
  const { forms, denominators, per } = UNITS.get(owner)![unitDisplay];
  if (forms[unit]) return formOf(forms[unit], category);
  const [top, bottom] = unit.split("-per-");
  const name = formOf(forms[bottom]!, "one").replace("{0}", "").trim();
  return (denominators[bottom] ?? per.replace("{1}", name)).replace("{0}", formOf(forms[top]!, category));
}

function withName(format: NumberSettings, parts: Part[], category: string): Part[] {
  const { currency } = format;
  if (!currency) return fill(unitPattern(format, category), [parts], text => field("unit", text));
  const name = formOf(CURRENCIES.get(format.owner)!.names[currency] ?? currency, category);
  const pattern = formOf(format.system.currencyName ?? "{0} {1}", category).replace("{1}", name);
  return fill(pattern, [parts], text => field("currency", text));
}

function category(format: NumberSettings, { number }: Layers): string {
  return categoryOf(PLURALS.get(format.owner)!.cardinal, number, number.exponent);
}

/** Adjacent literals are not yet merged. */
export function numberParts(format: NumberSettings, value: Decimal, approximately = ""): Part[] {
  const number = layers(format, value, approximately);
  const parts = withAffixes(number, number.digits);
  return format.hasName ? withName(format, parts, category(format, number)) : parts;
}

export function rangeParts(format: NumberSettings, from: Decimal, to: Decimal): Part[] {
  if (from.special === "nan" || to.special === "nan") throw new RangeError("A range cannot start or end with NaN");
  const [start, end] = [layers(format, from), layers(format, to)];
  const affixes = (side: Layers): string => `${textOf(side.prefix)}0${textOf(side.suffix)}`;
  const hasEqualAffixes = affixes(start) === affixes(end);
  if (hasEqualAffixes && textOf(start.digits) === textOf(end.digits)) {
    return merged(withSource(numberParts(format, from, "~"), "shared"));
  }
  // As in ICU, an affix of one character is repeated.
  const affixLength = [...affixes(start)].length - 1;
  const isShared = hasEqualAffixes && affixLength > 1;
  const isSpaced = (!isShared && affixLength > 0) || start.digits.some(part => part.type === "exponentInteger");
  const { range } = format.system;
  const pattern = isSpaced ? range.replace(/\{0\}(?!\s)/, "{0} ").replace(/(\S)\{1\}/, "$1 {1}") : range;
  const side = (it: Layers, source: string): Part[] =>
    withSource(isShared ? it.digits : withAffixes(it, it.digits), source);
  let parts = fill(pattern, [side(start, "startRange"), side(end, "endRange")]);
  if (isShared) parts = withAffixes(start, parts);
  if (format.hasName) {
    parts = withName(format, parts, rangeCategory(format.owner, category(format, start), category(format, end)));
  }
  return merged(withSource(parts, "shared"));
}
