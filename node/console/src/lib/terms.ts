// The words for a worker and its parts, which depend on how it is written.
import type { Schemas } from "../api/client";

type Model = Schemas["WorkerModel"] | null | undefined;

const MODEL_NAMES = { workflow: "workflow", actor: "actor", tree: "command tree", reactive: "reactive function" };

export function isWorkflowOrActor(model: Model): model is "workflow" | "actor" {
  return model === "workflow" || model === "actor";
}

/** Returns the kind of a worker, in the words of `troupe list --deployed`. */
export function workerKind({ reactive, daemon, keyed, model }: Schemas["WorkerView"]): string {
  if (reactive) return "reactive function";
  if (isWorkflowOrActor(model)) return model;
  if (daemon) return keyed ? "daemon, by key" : "daemon";
  return keyed ? "by key" : "ephemeral";
}

/** Returns how one version of a worker is written. */
export function versionKind({ kind, model }: Schemas["VersionDetails"]): string {
  if (model && model !== "stored-async") return MODEL_NAMES[model];
  return kind === "class" ? "stored class" : "stored async function";
}

/** Returns the word for a member of a class that a message calls. */
export function handlerTerm(model: Model): "Method" | "Handler" {
  return isWorkflowOrActor(model) ? "Method" : "Handler";
}

/** Returns the word for the value with which a run starts. Most workers that are started with one are workflows. */
export function inputTerm(version: Schemas["VersionDetails"] | undefined): "Input" | "Config" {
  return !version || version.model === "workflow" ? "Input" : "Config";
}

/** Returns the word for the data of an instance. */
export function stateTerm({ model, is_class }: Schemas["InstanceView"]): "Fields" | "State" {
  return is_class && isWorkflowOrActor(model) ? "Fields" : "State";
}
