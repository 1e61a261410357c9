// The routes. Each screen is a separate chunk that loads on first use.
import {
  createRootRoute,
  createRoute,
  createRouter,
  lazyRouteComponent,
  Outlet,
  useMatch,
} from "@tanstack/react-router";
import type { ReactNode } from "react";
import { Loading } from "../components/QueryState";
import { parseSearch } from "../lib/navigation";
import { BASE, formatSearch } from "../lib/paths";
import { Crash, NotFound } from "./fallbacks";
import { Home, RequireAccess } from "./Home";
import { Session } from "./Session";
import { Shell } from "./Shell";

const SCREENS: Record<string, () => Promise<{ default: () => ReactNode }>> = {
  "/": () => import("../screens/overview/OverviewScreen"),
  "/instances": () => import("../screens/instances/InstancesScreen"),
  "/instances/$name/$key": () => import("../screens/instance/InstanceScreen"),
  "/instances/$name/$key/fork": () => import("../screens/fork/ForkScreen"),
  "/stories/$id": () => import("../screens/story/StoryScreen"),
  "/send": () => import("../screens/send/SendScreen"),
  "/batches": () => import("../screens/batches/BatchesScreen"),
  "/batches/$id": () => import("../screens/batches/BatchScreen"),
  "/schedules": () => import("../screens/schedules/SchedulesScreen"),
  "/deploys": () => import("../screens/deploys/DeploysScreen"),
  "/deploys/new": () => import("../screens/deploys/NewDeployScreen"),
  "/deploys/workers/$name": () => import("../screens/deploys/WorkerScreen"),
  "/deploys/releases/$project/$number": () => import("../screens/deploys/ReleaseScreen"),
  "/deploys/migrations/$id": () => import("../screens/deploys/MigrationScreen"),
  "/dead-letters": () => import("../screens/dead-letters/DeadLettersScreen"),
  "/dead-letters/$shard/$number": () => import("../screens/dead-letters/DeadLetterScreen"),
  "/services": () => import("../screens/services/ServicesScreen"),
  "/services/$name": () => import("../screens/services/ServiceScreen"),
  "/cluster": () => import("../screens/cluster/ClusterScreen"),
};

function Root(): ReactNode {
  const isCallback = useMatch({ from: "/callback", shouldThrow: false, select: () => true });
  if (isCallback) return <Outlet />;
  return (
    <Session>
      <Outlet />
    </Session>
  );
}

const root = createRootRoute({ component: Root });

const callback = createRoute({
  getParentRoute: () => root,
  path: "/callback",
  component: lazyRouteComponent(() => import("../screens/sign-in/Callback")),
});

const home = createRoute({ getParentRoute: () => root, path: "/", component: Home });

const namespace = createRoute({
  getParentRoute: () => root,
  path: "/ns/$namespace",
  component: () => (
    <Shell>
      <RequireAccess>
        <Outlet />
      </RequireAccess>
    </Shell>
  ),
  notFoundComponent: NotFound,
});

const screens = Object.entries(SCREENS).map(([path, load]) =>
  createRoute({ getParentRoute: () => namespace, path, component: lazyRouteComponent(load) }),
);

export const router = createRouter({
  routeTree: root.addChildren([home, callback, namespace.addChildren(screens)]),
  basepath: BASE,
  parseSearch,
  stringifySearch: formatSearch,
  defaultRemountDeps: ({ params }) => params,
  defaultPendingComponent: () => <Loading />,
  defaultPendingMinMs: 0,
  defaultErrorComponent: Crash,
  defaultNotFoundComponent: () => (
    <Shell>
      <NotFound />
    </Shell>
  ),
});
