const OPTIONS = [
  undefined,
  { style: "currency", currency: "usd", currencySign: "accounting" },
  { style: "currency", currency: "JPY", currencyDisplay: "name" },
  { style: "currency", currency: "CHF", notation: "compact" },
  { style: "percent", signDisplay: "exceptZero", maximumFractionDigits: 1, roundingMode: "floor" },
  { style: "unit", unit: "megabyte-per-second", unitDisplay: "long" },
  { notation: "compact", compactDisplay: "long" },
  { notation: "engineering", maximumSignificantDigits: 3 },
  { minimumFractionDigits: 2, maximumFractionDigits: 2, roundingIncrement: 5, useGrouping: false },
];
const VALUES = [-0, 1, -1234.565, 999_999, NaN, "12345678901234567890.125"];

export async function work(pause) {
  const formats = ["en-IN", "fr", "ar-EG"].flatMap(locale => OPTIONS.map(it => new Intl.NumberFormat(locale, it)));
  const ordinals = new Intl.PluralRules("en", { type: "ordinal" });
  const relative = new Intl.RelativeTimeFormat("ru", { numeric: "auto" });
  await pause();
  const first = formats.slice(0, OPTIONS.length);
  return {
    texts: formats.map(format => VALUES.map(format.format)),
    parts: first.map(format => [format.formatToParts(-12345.678), format.resolvedOptions()]),
    ranges: first.map(format => [format.formatRange(3, 5000), format.formatRange(3, 3)]),
    ordinals: [1, 2, 3, 11, 22, 103].map(number => ordinals.select(number)),
    cardinals: [1, 2, 5, 21, 1.5].map(number => new Intl.PluralRules("ru").select(number)),
    relative: [-2, -0, 1, 5, -21, 1.5].map(number => relative.format(number, "days")),
    relativeParts: new Intl.RelativeTimeFormat("en", { style: "short" }).formatToParts(-1234.5, "month"),
    methods: [
      (1234567.891).toLocaleString(),
      (-0.0005).toLocaleString(),
      (1234.5).toLocaleString("fr", { style: "currency", currency: "EUR" }),
      (2n ** 70n).toLocaleString("en-IN"),
      [1234.5, null, new Date(0)].toLocaleString("fr"),
    ],
  };
}
