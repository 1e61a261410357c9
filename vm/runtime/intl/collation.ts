// Resolves the options of `Intl.Collator`. The VM has the tables of all locales.

import { keyword, matchLocale, nameOf } from "./negotiation.ts";
import { checkMatcher, choice, coerceOptions, flag, identifier, unsupported } from "./options.ts";
import { lookUp } from "./tables.ts";
import { canonicalLocales } from "./tags.ts";

const collate = native("collate");

export interface Collation {
  locale: string;
  usage: string;
  sensitivity: string;
  ignorePunctuation: boolean;
  collation: string;
  numeric: boolean;
  caseFirst: string;
  /** The locale with all keywords, for the VM. */
  table: string;
}

const USAGES = ["sort", "search"];
const CASE_ORDERS = ["upper", "lower", "false"];
const SENSITIVITIES = ["base", "accent", "case", "variant"];
const TAILORINGS =
  " ar=compat bn=trad de=phonebk es=trad fi=trad ja=unihan kn=trad ko=unihan ln=phonetic si=dict sv=trad vi=trad" +
  " zh=pinyin,stroke,unihan,zhuyin ";

/** The languages that keep their own letters apart in a search. The others search by the root order, in which `č` is a `c`. */
const OWN_SEARCH = "az bs ca da de es fi fo gl hr is ko nb nn no smn sv tr".split(" ");
/** The languages whose rules for a search differ from both of those. */
const UNKNOWN_SEARCH = ["kl", "se", "sk"];
/** The Arabic letters that a search takes for variants of another. */
const VARIANTS: Record<string, string> = {
  "\u0622": "\u0627", "\u0623": "\u0627", "\u0625": "\u0627", "\u0624": "\u0648", "\u0626": "\u064a", "\u0649": "\u064a", "\u0629": "\u0647",
};

export const COLLATIONS = "compat dict emoji eor phonebk phonetic pinyin stroke trad unihan zhuyin".split(" ");

export function collationsOf(language: string): string[] {
  return ["emoji", "eor", ...(lookUp(TAILORINGS, language)?.split(",") ?? [])].sort();
}

export function collationOf(locales: unknown, input: unknown): Collation {
  const requested = canonicalLocales(locales);
  const options = coerceOptions(input);
  const usage = choice(options, "usage", USAGES) ?? "sort";
  checkMatcher(options);
  const collationOption = identifier(options, "collation");
  const numericOption = flag(options, "numeric")?.toString();
  const caseOption = choice(options, "caseFirst", CASE_ORDERS);
  const match = matchLocale(requested, undefined);
  const language = match.base.split("-")[0];
  let collation = keyword(match, "co", collationOption, name => collationsOf(language).includes(name));
  const caseFirst =
    keyword(match, "kf", caseOption, order => CASE_ORDERS.includes(order)) ??
    (language === "da" || language === "mt" ? "upper" : "false");
  const numeric = keyword(match, "kn", numericOption, value => value === "" || value === "false") === "";
  if (usage === "search" && UNKNOWN_SEARCH.includes(language)) throw unsupported(`searching in the language "${language}"`, 'use `usage: "sort"`');
  if (usage === "search") collation = undefined;
  // The VM has no tables for searching. In German, they equal those of the phone book.
  const tailoring = usage === "search" && language === "de" ? "phonebk" : collation;
  const isRoot = usage === "search" && !OWN_SEARCH.includes(language) && !match.base.startsWith("sr-Latn");
  return {
    locale: nameOf(match),
    usage,
    sensitivity: choice(options, "sensitivity", SENSITIVITIES) ?? "variant",
    ignorePunctuation: flag(options, "ignorePunctuation") ?? language === "th",
    collation: collation ?? "default",
    numeric,
    caseFirst,
    table: `${isRoot ? "en" : match.base}-u${tailoring ? `-co-${tailoring}` : ""}-kf-${caseFirst}-kn-${numeric}`,
  };
}

function withoutVariants(text: string): string {
  return text.replace(/[\u0622-\u0626\u0629\u0649]/g, letter => VARIANTS[letter]);
}

export function compare(collation: Collation, left: string, right: string): number {
  if (collation.usage === "search" && (collation.sensitivity === "base" || collation.sensitivity === "case")) {
    [left, right] = [withoutVariants(left), withoutVariants(right)];
  }
  return collate(left, right, collation.table, collation.sensitivity, collation.ignorePunctuation);
}
