// The schedules of an actor. They are a named state, so they are visible, and survive migrations and restarts.
//
// The timer of a schedule only sends messages to its actor, so a method that fails delays no later time. One due time is in
// the mailbox at most, and the others wait in a backlog, where they delay no other method.
//
// A method that throws in its first turn leaves no trace in the heap. A schedule with a backlog therefore sends a *probe*: a
// message that calls nothing, and whose arrival proves that the due time before it has left the mailbox.

import { misuse } from "./errors.ts";
import { readOptions, requireOption } from "./options.ts";
import type { Options } from "./options.ts";
import { instanceId, noteChange, scheduler } from "./tasks.ts";

const STATE = { as: "schedules" };
/** The delay after which a time counts as missed, as for workflows. */
const MISSED_AFTER = 60_000;
/** The age at which a probe is sent again, because a full mailbox may have refused it. */
const PROBE_AGAIN_AFTER = 3_600_000;
/** The id of a schedule that a restart has passed on, which loses all hidden properties. */
const INHERITED = "inherited";
/** The number of schedules whose backlogs one turn continues. */
const DRAINED_MAX = 16;
const INTERVAL_MIN = 1000;
/** How long before a distant time it is computed again, in case the rules of its time zone have changed. */
const REVIEW_BEFORE = 26 * 3_600_000;
/** The longest delay of a timer: 100 years. */
const DELAY_MAX = 36_525 * 86_400_000;
const TIMES = ["cron", "every", "at", "after"];

const { send } = runtime.api;
const setTimer = setTimeout as unknown as (callback: (name: string) => void, delay: string, name: string) => number;

interface Recurrence {
  method: string;
  args: unknown[];
  /** With `args`, the version of the method for which they were given. An earlier release has recorded none. */
  signature?: string | null;
  cron?: string;
  timeZone?: string;
  every?: number;
}

/** Consecutive due times, with the options that their schedule had then. */
interface Range extends Recurrence {
  first: Date;
  last: Date;
}

interface Schedule extends Recurrence {
  overlap?: "allow" | "skip";
  missed?: "all" | "one" | "skip";
  /** `null` once the last time is due. */
  next: Date | null;
  /** The due time whose message has been sent, but has not started a call. */
  sent?: Date;
  /** The due times that have not been sent, oldest first. It is never empty. */
  backlog?: Range[];
  lastSkipped?: Date;
  /** If it is named after a renamed method, the method's other names. Code from before the rename finds it by them. */
  aliases?: string[];

  // The other properties are hidden.

  /** The probe that the backlog waits for. */
  probe?: { id: string; sentAt: number };
  /** With `missed: "one"`, whether its last message was dropped for a later time. */
  hasYielded?: boolean;
  /** With `overlap: "skip"`, the number of running calls. A replacement of the schedule shares the object. */
  calls?: { running: number };
  /** With a `timeZone`, the time after `next` by the same time zone rules. */
  following?: number;
  /** Tells its messages from those of a deleted schedule of the same name. */
  id: string;
  timer?: number;
}

type Schedules = Record<string, Schedule>;

/** Earlier releases sent no time. */
type DueTime = [name: string, id: string, time?: number];
/** No schedule has the id `false`, so the runtime of an earlier release ignores a probe after a rollback. */
type Probe = [name: string, id: false, probe: string];

/** The property `schedule` of a message. The shard wraps that of a dead letter when it is retried. */
export type Tick = DueTime | Probe | { retried: DueTime };

/** The names of the schedules that have a backlog, and whose times are called in one common order. */
const behind = new Set<string>();

function hide<Name extends keyof Schedule>(own: Schedule, name: Name, value: Schedule[Name]): void {
  Object.defineProperty(own, name, { value, writable: true, configurable: true, enumerable: false });
}

function newId(): string {
  return Math.random().toString(36).slice(2, 10);
}

function existing(): Schedules | undefined {
  return scheduler<Schedules>("namedState", STATE);
}

function find(name: string): Schedule | undefined {
  const all = existing();
  return all && Object.hasOwn(all, name) ? all[name] : undefined;
}

/** Returns the present and the former names of a method, and none for any other name. */
function namesOf(method: string): string[] {
  if (!scheduler("isHandler", method)) return [];
  return [method, ...scheduler("formerMethods", method).split(" ").filter(Boolean)];
}

