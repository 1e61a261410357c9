// The loading, forbidden, error and stale states of a query.
import { Alert, Skeleton, Stack } from "@mantine/core";
import { History, Lock } from "lucide-react";
import type { ReactNode } from "react";
import { isStatus, toProblem } from "../api/errors";
import { type Permission, permissionName } from "../api/permissions";
import classes from "./components.module.css";
import { EmptyState } from "./EmptyState";
import { ErrorAlert, ErrorText } from "./ErrorAlert";
import { ErrorCode } from "./ErrorCode";
import { Time } from "./Time";

export interface QueryStateProps<Data> {
  query: { data: Data | undefined; error: unknown; dataUpdatedAt: number; refetch: () => unknown };
  /** The number of placeholder rows while loading. */
  rows?: number;
  /** Replaces the error for status 404. */
  notFound?: ReactNode;
  children: (data: Data) => ReactNode;
}

export function Loading({ rows = 4 }: { rows?: number }): ReactNode {
  return (
    <Stack gap="sm" className={classes.state} role="status" aria-label="Loading" aria-busy>
      {Array.from({ length: rows }, (_, row) => (
        <Skeleton key={row} height={18} width={`${100 - ((row * 17) % 40)}%`} />
      ))}
    </Stack>
  );
}

export function Forbidden({ permission, worker }: { permission: Permission; worker?: string }): ReactNode {
  return (
    <EmptyState icon={Lock} title="Permission required">
      This requires the permission <code className="mono">{permissionName(permission, worker)}</code>. Ask an
      administrator for it, or sign in with another token.
    </EmptyState>
  );
}

export function QueryState<Data>({ query, rows, notFound, children }: QueryStateProps<Data>): ReactNode {
  const { data, error } = query;
  if (isStatus(error, 403)) {
    const { detail, code } = toProblem(error);
    return (
      <EmptyState icon={Lock} title="Permission required" action={code && <ErrorCode code={code} />}>
        <ErrorText text={detail} />
      </EmptyState>
    );
  }
  if (notFound && isStatus(error, 404)) return notFound;
  if (data === undefined) {
    if (!error) return <Loading rows={rows} />;
    return (
      <div className={classes.state}>
        <ErrorAlert error={error} onRetry={isStatus(error, 410) ? undefined : query.refetch} />
      </div>
    );
  }
  return (
    <>
      {error != null && (
        <div className={classes.state}>
          <Alert color="yellow" py={6} role="status" icon={<History size={16} />}>
            Out of date: last updated <Time ms={query.dataUpdatedAt} clock="browser" />.{" "}
            <ErrorText text={toProblem(error).detail} />
          </Alert>
        </div>
      )}
      {children(data)}
    </>
  );
}
