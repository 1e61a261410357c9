// Parses language tags and brings them into their canonical form.

import tables from "../libraries/intl-tags.cjs";
import { isObject } from "./options.ts";
import { lookUp } from "./tables.ts";

interface Language {
  language: string;
  script?: string;
  region?: string;
  variants: string[];
}

export interface Tag extends Language {
  /** The extension `u`. Its attributes have the empty key, and `true` is the empty value. */
  keywords: Map<string, string>;
  /** The other extensions, each with its letter. */
  extensions: string[];
  privateUse: string;
}

export const DEFAULT_LOCALE = "en-US";

const LANGUAGE = /^([a-z]{2,3}|[a-z]{5,8})(?:-([a-z]{4}))?(?:-([a-z]{2}|\d{3}))?((?:-[a-z\d]{5,8}|-\d[a-z\d]{3})*)$/;
const EXTENSION = /^[a-z\d](-[a-z\d]{2,8})+$/;
const UNICODE_EXTENSION = /^u(-[a-z\d]{3,8})*(-[a-z\d][a-z](-[a-z\d]{3,8})*)*$/;
const TRANSFORM_FIELD = /^[a-z]\d(-[a-z\d]{3,8})+$/;
const PRIVATE_USE = /^(-x(-[a-z\d]{1,8})+)?$/;

const VALUE_ALIASES =
  " ca-ethiopic-amete-alem=ethioaa ca-islamicc=islamic-civil kb-yes= kc-yes= kh-yes= kk-yes= kn-yes=" +
  " ks-primary=level1 ks-tertiary=level3 m0-names=prprname ms-imperial=uksystem ";

/** Set by `Intl.Locale`, if the program has it. Returns the tag of an instance. */
let tagOfLocale: (value: unknown) => string | undefined = () => undefined;

export function recognizeLocales(read: typeof tagOfLocale): void {
  tagOfLocale = read;
}

const invalid = (text: string): RangeError => new RangeError(`Incorrect locale information provided: ${text}`);

export function parseLanguage(text: string): Language | undefined {
  const match = LANGUAGE.exec(text.toLowerCase());
  if (!match) return undefined;
  const variants = match[4] ? match[4].slice(1).split("-").sort() : [];
  if (variants.some((variant, index) => variant === variants[index + 1])) return undefined;
  const script = match[2] && match[2][0].toUpperCase() + match[2].slice(1);
  return { language: match[1], script, region: match[3]?.toUpperCase(), variants };
}

/** Replaces a deprecated language, alone or together with another subtag. */
function replaceLanguage(tag: Language): void {
  const apply = (key: string): boolean => {
    const alias = lookUp(tables.languages, key);
    if (alias === undefined) return false;
    const parts = key.split("-");
    const replacement = parseLanguage(alias)!;
    if (parts[0] !== "und") tag.language = replacement.language;
    tag.script ??= replacement.script;
    if (tag.region === undefined || parts.includes(tag.region.toLowerCase(), 1)) tag.region = replacement.region;
    tag.variants = [...tag.variants.filter(variant => !parts.includes(variant)), ...replacement.variants].sort();
    return true;
  };
  if (tag.variants.length > 1) apply(`und-${tag.variants.join("-")}`);
  for (const variant of tag.variants) {
    if (!apply(`${tag.language}-${variant}`)) apply(`und-${variant}`);
  }
  if (tag.region) apply(`${tag.language}-${tag.region.toLowerCase()}`);
  apply(tag.language);
}

export function replaceAliases(tag: Language): void {
  replaceLanguage(tag);
  tag.script &&= lookUp(tables.subtags, tag.script) ?? tag.script;
  tag.variants = tag.variants.map(variant => lookUp(tables.subtags, variant) ?? variant).sort();
  const regions = tag.region && lookUp(tables.subtags, tag.region)?.split(",");
  if (regions) {
    const likely = lookUp(tables.successors, tag.language === "und" ? `und-${tag.script}` : tag.language);
    tag.region = regions.find(region => region === likely) ?? regions[0];
  }
}

