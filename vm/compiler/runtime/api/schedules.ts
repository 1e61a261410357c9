// The schedules of an actor. They are a named state, so they are visible, and survive migrations and restarts.
//
// The timer of a schedule only sends messages to its actor. A method that fails or is slow therefore delays no later time.

import { misuse } from "./errors.ts";
import { readOptions, requireOption } from "./options.ts";
import type { Options } from "./options.ts";
import { instanceId, scheduler } from "./tasks.ts";

const STATE = { as: "schedules" };
/** The number of due times that one turn sends after an outage. */
const BATCH = 100;
const INTERVAL_MIN = 1000;
/** How long before a distant time it is computed again, in case the rules of its time zone have changed. */
const REVIEW_BEFORE = 26 * 3_600_000;
const TIMES = ["cron", "every", "at", "after"];

const { send } = runtime.api;
const setTimer = setTimeout as unknown as (callback: (name: string) => void, delay: number, name: string) => number;

interface Schedule {
  method: string;
  args: unknown[];
  cron?: string;
  timeZone?: string;
  every?: number;
  /** `null` once the last time has been sent. */
  next: Date | null;
  /** With a `timeZone`, the time after `next` by the same time zone rules. */
  following?: number;
  /** Tells its messages from those of a deleted schedule of the same name. */
  id: string;
  timer?: number;
}

type Schedules = Record<string, Schedule>;

/** The property `schedule` of a message for a due time. */
export type Tick = [name: string, id: string];

function existing(): Schedules | undefined {
  return scheduler<Schedules>("namedState", STATE);
}

function find(name: string): Schedule | undefined {
  const all = existing();
  return all && Object.hasOwn(all, name) ? all[name] : undefined;
}

function arm(name: string, own: Schedule): void {
  let delay = (own.next?.getTime() ?? 0) - Date.now();
  if (own.timeZone && delay > 2 * REVIEW_BEFORE) delay -= REVIEW_BEFORE;
  // Outside all scopes, no cancellation of a handler clears the timer.
  own.timer = own.next ? runtime.runIn(undefined as never, () => setTimer(fire, delay, name)) : undefined;
}

/** Returns the state, in which a restarted actor finds the schedules of its previous run. */
export function open(): Schedules {
  const known = existing();
  if (known) return known;
  const all = scheduler<Schedules>("namedState", STATE, {})!;
  for (const [name, own] of Object.entries(all)) arm(name, own);
  return all;
}

function timeAfter({ cron, timeZone, every }: Pick<Schedule, "cron" | "timeZone" | "every">, time: number): Date | null {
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
  Object.defineProperty(own, "following", { value: following, writable: true, configurable: true });
}

function fire(name: string): void {
  const own = find(name);
  if (!own) return;
  if (own.timeZone && own.next && own.next.getTime() > Date.now()) advance(own, Date.now());
  for (let count = 0; own.next && own.next.getTime() <= Date.now() && count < BATCH; count++) {
    const message = { type: own.method, args: [own.next, ...own.args], schedule: [name, own.id] satisfies Tick };
    // The key gives the handler's steps the same keys after a restore.
    send(scheduler("address", "self"), message, { key: `${instanceId()}\0${name}\0${own.next.getTime()}\0${own.method}` });
    advance(own, own.next.getTime(), own.following);
  }
  arm(name, own);
}

/** Returns false if the schedule of a message has been deleted since. */
export function accept([name, id]: Tick): boolean {
  const own = find(name);
  if (own?.id !== id) return false;
  if (!own.next) delete existing()![name];
  return true;
}

function read(name: string, options: Options): Omit<Schedule, "id"> {
  const { cron, timeZone, every, at, after, method = name, args = [] } = options;
  if (TIMES.filter(time => options[time] !== undefined).length !== 1) {
    misuse("E0207", "a schedule needs exactly one of `cron`, `every`, `at` and `after`");
  }
  if (typeof method !== "string" || !scheduler("isHandler", method)) {
    misuse("E0351", `the schedule "${name}" calls \`${String(method)}\`, which is not a public method; name one with the option \`method\``);
  }
  const copy = Array.isArray(args) ? scheduler("copy", args) : undefined;
  requireOption(copy !== undefined, "args", "an array of values that can be sent");
  requireOption(timeZone === undefined || (typeof timeZone === "string" && timeZone !== "" && cron !== undefined), "timeZone", cron === undefined ? "used with `cron`" : 'a name such as "Europe/Berlin"');
  requireOption(cron === undefined || typeof cron === "string", "cron", "a string");
  requireOption(!timeZone || !(cron as string).includes("TZ="), "cron", "an expression without `TZ=` if there is a `timeZone`");
  requireOption(at === undefined || (at instanceof Date && !Number.isNaN(at.getTime())), "at", "a valid `Date`");
  const hidden = { value: undefined, writable: true, configurable: true };
  const own = Object.defineProperties({ method, args: copy![0] }, { id: hidden, timer: hidden }) as Schedule;
  if (cron !== undefined) Object.assign(own, { cron, timeZone });
  if (every !== undefined) own.every = scheduler("duration", "every", every);
  requireOption(!(own.every! < INTERVAL_MIN), "every", "at least a second");
  const once = after === undefined ? (at as Date | undefined)?.getTime() : Date.now() + scheduler("duration", "after", after);
  if (once === undefined) advance(own, Date.now());
  else own.next = new Date(once);
  return own;
}

export const schedule = Object.freeze({
  set(name: string, options: object): void {
    if (typeof name !== "string" || name === "" || name === "__proto__") misuse("E0206", "`schedule.set` expects a name");
    const own = read(name, readOptions("schedule.set", options, [...TIMES, "timeZone", "method", "args"])) as Schedule;
    const all = open();
    const old = find(name);
    const repeats = own.cron !== undefined || own.every !== undefined;
    const isSame = repeats && old?.next && old.cron === own.cron && old.timeZone === own.timeZone && old.every === own.every;
    if (isSame) own.next = old.next;
    if (isSame && "following" in own) own.following = old.following;
    // The due times of a recurring schedule stay due if it changes. A timer that is set again replaces the old one.
    own.id = repeats && old?.next ? old.id : Math.random().toString(36).slice(2, 10);
    if (old?.timer) clearTimeout(old.timer);
    arm(name, (all[name] = own));
  },

  /** Returns whether the schedule existed. */
  delete(name: string): boolean {
    const own = find(name);
    if (own?.timer) clearTimeout(own.timer);
    return own !== undefined && delete existing()![name];
  },

  /** Returns the next due time. */
  next(name: string): Date | undefined {
    const next = find(name)?.next;
    return next ? new Date(next.getTime()) : undefined;
  },
});
