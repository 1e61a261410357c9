// The functions that reach services, other workers and HTTP servers. Outside steps, a request is a step of its own.

import { describeCall, describeHttp } from "./contents.ts";
import { unfinished } from "./ends.ts";
import type { Call } from "./ends.ts";
import { FinalError, isCancellation, locate, mark, misuse, rememberCalledBug, restoreClass } from "./errors.ts";
import { commitDecision, requireDecision, resumes, takeRevival } from "./operator.ts";
import { readKey, readOptions } from "./options.ts";
import type { Options } from "./options.ts";
import { progressOf } from "./progress/record.ts";
import { requestOnce } from "./progress/requests.ts";
import { isEmittedBefore } from "./progress/retries.ts";
import { noteReply, watchRaces } from "./races.ts";
import type { CallOptions, Message, Outgoing, Step, Task } from "./records.ts";
import { commandRisk, hasUndos, isLibraryKey, noteCommand, noteFailedRoute, request } from "./retries/index.ts";
import { withOwnSecrets } from "./secrets.ts";
import { currentTask, existingTask, nextRequestId, noteChange, scheduler } from "./tasks.ts";

type Native = (...all: unknown[]) => Promise<unknown>;
/** A reply has the facts of its call, because stored runs wait in `callWorker` without variables for them. */
type Sent = { resumes?: number; work?: Call; message?: unknown };

const api = runtime.api as unknown as Record<string, Native>;
const { call: nativeCall, send: nativeSend, spawn: nativeSpawn, cancel: nativeCancel } = api;

async function callWorker(caller: Task, kind: string, send: (options: object) => Promise<unknown>): Promise<unknown> {
  const reply = send({ key: nextRequestId(caller.names, kind), hasUndos: hasUndos(caller) });
  (reply as Sent).resumes = resumes;
  unfinished?.add(((reply as Sent).work = { kind, promise: reply }));
  caller.frame.hasRequests = true;
  caller.frame.writes = (caller.frame.writes ?? 0) + 1;
  try {
    const result = await reply;
    unfinished?.delete((reply as Sent).work!);
    takeRevival();
    noteReply(caller.frame);
    if (result === undefined && "message" in reply) noteCommand(caller.frame, kind, (reply as Sent).message);
    return result;
  } catch (error) {
    unfinished?.delete((reply as Sent).work!);
    caller.frame.workerCall = undefined;
    // One resume covers all the replies that the run has held.
    const isHeld = (reply as Sent).resumes !== resumes && scheduler("calledBug", error) === "rolled back";
    if (takeRevival() || isHeld) return callWorker(caller, kind, send);
    noteFailedRoute(caller.frame, kind);
    locate(error);
    rememberCalledBug(error);
    scheduler("suspendIfUncaught", error);
    restoreClass(error);
    throw isCancellation(error) && (error as Message).passing === undefined && !(error as Message).value ? error : mark(error, "refusal");
  }
}

async function confirmCall(kind: string, risk: string, call: () => Promise<unknown>): Promise<unknown> {
  const advice = "if both are meant, use `--resend`, and make the call in a step with `repeat: true` for later runs";
  const decision = await requireDecision({ name: "" } as Step, "E0364", `calls ${kind}, ${risk} (${advice})`);
  await commitDecision();
  if (decision.action === "fail") throw new FinalError(decision.message);
  return decision.action === "answer" ? decision.value : await call();
}

function callOutsideSteps(caller: Task, kind: string, message: unknown, send: (options: object) => Promise<unknown>): Promise<unknown> {
  const call = (): Promise<unknown> => callWorker(caller, kind, options => Object.assign(send(options), { message }));
  const risk = commandRisk(caller.frame, kind, message);
  return watchRaces(caller.frame, kind, message, risk ? confirmCall(kind, risk, call) : call());
}

function performRequest(caller: Task, outgoing: Outgoing): Promise<unknown> {
  if (caller.step || outgoing.type !== "worker") return request(caller, outgoing);
  const { kind, message, send, options } = outgoing;
  if (options.isOneWay) return send(message, { key: nextRequestId(caller.names, kind) });
  return callOutsideSteps(caller, kind, message, all => send(message, { ...all, timeout: options.timeout }));
}

function dispatch(type: "service" | "worker", kind: string, message: unknown, given: CallOptions, send: Outgoing["send"]): Promise<unknown> {
  const caller = currentTask();
  if (progressOf(caller.frame)) return requestOnce(caller, describeCall(type, kind, message, given, send), performRequest);
  if (caller.step || type === "service") return request(caller, describeCall(type, kind, message, given, send));
  // Stored runs hold the closure below, which a migration finds by this function's name.
  const { timeout } = given;
  return callOutsideSteps(caller, kind, message, options => send(message, { ...options, timeout }));
}

function callHttp(to: Address, message: Message, options: CallOptions & { key?: unknown; retry?: object; otherwise?: unknown } = {}): Promise<unknown> {
  const { timeout, progress, priority, key, retry, otherwise } = options;
  // Ignoring a key would repeat the request.
  if (key !== undefined || otherwise !== undefined || Object.keys(retry ?? {}).length > 0) {
    misuse("E0207", '`key`, `retry` and `otherwise` are options of a step, not of `fetch`; write `step("charge", () => fetch(…), { key })`');
  }
  message = withOwnSecrets(message);
  const caller = currentTask();
  const isKnownKey = (key: string): boolean => isLibraryKey(caller, key);
  const outgoing = describeHttp(message, { timeout, progress, priority }, isKnownKey, (sent, options) => nativeCall(to, sent, options));
  return caller.frame.progress === null ? request(caller, outgoing) : requestOnce(caller, outgoing, performRequest);
}

