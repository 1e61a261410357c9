// Decides whether Troupe may send a write again that may have been performed.

import { KEY_LIFETIME, option } from "../options.ts";
import type { Hosts } from "../records.ts";
import { scheduler } from "../tasks.ts";
import type { Request } from "./records.ts";

/** The declarations of a later deploy, which a run has received with a decision. */
let received: Hosts | undefined;
/** The undeclared hosts that the instance has announced. */
let announced: Set<string> | undefined;

export function addDeclarations(hosts: Hosts): void {
  received = { ...received, ...hosts };
}

/** The route and the host of the latest write, because the next one usually goes there too. */
let latest: [kind: string, host: string] | undefined;

function hostOf({ kind }: Request): string {
  if (latest?.[0] !== kind) latest = [kind, /^\S+ (\[.*?\]|[^/:]*)/.exec(kind)![1].toLowerCase()];
  return latest[1];
}

function declarationOf(request: Request): Hosts[string] {
  if (request.type !== "http" || !(runtime.hosts ?? received)) return undefined;
  const host = hostOf(request);
  return runtime.hosts?.[host] ?? received?.[host];
}

function isPromised({ kind, outgoing }: Request): boolean {
  return kind.startsWith("PUT ") || kind.startsWith("DELETE ") || outgoing?.keyHeader !== undefined;
}

/** Returns `undefined` if nothing specifies whether a repetition is safe. */
function knownSafety(request: Request): boolean | undefined {
  const { step } = request;
  const given = option(step, "idempotent");
  if (given !== undefined) return given;
  if (request.type !== "http" || request.isRead || request.isForToken || request.isIssuer || step.options.rerun) return true;
  return declarationOf(request)?.idempotent ?? (isPromised(request) || undefined);
}

export function isRepeatable(request: Request): boolean {
  return knownSafety(request) === true;
}

/** Returns whether the author wants to decide about every repetition. */
export function mustAsk(request: Request): boolean {
  return knownSafety(request) === false;
}

/** Returns whether a repetition is safe only if the receiver honours keys, which nobody has declared. */
export function restsOnKey(request: Request): boolean {
  const { outgoing, step, kind, type } = request;
  if (type !== "service" && (outgoing?.keyHeader === undefined || !/^(POST|PATCH) /.test(kind))) return false;
  return option(step, "idempotent") === undefined && !step.options.rerun && !request.isForToken && declarationOf(request) === undefined;
}

/** Returns the host whose declaration would decide whether a write is repeatable. */
export function undeclaredHostOf(request: Request): string | undefined {
  return knownSafety(request) === undefined ? hostOf(request) : undefined;
}

/** Returns whether only the retry of a package, or an operator, can send a write again. */
export function needsConsent(request: Request): boolean {
  return request.state.is === "unknown" && !request.hasConsent && !isRepeatable(request);
}

export function keyLifetimeOf(request: Request): number {
  const declared = declarationOf(request)?.keyLifetime;
  return option(request.step, "keyLifetime") ?? (declared === undefined ? KEY_LIFETIME : scheduler("duration", "keyLifetime", declared));
}

export function declarationOfHost(host: string, isIdempotent: boolean): string {
  return `"hosts": { "${host}": { "idempotent": ${isIdempotent} } }`;
}

/** Warns about an undeclared host before an outage exposes it. No check of the source can see the hosts inside SDKs. */
export function announceHost(request: Request): void {
  const host = undeclaredHostOf(request);
  if (host === undefined || announced?.has(host)) return;
  (announced ??= new Set()).add(host);
  const warning = [
    `warning: a write to ${host} that gets no definite answer will suspend its run; add one of these lines to troupe.project.json:`,
    `  ${declarationOfHost(host, true)}   if it honours Idempotency-Key, or a repetition is harmless`,
    `  ${declarationOfHost(host, false)}  to decide about each such write`,
  ];
  scheduler("noteUndeclaredHost", host, warning.join("\n"));
}