/** A schedule that is named after its method stays under its first name, which its timer and its messages use. */
function storedName(given: string): string {
  const names = find(given) ? [] : namesOf(given);
  if (names.length === 0) return given;
  const all = existing() ?? {};
  return names.find(name => names.includes(find(name)?.method ?? "")) ??
    Object.keys(all).find(name => all[name]!.aliases?.some(alias => names.includes(alias))) ?? given;
}

function arm(name: string, own: Schedule): void {
  let delay = (own.next?.getTime() ?? 0) - Date.now();
  if (own.timeZone && delay > 2 * REVIEW_BEFORE) delay -= REVIEW_BEFORE;
  // As a number, a delay of decades would be taken for a timestamp.
  const duration = `${Math.min(Math.max(delay, 0), DELAY_MAX)}ms`;
  // Outside all scopes, no cancellation of a handler clears the timer.
  own.timer = own.next ? runtime.runIn(undefined as never, () => setTimer(fire, duration, name)) : undefined;
}

/** Returns the state, in which a restarted actor finds the schedules of its previous run. */
export function open(): Schedules {
  const known = existing();
  if (known) return known;
  const all = scheduler<Schedules>("namedState", STATE, {})!;
  for (const [name, own] of Object.entries(all)) {
    hide(own, "id", own.id ?? INHERITED);
    hide(own, "timer", undefined);
    arm(name, own);
    if (own.backlog && isOrdered(own)) behind.add(name);
    sendProbe(name, own);
  }
  return all;
}

function timeAfter({ cron, timeZone, every }: Recurrence, time: number): Date | null {
  if (every !== undefined) return new Date(time + every);
  const next = cron === undefined ? undefined : scheduler("nextTime", timeZone ? `TZ=${timeZone} ${cron}` : cron, time);
  return next === undefined ? null : new Date(next);
}

/** Sets the first time after `time`. If new time zone rules have postponed the time that was just sent, it is not repeated. */
function advance(own: Schedule, time: number, expected?: number): void {
  own.next = timeAfter(own, time);
  if (!own.timeZone || !own.next) return;
  const following = timeAfter(own, own.next.getTime())?.getTime();
  if (expected && following && Math.abs(following - expected) < Math.abs(own.next.getTime() - expected)) {
    return advance(own, own.next.getTime());
  }
  hide(own, "following", following);
}

/** Returns the last time from `first` up to `limit`. It bisects, because an outage can span millions of times. */
function lastTime(times: Recurrence, first: Date, limit: number): Date {
  if (times.every !== undefined) return new Date(limit - ((limit - first.getTime()) % times.every));
  let last = first;
  let end = limit;
  while (last.getTime() < end) {
    const middle = Math.floor((last.getTime() + end) / 2);
    const next = timeAfter(times, middle);
    if (next && next.getTime() <= end) last = next;
    else end = middle;
  }
  return last;
}

function hasSameTimes(one: Recurrence, other: Recurrence): boolean {
  return one.cron === other.cron && one.timeZone === other.timeZone && one.every === other.every;
}

/** Compares arrays and plain objects by their contents, and all else by identity. */
function isEqual(one: unknown, other: unknown): boolean {
  if (Object.is(one, other)) return true;
  if (!one || !other) return false;
  const prototype: unknown = Object.getPrototypeOf(one);
  if (prototype !== Object.getPrototypeOf(other) || (prototype !== Array.prototype && prototype !== Object.prototype)) return false;
  const names = Object.keys(one);
  return names.length === Object.keys(other).length &&
    names.every(name => Object.hasOwn(other, name) && isEqual((one as Options)[name], (other as Options)[name]));
}

/** Advances a schedule beyond the present, and returns the last time that is due. */
function passDueTimes(own: Schedule, first: Date): Date {
  advance(own, first.getTime(), own.following);
  if (!own.next || own.next.getTime() > Date.now()) return first;
  const last = lastTime(own, own.next, Date.now());
  advance(own, last.getTime());
  return last;
}

/** `null` keeps the shard from taking that of the schedule, which may have been set again since. */
function signatureOf({ args, signature = null }: Recurrence): Pick<Recurrence, "signature"> | undefined {
  return args.length > 0 ? { signature } : undefined;
}

