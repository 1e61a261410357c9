/*---
description: tests an excluded feature
---*/
new Proxy({}, {});
