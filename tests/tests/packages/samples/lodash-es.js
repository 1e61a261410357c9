import _, { camelCase, cloneDeep, curry, get, groupBy, isEqual, memoize, merge, orderBy, set, uniqueId } from "lodash-es";

const people = [{ name: "Ann", age: 31 }, { name: "Bob", age: 25 }, { name: "Cy", age: 31 }];
const idOf = memoize(name => uniqueId(name));

export function use(round) {
  const nested = { map: new Map([[1, new Set([round])]]), at: new Date(0), bytes: new Uint8Array(2), pattern: /a/g };
  return [
    groupBy(people, "age"),
    orderBy(people, ["age", "name"], ["desc", "asc"]),
    isEqual(cloneDeep(nested), nested),
    merge({ a: [{ b: 1 }] }, set({}, "a[0].c", round)),
    get(people, `[${round}].name`),
    camelCase("déjà vu_all-over"),
    curry((a, b, c) => a + b + c)(1)(2, round),
    _(people).map("age").uniq().sum(),
    [idOf("first"), idOf(`round${round}-`)],
  ];
}
