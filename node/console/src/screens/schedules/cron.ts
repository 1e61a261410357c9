// Describes the value of a `schedule` option in words.
import cronstrue from "cronstrue";

export interface Cron {
  zone: string;
  expression: string;
  /** The description, or the expression itself if it cannot be described. */
  words: string;
}

export function describeCron(schedule: string): Cron {
  const [, zone = "UTC", expression = schedule] = /^\s*TZ=(\S+)\s+(.*)$/.exec(schedule) ?? [];
  // A `+` before the day of the week requires both day fields to match, instead of either.
  const options = { use24HourTimeFormat: true, logicalAndDayFields: expression.includes("+") };
  try {
    return { zone, expression, words: cronstrue.toString(expression.replace("+", ""), options) };
  } catch {
    return { zone, expression, words: expression };
  }
}