function addToBacklog(own: Schedule, first: Date, last: Date): void {
  const { method, args, cron, timeZone, every } = own;
  const latest = own.backlog?.at(-1);
  const isAlike = latest && latest.method === method && (latest.signature ?? undefined) === own.signature && hasSameTimes(latest, own) && isEqual(latest.args, args);
  if (isAlike && timeAfter(latest, latest.last.getTime())?.getTime() === first.getTime()) latest.last = last;
  else (own.backlog ??= []).push({ method, args, ...signatureOf(own), cron, timeZone, every, first, last });
}

/** Removes the times up to `limit` from the backlog, and returns the last of them. */
function removeUntil(own: Schedule, limit: number): Date | undefined {
  let removed: Date | undefined;
  while (own.backlog && own.backlog[0]!.last.getTime() <= limit) {
    removed = own.backlog.shift()!.last;
    if (own.backlog.length === 0) delete own.backlog;
  }
  const range = own.backlog?.[0];
  if (!range || range.first.getTime() > limit) return removed;
  removed = lastTime(range, range.first, limit);
  const next = timeAfter(range, removed.getTime());
  // New time zone rules can move a time beyond the range.
  range.first = next && next < range.last ? next : range.last;
  return removed;
}

function skipUntil(own: Schedule, limit: number): void {
  const skipped = removeUntil(own, limit);
  if (skipped) own.lastSkipped = skipped;
}

/** Applies `overlap` and `missed` to the backlog. */
function trim(own: Schedule): void {
  if (!own.backlog) return;
  const latest = own.backlog.at(-1)!.last.getTime();
  const missedUntil = Date.now() - MISSED_AFTER;
  if (own.overlap === "skip") skipUntil(own, own.calls?.running ? latest : latest - 1);
  else if (own.missed === "one" && own.backlog[0]!.first.getTime() <= missedUntil) skipUntil(own, latest - 1);
  if (own.missed === "skip") skipUntil(own, missedUntil);
}

/** The key gives the handler's steps the same keys after a restore, whichever turn sends the message. */
function post(message: Options, key: string): void {
  runtime.runIn(undefined as never, () => send(scheduler("address", "self"), message, { key: `${instanceId()}\0${key}` }));
}

function sendProbe(name: string, own: Schedule): void {
  if (!own.backlog || (own.probe && Date.now() < own.probe.sentAt + PROBE_AGAIN_AFTER)) return;
  const id = own.probe?.id ?? newId();
  hide(own, "probe", { id, sentAt: Date.now() });
  // With the type of a method, it waits as that method would. A deploy can remove any but the current one.
  const { method } = own.backlog[0]!;
  post({ type: scheduler("isHandler", method) ? method : own.method, schedule: [name, false, id] satisfies Probe }, id);
}

/** Sends the oldest due time, unless an earlier one may still be in the mailbox. Returns whether it has sent one. */
function sendNext(name: string, own: Schedule): boolean {
  const range = own.sent || own.probe ? undefined : own.backlog?.[0];
  if (range) {
    const { method, args, first } = range;
    const time = first.getTime();
    post({ type: method, args: [first, ...args], ...signatureOf(range), schedule: [name, own.id, time] satisfies DueTime }, `${name}\0${time}\0${method}`);
    own.sent = first;
    removeUntil(own, time);
  }
  sendProbe(name, own);
  return range !== undefined;
}

/** By default, a daily invoice follows the hourly times before it. A concurrent method waits for no other. */
function isOrdered({ overlap, missed = "all", method }: Schedule): boolean {
  return overlap !== "skip" && missed === "all" && !scheduler("isConcurrent", method);
}

/** Sends the oldest times of the ordered schedules, up to one that must wait for its probe. */
function drainInOrder(): void {
  for (let count = 0; ; count++) {
    let oldest: [string, Schedule] | undefined;
    for (const name of behind) {
      const own = find(name);
      if (!own?.backlog) behind.delete(name);
      else if (!oldest || own.backlog[0]!.first < oldest[1].backlog![0]!.first) oldest = [name, own];
    }
    if (oldest && count === DRAINED_MAX) return sendProbe(...oldest);
    if (!oldest || !sendNext(...oldest)) return;
  }
}

