// The page to which an identity provider returns the browser, after a sign-in or a sign-out.
import { Center, Loader } from "@mantine/core";
import { type ReactNode, useEffect } from "react";
import { rejected } from "../../api/client";
import { isStatus } from "../../api/errors";
import { type Attempt, exchangeCode, takeAttempt } from "../../api/oidc";
import { useGo } from "../../lib/navigation";
import { BASE, CALLBACK } from "../../lib/paths";
import { storedToken } from "../../lib/token";
import { type Failure, failure, refusal, signIn } from "./admission";

async function complete(attempt: Attempt | null, parameters: URLSearchParams): Promise<Failure | undefined> {
  const { token, session } = await exchangeCode(attempt, parameters);
  try {
    await signIn(token, session);
    return undefined;
  } catch (error) {
    return isStatus(error, 401) ? refusal(session.provider, token) : { error };
  }
}

/** Handles the provider's response, and returns the address at which to continue. */
async function handleResponse(): Promise<string> {
  const parameters = new URLSearchParams(location.search);
  history.replaceState(history.state, "", CALLBACK);
  const attempt = takeAttempt();
  // The Back button can make a provider repeat its response to a tab that has already signed in.
  const isRepeated = !attempt && storedToken() !== null;
  if ((parameters.has("code") || parameters.has("error")) && !isRepeated) {
    const failed = await complete(attempt, parameters).catch((error: unknown) => ({ error }));
    failure.set(failed);
    rejected.set(failed !== undefined);
  }
  return attempt?.returnTo ?? `${BASE}/`;
}

/** A code is valid only once, but an effect may run twice. */
let handled: Promise<string> | undefined;

export default function Callback(): ReactNode {
  const go = useGo();
  useEffect(() => {
    void (handled ??= handleResponse()).then((href) => go(href, { replace: true }));
  }, [go]);
  return (
    <Center component="main" h="100dvh">
      <Loader size="sm" role="status" aria-label="Signing in" />
    </Center>
  );
}
