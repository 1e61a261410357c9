// Compares requests exactly, and describes them to operators. A step with one request and no failure computes no digest.

import { QUOTE_MAX, digestOf, fullText, hasExpiringHeader, headersOf, lastingHeaders, quoteRequest, withText } from "../contents.ts";
import { isCancellation, messageOf } from "../errors.ts";
import type { Outgoing } from "../records.ts";
import { scheduler } from "../tasks.ts";
import type { Identity, Request } from "./records.ts";
import { outcomeOf } from "./states.ts";

/** Up to this length, a text is cheaper to keep than to hash. */
const SHORT_TEXT = 256;

export function identify(outgoing: Outgoing): Identity {
  return (outgoing.identity ??= computeIdentity(outgoing));
}

function computeIdentity(outgoing: Outgoing): Identity {
  const { kind, keyHeader, libraryKey } = outgoing;
  const headers = headersOf(outgoing);
  const { credentials, others } = lastingHeaders(headers);
  const ownKey = keyHeader === undefined || libraryKey !== undefined ? "" : headers![keyHeader];
  const contents = `${kind}\n${ownKey}\n${others}\n${fullText(outgoing)}`;
  return {
    contents: contents.length > SHORT_TEXT ? digestOf(contents) : contents,
    credentials: credentials && digestOf(credentials),
    isSigned: hasExpiringHeader(headers),
  };
}

export function identityOf(request: Request): Identity {
  return (request.identity ??= identify(request.outgoing!));
}

/** Gives a request new credentials. A later try may get the recorded token, and so use the earlier ones again. */
export function reidentify(request: Request, identity: Identity): void {
  const { credentials } = identityOf(request);
  if (credentials !== identity.credentials) (request.hadCredentials ??= []).push(credentials);
  request.identity = identity;
}

/** Drops the message of an answered request. A try that repeats the request supplies it again. */
export function compact(request: Request): void {
  if (request.state.is !== "answered" || request.listener) return;
  identityOf(request);
  request.text = excerptOf(request);
  request.outgoing = undefined;
}

/** Returns the start of a request's text. */
export function excerptOf({ text, outgoing }: Request): string {
  return text ?? withText(outgoing!).text.slice(0, QUOTE_MAX + 3);
}

export function quote(request: Request): string {
  return quoteRequest({ type: request.type, kind: request.kind, text: excerptOf(request) });
}

/** Describes a request, so that an operator can look it up at its receiver. */
export function describeRequest(request: Request): string {
  const { type, key, firstKey, state, sends } = request;
  const facts: string[] = [];
  if (type !== "worker" && sends > 0) facts.push(`key ${firstKey ?? scheduler("keyText", key)}`);
  if (state.is === "unknown") facts.push(`first sent at ${new Date(state.since).toISOString()}`);
  if (state.is === "unsent") facts.push("not performed");
  return facts.length > 0 ? `${quote(request)} (${facts.join(", ")})` : quote(request);
}

export function describeFailure(request: Request): string {
  const outcome = outcomeOf(request);
  if (!outcome?.failure || isCancellation(outcome.value)) return `${request.kind} has not answered in time`;
  if (request.type === "http" && outcome.status !== undefined) return `${request.kind} returned status ${outcome.status}`;
  return `${request.kind}: ${messageOf(outcome.value)}`;
}
