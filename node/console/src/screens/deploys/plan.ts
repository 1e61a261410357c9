// The overrides of a migration, and what its report means.
import type { Schemas } from "../../api/client";
import { type Argument, option } from "../../lib/command";

export type Risk = Schemas["Accept"];
export type Wait = Schemas["WaitView"];
export type Overrides = Required<Pick<Schemas["MigrateRequest"], "accept" | "place" | "restart">>;

export const NO_OVERRIDES: Overrides = { accept: [], place: [], restart: false };

export const RISKS: Record<Risk, string> = {
  order: "A step that has moved across the wait runs twice or is skipped.",
  keys: "A retry may repeat a request with a new idempotency key, so the service may act twice.",
  undo: "A new undo does not apply to runs that have already performed its step.",
  lost: "The value of a removed state, field or variable is discarded.",
  shape: "A state keeps a value whose properties differ from those that the new script expects.",
};

export function isRisk(value: string | null | undefined): value is Risk {
  return value != null && Object.hasOwn(RISKS, value);
}

/** Returns the command-line flags for the overrides. */
export function overrideFlags({ accept, place, restart }: Overrides): Argument[] {
  return [option("--accept", accept.join(",")), place.map((pair) => option("--place", pair)), restart && "--restart"];
}

/** Adds the mapping `OLD=NEW`, in place of any other one for `OLD`. */
export function withMapping(overrides: Overrides, from: string, to: string): Overrides {
  const others = overrides.place.filter((pair) => !pair.startsWith(`${from}=`));
  return { ...overrides, place: [...others, `${from}=${to}`] };
}

export interface Location {
  file: string;
  line: number;
}

/** Parses `FILE:LINE`. Reports also describe positions in words, such as the beginning of the script. */
export function parseLocation(text: string | null | undefined): Location | undefined {
  const [, file, line] = /^(.+):(\d+)$/.exec(text ?? "") ?? [];
  return file ? { file, line: Number(line) } : undefined;
}

/** Finds a file by its name in a program, which omits the directory that all files of the program share. */
export function findFile(files: Schemas["SourceFile"][], name: string | undefined): Schemas["SourceFile"] | undefined {
  return files.find((file) => file.name === name) ?? files.find((file) => file.name.endsWith(`/${name}`));
}

/** Returns the old line that a mapping must name to unblock a wait, if mapping a line can help. */
export function lineToMap(wait: Wait): string | undefined {
  // If a step before the wait is ambiguous, only the remedy has its line.
  const suggested = /--place (\S*\d)=/.exec(wait.remedy ?? "")?.[1];
  const at = parseLocation(wait.at);
  if (suggested) return at && /^\d+$/.test(suggested) ? `${at.file}:${suggested}` : suggested;
  return at && !wait.accept ? wait.at : undefined;
}

export function suggestsRename(wait: Wait): boolean {
  return wait.remedy?.includes("--place OLD=NEW") ?? false;
}

export interface Totals {
  movable: number;
  blocked: number;
}

export function totals(workers: Schemas["MigratedView"][]): Totals {
  const sum = { movable: 0, blocked: 0 };
  for (const wait of workers.flatMap((worker) => worker.waits)) sum[wait.to ? "movable" : "blocked"] += wait.instances;
  return sum;
}

/** Describes how a worker is addressed, in the words of `troupe list --deployed`. */
export function workerKind({ reactive, daemon, keyed }: Schemas["WorkerView"]): string {
  if (reactive) return "reactive function";
  if (daemon) return keyed ? "daemon, by key" : "daemon";
  return keyed ? "by key" : "ephemeral";
}
