// @triggers .toLocaleLowerCase/1 .toLocaleUpperCase/1
// Case mapping for the languages that have rules of their own.

import { defineMembers, thisString } from "../members.ts";
import { canonicalLocales } from "../tags.ts";

const ABOVE = "\u0300-\u0314\u033d-\u0344\u0346\u034a-\u034c\u0350-\u0352\u0357\u035b\u0363-\u036f\u{1d185}-\u{1d189}";
/** The marks that may stand between a letter and its dot. */
const OTHER_MARKS = `(?:(?![${ABOVE}])\\p{Mn})*`;
const DOTTED_I = new RegExp(`I(${OTHER_MARKS})\u0307`, "gu");
const BEFORE_ACCENT = new RegExp(`[IJĮ](?=${OTHER_MARKS}[${ABOVE}])`, "gu");
const SOFT_DOT = new RegExp(`(\\p{Soft_Dotted}${OTHER_MARKS})\u0307`, "gu");

function languageOf(locales: unknown): string | undefined {
  const language = canonicalLocales(locales)[0]?.split("-")[0];
  return language === "az" ? "tr" : language;
}

/** Greek capitals have no accents, but a diaeresis shows that an accent has separated two vowels. */
function withoutGreekAccents(text: string): string {
  return text.replace(/[\u0370-\u03ff\u1f00-\u1fff][\u0300-\u03ff\u1f00-\u1fff]*/g, word => {
    const letters = word.normalize("NFD");
    if (/^η\u0301$/i.test(letters)) return letters;
    const separated = letters.replace(/([αεηουω]\u0301[ιυ])(?![\u0300-\u036f])/gi, "$1\u0308");
    return separated.replace(/[\u0300\u0301\u0304\u0306\u0313\u0314\u0342]/g, "").normalize("NFC");
  });
}

defineMembers(String.prototype, {
  toLocaleLowerCase(locales: unknown = undefined): string {
    let text = thisString(this, "toLocaleLowerCase");
    const language = languageOf(locales);
    if (language === "tr") text = text.replace(DOTTED_I, "i$1").replaceAll("İ", "i").replaceAll("I", "ı");
    if (language === "lt") {
      text = text.replace(/[ÌÍĨ]/g, letter => letter.normalize("NFD")).replace(BEFORE_ACCENT, "$&\u0307");
    }
    return text.toLowerCase();
  },

  toLocaleUpperCase(locales: unknown = undefined): string {
    let text = thisString(this, "toLocaleUpperCase");
    const language = languageOf(locales);
    if (language === "tr") text = text.replaceAll("i", "İ");
    if (language === "lt") text = text.replace(SOFT_DOT, "$1");
    if (language === "el") text = withoutGreekAccents(text);
    return text.toUpperCase();
  },
});
