import { Counter } from "./counter";

test("a counter adds up", async () => {
  const apples = new Counter({ key: "apples" });

  expect(await apples.remote.add(3)).toBe(3);
  expect(await apples.remote.add(4)).toBe(7);
  expect(apples.getState()).toEqual({ total: 7 });
});
