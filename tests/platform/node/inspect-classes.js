// Inspects instances of a class in a program that mentions no web API.

import assert from "node:assert";
import util from "node:util";

class Item {
  count = 1;
}

export function work() {
  try {
    assert.deepStrictEqual(new Item(), { count: 2 });
  } catch (error) {
    return [error.code, util.inspect(new Item()), util.format("bad item:", new Item())];
  }
}
