/*---
description: a fixture, not a test
---*/
throw 1;
