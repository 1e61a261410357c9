import ms from "ms";

export function use(round) {
  return [ms(`${round + 0.5} days`), ms("-3h"), ms(60_000 * (round + 1)), ms(7_200_000, { long: true }), ms("soon")];
}