function drain(name: string, own: Schedule): void {
  trim(own);
  if (isOrdered(own)) {
    behind.add(name);
  } else {
    behind.delete(name);
    sendNext(name, own);
  }
  drainInOrder();
  removeIfOver(name, own);
}

function removeIfOver(name: string, own: Schedule): void {
  if (!own.next && !own.sent && !own.backlog) delete existing()![name];
}

function fire(name: string): void {
  const own = find(name);
  if (!own) return;
  if (own.timeZone && own.next && own.next.getTime() > Date.now()) advance(own, Date.now());
  const first = own.next;
  if (first && first.getTime() <= Date.now()) addToBacklog(own, first, passDueTimes(own, first));
  drain(name, own);
  arm(name, own);
}

function acceptProbe([name, , id]: Probe): void {
  const own = find(name);
  if (!own?.probe || own.probe.id !== id) return;
  delete own.probe;
  delete own.sent;
  drain(name, own);
}

/** Notes that a due time has left the mailbox. Returns its schedule, unless that has been deleted or replaced. */
function receive([name, id, time]: DueTime): Schedule | undefined {
  const own = find(name);
  if (!own) return undefined;
  const isAwaited = own.sent?.getTime() === time;
  if (own.id !== id && !(own.id === INHERITED && (isAwaited || time === undefined))) return undefined;
  if (isAwaited) delete own.sent;
  removeIfOver(name, own);
  return own;
}

function acceptDueTime(tick: DueTime): boolean {
  const own = receive(tick);
  if (!own) return false;
  const time = tick[2] ?? Date.now();
  const hasSuccessor = own.backlog !== undefined || (own.next !== null && own.next.getTime() <= Date.now());
  const isMissed = time <= Date.now() - MISSED_AFTER;
  // In a busy actor, the successor is late too, and must then run.
  if (own.missed === "one") hide(own, "hasYielded", isMissed && hasSuccessor && !own.hasYielded);
  if (isMissed && (own.missed === "skip" || own.hasYielded)) {
    own.lastSkipped = new Date(Math.max(time, own.lastSkipped?.getTime() ?? time));
    return false;
  }
  // Only now is it certain that these times have overlapped with a waiting call, and not followed a failed one.
  if (own.overlap === "skip") skipUntil(own, Date.now());
  return true;
}

export function isTick(value: unknown): value is Tick {
  return Array.isArray(value) || Array.isArray((value as Options | undefined)?.retried);
}

/** Returns whether a message calls its method. An operator's retry always does. */
export function accept(tick: Tick): boolean {
  if (!Array.isArray(tick)) {
    receive(tick.retried);
    return true;
  }
  if (tick[1] !== false) return acceptDueTime(tick);
  acceptProbe(tick);
  return false;
}

/** Counts a call as running until its result settles. */
export function watchCall(tick: Tick, result: unknown): void {
  const own = find((Array.isArray(tick) ? tick : tick.retried)[0]);
  if (own?.overlap !== "skip" || (own.cron ?? own.every) === undefined || !(result instanceof Promise)) return;
  const calls = own.calls ?? { running: 0 };
  hide(own, "calls", calls);
  calls.running++;
  const end = (): number => calls.running--;
  result.then(end, end);
}

/** A method without a parameter for the due time would take that for its first argument. */
function requireDueParameter(method: string, args: unknown[]): void {
  const count = args.length > 0 ? scheduler("parameterCount", method) : undefined;
  if (!count || count > args.length) return;
  // A stored actor whose method already gets such calls must be able to set its next schedule.
  if (Object.values(existing() ?? {}).some(own => own?.method === method && own.args.length === args.length)) return;
  misuse("E0207", `a schedule passes the due time before its \`args\`, so \`${method}\` needs a parameter for it and for each of them, as in \`${method}(due, …)\``);
}

