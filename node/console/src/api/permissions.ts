// The client's permissions. Mirrors `node/server/src/access/grants.rs`; the node makes the actual decision.
import { createContext, use, useMemo } from "react";
import { currentNamespace } from "../lib/paths";
import type { Schemas } from "./client";

export type Permission = "read" | "send" | "operate" | "erase" | "deploy" | "status" | "admin";

export interface Permissions {
  identity: Schemas["IdentityView"];
  /** Returns whether the client has a permission for a worker or, without one, for the whole namespace. */
  can: (permission: Permission, worker?: string) => boolean;
  /** Returns the workers that the client's grants name individually and allow this for. */
  workers: (permission: Permission) => string[];
}

interface Grant {
  verb: string;
  namespace?: string;
  worker?: string;
}

const COVERS: Record<string, Permission[] | undefined> = {
  read: ["read"],
  send: ["send"],
  operate: ["read", "send", "operate"],
  erase: ["erase"],
  deploy: ["read", "send", "operate", "deploy"],
};

export const IdentityContext = createContext<Schemas["IdentityView"]>({ may: [] });

function parseGrant(text: string): Grant {
  const [, verb = "", namespace, worker] = /^(\S+)(?: +([^/]+)(?:\/(.+))?)?$/.exec(text.trim()) ?? [];
  return { verb, namespace, worker: worker === "*" ? undefined : worker };
}

/** Evaluates a client's `may` list in a namespace. */
export function permissionsOf(identity: Schemas["IdentityView"], namespace: string): Permissions {
  const grants = identity.may.map(parseGrant);
  const covering = (permission: Permission): Grant[] =>
    grants.filter((grant) =>
      grant.namespace === undefined
        ? grant.verb === "admin" || grant.verb === permission
        : [namespace, "*"].includes(grant.namespace) && COVERS[grant.verb]?.includes(permission),
    );
  return {
    identity,
    can: (permission, worker) => covering(permission).some((grant) => !grant.worker || grant.worker === worker),
    workers: (permission) => [...new Set(covering(permission).flatMap((grant) => grant.worker ?? []))].toSorted(),
  };
}

/** Returns the signed-in client's permissions in the current namespace. */
export function usePermissions(): Permissions {
  const identity = use(IdentityContext);
  const namespace = currentNamespace();
  return useMemo(() => permissionsOf(identity, namespace), [identity, namespace]);
}

/** Returns whether the client has a permission for a worker or, without one, for the whole namespace. */
export function useCan(permission: Permission, worker?: string): boolean {
  return usePermissions().can(permission, worker);
}

/** Returns a permission as it is written in `access.toml`, such as `operate shop/Order`. */
export function permissionName(permission: Permission, worker?: string): string {
  if (permission === "status" || permission === "admin") return permission;
  return `${permission} ${currentNamespace()}${worker && permission !== "deploy" ? `/${worker}` : ""}`;
}
