// The tables that all locales share. Most are strings of ` KEY=VALUE` entries, which are smaller than objects.

import { flattenZones, likelySubtags, mapValues, read, supplemental } from "./locales-cldr.mjs";
import { ZONE_LINKS } from "./locales-links.mjs";
import { NAMED_CURRENCIES, numbersOf, UNITS } from "./locales-numbers.mjs";

const table = entries => ` ${entries.map(([key, value]) => `${key}=${value}`).join(" ")} `;
const replacements = aliases => Object.entries(aliases).map(([key, it]) => [key, it._replacement.replaceAll(" ", ",")]);

/** Returns the likely region of a language, if a deprecated region with several successors can stand for it. */
function successorRegions(regionAliases) {
  const lists = regionAliases.map(([, list]) => list.split(","));
  const successors = new Set(lists.flatMap(list => list.slice(1)));
  const entries = Object.entries(likelySubtags).map(([tag, likely]) => [tag, likely.split("-")[2]]);
  return entries.filter(([tag, region]) => /^([a-z]{2}|und-[A-Z][a-z]{3})$/.test(tag) && successors.has(region));
}

function tags(existing) {
  const { alias } = supplemental("aliases").metadata;
  const regions = replacements(alias.territoryAlias).filter(([key]) => /^([A-Z]{2}|\d{3})$/.test(key));
  return {
    existing: table(existing),
    languages: table(replacements(alias.languageAlias).map(([key, value]) => [key.toLowerCase(), value])),
    subtags: table([...regions, ...replacements(alias.scriptAlias), ...replacements(alias.variantAlias)]),
    successors: table(successorRegions(regions)),
  };
}

function zones() {
  const { metazoneInfo } = supplemental("metaZones").metaZones;
  const minutes = time => Date.parse(`${time.replace(" ", "T")}Z`) / 60_000;
  const seconds = offset => Number(offset.slice(0, 3)) * 3600 + Number(offset[0] + (offset.slice(4) || 0)) * 60;
  const period = ({ usesMetazone: it }) => {
    const parts = [
      it._mzone,
      it._from && minutes(it._from),
      it._to && minutes(it._to),
      it._dstOffset && seconds(it._dstOffset),
    ];
    return parts.join(",").replace(/,+$/, "");
  };
  const history = flattenZones(metazoneInfo.timezone, Array.isArray);
  const links = ZONE_LINKS.map(entry => entry.split("="));
  return {
    links: Object.fromEntries(links.flatMap(([name, aliases]) => aliases.split(",").map(alias => [alias, name]))),
    metazones: table(history.map(([zone, periods]) => [zone, periods.map(period).join(";")])),
  };
}

function regions(numberings) {
  const { firstDay, minDays, weekendStart, weekendEnd } = supplemental("weekData").weekData;
  const days = data => mapValues(data, day => ["mon", "tue", "wed", "thu", "fri", "sat", "sun"].indexOf(day) + 1);
  const scripts = Object.entries(read("core/scriptMetadata").scriptMetadata);
  const cycles = mapValues(supplemental("timeData").timeData, it => (it._preferred === "h" ? "h12" : "h23"));
  const tables = {
    firstDay: days(firstDay),
    weekendStart: days(weekendStart),
    weekendEnd: days(weekendEnd),
    minDays,
    cycles,
  };
  const calendars = Object.entries(supplemental("calendarPreferenceData").calendarPreferenceData);
  return {
    ...mapValues(tables, data => table(Object.entries(data))),
    calendars: table(calendars).replaceAll("gregorian", "gregory"),
    numberings: table(numberings),
    rightToLeft: scripts.filter(([, it]) => it.rtl === "YES").map(([script]) => script),
  };
}

/** `existing` has a pair of each locale and its kind, and `numberings` of locales and their numbering systems. */
export function sharedTables(existing, numberings) {
  const languages = new Set(existing.map(([tag]) => tag.split("-")[0]));
  /** @param {[string, unknown]} entry */
  const isCommon = ([tag]) => /^(..|und)(-|$)/.test(tag) || languages.has(tag.split("-")[0]);
  const likely = Object.entries(likelySubtags);
  const { fractions } = supplemental("currencyData").currencyData;
  const symbols = (tag, system) => numbersOf(tag).systems[system].symbols;
  return {
    tags: tags(existing),
    zones: zones(),
    regions: { ...regions(numberings), likely: table(likely.filter(isCommon)) },
    "rare-languages": { likely: table(likely.filter(entry => !isCommon(entry))) },
    numbers: {
      digits: table(Object.entries(mapValues(supplemental("numberingSystems").numberingSystems, it => it._digits))),
      // The JSON packages omit the root locale's symbols for these systems. These two locales have almost equal ones.
      symbols: { arab: { ...symbols("ar-EG", "arab"), exponential: "اس" }, arabext: symbols("ps", "arabext") },
      currencyDigits: table(Object.entries(mapValues(fractions, it => (it._digits === "2" ? undefined : it._digits)))),
      currencies: [...NAMED_CURRENCIES].sort().join(" "),
      units: UNITS,
    },
  };
}
