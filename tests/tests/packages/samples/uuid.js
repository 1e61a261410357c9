import { parse, stringify, v1, v3, v4, v5, v7, validate, version } from "uuid";

const seen = new Set();
let last = "";

export function use(round) {
  const [random, ordered] = [v4(), v7()];
  const isLater = ordered > last;
  last = ordered;
  return [
    [random, ordered, v1()].map(id => [validate(id), version(id), stringify(parse(id)) === id]),
    seen.add(random).size,
    isLater,
    v5(`é${round}.example.com`, v5.DNS),
    v3(`é${round}.example.com`, v3.DNS),
  ];
}
