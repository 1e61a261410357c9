// Mocks that record what they receive.

/** Mocks `Http` with a function of the request and its number. Returns the list of requests, with their keys. */
export async function serve(worker, respond) {
  const requests = [];
  await worker.answer("Http", request => {
    const key = worker.emitted.findLast(({ to }) => to === "Http").key;
    requests.push({ ...request, path: new URL(request.url).pathname.slice(1), key });
    const answer = respond(requests.at(-1), requests.length);
    return typeof answer === "number" ? { status: answer, body: "{}" } : answer && { status: 200, ...answer, body: JSON.stringify(answer.body ?? {}) };
  });
  return requests;
}

/** Mocks a service whose methods all succeed, except those that are given. Returns the list of calls. */
export async function record(worker, name, methods = {}) {
  const calls = [];
  await worker.answer(name, ({ type, args }) => {
    calls.push([type, ...args].join(" "));
    return type in methods ? methods[type](...args) : `${type} ${calls.length}`;
  });
  return calls;
}