export function canonicalValue(key: string, value: string): string {
  return value === "true" ? "" : (lookUp(VALUE_ALIASES, `${key}-${value}`) ?? value);
}

function canonicalTransform(extension: string): string | undefined {
  const [head, ...fields] = extension.split(/-(?=[a-z]\d(?:-|$))/);
  const source = head === "t" ? undefined : parseLanguage(head.slice(2));
  if ((head !== "t" && !source) || !fields.every(field => TRANSFORM_FIELD.test(field))) return undefined;
  if (source) replaceAliases(source);
  const canonical = fields.map(field => `${field.slice(0, 2)}-${lookUp(VALUE_ALIASES, field) ?? field.slice(3)}`);
  return [source ? `t-${baseName(source).toLowerCase()}` : "t", ...canonical.sort()].join("-");
}

function addExtension(tag: Tag, extension: string): boolean {
  if (!EXTENSION.test(extension)) return false;
  if (extension[0] !== "u") {
    const canonical = extension[0] === "t" ? canonicalTransform(extension) : extension;
    if (canonical) tag.extensions.push(canonical);
    return canonical !== undefined;
  }
  const [head, ...keywords] = extension.split(/-(?=[a-z\d]{2}(?:-|$))/);
  if (head !== "u") tag.keywords.set("", [...new Set(head.slice(2).split("-"))].sort().join("-"));
  for (const keyword of keywords) {
    const key = keyword.slice(0, 2);
    if (!tag.keywords.has(key)) tag.keywords.set(key, canonicalValue(key, keyword.slice(3)));
  }
  return UNICODE_EXTENSION.test(extension);
}

export function parseTag(text: string): Tag {
  if (!/^[a-zA-Z\d-]+$/.test(text)) throw invalid(text);
  const lower = text.toLowerCase();
  const end = lower.includes("-x-") ? lower.indexOf("-x-") : lower.length;
  const [base, ...extensions] = lower.slice(0, end).split(/-(?=.-)/);
  const language = parseLanguage(base);
  const letters = new Set(extensions.map(extension => extension[0]));
  const privateUse = lower.slice(end);
  if (!language || letters.size < extensions.length || !PRIVATE_USE.test(privateUse)) throw invalid(text);
  const tag: Tag = { ...language, keywords: new Map(), extensions: [], privateUse };
  if (!extensions.every(extension => addExtension(tag, extension))) throw invalid(text);
  replaceAliases(tag);
  return tag;
}

export function baseName(tag: Language): string {
  return [tag.language, tag.script, tag.region, ...tag.variants].filter(Boolean).join("-");
}

export function formatTag(tag: Tag): string {
  const keywords = [...tag.keywords.keys()].sort().flatMap(key => [key, tag.keywords.get(key)]);
  const unicode = keywords.length > 0 ? [`u-${keywords.filter(Boolean).join("-")}`] : [];
  return [baseName(tag), ...[...tag.extensions, ...unicode].sort()].join("-") + tag.privateUse;
}

function canonicalTag(text: string): string {
  // The name of a locale is canonical, and much cheaper to find than to parse.
  const isKnown = text === DEFAULT_LOCALE || (text.length < 8 && lookUp(tables.existing, text) !== undefined);
  return isKnown ? text : formatTag(parseTag(text));
}

export function canonicalLocales(locales: unknown): string[] {
  if (locales === undefined) return [];
  if (typeof locales === "string") return [canonicalTag(locales)];
  if (locales === null) throw new TypeError("Incorrect locale information provided: null");
  const list: ArrayLike<unknown> = tagOfLocale(locales) === undefined ? Object(locales) : [locales];
  const length = Math.trunc(+list.length);
  const tags = new Set<string>();
  for (let index = 0; index < length; index++) {
    if (!(index in list)) continue;
    const item = list[index];
    if (typeof item !== "string" && !isObject(item)) throw new TypeError("Language ID should be string or object.");
    tags.add(tagOfLocale(item) ?? canonicalTag(`${item}`));
  }
  return [...tags];
}
