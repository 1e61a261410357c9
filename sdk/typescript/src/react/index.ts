// React hooks for the stores of the browser client. On a server, they return the initial snapshots and do not connect.

import { useCallback, useEffect, useMemo, useSyncExternalStore } from "react";
import type { LiveError } from "../browser/errors.js";
import type { LiveHandle } from "../browser/handle.js";
import { NO_EVENTS, type OutputOptions, type OutputSnapshot } from "../browser/output.js";
import { NO_MEMBERS, type PresenceSnapshot } from "../browser/presence.js";
import { CONNECTING, type Status } from "../browser/session.js";
import type { Store } from "../browser/store.js";
import { LOADING, type LiveValue, type ValueSnapshot } from "../browser/value.js";
import type { JsonInput } from "../types.js";

const SKIPPED = { value: undefined, error: undefined, isLoading: false } as const;

/** Watches a value: `useLive(board.watch("cards"))`. */
export function useLive<Value>(store: LiveValue<Value>): ValueSnapshot<Value>;
/** With `null`, watches nothing, and is not loading. */
export function useLive<Value>(
  store: LiveValue<Value> | null | undefined,
): { readonly value: Value | undefined; readonly error: LiveError | undefined; readonly isLoading: boolean };
export function useLive(store: LiveValue | null | undefined): ValueSnapshot<any> {
  return useSnapshot(useStable(store), store ? LOADING : SKIPPED);
}

/** Returns the newest events of an instance's output. With `null`, reads nothing. */
export function useOutput<Value = any>(
  handle: Pick<LiveHandle, "output"> | null | undefined,
  options?: OutputOptions,
): OutputSnapshot<Value> {
  return useSnapshot<OutputSnapshot<Value>>(useStable(handle?.output<Value>(options)), NO_EVENTS);
}

/** Joins the presence of an instance while the component is mounted, and sends each change of `state`. */
export function usePresence<State = any>(
  handle: Pick<LiveHandle, "presence"> | null | undefined,
  state?: State & JsonInput<State>,
): PresenceSnapshot<State> {
  const presence = useStable(handle?.presence<any>(state));
  const snapshot = useSnapshot<PresenceSnapshot<State>>(presence, NO_MEMBERS);
  // A new user joins without a state. The component's state is sent once it has rendered for that member.
  const member = snapshot.members.find(({ isSelf }) => isSelf)?.connection;
  const json = JSON.stringify(state);
  useEffect(() => presence?.update(state), [presence, json]);
  useEffect(() => {
    if (member !== undefined) presence?.update(state);
  }, [member]);
  return snapshot;
}

/** Returns the state of a client's connection. */
export function useStatus(client: { readonly status: Store<Status> }): Status {
  return useSnapshot(client.status, CONNECTING);
}

/** Returns the first of the equal stores that the renders of a component create. */
function useStable<Given extends { id: string }>(store: Given | null | undefined): Given | undefined {
  return useMemo(() => store ?? undefined, [store?.id]);
}

/** Hydration also gets `initial`, because it must match the server even if another component has loaded the value. */
function useSnapshot<Snapshot>(store: Store<Snapshot> | undefined, initial: Snapshot): Snapshot {
  const subscribe = useCallback((listener: () => void) => store?.subscribe(listener) ?? (() => {}), [store]);
  return useSyncExternalStore(subscribe, () => store?.get() ?? initial, () => initial);
}
