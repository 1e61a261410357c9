// Handles tokens and signatures that expire while a step waits. Only the step's function can make new ones.

import { hasExpiringHeader, headersOf, lastingHeaders, textOf } from "../contents.ts";
import { resumes } from "../operator.ts";
import type { Message } from "../records.ts";
import { isAboutKey, isStoredReplay, isThrottled } from "../statuses.ts";
import { renewDraws } from "./draws.ts";
import { identityOf } from "./identity.ts";
import type { Journal, Request, Try } from "./records.ts";
import { hasSucceeded, outcomeOf, reopen } from "./states.ts";

const TOKEN = /[\w.~+/-]{8,}/g;
const SIGNATURE_IN_URL = /[?&][\w-]*(?:sig|signature|token)=([^&]{8,})/i;

function signatureInUrl({ outgoing }: Request): string | undefined {
  return SIGNATURE_IN_URL.exec(String((outgoing!.message as Message).url))?.[1];
}

/** Returns whether the receiver has rejected a request in a way that its credentials or its signature can explain. */
export function isRejected(request: Request): boolean {
  const outcome = outcomeOf(request);
  if (request.type !== "http" || outcome?.status === undefined || !request.outgoing) return false;
  const answer = outcome.value as Message;
  if (isThrottled(answer) || isStoredReplay(answer) || isAboutKey(answer)) return false;
  if (outcome.status === 400) return hasExpiringHeader(headersOf(request.outgoing)) || signatureInUrl(request) !== undefined;
  return outcome.status === 401 || outcome.status === 403;
}

/** Returns whether a rejection may only be the result of a delay, so that the function should run once more. */
export function mayHaveExpired(current: Try, request: Request): boolean {
  if (!isRejected(request)) return false;
  if (current.resumes !== resumes) return true;
  const { value, status } = outcomeOf(request)!;
  const { repeated, sentAt } = value as Message;
  const wasDelayed = request.sends > 1 || repeated === true || sentAt !== undefined;
  // A token can also expire while another request is resent.
  return !current.journal.isRenewed && (wasDelayed || (status !== 400 && (current.held > 0 || current.number > 1)));
}

/** Allows the credentials of a rejected request to change. */
export function noteRejection(journal: Journal, request: Request): void {
  const { credentials } = identityOf(request);
  if (!journal.rejected?.includes(credentials)) (journal.rejected ??= []).push(credentials);
}

/** Returns the earlier request whose answer holds the token or the signed URL of this one. */
export function issuerOf({ requests }: Journal, request: Request): Request | undefined {
  if (request.type !== "http" || !request.outgoing) return undefined;
  const values = lastingHeaders(headersOf(request.outgoing)).credentials.replace(/^[^:]*:/gm, "");
  const tokens = values.match(TOKEN) ?? signatureInUrl(request)?.match(TOKEN);
  if (!tokens) return undefined;
  const longest = tokens.reduce((left, right) => (right.length > left.length ? right : left));
  return requests.find(other => other !== request && hasSucceeded(other) && textOf(outcomeOf(other)!.value).includes(longest));
}

/** Makes the next try fetch its token and sign its requests again. A write that has issued the token keeps its key. */
export function renewCredentials(journal: Journal, request: Request): void {
  const issuer = issuerOf(journal, request);
  if (issuer) {
    reopen(issuer);
    issuer.isOptional = true;
  }
  reopen(request);
  renewDraws(journal, request);
  // A write that may have had another effect must stay equal.
  if (issuer?.draws && issuer.state.is === "unknown") issuer.draws.fresh = undefined;
  journal.isRenewed = true;
  // Concurrent requests may have been rejected too.
  for (const other of journal.requests) other.isRenewed = other.state.is === "open" || isRejected(other);
}
