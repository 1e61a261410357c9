// The sections of a locale for dates and times. `intl/data.ts` has their types.

import { byPrefix, flattenZones, localeData, mapValues, pluralForms } from "./locales-cldr.mjs";
import { regionOf, supplemental, withPrefix } from "./locales-cldr.mjs";

const { timeData } = supplemental("timeData");
const { dayPeriodRuleSet } = supplemental("dayPeriods");
const { calendarPreferenceData } = supplemental("calendarPreferenceData");

const STYLES = ["full", "long", "medium", "short"];
const WIDTHS = { 3: "abbreviated", 4: "wide", 5: "narrow" };
const HOUR_CYCLES = { K: "h11", h: "h12", H: "h23", k: "h24" };
const APPENDED = {
  G: ["Era", "era"],
  y: ["Year", "year"],
  M: ["Month", "month"],
  E: ["Day-Of-Week", "weekday"],
  d: ["Day", "day"],
  a: [undefined, "dayperiod"],
  H: ["Hour", "hour"],
  m: ["Minute", "minute"],
  s: ["Second", "second"],
  v: ["Timezone", "zone"],
};
const RELATIVE_UNITS = ["year", "quarter", "month", "week", "day", "hour", "minute", "second"];

const text = pattern => pattern._value ?? pattern;
const styles = patterns => STYLES.map(style => text(patterns[style]));
const hour = time => Number(time.slice(0, 2));

function names({ months, days, eras, dayPeriods }) {
  const result = {};
  for (const [length, width] of Object.entries(WIDTHS)) {
    const era = eras[{ 3: "eraAbbr", 4: "eraNames", 5: "eraNarrow" }[length]];
    result[`G${length}`] = [era[0], era[1]];
    result[`M${length}`] = Object.values(months.format[width]);
    result[`L${length}`] = Object.values(months["stand-alone"][width]);
    result[`E${length}`] = Object.values(days.format[width]);
    result[`c${length}`] = Object.values(days["stand-alone"][width]);
    result[`B${length}`] = withPrefix(dayPeriods.format[width], "");
  }
  return result;
}

export function dateSections(tag, numbers) {
  const calendar = localeData("dates", tag, "ca-gregorian").dates.calendars.gregorian;
  const { fields } = localeData("dates", tag, "dateFields").dates;
  const { availableFormats, appendItems, intervalFormats } = calendar.dateTimeFormats;
  const { intervalFormatFallback, ...intervals } = intervalFormats;
  const region = regionOf(tag);
  const time = timeData[`${tag.split("-")[0]}-${region}`] ?? timeData[region] ?? timeData["001"];
  const periods = byPrefix(dayPeriodRuleSet, tag) ?? {};
  const dates = {
    calendar: calendarPreferenceData[region]?.[0].replace("gregorian", "gregory") ?? "gregory",
    hourCycle: HOUR_CYCLES[time._preferred],
    numbering: numbers.numbering,
    decimals: mapValues(numbers.systems, system => system.symbols?.decimal),
    names: names(calendar),
    periods: mapValues(periods, rule => rule._from && [hour(rule._from), hour(rule._before)]),
    hasNoon: "noon" in periods,
    dateStyles: styles(calendar.dateFormats),
    timeStyles: styles(calendar.timeFormats),
    joiners: styles(calendar["dateTimeFormats-atTime"]?.standard ?? calendar.dateTimeFormats),
    rangeJoiner: text(calendar.dateTimeFormats.medium),
    formats: mapValues(availableFormats, (pattern, skeleton) => (/[-QwW]/.test(skeleton) ? undefined : text(pattern))),
    appended: mapValues(APPENDED, ([item, field]) =>
      (appendItems[item] ?? "{0} ├{2}: {1}┤").replace("{2}", `'${fields[field].displayName.replaceAll("'", "''")}'`),
    ),
    intervals: mapValues(intervals, (patterns, skeleton) =>
      skeleton.includes("-") ? undefined : withPrefix(patterns, ""),
    ),
    intervalFallback: intervalFormatFallback,
  };
  return { dates, zones: zones(tag), relative: relative(fields) };
}

function zones(tag) {
  const data = localeData("dates", tag, "timeZoneNames").dates.timeZoneNames;
  const all = [...flattenZones(data.zone, value => value._type === "zone"), ...Object.entries(data.metazone ?? {})];
  const joined = ({ long, short }) => {
    const forms = [long, short].flatMap(width => [width?.standard, width?.daylight, width?.generic]);
    return forms.join("|").replace(/\|+$/, "").replaceAll("∅∅∅", "") || undefined;
  };
  const { hourFormat, gmtFormat, regionFormat } = data;
  return { hourFormat, gmtFormat, regionFormat, names: mapValues(Object.fromEntries(all), joined) };
}

function relative(fields) {
  const result = {};
  for (const name of RELATIVE_UNITS.flatMap(unit => [unit, `${unit}-short`, `${unit}-narrow`])) {
    const forms = direction =>
      pluralForms(fields[name][`relativeTime-type-${direction}`], "relativeTimePattern-count-");
    result[name] = { ...withPrefix(fields[name], "relative-type-"), future: forms("future"), past: forms("past") };
  }
  return result;
}
