// The changes that a fork makes. They live in the URL, so that a link reproduces the fork.
import type { Schemas } from "../../api/client";
import { option, troupe } from "../../lib/command";
import { parseJson } from "../../lib/json";
import { useUrlState } from "../../lib/navigation";
import { parseStep } from "../past/position";

export type Plan = Required<Pick<Schemas["ForkRequest"], "messages" | "answers" | "without" | "replace">>;

function asRecord(value: unknown): Record<string, unknown> {
  return typeof value === "object" && value !== null && !Array.isArray(value) ? { ...value } : {};
}

function asList(value: unknown): unknown[] {
  return Array.isArray(value) ? value : [];
}

/** Reads a plan from the URL. Changes to inputs up to the fork point are left out, since the fork keeps those. */
function parsePlan(text: string | undefined, step: number): Plan {
  const { messages, answers, without, replace } = asRecord(parseJson(text ?? "{}").value);
  const isLater = (other: unknown): boolean => (parseStep(String(other)) ?? 0) > step;
  return {
    messages: asList(messages),
    answers: asRecord(answers),
    without: asList(without).filter(isLater).map(Number),
    replace: Object.fromEntries(Object.entries(asRecord(replace)).filter(([other]) => isLater(other))),
  };
}

/** Returns the plan of a fork after `step`, and a function that changes parts of it. */
export function usePlan(step: number): [Plan, (patch: Partial<Plan>) => void] {
  const [params, setParams] = useUrlState();
  const plan = parsePlan(params.changes, step);
  const update = (patch: Partial<Plan>): void => {
    const parts = Object.entries({ ...plan, ...patch }).filter(([, part]) => Object.keys(part).length > 0);
    setParams({ changes: parts.length > 0 ? JSON.stringify(Object.fromEntries(parts)) : undefined }, { replace: true });
  };
  return [plan, update];
}

/** Returns a copy of a record without one key. */
export function omitKey(record: Record<string, unknown>, key: string | number): Record<string, unknown> {
  return Object.fromEntries(Object.entries(record).filter(([other]) => other !== String(key)));
}

/** Returns the command that runs the same fork. */
export function forkCommand(address: string, request: Schemas["ForkRequest"]): string {
  const pairs = (flag: string, values: Record<string, unknown> = {}): string[][] =>
    Object.entries(values).map(([name, value]) => option(flag, `${name}=${JSON.stringify(value)}`));
  return troupe(
    ["fork", address, "--at", request.at, "--for", `${Math.ceil(request.for_ms / 1000)}s`],
    request.live && "--live",
    request.without?.map((step) => option("--without", step)),
    pairs("--replace", request.replace),
    request.messages?.map((message) => option("--message", JSON.stringify(message))),
    pairs("--answer", request.answers),
  );
}
