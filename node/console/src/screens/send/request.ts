// Turns the Send form into an HTTP request and into the equivalent command.
import { api, type Schemas } from "../../api/client";
import { option, troupe } from "../../lib/command";
import { parseJson } from "../../lib/json";
import { handlerTerm, inputTerm } from "../../lib/terms";
import { verbatim } from "./JsonField";

type Version = Schemas["VersionDetails"] | undefined;

export type Mode = "message" | "handler" | "start";
export type Wait = "commit" | "turn" | "outcome" | "reply";

export interface Draft {
  worker: string;
  key: string;
  mode: Mode;
  /** The next three are JSON as typed. */
  message: string;
  args: string;
  config: string;
  handler: string;
  wait: Wait;
  isExistingOnly: boolean;
}

/** The node's response: an acknowledgement, or the worker's reply. */
export type Receipt = { draft: Draft; id: string } & (
  { accepted: Schemas["Accepted"]; reply?: undefined } | { accepted?: undefined; reply: unknown }
);

const isInvalid = (json: string): boolean => json.trim() !== "" && parseJson(json).error !== undefined;

/** Returns why the form cannot be submitted, if it cannot. */
export function draftProblem(
  { worker, mode, message, args, config, handler }: Draft,
  version: Version,
): string | undefined {
  if (!worker) return "Choose a worker.";
  if (mode === "handler") {
    if (!handler) return `Choose a ${handlerTerm(version?.model).toLowerCase()}.`;
    return args.trim() && !Array.isArray(parseJson(args).value) ? "The arguments must be a JSON array." : undefined;
  }
  if (mode === "message" && !message.trim()) return "Enter a message.";
  return isInvalid(message) || (mode === "start" && isInvalid(config)) ? "Correct the JSON." : undefined;
}

/** Removes the layout from JSON without parsing its numbers. */
function compact(json: string): string {
  return json.replace(/("(?:[^"\\]+|\\.)*")|\s+/g, "$1");
}

/** Returns the body of the request. */
export function bodyOf({ key, mode, message, args, config, handler }: Draft): string {
  if (mode === "message") return compact(message);
  if (mode === "handler") return `{"type":${JSON.stringify(handler)},"args":${compact(args) || "[]"}}`;
  const fields = Object.entries({
    key: key && JSON.stringify(key),
    config: compact(config),
    message: compact(message),
  });
  return `{${fields.flatMap(([name, json]) => (json ? `"${name}":${json}` : [])).join(",")}}`;
}

export function commandOf(draft: Draft, version: Version): string {
  const { worker, key, mode, wait, isExistingOnly } = draft;
  const waiting = wait !== "commit" && option("--wait", wait);
  if (mode === "start") {
    const flag = `--${inputTerm(version).toLowerCase()}`;
    const values = [option(flag, compact(draft.config)), option("--message", compact(draft.message))];
    return troupe("start", worker, option("--key", key), values, waiting);
  }
  return troupe("send", key ? `${worker}/${key}` : worker, bodyOf(draft), isExistingOnly && "--existing", waiting);
}

export async function submit(draft: Draft, idempotencyKey: string, signal: AbortSignal): Promise<Receipt> {
  const { worker: name, key, mode, wait } = draft;
  const init = { ...verbatim(bodyOf(draft)), headers: { "Idempotency-Key": idempotencyKey }, signal };
  if (mode === "start") {
    const accepted = await api.POST("/v1/workers/{name}/instances", {
      ...init,
      params: { path: { name }, query: { wait } },
    });
    return { draft, id: accepted.message, accepted };
  }
  const query = { wait, start: draft.isExistingOnly ? "never" : "allowed" } as const;
  const { data, response } = key
    ? await api.request("post", "/v1/workers/{name}/instances/{key}/messages", {
        ...init,
        params: { path: { name, key }, query },
      })
    : await api.request("post", "/v1/workers/{name}/messages", { ...init, params: { path: { name }, query } });
  // Only a reply has this header. Its body could look like an acknowledgement.
  const repliedTo = response.headers.get("Troupe-Message");
  if (repliedTo) return { draft, id: repliedTo, reply: data };
  const accepted = data as Schemas["Accepted"];
  return { draft, id: accepted.message, accepted };
}
