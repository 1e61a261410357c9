// Handles tokens and signatures that expire while a step waits. Only the step's function can make new ones.

import { hasExpiringHeader, headersOf, lastingHeaders, textOf, withText } from "../contents.ts";
import { resumes } from "../operator.ts";
import type { Message, Outgoing } from "../records.ts";
import { isAboutKey, isStoredReplay, isThrottled } from "../statuses.ts";
import { renewDraws } from "./draws.ts";
import { identify, identityOf } from "./identity.ts";
import type { Journal, Request, Try } from "./records.ts";
import { hasSucceeded, outcomeOf, reopen } from "./states.ts";
import { missedIn } from "./waits.ts";

const TOKEN = /[\w.~+/-]{8,}/g;
const SIGNATURE_IN_URL = /[?&][\w-]*(?:sig|signature|token)=([^&]{8,})/i;

function signatureInUrl({ message }: Outgoing): string | undefined {
  return SIGNATURE_IN_URL.exec(String((message as Message).url))?.[1];
}

/** Returns whether the receiver has rejected a request in a way that its credentials or its signature can explain. */
export function isRejected(request: Request): boolean {
  const outcome = outcomeOf(request);
  if (request.type !== "http" || outcome?.status === undefined || !request.outgoing) return false;
  const answer = outcome.value as Message;
  if (isThrottled(answer) || isStoredReplay(answer) || isAboutKey(answer)) return false;
  if (outcome.status === 400) return hasExpiringHeader(headersOf(request.outgoing)) || signatureInUrl(request.outgoing) !== undefined;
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

/** Returns the earlier request whose answer holds the token or the signed URL of this one. */
export function issuerOf({ requests }: Journal, outgoing: Outgoing | undefined): Request | undefined {
  if (outgoing?.type !== "http") return undefined;
  const values = lastingHeaders(headersOf(outgoing)).credentials.replace(/^[^:]*:/gm, "");
  const tokens = values.match(TOKEN) ?? signatureInUrl(outgoing)?.match(TOKEN);
  if (!tokens) return undefined;
  const longest = tokens.reduce((left, right) => (right.length > left.length ? right : left));
  const { credentials } = identify(outgoing);
  const holdsToken = (other: Request): boolean => hasSucceeded(other) && textOf(outcomeOf(other)!.value).includes(longest);
  // A request that had these credentials itself has only echoed them.
  return requests.find(other => holdsToken(other) && (credentials === "" || identityOf(other).credentials !== credentials));
}

/** Names the user for whom a request has fetched a token. A grant can hold a new assertion or refresh token each time. */
function loginOf(issuer: Request | undefined): string {
  if (!issuer || (issuer.isForToken && !(issuer.outgoing ? withText(issuer.outgoing).text : issuer.text!).includes("client_credentials"))) return "";
  return identityOf(issuer).contents + identityOf(issuer).credentials;
}

/** Allows the credentials of a rejected request to change. */
export function noteRejection(journal: Journal, request: Request): void {
  const issuer = issuerOf(journal, request.outgoing);
  if (issuer) issuer.isIssuer = issuer.isOptional = true;
  const { credentials } = identityOf(request);
  if (!journal.rejected?.has(credentials)) (journal.rejected ??= new Map()).set(credentials, loginOf(issuer));
}

/** Returns the one of otherwise equal requests whose rejected credentials a new request has replaced, unless that is ambiguous. */
export function findRenewed(journal: Journal, candidates: Request[], outgoing: Outgoing): Request | undefined {
  if (!journal.rejected) return undefined;
  const issuer = issuerOf(journal, outgoing);
  const login = loginOf(issuer);
  const headers = headersOf(outgoing);
  // If a signature in another header explains the rejection, credentials that no login has issued are another user's.
  if (!issuer && hasExpiringHeader(headers) && !/signature/i.test(lastingHeaders(headers).credentials)) return undefined;
  const firstCredentials = (request: Request): string => request.hadCredentials?.[0] ?? identityOf(request).credentials;
  const loginOfRejected = (request: Request): string | undefined => journal.rejected!.get(firstCredentials(request));
  const sameLogin = login === "" ? undefined : candidates.find(it => loginOfRejected(it) === login);
  const possible = candidates.filter(it => loginOfRejected(it) === "" || (login === "" && loginOfRejected(it) !== undefined));
  return sameLogin ?? (candidates.every(it => firstCredentials(it) === firstCredentials(candidates[0])) ? possible[0] : undefined);
}

/** Makes the next try fetch its tokens and sign its requests again. A write that has issued a token keeps its key. */
export function renewCredentials(journal: Journal, rejected: Request): void {
  // The tokens of concurrent requests are just as old.
  const stale = journal.requests.filter(request => request === rejected || request.state.is !== "answered");
  for (const request of stale) {
    request.isRenewed = request.state.is === "open" || isRejected(request);
    if (issuerOf(journal, request.outgoing)) noteRejection(journal, request);
  }
  journal.requests.filter(request => request.isIssuer).forEach(reopen);
  reopen(rejected);
  renewDraws(journal);
  journal.isRenewed = true;
}

/** Renews the credentials if their age may explain why a try has failed. */
export function renewIfExpired(current: Try): boolean {
  const expired = missedIn(current).findLast(request => mayHaveExpired(current, request));
  if (expired) renewCredentials(current.journal, expired);
  return expired !== undefined;
}
