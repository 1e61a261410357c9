// Sends the client to the first namespace and screen that it may open.
import { useQuery } from "@tanstack/react-query";
import { useLocation } from "@tanstack/react-router";
import { Lock } from "lucide-react";
import { type ReactNode, useEffect } from "react";
import { usePermissions } from "../api/permissions";
import { namespacesQuery } from "../api/queries";
import { EmptyState } from "../components/EmptyState";
import { Page } from "../components/Page";
import { Section } from "../components/Section";
import { useGo } from "../lib/navigation";
import { currentNamespace, namespaceRoot } from "../lib/paths";
import { permittedScreens } from "./navigation";

function Redirect({ href }: { href: string }): ReactNode {
  const go = useGo();
  useEffect(() => go(href, { replace: true }), [go, href]);
  return null;
}

/** The page at `/console/`. If the namespaces cannot be listed, it opens `default`, which then shows the error. */
export function Home(): ReactNode {
  const { data: namespaces = [], isPending } = useQuery(namespacesQuery);
  if (isPending) return null;
  return <Redirect href={namespaceRoot(namespaces.includes("default") ? "default" : (namespaces[0] ?? "default"))} />;
}

/** Replaces the overview with the first permitted screen for a client that may not read the whole namespace. */
export function RequireAccess({ children }: { children: ReactNode }): ReactNode {
  const permissions = usePermissions();
  const isStart = useLocation({ select: ({ pathname }) => /\/ns\/[^/]+\/?$/.test(pathname) });
  if (!isStart || permissions.can("read")) return children;
  const first = permittedScreens(permissions)[0];
  if (first) return <Redirect href={first.href} />;
  return (
    <Page title="No access">
      <Section>
        <EmptyState icon={Lock} title={`This token has no permissions in the namespace ${currentNamespace()}`}>
          Choose another namespace, or ask an administrator for a permission such as{" "}
          <code>read {currentNamespace()}</code>.
        </EmptyState>
      </Section>
    </Page>
  );
}
