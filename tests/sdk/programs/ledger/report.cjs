const { writeSync } = require("node:fs");

/** Prints an event for the driver. Jest would decorate and delay the output of `console.log`. */
exports.report = (event, fields) => writeSync(1, `${JSON.stringify({ event, ...fields })}\n`);
