import {
  addBusinessDays, addMonths, eachWeekOfInterval, format, formatDistance, intervalToDuration, parse, parseISO,
  setDefaultOptions,
} from "date-fns";
import { de } from "date-fns/locale/de";

const start = parseISO("2024-01-31T10:30:00+02:00");

export function use(round) {
  const end = addMonths(start, round + 1);
  const results = [
    format(end, "PPPPpp 'week' I"),
    formatDistance(end, start, { addSuffix: true }),
    addBusinessDays(end, 7),
    intervalToDuration({ start, end }),
    eachWeekOfInterval({ start, end }),
    parse("29.02.2024 17:05", "dd.MM.yyyy HH:mm", start),
  ];
  setDefaultOptions({ locale: de });
  return results;
}
