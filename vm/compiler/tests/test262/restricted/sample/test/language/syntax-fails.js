/*---
description: expects a syntax error but compiles
negative:
  phase: parse
  type: SyntaxError
---*/
const a = 1;