function read(name: string, options: Options): Omit<Schedule, "id"> {
  const { cron, timeZone, every, at, after, overlap, missed, method = name, args = [] } = options;
  if (TIMES.filter(time => options[time] !== undefined).length !== 1) {
    misuse("E0207", "a schedule needs exactly one of `cron`, `every`, `at` and `after`");
  }
  if (typeof method !== "string" || !scheduler("isHandler", method)) {
    misuse("E0351", `the schedule "${name}" calls \`${String(method)}\`, which is not a public method; name one with the option \`method\``);
  }
  const copy = Array.isArray(args) ? scheduler("copy", args) : undefined;
  requireOption(copy !== undefined, "args", "an array of values that can be sent");
  requireDueParameter(method, args as unknown[]);
  requireOption(timeZone === undefined || (typeof timeZone === "string" && timeZone !== "" && cron !== undefined), "timeZone", cron === undefined ? "used with `cron`" : 'a name such as "Europe/Berlin"');
  requireOption(cron === undefined || typeof cron === "string", "cron", "a string");
  requireOption(!timeZone || !(cron as string).includes("TZ="), "cron", "an expression without `TZ=` if there is a `timeZone`");
  requireOption(at === undefined || (at instanceof Date && !Number.isNaN(at.getTime())), "at", "a valid `Date`");
  requireOption(overlap === undefined || overlap === "allow" || overlap === "skip", "overlap", '"allow" or "skip"');
  requireOption(missed === undefined || missed === "all" || missed === "one" || missed === "skip", "missed", '"all", "one" or "skip"');
  const hidden = { value: undefined, writable: true, configurable: true };
  const own = Object.defineProperties({ method, args: copy![0] }, { id: hidden, timer: hidden }) as Schedule;
  if (own.args.length > 0) own.signature = scheduler("signature", method);
  if (cron !== undefined) Object.assign(own, { cron, timeZone });
  if (every !== undefined) own.every = scheduler("duration", "every", every);
  requireOption(!(own.every! < INTERVAL_MIN), "every", "at least a second");
  if (overlap !== undefined) Object.assign(own, { overlap });
  if (missed !== undefined) Object.assign(own, { missed });
  const once = after === undefined ? (at as Date | undefined)?.getTime() : Date.now() + scheduler("duration", "after", after);
  if (once === undefined) advance(own, Date.now());
  else own.next = new Date(once);
  return own;
}

function keepDueTimes(own: Schedule, old: Schedule): void {
  own.id = old.id;
  if (old.sent) own.sent = old.sent;
  if (old.backlog) own.backlog = old.backlog;
  if (old.lastSkipped) own.lastSkipped = old.lastSkipped;
  if (old.probe) hide(own, "probe", old.probe);
}

export const schedule = Object.freeze({
  set(given: string, options: object): void {
    if (typeof given !== "string" || given === "" || given === "__proto__") misuse("E0206", "`schedule.set` expects a name");
    const own = read(given, readOptions("schedule.set", options, [...TIMES, "timeZone", "method", "args", "overlap", "missed"])) as Schedule;
    noteChange("its `schedule.set`");
    const all = open();
    const name = storedName(given);
    const old = find(name);
    const aliases = namesOf(given).filter(alias => alias !== name);
    if (aliases.length > 0) own.aliases = aliases;
    const repeats = own.cron !== undefined || own.every !== undefined;
    const isSame = repeats && old?.next && hasSameTimes(old, own);
    if (isSame) own.next = old.next;
    if (isSame && "following" in own) own.following = old.following;
    // The due times of a recurring schedule stay due if it changes. A timer that is set again replaces the old one.
    if (repeats && old?.next) keepDueTimes(own, old);
    else own.id = newId();
    // A single time that overlaps the call which has set it must not be skipped.
    if (repeats && old?.calls) hide(own, "calls", old.calls);
    if (old?.timer) clearTimeout(old.timer);
    arm(name, (all[name] = own));
    if (behind.has(name)) drain(name, own);
  },

  /** Returns whether the schedule existed. */
  delete(given: string): boolean {
    const name = storedName(given);
    const own = find(name);
    // Code that sets the new name and then deletes the former one means to keep the schedule.
    if (own?.aliases?.some(alias => namesOf(alias).includes(given, 1))) return false;
    if (own?.timer) clearTimeout(own.timer);
    if (!own) return false;
    noteChange("its `schedule.delete`");
    delete existing()![name];
    if (behind.has(name)) drainInOrder();
    return true;
  },

  /** Returns the next due time. */
  next(name: string): Date | undefined {
    const next = find(storedName(name))?.next;
    return next ? new Date(next.getTime()) : undefined;
  },
});
