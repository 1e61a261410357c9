// Stands in for `node:fs` in tests that read fixtures. A worker's modules have no directories, so names identify files.

const fixtures = require("./fixtures.json");

function readFileSync(path, encoding) {
  const name = String(path).split("/").at(-1);
  if (!Object.hasOwn(fixtures, name)) throw new Error(`${name} is not among the fixtures`);
  return encoding ? fixtures[name] : Buffer.from(fixtures[name]);
}

exports.readFileSync = readFileSync;
exports.statSync = () => ({ isFile: () => true, isDirectory: () => false });
