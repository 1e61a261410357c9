// Resends a request whose timeout the function does not handle, without running the function again.
//
// The function has already unwound when that becomes known, so the VM discards the turn. It repeats the turn after `timedOut`,
// which postpones the timer. The function then still waits for the request, as it does after a status of 503.

import { isInThisTurn, scheduler } from "../tasks.ts";
import { timeOut } from "./attempts.ts";
import { attemptsOf } from "./backoff.ts";
import { restart } from "./clock.ts";
import { transientRequest } from "./failures.ts";
import { isRepeatable } from "./hosts.ts";
import type { Open, Request, Try } from "./records.ts";
import { awaitBackoff } from "./resends.ts";
import { recall } from "./states.ts";
import { missedIn } from "./waits.ts";

/** All that remains of the discarded turn. */
interface Timeout {
  /** The position of the request that has timed out. */
  position: number;
  /** The length of the timer. */
  delay: number;
  /** Whether the script has aborted the request. If it has only stopped waiting, the attempt may still succeed. */
  isAborted: boolean;
}

/** The script has read no part of the response, and this timeout does not use up the attempts. */
function canResend({ step, journal }: Try, { state, failures }: Request): boolean {
  return state.is === "open" && !state.parts && failures + journal.failures + 1 < attemptsOf(step);
}

/** Another try also repeats a read that the function has given up on, such as that of the first of two mirrors. */
function hasAlternative(current: Try, request: Request): boolean {
  return request.isRead && missedIn(current).some(it => it.isRead && it.state.is !== "open" && it.position > current.journal.lastWrite);
}

/** Returns only if a transient failure of the function needs another try. */
export function withdrawTimeout(current: Try): void {
  const request = transientRequest(current);
  if (current.step.options.rerun || !isInThisTurn(current.timerFiredAt) || !request || !canResend(current, request)) return;
  if (hasAlternative(current, request) || (current.step.options.otherwise && !isRepeatable(request))) return;
  const timeout: Timeout = { position: request.position, delay: current.timerDelay!, isAborted: (request.state as Open).isRecalled === true };
  scheduler("withdrawTimeout", current, JSON.stringify(timeout));
}

function beginPause(current: Try, request: Request, isAborted: boolean): void {
  const listener = request.listener!;
  request.failures++;
  // A cancellation also interrupts the code that waits for the request.
  listener.pause = runtime.runIn(current.scope!, () => awaitBackoff(listener, request, Date.now())).catch(() => {});
  if (isAborted) recall(request);
  else timeOut(request);
}

runtime.timedOut = function timedOut(current: Try, details: string): void {
  const { position, delay, isAborted } = JSON.parse(details) as Timeout;
  const late = current.waiting.find(it => it.position === position);
  // It has begun in the discarded turn, or had timed out before. The timer then fires as it did.
  if (!late || late.state.is !== "open") return;
  const { startedAt } = late.state;
  // Holding the clock also postpones the timeouts of concurrent requests, which would otherwise be resent one after another.
  const isEquallyLate = (it: Request): boolean => it.kind === late.kind && canResend(current, it) && (it.state as Open).startedAt <= startedAt;
  // The timer may be only the last of a chain that polls a deadline.
  restart(current, Math.max(delay, Date.now() - Math.max(startedAt, current.heldUntil)));
  // Another request may have a longer timeout, so it is withdrawn only if a resend is harmless.
  const mayResendAll = isRepeatable(late);
  for (const request of mayResendAll ? current.waiting.filter(isEquallyLate) : [late]) beginPause(current, request, isAborted);
};
