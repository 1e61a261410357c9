// The sections of a locale for numbers, units, plurals and lists. `intl/data.ts` has their types.

import { isDeepStrictEqual } from "node:util";
import { byPrefix, localeData, mapValues, pluralForms, supplemental, withPrefix } from "./locales-cldr.mjs";

export const UNITS = `acre bit byte celsius centimeter day degree fahrenheit fluid-ounce foot gallon gigabit gigabyte
  gram hectare hour inch kilobit kilobyte kilogram kilometer liter megabit megabyte meter microsecond mile
  mile-scandinavian milliliter millimeter millisecond minute month nanosecond ounce percent petabyte pound second
  stone terabit terabyte week yard year`.split(/\s+/);

const cardinals = supplemental("plurals")["plurals-type-cardinal"];
const ordinals = supplemental("ordinals")["plurals-type-ordinal"];
const ranges = supplemental("pluralRanges").plurals;

/** The currencies that have names: those that were in use after 2014. */
export const NAMED_CURRENCIES = new Set(
  Object.values(supplemental("currencyData").currencyData.region)
    .flatMap(list => list.flatMap(Object.entries))
    .filter(([, use]) => use._to === undefined || use._to > "2015")
    .map(([code]) => code),
);

/** Returns the patterns for 10³, 10⁴ and so on. */
function compact(patterns) {
  const result = [];
  for (let power = "1000"; patterns?.[`${power}-count-other`]; power += "0") {
    result.push(pluralForms(patterns, `${power}-count-`));
  }
  return result;
}

function numberSystem(data, name) {
  const part = kind => data[`${kind}-numberSystem-${name}`];
  const [decimal, currency] = [part("decimalFormats"), part("currencyFormats")];
  const {
    list: _list,
    superscriptingExponent: _times,
    perMille: _perMille,
    ...symbols
  } = withPrefix(part("symbols"), "");
  return {
    symbols,
    decimal: decimal.standard,
    percent: part("percentFormats").standard,
    currency: currency.standard,
    accounting: currency.accounting,
    currencyName: pluralForms(currency, "unitPattern-count-"),
    range: part("miscPatterns").range,
    short: compact(decimal.short?.decimalFormat),
    long: compact(decimal.long?.decimalFormat),
    shortCurrency: compact(currency.short?.standard),
  };
}

export function numbersOf(tag) {
  const data = localeData("numbers", tag, "numbers").numbers;
  const latin = numberSystem(data, "latn");
  const isOwn = (value, key) => key === "symbols" || (value?.length !== 0 && !isDeepStrictEqual(value, latin[key]));
  const systems = mapValues(withPrefix(data, "symbols-numberSystem-"), (_, name) =>
    name === "latn"
      ? latin
      : mapValues(numberSystem(data, name), (value, key) => (isOwn(value, key) ? value : undefined)),
  );
  return { numbering: data.defaultNumberingSystem, minimumGrouping: Number(data.minimumGroupingDigits), systems };
}

export function currenciesOf(tag) {
  const all = localeData("numbers", tag, "currencies").numbers.currencies;
  return {
    symbols: mapValues(all, ({ symbol }, code) => (symbol === code ? undefined : symbol)),
    narrow: mapValues(all, ({ symbol, "symbol-alt-narrow": narrow }) => (narrow === symbol ? undefined : narrow)),
    names: mapValues(all, (it, code) =>
      NAMED_CURRENCIES.has(code) ? (pluralForms(it, "displayName-count-") ?? it.displayName) : undefined,
    ),
    formats: mapValues(
      all,
      ({ pattern, decimal, group }) => (pattern || decimal || group) && { pattern, decimal, group },
    ),
  };
}

export function unitsOf(tag) {
  const data = localeData("units", tag, "units").units;
  const width = units => {
    const result = { per: units.per.compoundUnitPattern, forms: {}, denominators: {} };
    for (const key in units) {
      const name = key.slice(key.indexOf("-") + 1);
      if (!name.split("-per-").every(part => UNITS.includes(part))) continue;
      result.forms[name] = pluralForms(units[key], "unitPattern-count-");
      if (units[key].perUnitPattern) result.denominators[name] = units[key].perUnitPattern;
    }
    return result;
  };
  return { long: width(data.long), short: width(data.short), narrow: width(data.narrow) };
}

export function listsOf(tag) {
  const patterns = withPrefix(localeData("misc", tag, "listPatterns").listPatterns, "listPattern-type-");
  return mapValues(patterns, it => [it[2], it.start, it.middle, it.end]);
}

/** Translates a relation such as `n % 10 = 2..4,9` into JavaScript. */
function relation(source) {
  const parts = /^(.+?) (!?)= (.+)$/.exec(source.trim());
  if (!parts) throw new Error(`cannot parse the plural rule "${source}"`);
  const [, operand, negation, list] = parts;
  const value = operand.replace("c", "e").replaceAll(" ", "");
  const tests = list.split(",").map(range => {
    const [low, high] = range.split("..");
    return high ? `${value}>=${low}&&${value}<=${high}${value[0] === "n" ? "&&t===0" : ""}` : `${value}===${low}`;
  });
  return `${negation}(${tests.join("||")})`;
}

function pluralRules(rules) {
  const conditions = mapValues(withPrefix(rules, "pluralRule-count-"), rule => rule.split("@")[0].trim() || undefined);
  const branches = Object.entries(conditions).map(([category, condition]) => {
    const alternatives = condition.split(" or ").map(part => part.split(" and ").map(relation).join("&&"));
    return `${alternatives.join("||")}?"${category}":`;
  });
  const categories = JSON.stringify([...Object.keys(conditions).sort(), "other"]);
  return `{categories:${categories},select:(n,i,v,f,t,e)=>${branches.join("")}"other"}`;
}

/** Returns source text, because the rules are functions. */
export function pluralsOf(tag) {
  const pairs = Object.entries(withPrefix(byPrefix(ranges, tag), "pluralRange-start-"));
  const range = pairs
    .filter(([, result]) => result !== "other")
    .map(([key, result]) => [key.replace("-end-", " "), result]);
  const [cardinal, ordinal] = [cardinals, ordinals].map(table => pluralRules(byPrefix(table, tag)));
  return `{cardinal:${cardinal},ordinal:${ordinal},ranges:${JSON.stringify(Object.fromEntries(range))}}`;
}
