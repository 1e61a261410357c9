// Makes a request outside steps as a step of its own.

import { digestOf } from "../contents.ts";
import { isCancellation, mark } from "../errors.ts";
import { NO_OPTIONS } from "../options.ts";
import type { Message, Outgoing, Step, Task } from "../records.ts";
import { nextRequestId } from "../tasks.ts";
import { isSame } from "./contents.ts";
import { request } from "./requests.ts";
import { execute } from "./tries.ts";

const ABORTED_MAX = 16;

/** Returns the step of an aborted write that a new request repeats, as a package does after its own timeout. */
function takeAborted({ frame }: Task, { kind, text }: Outgoing): Step | undefined {
  const at = frame.aborted?.findIndex(({ log }) => log?.requests[0]?.kind === kind && isSame(log.requests[0].text, text, log));
  return at === undefined || at < 0 ? undefined : frame.aborted!.splice(at, 1)[0];
}

/** Retries a request outside steps. An abort or a broken stream ends it, because the script has then seen an error. */
export function requestAlone(caller: Task, outgoing: Outgoing): Promise<unknown> {
  const { promise, resolve, reject } = Promise.withResolvers<unknown>();
  const step = takeAborted(caller, outgoing) ?? ({ name: "", generation: 0, options: NO_OPTIONS, state: "new" } as Step);
  step.id ??= nextRequestId(caller.names, `${outgoing.kind}\0${digestOf(outgoing.text)}`);
  step.caller = caller;
  step.body = async (): Promise<unknown> => {
    try {
      const answer = await request(step, outgoing, promise);
      if (!step.log?.last?.parts || !step.log.last.outcome?.failure) return answer;
      resolve(answer);
    } catch (error) {
      const isFromNode = typeof (error as Message | undefined)?.passing === "boolean";
      if (outgoing.type !== "http" || isCancellation(error) || (isFromNode && !step.log?.last?.parts)) throw error;
      reject(error);
    }
    if (!outgoing.isRead) caller.frame.aborted = [...(caller.frame.aborted ?? []), step].slice(-ABORTED_MAX);
    throw mark(new Error("the request was aborted"), "bug");
  };
  step.promise = promise;
  execute(step).then(resolve, reject);
  return promise;
}
