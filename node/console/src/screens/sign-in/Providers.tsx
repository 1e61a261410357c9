// A button for each identity provider, and the reason why the latest sign-in with one failed.
import { Alert, Button, Divider, Stack } from "@mantine/core";
import { useMutation, useQuery, type UseQueryResult } from "@tanstack/react-query";
import { TriangleAlert } from "lucide-react";
import { type ReactNode, useSyncExternalStore } from "react";
import { api } from "../../api/client";
import { redirectToProvider } from "../../api/oidc";
import { POLL_MS } from "../../api/queries";
import { CopyIcon } from "../../components/CopyIcon";
import { ErrorAlert, ErrorText } from "../../components/ErrorAlert";
import type { Provider } from "../../lib/token";
import { failure } from "./admission";
import classes from "./sign-in.module.css";

function Warning({ title, text }: { title: string; text: string }): ReactNode {
  return (
    <Alert color="yellow" icon={<TriangleAlert size={16} />} title={title}>
      <ErrorText text={text} />
    </Alert>
  );
}

function Claims({ claims }: { claims: Record<string, unknown> }): ReactNode {
  const text = JSON.stringify(claims, undefined, 2);
  return (
    <details className={classes.claims}>
      <summary>Claims of the refused token</summary>
      <div>
        <pre className="mono">{text}</pre>
        <CopyIcon value={text} label="Copy claims" />
      </div>
    </details>
  );
}

/** Lists the identity providers, and again until the node has reached all of them. */
export function useProviders(): UseQueryResult<Provider[]> {
  return useQuery({
    queryKey: ["shared", "sign-in"],
    queryFn: async ({ signal }) => (await api.GET("/v1/sign-in", { signal })).providers,
    refetchInterval: ({ state }) => (state.error || state.data?.some(({ error }) => error) ? POLL_MS : false),
  });
}

export function Providers({ query }: { query: UseQueryResult<Provider[]> }): ReactNode {
  const failed = useSyncExternalStore(failure.subscribe, failure.get);
  const redirect = useMutation({
    mutationFn: ({ provider, reauthenticate = false }: { provider: Provider; reauthenticate?: boolean }) =>
      redirectToProvider(provider, reauthenticate),
  });
  const providers = query.data ?? [];
  const refused = failed?.refused;
  return (
    <>
      <ErrorAlert error={redirect.error ?? failed?.error ?? query.error} />
      {refused?.claims && <Claims claims={refused.claims} />}
      {providers.length > 0 && !window.isSecureContext && (
        <Warning
          title="Single sign-on requires HTTPS"
          text="Browsers provide the cryptography that it needs only over HTTPS and on `localhost`."
        />
      )}
      {providers.map((provider) => (
        <Stack key={provider.name} gap="xs">
          <Button
            size="md"
            disabled={!window.isSecureContext || provider.error != null}
            onClick={() => redirect.mutate({ provider })}
          >
            Sign in with {provider.label}
          </Button>
          {provider.error != null && (
            <Warning title={`The node cannot reach ${provider.label}`} text={provider.error} />
          )}
          {refused?.provider.name === provider.name && (
            <Button variant="default" size="md" onClick={() => redirect.mutate({ provider, reauthenticate: true })}>
              Use another account
            </Button>
          )}
        </Stack>
      ))}
      {providers.length > 0 && <Divider label="or" />}
    </>
  );
}
