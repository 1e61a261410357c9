/*---
description: throws the expected error
negative:
  phase: runtime
  type: RangeError
---*/
[].length = -1;
