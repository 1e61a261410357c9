// The operations that the driver can request over HTTP. operations.py is the same in Python.

const { createServer } = require("node:http");
const { json } = require("node:stream/consumers");
const { inspect } = require("node:util");
const { report } = require("./report.cjs");

const operations = client => ({
  describe: async (worker, key) => (await client.worker(worker, key).describe()).status,
  call: (worker, key, handler, entry) => client.worker(worker, key).handlers[handler](entry),
  async send(worker, key, message, delay) {
    const options = delay === undefined ? {} : { delayMs: delay * 1000 };
    return (await client.worker(worker, key).send(message, options)).message;
  },
  submit: async (worker, key, handler, entry) => (await client.worker(worker, key).handlers[handler].submit(entry)).id,
  reply: message => client.message(message).reply(),
  cancel: message => client.message(message).cancel(),
  result: async (worker, key, config) => (await client.worker(worker, key).start(config)).result(),
  async join(worker, key, message) {
    const run = await client.worker(worker, key).start(undefined, { message, deliver: true });
    return { run: run.id, created: run.created, reply: await run.message.reply() };
  },
  async follow(worker, key) {
    const run = await client.worker(worker, key).start();
    for await (const { value } of run.output()) report("output", { key, value });
    return run.result();
  },
});

async function perform(client, request) {
  if (request.avoid === process.pid) return { declined: true };
  try {
    return { pid: process.pid, value: await operations(client)[request.operation](...request.arguments) };
  } catch (error) {
    return { error: inspect(error) };
  }
}

exports.listen = client =>
  createServer(async (request, response) => {
    response.end(JSON.stringify(await perform(client, await json(request))));
  }).listen(Number(process.env.PORT), "127.0.0.1");
