// Finds out who the client is, and shows the sign-in form if the node requires a token.
import { Center, Loader } from "@mantine/core";
import { useQuery } from "@tanstack/react-query";
import { type ReactNode, Suspense, useSyncExternalStore } from "react";
import { api, rejected } from "../api/client";
import { readSystemClock, testClockQuery } from "../api/clock";
import { IdentityContext, permissionsOf } from "../api/permissions";
import { ErrorAlert } from "../components/ErrorAlert";
import { lazyPart } from "../components/lazyPart";
import { currentNamespace } from "../lib/paths";

const SignIn = lazyPart<object>(() => import("../screens/sign-in/SignIn"));

export function Session({ children }: { children: ReactNode }): ReactNode {
  const isRejected = useSyncExternalStore(rejected.subscribe, rejected.get);
  const identity = useQuery({
    queryKey: ["shared", "identity"],
    queryFn: async () => {
      const sentMs = Date.now();
      const { data, response } = await api.request("get", "/v1/whoami");
      readSystemClock(response, sentMs);
      return data;
    },
    enabled: !isRejected,
    // Notices an expired token or a lost node on screens that do not poll, and the node's return.
    refetchInterval: ({ state }) => (state.error ? 2000 : 10_000),
  });
  const mayReadClock = identity.data !== undefined && permissionsOf(identity.data, currentNamespace()).can("status");
  const testClock = useQuery({ ...testClockQuery, enabled: mayReadClock && !isRejected });
  // Screens fix their time ranges when they open, so they wait for the clock.
  const hasTime = !mayReadClock || testClock.isFetched;
  if (isRejected) {
    return (
      <Suspense>
        <SignIn />
      </Suspense>
    );
  }
  if (identity.data && hasTime) return <IdentityContext value={identity.data}>{children}</IdentityContext>;
  return (
    <Center component="main" h="100dvh" p="md">
      {identity.error ? (
        <ErrorAlert error={identity.error} onRetry={identity.refetch} />
      ) : (
        <Loader size="sm" role="status" aria-label="Loading" />
      )}
    </Center>
  );
}
