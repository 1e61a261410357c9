// What Node.js 20 lacks, and what it has but Troupe refuses.

function codeOf(run) {
  try {
    return run();
  } catch (error) {
    return `${error.name} ${error.code}`;
  }
}

export const expected = {
  absent: "RangeError E-locale-missing",
  absentRegion: "RangeError E-locale-missing",
  defaultRegion: "de-DE",
  fallback: "de",
  unknown: "en-US",
  supported: ["de"],
  calendar: "RangeError E-unsupported",
  search: "RangeError E-unsupported",
  displayNames: "RangeError E-unsupported",
  offset: ["-03:30", "8:30 PM GMT-3:30"],
  durations: ["1 Stunde, 30 Minuten", "1:05:09.25"],
};

export async function work(pause) {
  // The compiler includes the locales that string literals name.
  const [french, austrian, german] = ["_fr", "_de-AT", "_de-DE"].map(text => text.slice(1));
  const localeOf = locales => codeOf(() => new Intl.NumberFormat(locales).resolvedOptions().locale);
  const offset = new Intl.DateTimeFormat("en", {
    timeZone: "-0330",
    hour: "numeric",
    minute: "numeric",
    timeZoneName: "short",
  });
  await pause();
  return {
    absent: localeOf(french),
    absentRegion: localeOf(austrian),
    defaultRegion: localeOf(german),
    fallback: localeOf([french, "de"]),
    unknown: localeOf("zxx"),
    supported: Intl.NumberFormat.supportedLocalesOf([french, "de"]),
    calendar: codeOf(() => new Intl.DateTimeFormat("en-u-ca-hebrew")),
    search: codeOf(() => new Intl.Collator("sk", { usage: "search" })),
    // troupe-ignore W0041: the error is the subject
    displayNames: codeOf(() => new Intl.DisplayNames("en", { type: "region" })),
    offset: [offset.resolvedOptions().timeZone, offset.format(0)],
    durations: [
      new Intl.DurationFormat("de", { style: "long" }).format({ hours: 1, minutes: 30 }),
      new Intl.DurationFormat("en", { style: "digital" }).format({
        hours: 1,
        minutes: 5,
        seconds: 9,
        milliseconds: 250,
      }),
    ],
  };
}
