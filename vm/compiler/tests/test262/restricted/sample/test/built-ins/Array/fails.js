/*---
description: a failing assertion
---*/
assert.sameValue([1, 2].length, 3, "length");
