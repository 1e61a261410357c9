// The words for a worker and its parts, which depend on how it is written.
import type { Schemas } from "../api/client";

type Edition = number | null | undefined;

const LEGACY_KINDS = { tree: "command tree", async: "async function", class: "class", reactive: "reactive function" };

/** Returns whether the workers of an edition are workflows and actors. A command tree has no edition. */
export function hasWorkflows(edition: Edition): boolean {
  return (edition ?? 0) >= 3;
}

/** Returns the kind of a worker, in the words of `troupe list --deployed`. */
export function workerKind({ reactive, daemon, keyed, edition }: Schemas["WorkerView"]): string {
  if (reactive) return "reactive function";
  if (hasWorkflows(edition)) return daemon ? "actor" : "workflow";
  if (daemon) return keyed ? "daemon, by key" : "daemon";
  return keyed ? "by key" : "ephemeral";
}

/** Returns how one version of a worker is written. */
export function versionKind({ kind, options, edition }: Schemas["VersionDetails"]): string {
  if (!hasWorkflows(edition)) return LEGACY_KINDS[kind];
  return "daemon" in options ? "actor" : "workflow";
}

/** Returns the word for a member of a class that a message calls. */
export function handlerTerm(edition: Edition): "Method" | "Handler" {
  return hasWorkflows(edition) ? "Method" : "Handler";
}

/** Returns the word for the value with which a run starts. Most workers that are started with one are workflows. */
export function inputTerm(version: Schemas["VersionDetails"] | undefined): "Input" | "Config" {
  return !version || versionKind(version) === "workflow" ? "Input" : "Config";
}

/** Returns the word for the data of an instance. */
export function stateTerm({ edition, is_class }: Schemas["InstanceView"]): "Fields" | "State" {
  return is_class && hasWorkflows(edition) ? "Fields" : "State";
}