// `fetch` and the modules of Node.js reach `Http` through this function.
runtime.api.call = callHttp as typeof runtime.api.call;

function kindOfCall(receiver: string, message: unknown): string {
  const type = (message as Message | undefined)?.type;
  return typeof type === "string" ? `${receiver}.${type}` : receiver;
}

function callAddress(to: Address, message: unknown, options: CallOptions): Promise<unknown> {
  const name = String(to);
  if (name === "Http") return callHttp(to, message as Message, options);
  return dispatch(name.includes("/") ? "worker" : "service", kindOfCall(name, message), message, options, (sent, all) => nativeCall(to, sent, all));
}

/** The shard delivers a one-way message, so it is settled once it is sent. */
function sendToAddress(to: Address, message: unknown): void {
  if (String(to) === "Http") message = withOwnSecrets(message as Message);
  const caller = currentTask();
  const kind = kindOfCall(String(to), message);
  const send = (sent: unknown, { key, step, isUndo }: Message): Promise<unknown> => Promise.resolve(nativeSend(to, sent, { key, step, isUndo }));
  void requestOnce(caller, describeCall("worker", kind, message, { isOneWay: true }, send as Outgoing["send"]), performRequest);
}

interface Stub {
  target: unknown;
  key: string | undefined;
  options: Options;
}

/** The property under which the stub of a service has its name. */
const SERVICE_NAME = "#service";

/** JSON turns an `undefined` argument into `null`, so a service needs its position to tell the two apart. */
function withOmitted(type: string, args: unknown[]): Message {
  return { type, args, omitted: [...args.keys()].filter(index => args[index] === undefined) };
}

const STUB: ProxyHandler<Stub> = {
  get({ target, key, options }: Stub, type: string | symbol): unknown {
    // Without these exceptions, awaiting or sending a stub would call it.
    if (typeof type !== "string" || type === "then" || type === "toJSON") return undefined;
    if (type === SERVICE_NAME) return key === undefined ? target : undefined;
    if (key !== undefined && scheduler("isGetter", target, type)) {
      misuse("E0351", `\`${type}\` is a getter, which a stub cannot read; call a method that returns it, or use \`waitForValue(queryOf(…))\``);
    }
    return (...args: unknown[]): unknown => {
      const to = runtime.api.worker(target, key);
      while (args.length > 0 && args[args.length - 1] === undefined) args.pop();
      const message = key === undefined && args.includes(undefined) ? withOmitted(type, args) : { type, args };
      return options.wait === false ? sendToAddress(to, message) : callAddress(to, message, options);
    };
  },
};

export function service(named: string | Message, options?: object): unknown {
  const name = typeof named === "string" ? named : named?.[SERVICE_NAME];
  if (typeof name !== "string") misuse("E0206", '`service` expects a name, as in `service("Bank")`, or an imported service');
  return new Proxy({ target: name, key: undefined, options: readOptions("service", options, ["timeout", "priority", "progress", "wait"]) }, STUB);
}

export function remote(target: unknown, key: unknown, options?: object): unknown {
  if (key === undefined || typeof key === "object") {
    const problem = `but the key is ${key ? "an object" : key}`;
    misuse("E0206", `\`remote\` expects a worker and a key, as in \`remote(Account, "ann")\`, ${problem}; for a service, use \`service(name)\``);
  }
  return new Proxy({ target, key: readKey(key, "a key"), options: options === undefined ? {} : readOptions("remote", options, ["wait"]) }, STUB);
}

function addressOf(name: string): Address {
  if (typeof name !== "string") misuse("E0206", 'expected an address, such as "Bank" or "Cart/ann"');
  const at = name.indexOf("/");
  return at < 0 ? runtime.api.worker(name) : runtime.api.worker(name.slice(0, at), name.slice(at + 1));
}

export function call(to: string, message: unknown, options?: object): Promise<unknown> {
  return callAddress(addressOf(to), message, readOptions("call", options, ["timeout", "priority", "progress"]));
}

export function send(to: string, message: unknown): void {
  sendToAddress(addressOf(to), message);
}

export function emit(value: unknown): void {
  const task = existingTask() ?? (scheduler("earlierProgress") === undefined ? undefined : currentTask());
  const progress = task && progressOf(task.frame);
  if (progress && isEmittedBefore(progress, value)) return;
  noteChange("its `emit`");
  nativeSend(scheduler("address", "outbox"), value);
}

function instanceOf(workflow: unknown, key: unknown): Address {
  return runtime.api.worker(workflow, readKey(key, "the key of a workflow"));
}

export async function start(workflow: unknown, key: unknown, input?: unknown): Promise<void> {
  await callAddress(instanceOf(workflow, key), { type: "#start", input }, {});
}

export function resultOf(workflow: unknown, key: unknown): Promise<unknown> {
  return callAddress(instanceOf(workflow, key), { type: "#result" }, {});
}

export function cancel(worker: unknown, key: unknown, options?: object): void {
  const to = instanceOf(worker, key);
  const given = readOptions("cancel", options, ["within"]);
  const sendCancel = (): Promise<unknown> => Promise.resolve(nativeCancel(to, given));
  // The retry of a dead letter must not cancel what the method has started since.
  void requestOnce(currentTask(), describeCall("worker", `the cancellation of ${String(to)}`, null, { isOneWay: true }, sendCancel), sendCancel);
}

export function spawn(workflow: unknown, input?: unknown, options?: object): Promise<unknown> {
  const startChild = (sent: unknown, all: object): Promise<unknown> => nativeSpawn(workflow, sent, { ...all, result: true });
  return dispatch("worker", `a child ${String(workflow)}`, input, readOptions("spawn", options, ["timeout"]), startChild);
}
