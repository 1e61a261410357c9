/*---
description: requires sloppy mode
flags: [noStrict]
---*/
x = 1;
