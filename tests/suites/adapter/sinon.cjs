// Loads Sinon on first use, because it sets a timer while it loads, which a deploy does not allow.

exports.mock = (...values) => require("sinon").mock(...values);
exports.spy = (...values) => require("sinon").spy(...values);
exports.stub = (...values) => require("sinon").stub(...values);
exports.useFakeTimers = (...values) => require("sinon").useFakeTimers(...values);
