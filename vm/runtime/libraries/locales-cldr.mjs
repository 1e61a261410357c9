// Reads the JSON packages of Unicode CLDR.

import { readFileSync } from "node:fs";

export const read = path =>
  JSON.parse(readFileSync(new URL(`node_modules/cldr-${path}.json`, import.meta.url), "utf8"));
export const supplemental = name => read(`core/supplemental/${name}`).supplemental;
export const localeData = (group, tag, name) => read(`${group}-full/main/${tag}/${name}`).main[tag];

/** Maps the values of an object. The results `undefined` are left out. */
export function mapValues(object, change) {
  const entries = Object.entries(object ?? {}).map(([key, value]) => [key, change(value, key)]);
  return Object.fromEntries(entries.filter(([, value]) => value !== undefined));
}

/** Returns the properties that have a prefix, without it. Alternative forms are left out. */
export function withPrefix(object, prefix) {
  const result = {};
  for (const key in object) {
    if (key.startsWith(prefix) && !key.includes("-alt-")) result[key.slice(prefix.length)] = object[key];
  }
  return result;
}

/** Returns the forms of a text by plural category, or one string if they are all equal. */
export function pluralForms(object, prefix) {
  const { other, ...rest } = withPrefix(object, prefix);
  const different = Object.entries(rest).filter(([, text]) => text !== other);
  return different.length > 0 ? { ...Object.fromEntries(different), other } : other;
}

export const { likelySubtags } = supplemental("likelySubtags");

export function regionOf(tag) {
  const [language, ...rest] = tag.split("-");
  const likely = likelySubtags[`${language}-${rest[0]}`] ?? likelySubtags[language];
  return rest.find(part => /^([A-Z]{2}|\d{3})$/.test(part)) ?? likely.split("-")[2];
}

/** Looks a tag up in a table, and then its prefixes. */
export function byPrefix(table, tag) {
  return table[tag] ?? (tag.includes("-") ? byPrefix(table, tag.slice(0, tag.lastIndexOf("-"))) : undefined);
}

/** Returns the values in a tree of time zones, by their paths. */
export function flattenZones(tree, isLeaf, prefix = "") {
  return Object.entries(tree ?? {}).flatMap(([key, value]) =>
    isLeaf(value) ? [[prefix + key, value]] : flattenZones(value, isLeaf, `${prefix}${key}/`),
  );
}
