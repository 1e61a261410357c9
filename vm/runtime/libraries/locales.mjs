// Converts Unicode CLDR into the data of `Intl`: a file for each locale of modern coverage, and shared tables.
//
// A locale's file has a JSON text for each section, so that a program parses and keeps only the sections that it uses.
// If the locale has a parent, the text has only the differences, with `null` for what is removed.

import { likelySubtags, mapValues, read, supplemental } from "./locales-cldr.mjs";
import { dateSections } from "./locales-dates.mjs";
import { currenciesOf, listsOf, numbersOf, pluralsOf, unitsOf } from "./locales-numbers.mjs";
import { sharedTables } from "./locales-tables.mjs";

const { parentLocale } = supplemental("parentLocales").parentLocales;
const { effectiveCoverageLevels } = read("core/coverageLevels");
const { defaultContent } = read("core/defaultContent");
const available = read("core/availableLocales").availableLocales.full.filter(tag => tag !== "und");
const modern = new Set(available.filter(tag => effectiveCoverageLevels[tag] === "modern"));

const prefixOf = tag => tag.slice(0, Math.max(0, tag.lastIndexOf("-")));
const isRecord = value => typeof value === "object" && !Array.isArray(value);

function parentOf(tag) {
  const parent = parentLocale[tag] ?? prefixOf(tag);
  const [language, script] = tag.split("-");
  const hasOtherScript = parent === language && script?.length === 4 && !likelySubtags[language].includes(script);
  return modern.has(parent) && !hasOtherScript ? parent : undefined;
}

function difference(own, inherited) {
  if (!isRecord(own) || !isRecord(inherited)) {
    return own === inherited || JSON.stringify(own) === JSON.stringify(inherited) ? undefined : own;
  }
  const removed = mapValues(inherited, (_, key) => (own[key] === undefined ? null : undefined));
  const changes = { ...mapValues(own, (value, key) => difference(value, inherited[key])), ...removed };
  return Object.keys(changes).length > 0 ? changes : undefined;
}

const parents = new Set([...modern].map(parentOf));
const parentSections = new Map();
const numberings = new Map();

function sectionsOf(tag) {
  if (parentSections.has(tag)) return parentSections.get(tag);
  const numbers = numbersOf(tag);
  numberings.set(tag, numbers.numbering);
  const others = { currencies: currenciesOf(tag), units: unitsOf(tag), lists: listsOf(tag) };
  const sections = { numbers, ...dateSections(tag, numbers), ...others };
  if (parents.has(tag)) parentSections.set(tag, sections);
  return sections;
}

function localeFile(tag) {
  const parent = parentOf(tag);
  const sections = parent ? difference(sectionsOf(tag), sectionsOf(parent)) : sectionsOf(tag);
  const quote = value => `'${JSON.stringify(value).replace(/[\\']/g, "\\$&")}'`;
  const lines = Object.entries(sections ?? {}).map(([name, value]) => `${name}:${quote(value)}`);
  if (parent) lines.push(`parent:require("./${parent}.cjs")`);
  if (!parent || pluralsOf(tag) !== pluralsOf(parent)) lines.push(`plurals:${pluralsOf(tag)}`);
  return `module.exports={\n${lines.join(",\n")}\n};\n`;
}

/** Returns pairs such as `zh-TW` and `zh-Hant-TW`. */
function scriptlessAliases() {
  const aliases = new Map();
  for (const tag of [...available, ...defaultContent]) {
    const [, language, script, region] = /^(\w+)-(\w{4})-(\w+)$/.exec(tag) ?? [];
    const alias = `${language}-${region}`;
    const likely = likelySubtags[alias] ?? likelySubtags[language];
    if (likely?.includes(script) && !available.includes(alias) && !defaultContent.includes(alias))
      aliases.set(alias, tag);
  }
  return [...aliases];
}

/** Returns the locale that has the data of a tag. */
const ownerOf = tag => (defaultContent.includes(tag) ? ownerOf(prefixOf(tag)) : tag);

/** Returns pairs of a name and a CommonJS text. */
export function localeFiles() {
  const aliases = scriptlessAliases().map(([alias, tag]) => [alias, ownerOf(tag)]);
  // `f` has a file, `p` has the data of its prefix, and `n` has no data.
  const existing = [
    ...available.map(tag => [tag, modern.has(tag) ? "f" : "n"]),
    ...defaultContent.map(tag => [tag, modern.has(ownerOf(tag)) ? "p" : "n"]),
    ...aliases.map(([alias, tag]) => [alias, modern.has(tag) ? "f" : "n"]),
  ];
  /** @param {string[]} pair */
  const aliasFile = ([alias, tag]) => [`locales/${alias}`, `module.exports=require("./${tag}.cjs");\n`];
  const tableFile = ([name, value]) => [`intl-${name}`, `module.exports=${JSON.stringify(value)};\n`];
  const files = [...modern].map(tag => [`locales/${tag}`, localeFile(tag)]);
  const ownNumberings = [...numberings].filter(([tag, name]) => name !== (numberings.get(prefixOf(tag)) ?? "latn"));
  return [
    ...files,
    ...aliases.filter(([, tag]) => modern.has(tag)).map(aliasFile),
    ...Object.entries(sharedTables(existing, ownNumberings)).map(tableFile),
  ];
}
