// The calendars that follow from the Gregorian one by simple arithmetic. Their names and patterns are those of `en-US`.

export interface CalendarDate {
  /** 0 before the calendar's epoch, and otherwise 1. */
  era: number;
  /** The year within the era. */
  year: number;
  /** From 0. */
  month: number;
  day: number;
}

interface Calendar {
  /** `date` has the month and day of the Gregorian `year`. */
  convert(date: Date, year: number): CalendarDate;
  eras: string[];
  months?: string[];
}

function withMonthOf(date: Date, era: number, year: number): CalendarDate {
  return { era, year, month: date.getUTCMonth(), day: date.getUTCDate() };
}

export function gregorian(date: Date, year: number): CalendarDate {
  return year > 0 ? withMonthOf(date, 1, year) : withMonthOf(date, 0, 1 - year);
}

const isLeapYear = (year: number): boolean => year % 4 === 0 && (year % 100 !== 0 || year % 400 === 0);

/** The year begins on the 81st Gregorian day. Its first month has the leap day, and the next five have 31 days. */
function indian(date: Date, year: number): CalendarDate {
  const lengthOf = (it: number): number => (isLeapYear(it) ? 366 : 365);
  const sample = isLeapYear(year) ? 2000 : 2001;
  let day = (Date.UTC(sample, date.getUTCMonth(), date.getUTCDate()) - Date.UTC(sample, 0, 81)) / 86_400_000;
  const start = day < 0 ? year - 1 : year;
  if (day < 0) day += lengthOf(start);
  const lengths = [lengthOf(start) - 335, 31, 31, 31, 31, 31];
  let month = 0;
  while (day >= (lengths[month] ?? 30)) day -= lengths[month++] ?? 30;
  return { era: 1, year: start - 78, month, day: day + 1 };
}

export const ENGLISH_CALENDARS: Record<string, Calendar | undefined> = {
  buddhist: { convert: (date, year) => withMonthOf(date, 1, year + 543), eras: ["", "BE"] },
  indian: {
    convert: indian,
    eras: ["", "Śaka"],
    months: "Chaitra Vaisakha Jyaistha Asadha Sravana Bhadra Asvina Kartika Agrahayana Pausa Magha Phalguna".split(" "),
  },
  roc: { convert: (date, year) => gregorian(date, year - 1911), eras: ["B.R.O.C.", "Minguo"] },
};
