const WORDS = ["Zebra", "äpfel", "apple", "Apple", "file10", "file2", "Öl", "oz"];
const VARIANTS = [["c", "č"], ["l", "ł"], ["o", "ö"], ["ae", "ä"], ["n", "ñ"], ["\u0627", "\u0623"], ["\u0647", "\u0629"]];

export async function work(pause) {
  const collators = [["en"], ["sv"], ["de-u-co-phonebk"], ["en", { numeric: true, caseFirst: "upper" }]].map(
    ([locale, options]) => new Intl.Collator(locale, options),
  );
  const segments = new Intl.Segmenter("en", { granularity: "word" }).segment("It's 3.5 km, isn't it?");
  const iterator = new Intl.Segmenter().segment("e\u0301👩‍👩‍👧🇩🇪")[Symbol.iterator]();
  const firstGrapheme = iterator.next().value;
  const locale = new Intl.Locale("zh-tw-u-hc-h12", { numeric: true });
  await pause();
  return {
    sorted: collators.map(({ compare }) => WORDS.toSorted(compare)),
    matches: ["en", "cs", "pl", "hu", "de", "sv", "es", "ar"].map(language => {
      const { compare } = new Intl.Collator(language, { usage: "search", sensitivity: "base" });
      return VARIANTS.map(([left, right]) => compare(left, right));
    }),
    collation: collators[2].resolvedOptions(),
    compared: ["a".localeCompare("B"), "a".localeCompare("Á", undefined, { sensitivity: "base" })],
    words: [...segments].filter(it => it.isWordLike).map(it => it.segment),
    containing: segments.containing(6),
    graphemes: [firstGrapheme, ...iterator],
    lists: [
      new Intl.ListFormat("en").format(["a", "b", "c", "d"]),
      new Intl.ListFormat("es", { type: "disjunction" }).formatToParts(["siete", "ocho"]),
    ],
    cases: [
      "Iİ".toLocaleLowerCase("tr"),
      "iı".toLocaleUpperCase("az"),
      "Ì".toLocaleLowerCase("lt"),
      "άι".toLocaleUpperCase("el"),
    ],
    locale: [
      `${locale}`,
      `${locale.maximize()}`,
      `${locale.minimize()}`,
      locale.region,
      locale.hourCycle,
      locale.numeric,
    ],
    regions: [
      new Intl.Locale("he").getWeekInfo().weekend,
      new Intl.Locale("he").getTextInfo(),
      `${new Intl.Locale("aaa").maximize()}`,
    ],
    canonical: Intl.getCanonicalLocales(["EN-us", "iw-DD", "sh", "de-u-kn-true-co-phonebk", "en-US", locale]),
    values: [
      Intl.supportedValuesOf("unit"),
      Intl.supportedValuesOf("timeZone").filter(name => name.startsWith("Indian/")),
    ],
  };
}
