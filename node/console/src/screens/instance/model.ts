// Facts about an instance that several parts of its page derive in the same way.
import type { Schemas } from "../../api/client";
import { troupe } from "../../lib/command";
import { paths } from "../../lib/paths";
import type { CallRecord } from "./calls";

export type Instance = Schemas["InstanceView"];
/**
 * An entry of history, which the API calls a step. On screen it is a turn, because "step" there means `step()`.
 * The timeline adds the `request` and the `step()` to which its input belongs.
 */
export type Step = Schemas["HistoryEvent"] & { request?: CallRecord; stepName?: string };
export type Run = Schemas["RunView"];

export interface Location {
  file: string;
  line: number;
}

/** The part of an instance's history that the page shows. */
export interface Scope {
  /** The id of the run; absent for all runs. */
  run?: string;
  /** The run, if it is not the latest one. */
  earlier?: Run;
}

export interface ScopeProps {
  instance: Instance;
  scope: Scope;
}

/** Why changes are disabled while the page shows a past step. */
export const IN_THE_PAST = "You are viewing the past. Return to the present to make changes.";

/** Explains why a single instance of a paused worker cannot be resumed. */
export function workerPaused({ name }: Instance): string {
  return `All instances of ${name} are paused. Resume them with: ${troupe("resume", "--all", name)}`;
}

/** Returns the address, as in `Order/17`. */
export function addressOf({ name, key }: Instance): string {
  return `${name}/${key}`;
}

/** Returns the path parameters of the instance's routes. */
export function pathOf({ name, key }: Instance): { name: string; key: string } {
  return { name, key };
}

/** Returns whether the latest run has not ended. */
export function isRunning({ status }: Instance): boolean {
  return ["waiting", "paused", "backing-off", "suspended"].includes(status);
}

/** Parses `FILE:LINE`, with an optional column. */
export function parseLocation(text: string): Location | undefined {
  const [, file, line] = /^(.+?):(\d+)(?::\d+)?$/.exec(text) ?? [];
  return file === undefined ? undefined : { file, line: Number(line) };
}

/** Returns the URL of the Source tab at a line. */
export function sourceHref({ name, key }: Instance, { file, line }: Location, run?: string): string {
  return paths.instance(name, key, { tab: "source", file, line, run });
}

/** Returns the error that stops the run. The last error of a daemon that has recovered does not count. */
export function blockingError({ instance, scope }: ScopeProps): Schemas["ErrorView"] | undefined {
  const { status, error } = scope.earlier ?? instance;
  return (["failed", "backing-off", "suspended"].includes(status) && error) || undefined;
}

/** Returns whether a step has suspended the run because of a request, about which an operator can decide. */
export function awaitsDecision({ status, error }: Instance): boolean {
  return status === "suspended" && ["E0361", "E0362", "E0364"].includes(error?.code ?? "");
}

/** Returns whether a resume without a decision would only suspend the run again. */
export function requiresDecision({ status, error }: Pick<Instance, "status" | "error">): boolean {
  return status === "suspended" && ["E0362", "E0364"].includes(error?.code ?? "");
}

/** Returns the locations at which the latest run waits. */
export function waitLocations({ waits = [], waits_at }: Instance): Location[] {
  const locations = waits.flatMap((wait) => wait.at ?? []);
  return locations.length > 0 || !waits_at ? locations : [waits_at];
}
