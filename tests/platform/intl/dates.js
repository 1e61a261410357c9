const TIME = Date.UTC(2026, 6, 5, 22, 4, 9, 678);
const HOUR = 3_600_000;

const OPTIONS = [
  undefined,
  { dateStyle: "full", timeStyle: "long", timeZone: "america/new_york" },
  { dateStyle: "short", timeStyle: "short", hourCycle: "h23", timeZone: "Asia/Kolkata" },
  { weekday: "short", month: "long", day: "numeric", hour: "numeric", minute: "2-digit", hour12: true },
  { hour: "numeric", minute: "2-digit", hour12: false },
  { era: "short", year: "2-digit", month: "2-digit", day: "2-digit", timeZoneName: "long", timeZone: "Europe/Dublin" },
  { minute: "2-digit", second: "2-digit", fractionalSecondDigits: 2, numberingSystem: "deva" },
  { hour: "numeric", minute: "numeric", dayPeriod: "long", timeZoneName: "longOffset", timeZone: "Australia/Adelaide" },
];

function errorOf(run) {
  try {
    return run();
  } catch (error) {
    return error.name;
  }
}

export async function work(pause) {
  const formats = ["en-US", "en-GB", "de-DE", "ja", "zh-TW"].flatMap(locale =>
    OPTIONS.map(options => new Intl.DateTimeFormat(locale, options)),
  );
  const { format: bound } = Intl.DateTimeFormat("de", { month: "long" });
  await pause();
  const days = new Intl.DateTimeFormat("en", { dateStyle: "medium" });
  const hours = new Intl.DateTimeFormat("de", { dateStyle: "medium", timeStyle: "short" });
  const date = new Date(TIME);
  const berlin = { timeZone: "Europe/Berlin", timeZoneName: "short" };
  const ancient = { timeZone: "America/Phoenix", era: "short" };
  return {
    texts: formats.map(format => format.format(TIME)),
    parts: formats.slice(0, OPTIONS.length).map(format => [format.formatToParts(date), format.resolvedOptions()]),
    bound: bound(date),
    ranges: [0, 1, 30, 1000, 9000].flatMap(span => [days, hours].map(it => it.formatRange(TIME, TIME + span * HOUR))),
    rangeParts: days.formatRangeToParts(TIME, TIME + 48 * HOUR),
    transition: [0, 1].map(ms => new Date(Date.UTC(2026, 2, 29, 1) - ms).toLocaleTimeString("de", berlin)),
    extremes: [-8.64e15, -62_198_755_200_000, 8.64e15].map(time => new Date(time).toLocaleString("en", ancient)),
    calendars: ["buddhist", "indian", "roc"].flatMap(calendar =>
      [TIME, Date.UTC(2024, 2, 20), Date.UTC(1900, 2, 22)].map(time =>
        new Date(time).toLocaleString("en", { calendar }),
      ),
    ),
    methods: [
      date.toLocaleString(),
      date.toLocaleDateString(),
      date.toLocaleTimeString(),
      date.toLocaleString("en-US", { timeZone: "Asia/Tokyo" }),
      date.toLocaleDateString("de-DE", { hour: "numeric" }),
      new Date(NaN).toLocaleDateString("de"),
    ],
    errors: [
      errorOf(() => days.format(NaN)),
      errorOf(() => new Intl.DateTimeFormat("en", { timeZone: "Mars/Olympus" })),
      errorOf(() => new Intl.DateTimeFormat("en", { dateStyle: "long", year: "numeric" })),
      errorOf(() => date.toLocaleDateString("en", { timeStyle: "short" })),
      errorOf(() => new Intl.DateTimeFormat("en_US")),
    ],
  };
}
