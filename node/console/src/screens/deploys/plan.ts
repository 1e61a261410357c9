// The overrides of a migration, and what its report means.
import type { Schemas } from "../../api/client";
import { type Argument, option } from "../../lib/command";
import { formatCount } from "../../lib/format";

export type Risk = Schemas["Accept"];
export type Wait = Schemas["WaitView"];
export type Overrides = Required<Pick<Schemas["MigrateRequest"], "accept" | "place" | "restart">>;

export const NO_OVERRIDES: Overrides = { accept: [], place: [], restart: false };

export const RISKS: Record<Risk, string> = {
  order: "A moved or new step runs twice or is skipped.",
  keys: "A retry may repeat a request with a new idempotency key, so the service may act twice.",
  undo: "A completed step has gained or lost an undo. A new undo applies only if the report says so.",
  lost: "The value of a removed state, field or variable is discarded.",
  shape: "A state keeps a value whose properties differ from those that the new script expects.",
  requests: "Past requests stand as they were sent, although the new code would have sent other contents.",
  values: "A variable keeps its value, although the new code would have computed another.",
  history: "A run that cannot be replayed continues with the values that it has, and its past requests stand.",
  recompute: "Variables get the values that the new code computes from the run's history.",
};

function isRisk(value: string): value is Risk {
  return Object.hasOwn(RISKS, value);
}

/** Returns the fewest risks that unblock these waits. */
export function neededRisks(waits: Wait[]): Risk[] {
  const risks = new Set(waits.flatMap((wait) => wait.accept?.split(",") ?? []).filter(isRisk));
  const implied: Risk[] = risks.has("history") ? ["requests", "values"] : [];
  return [...risks].filter((risk) => !implied.includes(risk)).toSorted();
}

export function withRisks(overrides: Overrides, risks: Risk[]): Overrides {
  return { ...overrides, accept: [...new Set([...overrides.accept, ...risks])] };
}

/** Recomputing is an alternative to keeping values, so only the remedy names it. */
export function suggestsRecompute(wait: Wait): boolean {
  return !wait.accept?.includes("recompute") && /--accept \S*recompute/.test(wait.remedy ?? "");
}

export interface DifferenceGroup {
  difference: Schemas["DifferenceView"];
  /** The key of the instance that `difference` describes. */
  example: string;
  instances: number;
  /** Whether the instances migrate in spite of the difference. */
  isWarning: boolean;
}

/** Groups a worker's instances by difference, wherever they wait. Refusals come first. */
export function differenceGroups({ waits, warnings = [] }: Schemas["MigratedView"]): DifferenceGroup[] {
  const groups = new Map<string, DifferenceGroup>();
  for (const { differences = [], examples, instances, to } of [...waits, ...warnings]) {
    for (const difference of differences) {
      const isWarning = Boolean(to);
      const key = `${isWarning} ${difference.summary}`;
      const group = groups.get(key) ?? { difference, example: examples[0] ?? "", instances: 0, isWarning };
      groups.set(key, { ...group, instances: group.instances + instances });
    }
  }
  return [...groups.values()].toSorted((one, other) => Number(one.isWarning) - Number(other.isWarning));
}

export function hasWarning(wait: Wait): boolean {
  return Boolean(wait.to && wait.differences?.length);
}

/** Returns a note on the instances that migrate with a warning, to follow the count of all that migrate. */
export function warningNote(waits: Wait[]): string {
  const count = waits.filter(hasWarning).reduce((sum, wait) => sum + wait.instances, 0);
  return count > 0 ? ` (${formatCount(count)} with a warning)` : "";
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

export const DEPLOY_EFFECT =
  "New runs use the deployed version, and actors switch to it before their next method. Other running instances keep theirs until you migrate them.";
