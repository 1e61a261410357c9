/*---
description: uses unsupported syntax
---*/
class A {}
