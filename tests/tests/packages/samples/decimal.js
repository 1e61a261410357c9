import Decimal from "decimal.js";

let total = new Decimal("0.1");

export function use(round) {
  total = total.plus("0.2").times(3);
  const results = [total, total.div(7), Decimal.sqrt(2 + round), total.ln(), total.toFixed(1), total instanceof Decimal];
  Decimal.set({ precision: 30 + round, rounding: Decimal.ROUND_HALF_EVEN });
  return results;
}
