// The reference of `tables.py`: the same rows, indexes and operations in SQLite. It prints the CPU time of each in microseconds.

import { DatabaseSync } from "node:sqlite";

const [file = "", rows = "0"] = process.argv.slice(2);
const count = Number(rows);
const BATCH = 1000;

const database = new DatabaseSync(file);
database.exec(`
  PRAGMA journal_mode = WAL;
  PRAGMA synchronous = OFF;
  PRAGMA cache_size = -8192;
  CREATE TABLE visits (id INTEGER PRIMARY KEY, doctor TEXT, start INTEGER, patient TEXT, row TEXT);
  CREATE INDEX by_doctor ON visits (doctor, start);
  CREATE INDEX by_patient ON visits (patient);
`);
const put = database.prepare("INSERT OR REPLACE INTO visits VALUES (?, ?, ?, ?, ?)");
const get = database.prepare("SELECT row FROM visits WHERE id = ?");
const range = database.prepare("SELECT row FROM visits WHERE (doctor, start) >= (?, ?) ORDER BY doctor, start LIMIT 100");

/** @param {number} id */
function set(id) {
  const note = Buffer.from(crypto.getRandomValues(new Uint8Array(675))).toString("base64");
  const visit = { id, doctor: `doctor-${id % 100}`, patient: `patient-${(id * 7919) % 50_000}`, start: id, cents: id % 97, note };
  put.run(id, visit.doctor, visit.start, visit.patient, JSON.stringify(visit));
}

/**
 * Returns the CPU time of an operation, which runs in transactions of a batch each.
 * @param {number} times
 * @param {(number: number) => unknown} operation
 * @returns {number}
 */
function measure(times, operation) {
  const before = process.cpuUsage();
  for (let first = 0; first < times; first += BATCH) {
    database.exec("BEGIN");
    for (let number = first; number < Math.min(first + BATCH, times); number++) operation(number);
    database.exec("COMMIT");
  }
  const { user, system } = process.cpuUsage(before);
  return (user + system) / times;
}

const randomId = () => Math.floor(Math.random() * (count - 10_000));

/**
 * Measures reads whose pages are in the operating system's cache.
 * @param {number} times
 * @param {(id: number) => unknown} read
 * @returns {number}
 */
function measureReads(times, read) {
  const ids = Array.from({ length: times }, randomId);
  ids.forEach(read);
  return measure(times, number => read(ids[number] ?? 0));
}

const times = {
  insert: measure(count, set),
  get: measureReads(50_000, id => JSON.parse(String(get.get(id)?.row))),
  range: measureReads(2000, id => range.all(`doctor-${id % 100}`, id).map(({ row }) => JSON.parse(String(row)))),
  set: measure(50_000, () => set(randomId())),
};
console.log(JSON.stringify(times));
