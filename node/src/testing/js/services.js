// The responses of a mock service other than a reply: an error, or a report that the request is in progress.

import { show } from "troupe:format";

export class Refusal {
  constructor(status, message, body) {
    if (!(Number.isInteger(status) && status >= 100 && status < 600)) {
      throw new TypeError(`\`refuse\` needs a code such as 404, or an Error, got ${show(status)}`);
    }
    Object.assign(this, { status, message: message ?? `the service said ${status}`, body });
  }
}

export class Work {
  constructor(time, progress) {
    if (typeof time !== "string") throw new TypeError(`\`working\` needs a duration such as "30s", got ${show(time)}`);
    Object.assign(this, { time, progress });
  }
}

/** An error that a mocked worker throws. Like a real one, it passes on its name, its message and its own properties. */
export class Thrown {
  constructor(error) {
    this.fields = { ...error, name: error.name, message: error.message };
  }
}

/** Returns the error of a service, `refuse(404, "gone")`, or that of a worker, `refuse(new RangeError("sold out"))`. */
export const refuse = (status, message, body) =>
  status instanceof Error ? new Thrown(status) : new Refusal(status, message, body);

/** Reports that the request is in progress, so that it is not retried for `time`: `working("30s", { percent: 10 })`. */
export const working = (time, progress) => new Work(time, progress);

/** Returns the handler for a mock: a function from request to reply, or an object with the methods of a `remote` stub. */
export function handlerOf(mock) {
  if (typeof mock === "function") return mock;
  if (mock === null || typeof mock !== "object") {
    throw new TypeError(`\`answer\` needs a function from request to reply, or an object of methods, got ${show(mock)}`);
  }
  return (request, { to }) => {
    const name = request?.type;
    if (typeof mock[name] !== "function" || mock[name] === Object.prototype[name]) {
      throw new TypeError(`the mock of ${to} has no method for ${show(request)}; add one that is named after the request's \`type\``);
    }
    // As in an actor, a method that returns nothing replies with `null`.
    return (Array.isArray(request.args) ? mock[name](...request.args) : mock[name](request)) ?? null;
  };
}
